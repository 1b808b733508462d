package container

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// pollInterval is how often the supervisor checks an executable.
const pollInterval = 50 * time.Millisecond

// heldLater is how many more bytes the launcher may use between its report and execve.
const heldLater = 4 << 20

// supervise installs the supervisor's seccomp filter, and watches the program until it exits.
func (p *program) supervise() (child.Result, error) {
	if err := filters.Supervisor(p.cmd.Process.Pid, p.image != nil, p.locks != nil).Install(); err != nil {
		return child.Result{}, unsupported("%w", err)
	}
	p.report(0)
	if err := p.parent.Started(int(p.Landlock)); err != nil {
		return child.Result{}, err
	}
	if p.image != nil {
		return (&tree{program: p}).watch()
	}
	return p.watch()
}

// watch waits for an executable to exit, and kills it when it exceeds a limit. A program with several threads is paused
// as needed to use only its own number of cores on average.
func (p *program) watch() (child.Result, error) {
	defer p.stat.Close()
	defer p.pages.Close()
	ended := p.ended()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	ahead := pace{last: time.Now()}
	var most uint64     // the highest CPU time observed
	_ = p.checkLimits() // records its memory now, in case it exits before the first poll
	for {
		select {
		case begun := <-ended:
			if !begun {
				return child.Result{}, child.ErrNotStarted
			}
			p.relay.done.Wait()
			spent := p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime() - time.Duration(p.Spent)
			return p.result(max(most, uint64(max(0, spent))))
		case <-p.parent.Saves:
			p.save(p.awaitStop(), most)
			continue
		case <-ticker.C:
		}
		work, err := p.cpuTime()
		if err != nil {
			continue // the process has just exited
		}
		p.report(work)
		if err := p.checkLimits(); err != nil {
			_ = p.cmd.Process.Kill()
			<-ended
			return child.Result{}, err
		}
		most = max(most, work)
		switch {
		case most > p.Limits.Work:
			_ = p.cmd.Process.Kill()
		case ahead.rest(time.Now(), time.Duration(work/uint64(p.cores()))):
			_ = p.cmd.Process.Signal(unix.SIGSTOP)
		case ahead.resting:
			_ = p.cmd.Process.Signal(unix.SIGCONT)
			ahead.resting = false
		}
	}
}

// awaitStop stops an executable, and reports whether all its threads did so within a second.
func (p *program) awaitStop() bool {
	_ = p.cmd.Process.Signal(unix.SIGSTOP)
	for range time.Second.Milliseconds() {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, &info, unix.WSTOPPED|unix.WNOWAIT|unix.WNOHANG, nil)
		if err != nil || info.Signo != 0 {
			return err == nil
		}
		time.Sleep(time.Millisecond)
	}
	return false
}

// ended returns a channel that receives the result of await, once the process has been reaped.
func (p *program) ended() <-chan bool {
	ended := make(chan bool, 1)
	go func() {
		begun := p.await()
		_ = p.cmd.Wait() // ProcessState says how it ended
		ended <- begun
	}()
	return ended
}

