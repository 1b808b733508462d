package boincapp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/boincjob"
	"github.com/sheafgrid/sheaf/protocol"
)

const idleCommand = "idle" // makes the test program stand in for a process that does nothing

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == idleCommand {
		time.Sleep(10 * time.Minute)
		return
	}
	if child := (sandbox.Extensions{}).Child(os.Args[1:]); child != nil {
		os.Exit(child(os.Stdin, os.Stdout))
	}
	if len(os.Args) > 1 && os.Args[1] == formats.Command {
		os.Exit(Main(context.Background(), os.Args[2:], os.Stderr))
	}
	if err := os.Setenv(sandbox.Urgent, "1"); err != nil { // tests of other packages run beside these
		panic(err)
	}
	os.Exit(m.Run())
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func module(name string) []byte {
	return must(os.ReadFile("../../../internal/sandbox/testdata/" + name + ".wasm"))
}

// stage plays BOINC's client, for what the real one does not do on cue: it lays out a slot, starts the application
// there as a process, and holds the other end of the shared memory.
type stage struct {
	*testing.T
	slot
	client link
	cmd    *exec.Cmd
}

func newStage(t *testing.T, job *boincjob.Job) *stage {
	t.Parallel()
	home := t.TempDir()
	s := &stage{T: t, slot: slot{dir: filepath.Join(home, "slots", "0"), initData: initData{project: filepath.Join(home, "projects", "a & b")}}}
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), os.MkdirAll(s.project, 0o700)); err != nil {
		t.Fatal(err)
	}
	s.shareMemory()
	s.tell(os.Getpid())
	s.link(formats.ResultName)
	s.download(formats.JobName, job.Encode())
	for _, f := range job.Files() {
		content, ok := job.Contents[f.Blob]
		if ok && f.Digest != f.Blob {
			content = content[f.Offset:][:f.Length]
		}
		if ok {
			s.download(formats.OpenName(f.Digest), content)
		}
	}
	var err error
	if s.client.memory, s.client.unmap, err = mapMemory(&s.slot); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.client.unmap() })
	return s
}

func (s *stage) write(path string, content []byte) {
	if err := os.WriteFile(path, content, 0o600); err != nil {
		s.Fatal(err)
	}
}

// tell writes init_data.xml.
func (s *stage) tell(clientPID int) {
	s.write(s.path(initName), fmt.Appendf(nil, `<app_init_data>
<project_dir>%s</project_dir>
<comm_obj_name>%s</comm_obj_name>
<client_pid>%d</client_pid>
<wu_cpu_time>1000.000000</wu_cpu_time>
<checkpoint_period>0.010000</checkpoint_period>
</app_init_data>`, s.project, s.memoryName, clientPID))
}

func (s *stage) link(name string) {
	s.write(s.path(name), []byte("<soft_link>../../projects/a & b/"+name+"</soft_link>\n"))
}

func (s *stage) download(name string, content []byte) {
	s.write(filepath.Join(s.project, name), content)
	s.link(name)
}

// start runs the application, with a control message that waits for it.
func (s *stage) start(message string, args ...string) {
	clear(s.client.memory)
	if message != "" {
		s.client.channel(controlChannel).send(message)
	}
	cmd := exec.CommandContext(s.Context(), must(os.Executable()), append([]string{formats.Command}, args...)...)
	cmd.Dir, cmd.Stderr = s.dir, os.Stderr
	if err := cmd.Start(); err != nil {
		s.Fatal(err)
	}
	s.cmd = cmd
	s.Cleanup(func() { _ = cmd.Wait() })
}

func (s *stage) await(what string, happened func() bool) {
	s.Helper()
	for end := time.Now().Add(3 * time.Minute); !happened(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			s.Fatalf("waited in vain for %s:\n%s", what, s.said())
		}
	}
}

func (s *stage) send(message string) {
	control := s.client.channel(controlChannel)
	s.await("room for "+message, func() bool { return !control.full() })
	control.send(message)
}

// status waits for the next status, and returns one of its numbers.
func (s *stage) status(name string) float64 {
	var message string
	s.await("a status", func() bool { message = s.client.channel(statusChannel).receive(); return message != "" })
	return must(strconv.ParseFloat(element(message, name), 64))
}

func (s *stage) has(name string) bool {
	_, err := os.Stat(s.path(name))
	return err == nil
}

func (s *stage) said() []byte {
	text, _ := os.ReadFile(s.path(stderrName))
	return text
}

// ends waits for the process. finish is what boinc_finish_called must hold; "": there is none.
func (s *stage) ends(code int, finish string) {
	s.Helper()
	_ = s.cmd.Wait()
	called, _ := os.ReadFile(s.path(finishName))
	if got := s.cmd.ProcessState.ExitCode(); got != code || string(called) != finish {
		s.Fatalf("it ended with %d and %q, want %d and %q:\n%s", got, called, code, finish, s.said())
	}
}

// reports waits for the job's end, and reads the result as a coordinator does.
func (s *stage) reports() []protocol.Report {
	s.Helper()
	s.ends(0, "0\n")
	result, small := formats.FromStderr(s.said())
	file, err := os.ReadFile(filepath.Join(s.project, formats.ResultName))
	if small == (err == nil) {
		s.Fatalf("a result in standard error: %v; the result file: %v; want one of them", small, err)
	}
	return must(formats.ReadResult(bytes.NewReader(append(result, file...)), nil))
}

func FuzzInitData(f *testing.F) {
	f.Add("<client_pid>12</client_pid><wu_cpu_time>1e400</wu_cpu_time><checkpoint_period>NaN</checkpoint_period>")
	f.Add("<client_pid>-1</client_pid><wu_cpu_time>1e300</wu_cpu_time><checkpoint_period>Inf</checkpoint_period><project_dir>")
	f.Fuzz(func(t *testing.T, text string) {
		if d := parseInit(text); d.clientPID < 0 || d.cpuBefore < 0 || d.saveEvery < 0 || d.saveEvery > 24*time.Hour {
			t.Errorf("it makes %+v", d)
		}
	})
}

func TestNamesLeadToFiles(t *testing.T) {
	s := newStage(t, &boincjob.Job{})
	far := filepath.Join(s.project, "far")
	s.write(far, []byte("<soft_link>elsewhere</soft_link>"))
	s.write(s.path("absolute"), []byte("<soft_link>"+far+"</soft_link>"))
	s.write(s.path("copy"), []byte("a text about <soft_link>links</soft_link>"))
	s.link("far")
	for name, want := range map[string]string{"far": far, "absolute": far, "copy": s.path("copy"), "none": s.path("none")} {
		if got := s.resolve(name); got != want {
			t.Errorf("%s leads to %s, want %s", name, got, want)
		}
	}
}
