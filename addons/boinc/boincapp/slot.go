package boincapp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// Files of a slot that BOINC names.
const (
	initName     = "init_data.xml"
	lockName     = "boinc_lockfile"
	finishName   = "boinc_finish_called"
	postponeName = "boinc_temporary_exit"
	stderrName   = "stderr.txt"
)

// slot is the folder in which BOINC's client runs one job. The client empties it when the job has ended.
type slot struct {
	dir    string
	stderr *os.File // on Windows the client leaves it to the application to open this
	initData
}

// initData is what the client says in init_data.xml.
type initData struct {
	project    string        // the project's folder, which outlives the job
	clientPID  int           // 0: not told
	memoryName string        // of the shared memory, on Windows
	cpuBefore  time.Duration // that earlier processes took up to their last checkpoint
	saveEvery  time.Duration // the owner's wish; 0: not told
}

const maxInit = 1 << 20 // bytes

func openSlot(ctx context.Context, dir string) (*slot, error) {
	text, err := fsutil.ReadSmall(ctx, filepath.Join(dir, initName), maxInit)
	if err != nil {
		return nil, err
	}
	s := &slot{dir: dir, initData: parseInit(string(text))}
	s.project = cmp.Or(s.project, dir)
	s.stderr, err = os.OpenFile(s.path(stderrName), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	return s, err
}

// parseInit takes what makes sense, and leaves the rest zero. The file is not always XML: paths are not escaped.
func parseInit(text string) initData {
	d := initData{project: element(text, "project_dir"), memoryName: element(text, "comm_obj_name")}
	if pid, err := strconv.ParseInt(element(text, "client_pid"), 10, 32); err == nil && pid > 0 {
		d.clientPID = int(pid)
	}
	d.cpuBefore = seconds(element(text, "wu_cpu_time"), 10*365*24*time.Hour)
	d.saveEvery = seconds(element(text, "checkpoint_period"), 24*time.Hour)
	return d
}

// element is the text of the first element with a name, or "".
func element(text, name string) string {
	_, rest, _ := strings.Cut(text, "<"+name+">")
	if content, _, closed := strings.Cut(rest, "</"+name+">"); closed {
		return strings.TrimSpace(content)
	}
	return ""
}

func seconds(text string, most time.Duration) time.Duration {
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 {
		return time.Duration(min(n, most.Seconds()) * float64(time.Second))
	}
	return 0
}

func (s *slot) path(name string) string { return filepath.Join(s.dir, name) }

const maxLink = 8 << 10 // bytes

// resolve is the path of the file that a job opens by a name. In the slot there is that file, a link of the system's,
// or a "soft link": a line of text with the path.
func (s *slot) resolve(name string) string {
	path := s.path(name)
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxLink {
		return path
	}
	text, _ := os.ReadFile(path) // whoever opens it next learns why not
	target := element(string(text), "soft_link")
	switch {
	case target == "" || !strings.HasPrefix(string(text), "<soft_link>"):
		return path
	case filepath.IsAbs(target):
		return target
	}
	return s.path(target)
}

// lockPatience is how long an earlier process may take to notice that its client is gone.
const lockPatience = heartbeatPatience + 5*time.Second

// lock keeps a second process out of the slot.
func (s *slot) lock(ctx context.Context, log *slog.Logger) (unlock func() error, err error) {
	for try := range lockPatience / pollEvery {
		if unlock, err = fsutil.Lock(s.path(lockName)); !errors.Is(err, fsutil.ErrLocked) {
			break
		}
		if try == 0 {
			log.Info("waiting for an earlier process to release the slot")
		}
		if !pace.Sleep(ctx, pollEvery) {
			return nil, interruption{context.Cause(ctx)}
		}
	}
	return unlock, err
}

// job reads the job from the command line, or else from its file. Flags are ignored: the client adds some of its own,
// and whatever the owner wrote into app_config.xml.
func (s *slot) job(ctx context.Context, args []string) (*formats.Job, error) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		return formats.ParseArgument(args[0])
	}
	b, err := fsutil.ReadSmall(ctx, s.resolve(formats.JobName), formats.MaxJob+1<<10)
	if err != nil {
		return nil, err
	}
	return formats.DecodeJob(b)
}

// finish says that the job has ended for good.
func (s *slot) finish(code int) error {
	return fsutil.WriteFileAtomic(s.path(finishName), fmt.Appendf(nil, "%d\n", code), 0o644)
}

// postpone asks the client to start the job again after a while, and to show a reason meanwhile.
func (s *slot) postpone(wait time.Duration, reason string) error {
	return os.WriteFile(s.path(postponeName), fmt.Appendf(nil, "%.0f\n%s\n", wait.Seconds(), reason), 0o644)
}

// deliver joins the records of so many attempts, and puts them where the client takes them from.
func (s *slot) deliver(attempts int) error {
	var parts []string
	size := int64(0)
	for i := range attempts {
		for _, path := range s.record(i).parts() {
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			parts, size = append(parts, path), size+info.Size()
		}
	}
	if size <= formats.MaxInStderr {
		var result bytes.Buffer
		if err := join(&result, parts); err != nil {
			return err
		}
		_, err := s.stderr.Write(formats.ForStderr(result.Bytes()))
		return errors.Join(err, s.stderr.Sync())
	}
	f, err := os.Create(s.resolve(formats.ResultName))
	if err != nil {
		return err
	}
	return errors.Join(join(f, parts), f.Sync(), f.Close())
}

func join(w io.Writer, paths []string) error {
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = io.Copy(w, f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}
