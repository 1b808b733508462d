// Package container runs a Linux executable, or a command from a container image, in namespaces of its own. It builds
// the root directory, isolates the program, enforces the limits and lists the outputs. How requests arrive and results
// leave is up to the caller.
//
// A run involves three processes, all of which start as the same binary:
//
//  1. The parent starts the supervisor with a command that it has passed to Prepare.
//  2. The supervisor is PID 1 in the new namespaces, so the kernel kills the program when the supervisor exits. It calls
//     Init, New, AddInput or MountInput for each input, Run, and OpenOutput for each output. These calls change the process
//     permanently and rely on its exit for cleanup, so a supervisor runs only one program.
//  3. Run starts the launcher, with the supervisor's own arguments. The launcher calls Launch, which drops all
//     privileges and executes the program.
//
// child.StageVariable tells a process which of the last two it is.
//
// Errors wrap those of package child, which say whether the request, the program or the machine is at fault. Any other
// error is an unexpected failure of the supervisor.
package container

import "github.com/sheafgrid/sheaf/task"

// Runtime implements sandbox.NativeRuntime, for all three processes. The zero value gives the strictest isolation.
type Runtime struct {
	// KernelLocks gives images of version 2 the kernel's file locks if this system prevents the sandbox from providing its
	// own. They are less isolated (see package locks), so this is only for programs that the user runs themselves. Only
	// the parent's setting counts.
	KernelLocks bool
}

// FileMemory returns the memory that a program's writable files may take. /out, /tmp and the standard streams may each
// reach the output limit.
func (Runtime) FileMemory(meter uint16, outputLimit uint64) uint64 {
	memory := 3 * (outputLimit + fileSlack)
	if task.IsImage2(meter) {
		memory += workCopies
	}
	return memory
}

// fileSlack is the space that output files may need in addition to their contents, since each is rounded up to a page.
const fileSlack = (task.MaxOutputFiles + 2) * 4096

// workCopies is how many bytes of files version 2 of images copies into the working directory, to make them writable.
const workCopies = 64 << 20
