package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// ownFiles lists the files that this process has open.
const ownFiles = "/proc/self/fd"

// prepare gives a child a session of its own, and a signal that ends it with the thread that started it.
func prepare(cmd *exec.Cmd) {
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
}

// widen makes a pipe hold a piece of an input, if the system lets it: the child is then woken once or twice for each
// piece, not sixteen times.
func widen(pipe *os.File) {
	if c, err := pipe.SyscallConn(); err == nil {
		_ = c.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, task.PieceSize) })
	}
}

// killGroup kills a child process and whatever it may have started. The process must not have been waited for.
func killGroup(p *os.Process) error {
	return errors.Join(p.Kill(), ignore(syscall.Kill(-p.Pid, syscall.SIGKILL), syscall.ESRCH))
}

// usageOf is what a process takes.
func usageOf(p *os.Process) (usage, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	if err != nil {
		return usage{}, err
	}
	return parseUsage(text)
}

// parseUsage reads what the system says of a process (/proc/PID/stat).
func parseUsage(text []byte) (u usage, err error) {
	// The name may hold anything. The third field comes behind it; the 20th is the threads, the 24th the pages.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 22 {
		return u, errors.New("what the system says of a process is cut short")
	}
	u.threads, err = strconv.Atoi(fields[17])
	pages, err2 := strconv.ParseUint(fields[21], 10, 64)
	u.memory = pages * uint64(os.Getpagesize())
	return u, errors.Join(err, err2)
}

// confine puts up the system's walls around this process, for good. It is the one place for that, and each wall holds
// without the others.
func confine() (w walls, err error) {
	for _, step := range []func() error{checkSignals, limitResources, dropFiles} {
		if err := step(); err != nil {
			return w, err
		}
	}
	goFirst()
	stepBack()
	if w.space, err = addressSpace(); err != nil {
		return w, err
	}
	if w.landlock, err = takeFiles(); err != nil {
		return w, err
	}
	if err := dropUser(); err != nil {
		return w, err
	}
	return w, filterCalls(assemble(rules(os.Getpid()), strangeCall()))
}

// lowerPriority does for a newborn child what it will do itself (stepBack). Its start, which is much of a short task,
// then does not look like the work of another program.
func lowerPriority(p *os.Process) { _ = unix.Setpriority(unix.PRIO_PGRP, p.Pid, 19) }

// stepBack lets the rest of the machine go first, unless somebody waits. It is a courtesy, not a wall.
func stepBack() {
	if os.Getenv(Urgent) != "" {
		return
	}
	const wholeGroup, idleDisk = 2, 3 << 13 // of ioprio_set
	_ = unix.Setpriority(unix.PRIO_PGRP, 0, 19)
	stepBehindSessions()
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, wholeGroup, 0, idleDisk)
	for range 2 { // a thread has its policy from the one that started it: the second time none is left
		threads, _ := os.ReadDir("/proc/self/task")
		for _, t := range threads {
			if thread, err := strconv.Atoi(t.Name()); err == nil {
				_ = unix.SchedSetAttr(thread, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_IDLE}, 0)
			}
		}
	}
}

// autogroupRest is how long the kernel lets users wait between two changes, all of them together.
const autogroupRest = 100 * time.Millisecond

// stepBehindSessions lets other sessions go first: most desktops share processors between sessions, and priorities
// count only within one.
func stepBehindSessions() {
	file, err := unix.Open("/proc/self/autogroup", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return // the kernel does not group them
	}
	ask := func() bool {
		_, err := unix.Write(file, []byte("19"))
		return !errors.Is(err, unix.EAGAIN)
	}
	if ask() {
		_ = unix.Close(file)
		return
	}
	go func() { // the walls that follow leave open files alone
		for !ask() {
			time.Sleep(autogroupRest)
		}
		_ = unix.Close(file)
	}()
}

// goFirst makes this process the first to go when the machine runs out of memory.
func goFirst() {
	if f, err := os.OpenFile("/proc/self/oom_score_adj", os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString("1000")
		_ = f.Close()
	}
}

