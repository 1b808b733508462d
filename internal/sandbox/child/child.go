// Package child holds what all sandbox processes share, whichever kind of program they run: their limits, the errors
// that they report, and the operating system's means of controlling them.
//
// The parent configures a child with Prepare, calls Start, and then uses Pause, StatOf and Kill. A child
// that runs a program inside its own process isolates itself with Confine. A child that supervises a native program
// uses some of the same steps, through the containers add-on.
package child

import (
	"errors"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Limits that apply to every kind of program.
const (
	MaxThreads    = 100     // ten are enough for any program
	MaxInputs     = 1 << 16 // files under /in
	MaxDiagnostic = 4 << 10 // bytes of standard error that are shown to people
)

// ThreadLimit returns how many threads a task with a meter and some cores may have in all its processes. Version 2 of images has room
// for a pool of 64 workers with several threads each.
func ThreadLimit(meter uint16, cores int) int {
	more := 4 * (cores - 1) // several libraries may each have a thread for every core
	if task.IsImage2(meter) {
		return 512 + more
	}
	return MaxThreads + more
}

// EagerVariable is the environment variable that tells a child to keep its normal priority.
const EagerVariable = "SHEAF_EAGER"

// These errors can end a run of any kind of program. Package sandbox documents them, and exports them to its callers.
var (
	ErrBadRequest = errors.New("task cannot be run")
	ErrBadProgram = errors.New("program refused")
	ErrInput      = errors.New("input cannot be read")
	ErrNoNative   = errors.New("this machine cannot run native programs")
	ErrDied       = errors.New("the sandbox process died")
	ErrCheckpoint = errors.New("checkpoint cannot be read")
	ErrOutgrown   = errors.New("the sandbox process exceeded its resource limits")
)

// ErrNotStarted means that the process for a native program exited before it executed the program, or got the wrong
// PID. The parent tries again.
var ErrNotStarted = errors.New("the process died before the program started")

// Isolation describes what Confine has applied to this process.
type Isolation struct {
	Landlock int    // the kernel's Landlock version, or 0 without Landlock
	space    uint64 // bytes of address space that the process used beforehand
}

// Stat is what the kernel reports about a running process.
type Stat struct {
	Memory  uint64 // resident bytes
	Threads int

	// Only Linux reports these.
	State  byte // R for running, Z for a zombie, and so on
	Parent int
	CPU    time.Duration // includes the children that the process has waited for
}
