package child

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case "sleep":
		time.Sleep(time.Minute)
	case "confine":
		_, consoleErr := windows.GetConsoleCP()
		_, err := Confine()
		fmt.Fprintf(os.Stderr, "console: %t, error: %v", consoleErr == nil, err)
	default:
		m.Run()
	}
}

// command returns a command for this test binary in a role, and its standard error.
func command(t *testing.T, role string) (*exec.Cmd, *strings.Builder) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = null.Close() })
	cmd, stderr := exec.Command(self, role), new(strings.Builder)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = []string{EagerVariable + "=1"}, null, null, stderr
	Prepare(cmd)
	return cmd, stderr
}

const confined = "console: false, error: <nil>"

func TestRefusedUILimitsAreReported(t *testing.T) {
	cmd, stderr := command(t, "confine")
	s, err := preferUILimits(func(uiLimits uint32) (Started, error) {
		if uiLimits != 0 {
			return Started{}, windows.ERROR_NOT_SUPPORTED
		}
		return startInJob(cmd, Options{}, uiLimits)
	})
	if err == nil {
		err = s.Wait()
	}
	if err != nil || stderr.String() != confined || len(s.Missing) != 1 {
		t.Errorf("got %q, missing %q, %v", stderr, s.Missing, err)
	}
}

func TestFailedStartDoesNotBlameUILimits(t *testing.T) {
	cmd, _ := command(t, "confine")
	cmd.Path += ".missing"
	if s, err := Start(cmd, Options{}); err == nil || len(s.Missing) > 0 {
		t.Errorf("missing %q, %v", s.Missing, err)
	}
}

func TestTimeoutIsLeftToTheParent(t *testing.T) {
	for err, want := range map[error]Verdict{windows.WSAETIMEDOUT: TimedOut, windows.WSAEACCES: Blocked, windows.WSAECONNREFUSED: Untested} {
		if got := verdictOf(err); got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		}
	}
}

// Wine has no profiles and cannot honor the request for a container. A child must never run as if it had.
func TestStrictChildRunsOnlyInContainer(t *testing.T) {
	cmd, stderr := command(t, "confine")
	if wine.Running() {
		sid, _ := windows.StringToSid("S-1-15-2-1-2-3-4-5-6-7")
		container.Store(sid)
	} else if err := Strict.SetUp(cmd.Path); err != nil {
		t.Fatal(err)
	}
	s, err := Start(cmd, Options{Mode: Strict})
	if err == nil {
		err = s.Wait()
	}
	t.Logf("got %q, %v", stderr, err)
	if ran := err == nil && stderr.String() == confined; ran == wine.Running() {
		t.Fail()
	}
}

// Windows closes the job's handle when the parent dies.
func TestPausedChildDiesWithItsJob(t *testing.T) {
	cmd, _ := command(t, "sleep")
	job, err := newJob(ProbeMemory, 0)
	if err != nil {
		t.Fatal(err)
	}
	p, err := createProcess(cmd, Standard, job, cmd.Stdout.(*os.File))
	if err != nil {
		t.Fatal(err)
	}
	if err := Pause(p, true); err != nil {
		t.Error(err)
	}
	if s, known := StatOf(p); !known || s.Memory == 0 || s.Threads == 0 {
		t.Errorf("got %+v, %t", s, known)
	}
	timeout := time.AfterFunc(30*time.Second, func() { Kill(p) })
	_ = windows.CloseHandle(job)
	if _, err := p.Wait(); err != nil || !timeout.Stop() {
		t.Errorf("the child outlived its job: %v", err)
	}
}

func TestMemoryIsCommittedAsItGrows(t *testing.T) {
	const step = 1 << 20
	b, err := Reserve(4 << 30)
	if err != nil {
		t.Fatal(err)
	}
	for size := uintptr(step); size <= 3*step; size += step {
		if err := Commit(b[size-step : size]); err != nil {
			t.Fatal(err)
		}
		b[size-1] = 1
		var region windows.MemoryBasicInformation
		err := windows.VirtualQuery(uintptr(unsafe.Pointer(&b[0])), &region, unsafe.Sizeof(region))
		if err != nil || region.State != windows.MEM_COMMIT || region.RegionSize != size {
			t.Errorf("after committing %d bytes: %+v, %v", size, region, err)
		}
	}
}
