package child

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// Prepare gives a child its own session, and has the kernel kill it when the thread that started it exits.
func Prepare(cmd *exec.Cmd) {
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
}

// Wake lets a paused supervisor continue without its program.
func Wake(p *os.Process) { _ = p.Signal(syscall.SIGCONT) }

// HasStrict says whether this system has a Strict mode.
const HasStrict = false

func (Mode) String() string { return "seccomp" }

// Start starts a child, which isolates itself with Confine.
func Start(cmd *exec.Cmd, _ Options) (Started, error) { return Started{Wait: cmd.Wait}, cmd.Start() }

// WidenPipe enlarges a pipe to hold a whole piece of an input, if the system allows it. The child then wakes once or
// twice for each piece instead of sixteen times.
func WidenPipe(pipe *os.File) {
	if c, err := pipe.SyscallConn(); err == nil {
		_ = c.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, task.PieceSize) })
	}
}

// LowerPriority lowers a new child's priority before the child can call Yield. Otherwise its startup, which is much of a
// short task, would look like load from another program.
func LowerPriority(p *os.Process) { _ = unix.Setpriority(unix.PRIO_PGRP, p.Pid, 19) }

// HasSpace reports whether a child may use n bytes of address space in addition to what the Go runtime reserves.
func HasSpace(n uint64) bool {
	const reserved = 2 << 30
	var limit unix.Rlimit
	return unix.Getrlimit(unix.RLIMIT_AS, &limit) != nil || n+reserved <= limit.Max
}

// StatOf returns the resource usage of a process, and whether it is known.
func StatOf(p *os.Process) (Stat, bool) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	return ParseStat(text)
}

// Tick is the unit of times in /proc.
const Tick = 10 * time.Millisecond

// ParseStat parses the contents of /proc/PID/stat. It returns false if they are incomplete, as they are once the process
// is gone.
func ParseStat(text []byte) (Stat, bool) {
	// The second field is the name, which may contain anything. The others are numbered as in proc(5).
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 22 {
		return Stat{}, false
	}
	field := func(i int) int { n, _ := strconv.Atoi(fields[i-3]); return n }
	return Stat{
		State: fields[0][0], Parent: field(4), Threads: field(20), Memory: uint64(field(24) * os.Getpagesize()),
		CPU: time.Duration(field(14)+field(15)+field(16)+field(17)) * Tick,
	}, true
}
