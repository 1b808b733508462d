package sandbox_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// batchJob is a Group that signals a task's processes one by one, as a batch system does.
type batchJob struct{ cmd *exec.Cmd }

func (j *batchJob) Add(uint64, int) (func(*exec.Cmd), func(), error) {
	return func(cmd *exec.Cmd) { j.cmd = cmd }, func() {}, nil
}

func statOf(pid int) (child.Stat, bool) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return child.ParseStat(text)
}

// terminate sends SIGTERM to a process, and waits up to ten seconds for its end.
func terminate(pid int) {
	_ = syscall.Kill(pid, syscall.SIGTERM) // it may have ended already
	for range 1000 {
		if s, there := statOf(pid); !there || s.State == 'Z' {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// terminateProgram signals the children of the sandbox process.
func (j *batchJob) terminateProgram() {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if s, there := statOf(pid); there && s.Parent == j.cmd.Process.Pid {
			terminate(pid)
		}
	}
}

func flushing(t *testing.T, guest requester, args ...string) sandbox.Request {
	q := guest(t, args...)
	q.Limits.Wall = 120_000
	q.Setup = &task.Setup{Workspace: &task.Workspace{Progress: "progress", Results: []string{task.OutputStdout}}}
	return q
}

// The program traps the signal, flushes and exits with 0. This process, which stands for the client, gets no signal.
func TestATerminatedNativeTaskHasNoResult(t *testing.T) {
	bothWays(t, func(t *testing.T, guest requester) {
		for _, programFirst := range []bool{true, false} {
			job, r := &batchJob{}, nativeRunner(t)
			r.Group = job
			var once sync.Once
			stop := func() {
				if programFirst {
					job.terminateProgram()
					time.Sleep(200 * time.Millisecond) // lets the supervisor send the outcome
				}
				terminate(job.cmd.Process.Pid)
				job.terminateProgram()
			}
			o, err := r.Run(t.Context(), flushing(t, guest, "flush"), func(p sandbox.Progress) {
				if p.Done > 0 {
					once.Do(stop)
				}
			})
			if !errors.Is(err, sandbox.ErrTerminated) {
				t.Errorf("the program was signalled first: %t; got %v, %s and %q", programFirst, err, o.Exit, o.Contents)
			}
		}
	})
}

func TestATerminatedModuleHasNoResult(t *testing.T) {
	job, r, q := &batchJob{}, runner(t), saved(t)["begins again"]
	r.Group, q.Args = job, []string{"1000000", "1000000"}
	var once sync.Once
	_, err := r.Run(t.Context(), q, func(sandbox.Progress) { once.Do(func() { terminate(job.cmd.Process.Pid) }) })
	if !errors.Is(err, sandbox.ErrTerminated) {
		t.Errorf("got %v", err)
	}
}

func TestAProgramMaySendSIGTERMItself(t *testing.T) {
	bothWays(t, func(t *testing.T, guest requester) {
		if o, err := runNative(t, flushing(t, guest, "flush", "1")); err != nil || o.Exit != 0 || output(t, o, "stdout") != "flushed\n" {
			t.Errorf("trapped: got %v, %s and %q", err, o.Exit, o.Contents)
		}
		if o, err := runNative(t, guest(t, "signal", "15")); err != nil || o.Exit != task.ExitUnreachable {
			t.Errorf("not trapped: got %v and %s", err, o.Exit)
		}
	})
	bothVersions(t, func(t *testing.T, v imageVersion) { // the last two reach the supervisor
		const script = `timeout 0.05 sleep 60; trap "" TERM; kill 0; kill 1; sleep 0.2; echo done`
		if o, err := runNative(t, v.command(t, "sh", "-c", script)); err != nil || o.Exit != 0 || output(t, o, "stdout") != "done\n" {
			t.Errorf("got %v, %s and %q", err, o.Exit, o.Contents)
		}
	})
}
