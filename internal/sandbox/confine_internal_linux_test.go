package sandbox

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// childOf finds the process that was started with a token as its last argument. On
// a busy machine what the system says of its processes may lack one.
func childOf(t *testing.T, token string) (pid int) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); pid == 0 && time.Now().Before(end); time.Sleep(time.Millisecond) {
		pid = findChild(t, token)
	}
	return pid
}

func findChild(t *testing.T, token string) int {
	t.Helper()
	paths, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		line, _ := os.ReadFile(path)
		if bytes.HasSuffix(line, []byte("\x00sandbox-child\x00"+token+"\x00")) {
			pid, _ := strconv.Atoi(strings.Split(path, "/")[2])
			return pid
		}
	}
	return 0
}

func TestTheChildIsConfined(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q := testRequest(t, "loop")
	found := map[string]string{}
	_, err := Runner{Command: []string{self(t), "sandbox-child", t.Name()}}.Run(ctx, *q, func(Progress) {
		if ctx.Err() != nil {
			return // a report that was already on its way when the child was stopped
		}
		defer cancel()
		pid := childOf(t, t.Name())
		for _, name := range []string{"limits", "status", "oom_score_adj", "environ", "stat"} {
			b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
			found[name] = string(b)
		}
		found["cwd"], _ = os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid))
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		for _, path := range threads {
			b, _ := os.ReadFile(path)
			if !bytes.Contains(b, []byte("NoNewPrivs:\t1")) || !bytes.Contains(b, []byte("Seccomp:\t2")) {
				t.Errorf("%s is not confined", path)
			}
			stat, _ := os.ReadFile(strings.TrimSuffix(path, "us"))
			if f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); f[16] != "19" {
				t.Errorf("%s has priority %s, want 19", path, f[16])
			} else if f[38] != strconv.Itoa(unix.SCHED_IDLE) {
				t.Errorf("%s is scheduled by policy %s, want %d", path, f[38], unix.SCHED_IDLE)
			}
		}
		if len(threads) < 2 {
			t.Errorf("%d threads found", len(threads))
		}
		session := fmt.Sprintf("/proc/%d/autogroup", pid)
		for until := time.Now().Add(10 * time.Second); ; time.Sleep(100 * time.Millisecond) { // others may have been first
			if b, err := os.ReadFile(session); errors.Is(err, os.ErrNotExist) || strings.HasSuffix(string(b), "nice 19\n") {
				break // or the kernel does not group sessions
			} else if time.Now().After(until) {
				t.Errorf("its session is scheduled as %s%v", b, err)
				break
			}
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"Max core file size": "0 0 bytes", "Max file size": "0 0 bytes", "Max open files": "16 16 files",
	} {
		if got := limitLine(found["limits"], line); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	if got := limitLine(found["limits"], "Max address space"); strings.HasPrefix(got, "unlimited") || got == "" {
		t.Errorf("address space: %s", got)
	}
	if os.Geteuid() != 0 && found["cwd"] == "" {
		found["cwd"] = "/" // its own user may not look any more
	}
	if found["oom_score_adj"] != "1000\n" || found["environ"] != "" || found["cwd"] != "/" {
		t.Errorf("oom score %q, environment %q, folder %q", found["oom_score_adj"], found["environ"], found["cwd"])
	}
	// Process, parent, group, session: the child leads a session of its own.
	if f := strings.Fields(found["stat"][strings.LastIndexByte(found["stat"], ')')+1:]); f[2] != f[3] || f[3] == strconv.Itoa(os.Getpid()) {
		t.Errorf("group %s, session %s", f[2], f[3])
	}
}

// A child that somebody else kills is no result.
func TestAChildThatIsKilled(t *testing.T) {
	t.Parallel()
	killed := false
	_, err := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true}.Run(t.Context(), *testRequest(t, "loop"), func(Progress) {
		if killed {
			return // it was on its way
		}
		if pid := childOf(t, t.Name()); pid == 0 { // which would be this process's own group
			t.Error("it is not to be found")
		} else if err := unix.Kill(pid, unix.SIGKILL); err != nil {
			t.Error(err)
		}
		killed = true
	})
	if !errors.Is(err, ErrChildDied) || !strings.Contains(err.Error(), "signal: killed") {
		t.Errorf("got %v, want ErrChildDied", err)
	}
}

func limitLine(limits, name string) string {
	for line := range strings.Lines(limits) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			return strings.Join(strings.Fields(rest), " ")
		}
	}
	return ""
}

// A program's memory costs the machine what the program touches, not a
// multiple of it.
func TestMemoryCostsWhatItHolds(t *testing.T) {
	for _, e := range Engines() {
		if e != EngineInterpreter {
			t.Run(e.String(), func(t *testing.T) { testMemoryCost(t, e) })
		}
	}
}

func testMemoryCost(t *testing.T, e Engine) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q := testRequest(t, "hold", "192")
	q.Limits.Memory = 1 << 30
	peak, beats := 0, 0
	_, _ = Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true, Engine: e}.Run(ctx, *q, func(Progress) {
		if ctx.Err() != nil {
			return
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", childOf(t, t.Name())))
		peak, _ = strconv.Atoi(strings.Fields(limitLine(string(status), "VmHWM:"))[0])
		if beats++; peak >= 192<<10 || beats == 30 { // a slow machine takes its time to give so much
			cancel()
		}
	})
	if peak >>= 10; peak < 192 || peak > 192*12/10 && child.DetectorMemory == 0 {
		t.Errorf("a program that holds 192 MiB took %d MiB", peak)
	}
}

// Killing a parent, without warning, ends its child.
func TestAChildDiesWithItsParent(t *testing.T) {
	t.Parallel()
	parent, said := parentOf(t, t.Name())
	if line, err := said.ReadString('\n'); line != "running\n" {
		t.Fatalf("the parent said %q, %v", line, err)
	}
	diesWith(t, parent, childOf(t, t.Name()))
}

// So does one that is stopped, which cannot see that nobody speaks to it any more: also while it
// becomes another user, each time at another moment.
func TestAStoppedChildDiesWithItsParent(t *testing.T) {
	t.Parallel()
	for i := range 10 {
		token := fmt.Sprint(t.Name(), i)
		parent, _ := parentOf(t, token)
		child := childOf(t, token)
		status := fmt.Sprintf("/proc/%d/status", child)
		for said := []byte("Gid:\t0\t"); os.Getuid() == 0 && bytes.Contains(said, []byte("Gid:\t0\t")); {
			said, _ = os.ReadFile(status) // it goes on until the parent is killed
		}
		if child == 0 {
			t.Fatal("the parent has no child")
		}
		if err := unix.Kill(child, unix.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		diesWith(t, parent, child)
	}
}

// parentOf starts a process that runs a program, and returns what it says.
func parentOf(t *testing.T, token string) (*exec.Cmd, *bufio.Reader) {
	parent := exec.Command(self(t), "sandbox-parent", token)
	out, err := parent.StdoutPipe()
	if err == nil {
		err = parent.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return parent, bufio.NewReader(out)
}

func diesWith(t *testing.T, parent *exec.Cmd, child int) {
	fd, err := unix.PidfdOpen(child, 0)
	if err != nil {
		t.Fatalf("child %d: %v", child, err)
	}
	defer func() { _ = unix.Close(fd) }()
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait()
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 5000)
		if err == unix.EINTR {
			continue
		}
		if n != 1 {
			t.Errorf("the child goes on without its parent: %d, %v", n, err)
			_ = unix.Kill(child, unix.SIGKILL)
		}
		return
	}
}
