package sandbox_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

func inWorkspace(t *testing.T, w task.Workspace, script string) sandbox.Request {
	q := imageVersion(2).command(t, "sh", "-c", script)
	q.Setup = &task.Setup{Workspace: &w}
	return q
}

func outputNames(o sandbox.Outcome) (names []string) {
	for _, f := range o.Outputs {
		names = append(names, f.Name)
	}
	return names
}

func TestNativeResultsLeaveOutTheRest(t *testing.T) {
	t.Parallel()
	const script = `echo timing >&2; echo answer; echo 1 >a.gro; echo 2 >md.log; echo 3 >plots/p; ln -s nowhere link; echo >'aux'; head -c 3000000 /dev/zero >big`
	q := inWorkspace(t, task.Workspace{Results: []string{"stdout", "*.gro", "plots"}, Scratch: 8 << 20}, script)
	q.Setup.Dirs, q.Limits.Output = []string{"plots"}, 1000
	o, err := runNative(t, q)
	if want := []string{"out/a.gro", "out/plots/p", "stdout"}; err != nil || o.Exit != 0 || !slices.Equal(outputNames(o), want) {
		t.Fatalf("got %v, %s and %q, want %q: %s", err, o.Exit, outputNames(o), want, o.Diagnostic)
	}
	if o.Log == nil || o.Log.Stderr != "timing\n" {
		t.Errorf("the log is %+v, want the standard error that was left out", o.Log)
	}
	q.Args[2] = "yes | head -c 30000000 >&2; echo end >&2"
	if o, err := runNative(t, q); err != nil || o.Exit != 0 || !strings.HasSuffix(o.Log.Stderr, "y\nend\n") {
		t.Errorf("printing a long log: %v, %s", err, o.Exit)
	}
	q.Args[2] = "head -c 30000000 /dev/zero >big"
	if o, err := runNative(t, q); err != nil || o.Exit == 0 {
		t.Errorf("writing more than the scratch limit: %v, %s", err, o.Exit)
	}
	q.Args[2] = "head -c 1001 /dev/zero >a.gro"
	if o, err := runNative(t, q); err != nil || o.Exit != task.ExitOutputLimit {
		t.Errorf("results above the output limit: %v, %s", err, o.Exit)
	}
}

func TestNativeTasksSeeTheirCores(t *testing.T) {
	t.Parallel()
	const script = `echo $(nproc) $OMP_NUM_THREADS $SHEAF_CORES $(cat /sys/devices/system/cpu/online); cat /proc/cpuinfo`
	if runtime.NumCPU() >= 2 {
		o, err := runNative(t, inWorkspace(t, task.Workspace{Cores: 2}, script))
		if err != nil {
			t.Fatal(err)
		}
		got := string(o.Contents[0])
		if !strings.HasPrefix(got, "2 2 2 0-1\n") || strings.Count(got, "processor") != 2 || !strings.Contains(got, " sse2 ") && !strings.Contains(got, " asimd") {
			t.Errorf("a task with two cores sees:\n%s", got)
		}
	}
	if n := runtime.NumCPU() + 1; n <= task.MaxCores {
		if _, err := runNative(t, inWorkspace(t, task.Workspace{Cores: uint16(n)}, script)); !errors.Is(err, sandbox.ErrNoNative) {
			t.Errorf("more cores than this machine has: %v", err)
		}
	}
}

func TestNativeLargeInputsStayOnDisk(t *testing.T) {
	t.Parallel()
	const size = 3 << 30 // more than fits in memory, but sparse
	dir := t.TempDir()
	file := filepath.Join(dir, "blob")
	if err := errors.Join(os.WriteFile(file, []byte("data"), 0o600), os.Truncate(file, size), sandbox.ShareFile(file)); err != nil {
		t.Fatal(err)
	}
	q := inWorkspace(t, task.Workspace{}, `head -c 4 big; head -c 4 /in/big; cat /proc/self/mountinfo /proc/self/mounts; exec 2>/dev/null; echo >>/in/big || echo " read-only"`)
	q.Inputs, q.Limits.Memory = []sandbox.InputFile{{Path: "big", Size: size, File: file}}, 6<<30
	o, err := runNative(t, q)
	if want := "datadata read-only\n"; err != nil || len(o.Contents) != 1 || string(o.Contents[0]) != want {
		t.Fatalf("got %v, %s and %q, want %q", err, o.Exit, o.Contents, want)
	}
	q.Setup = nil
	if _, err := runNative(t, q); !errors.Is(err, sandbox.ErrBadRequest) {
		t.Errorf("without a workspace: %v", err)
	}
}

// savedTask runs a shell script with a checkpoint.
type savedTask struct {
	*testing.T
	q    sandbox.Request
	told []string
}

func newSavedTask(t *testing.T, script string) *savedTask {
	s := &savedTask{T: t, q: inWorkspace(t, task.Workspace{Checkpoint: true, Progress: "progress", Results: []string{"stdout"}}, script)}
	s.q.Inputs, s.q.Hold = []sandbox.InputFile{input("input", "original")}, &sandbox.Hold{}
	s.q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(t.TempDir(), "state"), First: time.Hour, Tell: func(text string) { s.told = append(s.told, text) }}
	return s
}

// interrupt runs the task until it reports some progress, and then stops it as a client would.
func (s *savedTask) interrupt(progress float64, paused bool) {
	s.Helper()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	defer s.q.Hold.Resume()
	_, err := nativeRunner(s.T).Run(ctx, s.q, func(p sandbox.Progress) {
		if p.Done == progress {
			if paused {
				s.q.Hold.Pause()
			}
			stop()
		}
	})
	if !errors.Is(err, context.Canceled) {
		s.Fatalf("got %v, want an interrupted run; %q", err, s.told)
	}
}