// await waits for the process to exit, and reports whether it had executed the program. Until then, the launcher's other
// threads can crash under the program's memory limit, which must not count as a result.
func (p *program) await() bool {
	for {
		err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	return nameOf(reread(p.stat)) != launcherName
}

// launcherName is the launcher's process name until it executes the program. No file can have this name.
const launcherName = "sheaf/starting"

// nameOf returns the process name from the contents of /proc/PID/stat.
func nameOf(stat []byte) string {
	_, name, _ := strings.Cut(string(stat), "(")
	return name[:max(strings.LastIndexByte(name, ')'), 0)]
}

// cpuTime returns the CPU time that the program has used, in nanoseconds.
func (p *program) cpuTime() (uint64, error) {
	// The ID of another process's clock has the PID in its upper bits (clock_getcpuclockid).
	var t unix.Timespec
	err := unix.ClockGettime(^int32(p.cmd.Process.Pid)<<3|2, &t)
	return uint64(max(0, t.Nano()-int64(p.Spent))), err
}

// result returns the exit status and resource usage of a program that has exited.
func (p *program) result(work uint64) (child.Result, error) {
	state := p.cmd.ProcessState
	status, ok := state.Sys().(syscall.WaitStatus)
	usage, ok2 := state.SysUsage().(*syscall.Rusage)
	if !ok || !ok2 {
		return child.Result{}, errors.New("the program's exit status is unknown")
	}
	end := child.Result{Work: work, Memory: uint64(usage.Maxrss) << 10}
	// A peak this low may be the launcher's. Only the polled value counts then, which is 0 if the program exited at once.
	if end.Memory <= p.Held+heldLater {
		end.Memory = 0
	}
	end.Memory = min(max(end.Memory, p.seen), p.Limits.Memory) // both include mapped files
	if work > p.Limits.Work {
		end.Exit = task.ExitWorkLimit
		return end, nil
	}
	if end.Exit, ok = exitOf(status); !ok {
		return child.Result{}, fmt.Errorf("%w: the program was killed: either its memory limit is too low for it to start, or this machine is low on memory", child.ErrDied)
	}
	return end, nil
}

// checkLimits returns an error if the program uses too much memory or too many threads. The kernel enforces limits too,
// but some kernels do not count all threads, and none counts memory that was made read-only.
func (p *program) checkLimits() error {
	u, ok := child.ParseStat(reread(p.stat))
	p.seen = max(p.seen, u.Memory)
	switch limit := child.ThreadLimit(p.Meter, p.cores()); {
	case !ok: // the process has just exited
		return nil
	case u.Threads > limit:
		return fmt.Errorf("%w: it had %d threads, but the limit is %d", child.ErrOutgrown, u.Threads, limit)
	}
	most := p.Limits.Memory + stackLimit + p.Held + heldLater
	if private := p.private(); private > most {
		return fmt.Errorf("%w: it used %d MiB of memory, but the limit is %d MiB", child.ErrOutgrown, private>>20, most>>20)
	}
	return nil
}

// private returns the program's resident memory without mapped files, which have limits of their own.
func (p *program) private() uint64 {
	var all, resident, files uint64
	if _, err := fmt.Sscan(string(reread(p.pages)), &all, &resident, &files); err != nil || files > resident {
		return 0 // the process has just exited
	}
	return (resident - files) * uint64(os.Getpagesize())
}

// pace limits a program to the CPU time of one core. A program that is idle or paused can save up only a little time.
type pace struct {
	last    time.Time
	worked  time.Duration
	saved   time.Duration
	resting bool
}

// rest reports whether the program must pause, given the CPU time that it has used so far.
func (p *pace) rest(now time.Time, worked time.Duration) bool {
	p.saved = min(p.saved+now.Sub(p.last), 4*pollInterval) - (worked - p.worked)
	p.last, p.worked = now, worked
	p.resting = p.resting || p.saved < 0
	return p.saved < 0
}

// reread returns the current contents of a small file in /proc, or nothing if its process is gone.
func reread(f *os.File) []byte {
	b := make([]byte, 1024)
	n, _ := f.ReadAt(b, 0)
	return b[:n]
}

// highestExit is the highest exit code that a program may use.
const highestExit = 63

// exitOf converts a wait status to a task's exit. It returns false if something else on this machine killed the program.
func exitOf(s syscall.WaitStatus) (task.Exit, bool) {
	if s.Exited() {
		if e := task.Exit(s.ExitStatus()); e <= highestExit {
			return e, true
		}
		return task.ExitBadCode, true
	}
	switch s.Signal() {
	case unix.SIGKILL:
		return 0, false
	case unix.SIGSEGV, unix.SIGBUS:
		return task.ExitMemoryBounds, true
	case unix.SIGFPE:
		return task.ExitDivideByZero, true
	case unix.SIGXFSZ:
		return task.ExitOutputLimit, true
	}
	return task.ExitUnreachable, true // abort, most often
}
