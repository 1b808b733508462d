package sandbox

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// nativeLook is how often a native program is looked at.
const nativeLook = 50 * time.Millisecond

// heldLater is how much a process may still take between telling what it holds and becoming the program, in bytes.
const heldLater = 4 << 20

// nativeEnd is how a native program ended.
type nativeEnd struct {
	exit   task.Exit
	work   uint64 // nanoseconds of processor time
	memory uint64 // the most that it held at a time, in bytes
	left   int    // processes that still ran
}

// watch waits for the program's end, and ends it when its work is used up. One with several threads is stopped for as
// long as it was ahead of one core.
func (p *nativeProgram) watch(l task.Limits, life *heartbeat) (nativeEnd, error) {
	defer p.stat.Close()
	defer p.pages.Close()
	ended := p.ended()
	ticker := time.NewTicker(nativeLook)
	defer ticker.Stop()
	ahead := pace{last: time.Now()}
	var most uint64 // work that was seen
	_ = p.excess()  // what it holds at once: it may be gone before it is looked at again
	for {
		select {
		case begun := <-ended:
			if !begun {
				return nativeEnd{}, errNotBegun
			}
			spent := p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime() - time.Duration(p.Spent)
			return p.ending(l, max(most, uint64(max(0, spent))))
		case <-ticker.C:
		}
		work, err := p.took()
		if err != nil {
			continue // it has just ended
		}
		life.work.Store(work)
		life.apart.Store(int64(work))
		if err := p.excess(); err != nil {
			_ = p.cmd.Process.Kill()
			<-ended
			return nativeEnd{}, err
		}
		switch most = max(most, work); {
		case most > l.Work:
			_ = p.cmd.Process.Kill()
		case ahead.rest(time.Now(), time.Duration(work)):
			_ = p.cmd.Process.Signal(unix.SIGSTOP)
		case ahead.resting:
			_ = p.cmd.Process.Signal(unix.SIGCONT)
			ahead.resting = false
		}
	}
}

// ended tells when the process is gone, and whether it had become the program.
func (p *nativeProgram) ended() <-chan bool {
	ended := make(chan bool, 1)
	go func() {
		begun := p.await()
		_ = p.cmd.Wait() // ProcessState says how it ended
		ended <- begun
	}()
	return ended
}

// await waits for the process's end and reports whether it had become the program. Before that, this binary's other
// threads may end it, because they have as little memory: that is no result.
func (p *nativeProgram) await() bool {
	for {
		err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	b := make([]byte, 1024)
	n, _ := p.stat.ReadAt(b, 0)
	return nameOf(b[:n]) != ownName
}

// ownName is what the second stage calls itself until it becomes the program. No file can have that name.
const ownName = "sheaf/starting"

// nameOf is what the system calls a process (/proc/PID/stat).
func nameOf(stat []byte) string {
	_, name, _ := strings.Cut(string(stat), "(")
	return name[:max(strings.LastIndexByte(name, ')'), 0)]
}

// took is the processor time that the program has taken, in nanoseconds.
func (p *nativeProgram) took() (uint64, error) {
	// The clock of another process has its number in the upper bits (clock_getcpuclockid).
	var t unix.Timespec
	err := unix.ClockGettime(^int32(p.cmd.Process.Pid)<<3|2, &t)
	return uint64(max(0, t.Nano()-int64(p.Spent))), err
}

// ending is what the system says of a program that is gone.
func (p *nativeProgram) ending(l task.Limits, work uint64) (nativeEnd, error) {
	state := p.cmd.ProcessState
	status, ok := state.Sys().(syscall.WaitStatus)
	usage, ok2 := state.SysUsage().(*syscall.Rusage)
	if !ok || !ok2 {
		return nativeEnd{}, fmt.Errorf("%w: its end is not known", ErrEngine)
	}
	end := nativeEnd{work: work, memory: uint64(usage.Maxrss) << 10}
	// This may be what the process held before it became the program. Then what was seen must do: nothing, if it ended
	// at once.
	if end.memory <= p.Held+heldLater {
		end.memory = 0
	}
	end.memory = min(max(end.memory, p.seen), l.Memory) // it counts files that are mapped, too
	if work > l.Work {
		end.exit = task.ExitWorkLimit
		return end, nil
	}
	if end.exit, ok = exitOfNative(status); !ok {
		return nativeEnd{}, fmt.Errorf("%w: something killed the program: it needs more than its limit on memory to begin, or this machine has too little", ErrChildDied)
	}
	return end, nil
}

// excess is an error when a program has too much memory or too many threads. The kernel refuses more, too, but not
// every kernel counts all threads, and none counts memory that became read-only.
func (p *nativeProgram) excess() error {
	b := make([]byte, 1024)
	n, _ := p.stat.ReadAt(b, 0)
	u, err := parseUsage(b[:n])
	p.seen = max(p.seen, u.memory)
	switch {
	case err != nil: // it has just ended
		return nil
	case u.threads > maxThreads:
		return fmt.Errorf("%w: %d threads, allowed are %d", ErrOutgrown, u.threads, maxThreads)
	}
	if own := p.own(); own > p.most {
		return fmt.Errorf("%w: %d MiB of memory, allowed are %d", ErrOutgrown, own>>20, p.most>>20)
	}
	return nil
}

// own is how much memory a program holds, without files: they have their own limits, and count when mapped.
func (p *nativeProgram) own() uint64 {
	b := make([]byte, 128)
	n, _ := p.pages.ReadAt(b, 0)
	var all, resident, files uint64
	if _, err := fmt.Sscan(string(b[:n]), &all, &resident, &files); err != nil || files > resident {
		return 0 // it has just ended
	}
	return (resident - files) * uint64(os.Getpagesize())
}

// pace holds a program to the time of one core. While it waits, or is held, it saves up nothing but a little.
type pace struct {
	last    time.Time
	worked  time.Duration
	saved   time.Duration
	resting bool
}

// rest takes how much the program has worked by now, and reports whether it must stand still.
func (p *pace) rest(now time.Time, worked time.Duration) bool {
	p.saved = min(p.saved+now.Sub(p.last), 4*nativeLook) - (worked - p.worked)
	p.last, p.worked = now, worked
	p.resting = p.resting || p.saved < 0
	return p.saved < 0
}
