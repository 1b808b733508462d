package machine

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

const macPatience = 2 * time.Second // how long a program may take to answer

// thisCensus is shared, so that ps runs only once for all who need the process list.
var thisCensus = sync.OnceValue(func() *census { return macCensus(runTool, os.Getpid(), runtime.NumCPU()) })

func thisSystem() system { return &mac{run: runTool, census: thisCensus()} }

func runTool(program string, args ...string) (text string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), macPatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"LC_CTYPE=en_US.UTF-8"} // ps must not escape accents in names; numbers keep their decimal point
	cmd.WaitDelay = macPatience
	out, err := cmd.Output()
	return string(out), err
}

// OwnLimits returns the machine's CPUs and memory.
func OwnLimits() Limits {
	memory, _ := unix.SysctlUint64("hw.memsize") // 0 means unknown
	return Limits{Cores: runtime.NumCPU(), Memory: memory}
}

// Processors returns counters that show how much CPU time other programs leave for tasks.
func Processors() (usage.Machine, error) { return thisCensus().times(time.Now()) }

// Busiest returns the names of up to three programs that use the most CPU time.
func Busiest() []string { return thisCensus().busiest(time.Now()) }

// FollowSleep returns at once, because only IOKit announces sleep. Slept reveals it afterwards.
func FollowSleep(context.Context, Sleeper) {}

// preventSleep runs caffeinate, which exits by itself if this process dies.
func preventSleep() (release func(), err error) {
	cmd := exec.Command("/usr/bin/caffeinate", "-i", "-w", strconv.Itoa(os.Getpid()))
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}, nil
}

// notify passes the texts as arguments, so that they can never be read as AppleScript.
func notify(ctx context.Context, title, text string) error {
	const show = "display notification (item 2 of argv) with title (item 1 of argv)"
	return exec.CommandContext(ctx, "/usr/bin/osascript", "-e", "on run argv", "-e", show, "-e", "end run", "--", title, text).Run()
}

// Of these two clocks only one stops while the machine sleeps; Go's does, too.
const (
	stops  = unix.CLOCK_UPTIME_RAW
	goesOn = unix.CLOCK_MONOTONIC_RAW
)