// takeFiles takes all files that are not open from this process, by Landlock, and as much of the network and of other
// processes as the kernel knows to. Version 0 is a kernel without Landlock.
func takeFiles() (version int, err error) {
	if version, err = ll.LandlockGetABIVersion(); err != nil {
		return 0, nil // older than 5.13, or started without it: the filter of calls holds alone
	}
	if err := landlock.V10.BestEffort().Restrict(); err != nil {
		return 0, fmt.Errorf("landlock: %w", err)
	}
	return version, nil
}

// nobody is the user who owns nothing.
const nobody = 65534

// dropUser makes root's process nobody's; a root who may not do that, as in some containers, has no power beyond them.
// An ordinary user's process stays his, but nobody can look into its memory, crash reports included.
func dropUser() error {
	if os.Geteuid() == 0 {
		_ = become(nobody)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("hiding its memory: %w", err)
	}
	return endWithParent()
}

// endWithParent has the system kill this process when its parent ends, as long as this thread lives.
func endWithParent() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return fmt.Errorf("ending with its parent: %w", err)
	}
	return nil
}

// become makes this process another user's, of the group with the same number and no other.
//
// Each thread that changes its user loses the signal that ends the child with its parent, which the first thread has
// from its birth (prepare). So another one goes ahead and asks for the signal again, and then the rest follow: a child
// that is stopped halfway must not stay for ever when its parent is killed.
func become(id int) error {
	if err := syscall.Setgroups([]int{}); err != nil {
		return err
	}
	var wrong error
	onLaterThread(func() {
		for _, call := range []uintptr{unix.SYS_SETRESGID, unix.SYS_SETRESUID} {
			if _, _, errno := unix.RawSyscall(call, uintptr(id), uintptr(id), uintptr(id)); errno != 0 {
				wrong = errno
				return
			}
		}
		wrong = endWithParent()
	})
	if wrong != nil {
		return wrong
	}
	return errors.Join(syscall.Setresgid(id, id, id), syscall.Setresuid(id, id, id))
}

// onLaterThread does something on a thread that is not the process's first.
func onLaterThread(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Gettid() != os.Getpid() {
		do()
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		onLaterThread(do)
	}()
	<-done
}

// addressSpace is how much this process has, most of which the Go runtime only reserves.
func addressSpace() (uint64, error) {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, err
	}
	var pages uint64
	if _, err := fmt.Sscan(string(text), &pages); err != nil {
		return 0, fmt.Errorf("/proc/self/statm: %w", err)
	}
	return pages * uint64(os.Getpagesize()), nil
}

// hasSpace reports whether a child may take n bytes of address space, beside what Go's runtime reserves.
func hasSpace(n uint64) bool {
	const reserved = 2 << 30
	var limit unix.Rlimit
	return unix.Getrlimit(unix.RLIMIT_AS, &limit) != nil || n+reserved <= limit.Max
}

// limitMemory allows this process n bytes of address space beyond what it had, or less where that was the limit.
func (w walls) limitMemory(n uint64) error {
	var had unix.Rlimit
	if err := unix.Prlimit(0, unix.RLIMIT_AS, nil, &had); err != nil { // the one such call that the filter lets through
		return err
	}
	n = min(n+w.space, had.Max)
	return unix.Prlimit(0, unix.RLIMIT_AS, &unix.Rlimit{Cur: n, Max: n}, nil)
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// signalsWanted is more than a child has when it goes behind its walls.
const signalsWanted = 32

// checkSignals makes sure that the system would queue a signal for each thread. Go changes all threads by signals and
// waits for ever, at full speed, for one that was lost. Signals are counted by user, so others may have used them up.
// Each timer takes one, too.
func checkSignals() error {
	const silent = 1 // SIGEV_NONE
	event := struct {
		value          uint64
		signal, notify int32
		_              [48]byte
	}{notify: silent}
	var timers [signalsWanted]int32
	var err error
	n := 0
	for ; n < len(timers); n++ {
		if _, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timers[n]))); errno != 0 {
			if errno == unix.EAGAIN {
				err = errors.New("the system queues no further signals for this user: too many wait for other processes, or the limit is too low (ulimit -i)")
			}
			break // without such timers there is nothing to learn
		}
	}
	for _, t := range timers[:n] {
		_, _, _ = unix.Syscall(unix.SYS_TIMER_DELETE, uintptr(t), 0, 0)
	}
	return err
}