// counting returns a script that counts its starts in a file, and finishes only once they reach limit.
func counting(limit int) string {
	return fmt.Sprintf(`n=$(($(cat count 2>/dev/null || echo 0) + 1)); echo $n >count; echo $n >>input
if [ $n -lt %d ]; then echo 0.$n >progress; sleep 600; fi; cat input`, limit)
}

func TestNativeCheckpoints(t *testing.T) {
	t.Parallel()
	s := newSavedTask(t, counting(3))
	s.interrupt(0.1, false)
	s.interrupt(0.2, true)
	o, err := runNative(t, s.q)
	if want := "original1\n2\n3\n"; err != nil || len(o.Contents) != 1 || string(o.Contents[0]) != want {
		t.Fatalf("got %v, %s and %q, want %q; %q", err, o.Exit, o.Contents, want, s.told)
	}

	damage := func(path string) {
		if err := os.Truncate(path, 100); err != nil {
			t.Fatal(err)
		}
	}
	damage(s.q.Checkpoint.Path)
	s.interrupt(0.2, false) // from the first checkpoint again
	damage(s.q.Checkpoint.Path)
	damage(s.q.Checkpoint.Path + sandbox.PreviousSuffix)
	s.interrupt(0.1, false)
	if told := strings.Join(s.told, "\n"); !strings.Contains(told, "previous checkpoint") || !strings.Contains(told, "from scratch") {
		t.Errorf("the owner was told:\n%s", told)
	}
}

func TestNativeCheckpointsKeepLinksAndDeletions(t *testing.T) {
	t.Parallel()
	s := newSavedTask(t, `if test -e progress; then cat latest >result; test -e gone && echo back >result; exit 0; fi
		echo linked >state; ln -s state latest; rm gone; echo 0.1 >progress; sleep 600`)
	s.q.Inputs, s.q.Setup.Workspace.Results = append(s.q.Inputs, input("gone", "")), []string{"result"}
	s.interrupt(0.1, false)
	if got := outputsOf(t, s.q); got != "out/result=linked" {
		t.Errorf("got %q; %q", got, s.told)
	}
}

func TestNativeCheckpointThatBreaksTheProgramIsNoResult(t *testing.T) {
	t.Parallel()
	s := newSavedTask(t, `test -e poison && exit 1; test -e count && echo >poison; `+counting(3))
	s.interrupt(0.1, false)
	s.interrupt(0.2, false)
	s.interrupt(0.2, false) // exit 1 would be an outcome
}

// Its newer checkpoints descend from the bad one, so they must go too.
func TestNativeProgramThatFailsLongAfterResumingStartsOver(t *testing.T) {
	t.Parallel()
	s := newSavedTask(t, `test -e count && sleep 1 && exit 1; `+counting(2))
	s.interrupt(0.1, false)
	s.q.Checkpoint.First, s.q.Checkpoint.Every = time.Millisecond, time.Millisecond
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	s.q.Checkpoint.Tell = func(text string) {
		if strings.Contains(text, "from scratch") {
			stop()
		}
	}
	if _, err := nativeRunner(t).Run(ctx, s.q, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("it never started over: %v", err)
	}
}

func TestNativeCheckpointsAreBounded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		script string
		room   int64
		told   string
	}{
		"hard links": {`head -c 4000000 /dev/zero >a; for n in 1 2 3 4 5 6 7 8 9; do ln a $n; done`, 1 << 30, "larger than the working directory"},
		"disk limit": {`head -c 100000 /dev/urandom >a`, 50_000, "not enough space"},
	} {
		s := newSavedTask(t, c.script+"; echo 0.1 >progress; sleep 600")
		s.q.Limits.Output, s.q.Checkpoint.Room = 4<<20, func(size int64) bool { return size <= c.room }
		s.interrupt(0.1, false)
		left, _ := os.ReadDir(filepath.Dir(s.q.Checkpoint.Path))
		if len(left) > 0 || !strings.Contains(strings.Join(s.told, "\n"), c.told) {
			t.Errorf("%s: left %v, and told %q", name, left, s.told)
		}
	}
}

func TestNativeExecutablesHaveWorkspacesToo(t *testing.T) {
	t.Parallel()
	q := nativeRequest(t, "look")
	q.Setup = &task.Setup{Workspace: &task.Workspace{Results: []string{"none"}}}
	o, err := runNative(t, q)
	if err != nil || o.Exit != 0 || len(o.Outputs) > 0 || o.Log == nil || !strings.Contains(o.Log.Stdout, "SHEAF_CORES=1") {
		t.Errorf("got %v, %s, %q and the log %+v", err, o.Exit, outputNames(o), o.Log)
	}
}

func TestRunInterruptedShowsAnInexactResumption(t *testing.T) {
	q := inWorkspace(t, task.Workspace{Checkpoint: true}, "if test -e begun; then echo resumed; else : > begun; sleep 600; fi")
	o, resumed, err := nativeRunner(t).RunInterrupted(t.Context(), q, 2*time.Second, nil)
	if err != nil || !resumed || !q.Resumable() || output(t, o, "stdout") != "resumed\n" {
		t.Errorf("resumable: %t; resumed: %t; %+v, %v", q.Resumable(), resumed, o, err)
	}
}
