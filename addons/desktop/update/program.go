package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/platform"
)

// Program is the file that a program runs from. Beside it may be a newer one, and the one before it.
type Program struct{ path string }

// Running is the file of this process. Where a link leads to it, it is what the link means.
func Running() (Program, error) {
	path, err := os.Executable()
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return Program{}, fmt.Errorf("locating this program's executable: %w", err)
	}
	return Program{path}, nil
}

// Path is where it is.
func (p Program) Path() string { return p.path }

func (p Program) beside(what string) string {
	if ext := filepath.Ext(p.path); strings.EqualFold(ext, ".exe") || ext == ".wasm" { // the ending says how to run it
		return strings.TrimSuffix(p.path, ext) + "." + what + ext
	}
	return p.path + "." + what
}

func (p Program) staged() string { return p.beside("new") }

// Before is the program that p has replaced.
func (p Program) Before() string { return p.beside("old") }

// ErrNotMine is wrapped where a program may not replace itself. The text says who can.
var ErrNotMine = errors.New("this program cannot replace itself")

func (p Program) lock() (release func() error, err error) {
	if p.packaged() {
		return nil, fmt.Errorf("%w, because %s was installed by a package manager", ErrNotMine, p.path)
	}
	dir := filepath.Dir(p.path)
	release, err = fsutil.Lock(filepath.Join(dir, "."+filepath.Base(p.path)+".lock"))
	switch {
	case errors.Is(err, fsutil.ErrLocked):
		return nil, fmt.Errorf("another process is already updating this program: %w", err)
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS):
		return nil, fmt.Errorf("%w, because the current user cannot write to %s", ErrNotMine, dir)
	}
	return release, err
}

func (p Program) packaged() bool {
	dir := filepath.ToSlash(filepath.Dir(p.path))
	return runtime.GOOS == "linux" && (dir == "/usr/bin" || dir == "/bin") || strings.Contains(dir, "/Cellar/")
}

func (p Program) byHand(r *Release) string {
	switch {
	case runtime.GOOS == "windows":
		return "run the new installer, or repeat this command as an administrator"
	case !p.packaged():
		return "sudo " + p.path + " client update"
	case runtime.GOOS != "linux":
		return "brew upgrade sheaf"
	}
	file := fmt.Sprintf("sheaf_%s_%s.deb", r.Version, runtime.GOARCH)
	return fmt.Sprintf("sudo apt install ./%s, with the file from %s", file, r.source.base.JoinPath(file).Redacted())
}

func (p Program) replace() error {
	info, err := os.Stat(p.path)
	if err != nil {
		return err
	}
	if err := os.Chmod(p.staged(), info.Mode().Perm()); err != nil {
		return err
	}
	if err := sameOwner(p.staged(), info); err != nil {
		return err
	}
	if err := p.swap(); err != nil {
		return fmt.Errorf("replacing %s: %w", p.path, err)
	}
	return nil
}

// staging returns the files that an update may have downloaded.
func (p Program) staging() (paths []string) {
	for _, file := range append(p.companions(), p) {
		if _, err := os.Lstat(file.staged()); err == nil {
			paths = append(paths, file.staged())
		}
	}
	return paths
}

func (p Program) drop() {
	for _, path := range p.staging() {
		_ = os.Remove(path) // the next download replaces it
	}
}

// TrialMark is set in the environment of a client that is only tried. Such a one looks for no updates itself.
const TrialMark = "SHEAF_UPDATE_TRIAL"

// Times of a trial.
const (
	healthyWithin = 60 * time.Second       // until it must answer
	staysHealthy  = 2 * time.Second        // that it must go on answering
	endsWithin    = 20 * time.Second       // after it was asked to
	askEvery      = 100 * time.Millisecond // whether it answers
)

// Trial is how a client is started to see whether it works.
type Trial struct {
	Args []string // its command line, as it will be, behind the program's name
	// Answers returns nil when the client answers its owner: it has read its keys, its rules and its journal.
	Answers func(ctx context.Context) error
	Within  time.Duration // until it must answer; 0: a minute
	Lives   time.Duration // that it must go on answering; 0: two seconds
}

// of starts a program for real, on the data that it will have, and ends it when it has been healthy. It does so twice:
// the second time it reads what it has written itself. Nobody else may use the data meanwhile.
func (t *Trial) of(ctx context.Context, path string) error {
	for range 2 {
		if err := t.once(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

func (t *Trial) once(ctx context.Context, path string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	within, lives := cmp.Or(t.Within, healthyWithin), cmp.Or(t.Lives, staysHealthy)
	words := &lastWords{limit: maxWords}
	cmd := exec.Command(path, t.Args...)
	cmd.Env = append(os.Environ(), TrialMark+"=1")
	cmd.Stdout, cmd.Stderr = words, words
	cmd.WaitDelay = time.Second
	stop, err := stopper(cmd)
	if err != nil {
		return err
	}
	ended, err := platform.StartTethered(cmd)
	if err != nil {
		return fmt.Errorf("it failed to start: %w", err)
	}
	defer func() { _ = cmd.Process.Kill() }() // where it has not ended by itself
	var answers error
	var since time.Time
	late := time.After(within)
	for since.IsZero() || time.Since(since) < lives {
		select {
		case <-ctx.Done():
			_ = stop()
			wait(ended, endsWithin)
			return ctx.Err()
		case err := <-ended:
			return fmt.Errorf("it exited immediately (%v): %s", err, words)
		case <-late:
			return fmt.Errorf("it did not respond within %s (%v): %s", within, answers, words)
		case <-time.After(askEvery):
		}
		asked, cancel := context.WithTimeout(ctx, 5*time.Second)
		answers = t.Answers(asked)
		cancel()
		switch {
		case answers != nil:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		}
	}
	if err := stop(); err != nil {
		return fmt.Errorf("asking it to exit: %w", err)
	}
	if !wait(ended, endsWithin) {
		return fmt.Errorf("it did not exit within %s of being asked to", endsWithin)
	}
	return nil
}

func wait(ended <-chan error, within time.Duration) bool {
	select {
	case <-ended:
		return true
	case <-time.After(within):
		return false
	}
}

const maxWords = 600 // how much of what a program said is told, in bytes

type lastWords struct {
	limit int // in bytes

	mu  sync.Mutex
	end []byte
}

// Write takes some more.
func (w *lastWords) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end = append(w.end, b...)
	w.end = w.end[max(0, len(w.end)-w.limit):]
	return len(b), nil
}

// String is what it said last, in one line.
func (w *lastWords) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(w.end), "")), " ")
	if text == "" {
		return "no output"
	}
	return "output: " + text
}
