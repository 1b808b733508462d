package sandbox

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// inBrowser: children are workers, and the browser's engine runs the programs. What a browser cannot have is left out
// of its client where this stands.
const inBrowser = runtime.GOOS == "js"

// Runner runs programs. It holds no state: one Runner may run many at a time.
type Runner struct {
	// Command runs this binary again so that it calls Extensions.ChildMain: its absolute path, and arguments.
	Command []string

	// Engine is what runs the programs. The zero value is the fastest that this binary has. Where wasmtime may not
	// reserve its address space (ulimit -v), wazero takes its place.
	Engine Engine

	// Kernels names the code that multiplies matrices (matrix.Named). The outcome does not depend on it. Where it is
	// empty, KernelsVariable decides, or else the fastest is taken.
	Kernels string

	// Card, where it is not nil, lends programs a graphics card for their tensors. The outcome does not depend on it: a
	// program that loses the card goes back to its checkpoint, and continues on the CPU if its Place allows that.
	Card offload.Card

	// Eager is for programs that somebody waits for: the rest of the machine does not go first.
	Eager bool

	// Batch is for an allocation of a batch system. It is like Eager, but a program is still compiled on only one core,
	// and Run waits longer for a stop signal that may have reached the program first.
	Batch bool

	// Native isolates native programs and images. If it is nil, they are refused.
	Native NativeRuntime

	// Group, where it is not nil, has the kernel hold each child to its memory and its threads.
	Group Group

	// Admit, where it is not nil, waits until the machine has so many bytes of memory for a program with tensors.
	Admit func(ctx context.Context, memory uint64) (release func(), err error)

	// Code, where it is not nil, keeps machine code from one run to the next.
	Code *CodeCache

	// Images, where it is not nil, unpacks images for requests that do not bring theirs.
	Images ImageCache

	// Compiling, where it is not nil, is called before a program is compiled for which that takes seconds, and Compiled
	// when that has succeeded.
	Compiling func(*Request)
	Compiled  func()

	// CompiledUnit, where it is not nil, is told how long a running task has waited for another part of its program.
	CompiledUnit func(time.Duration)
}

// Group has the kernel limit children, as a cgroup does on Linux.
type Group interface {
	// Add prepares the limits for one child. enter applies them to its command, and leave releases them after it has exited.
	Add(memory uint64, threads int) (enter func(*exec.Cmd), leave func(), err error)
}

// Run runs one program in a child process and returns its outcome, or one of this package's errors. It calls
// onProgress, if there is one, when the program begins and about once a second. When ctx ends, or the task's time has
// passed, the child is killed at once. When Run returns, the child is gone.
func (r Runner) Run(ctx context.Context, q Request, onProgress func(Progress)) (Outcome, error) {
	q.Inputs = slices.Clone(q.Inputs) // one of them may hang in a read for longer than this call lasts
	q.streamInputs()
	if err := errors.Join(q.check(), q.checkPlatform()); err != nil {
		return Outcome{}, err
	}
	if err := q.hashInputs(ctx); err != nil {
		return Outcome{}, err
	}
	if r.Admit != nil && q.Limits.Tensors > 0 {
		release, err := r.Admit(ctx, q.Limits.TotalMemory())
		if err != nil {
			return Outcome{}, interrupted(ctx)
		}
		defer release()
	}
	current := run{Runner: r, order: order{Request: q}, onProgress: onProgress}
	current.guard = stopGuard{native: q.native(), batch: r.Batch, warned: slurmWarning()}
	if q.native() {
		return current.runNative(ctx)
	}
	return current.runIsolated(ctx, run.runModule)
}

func (r Runner) eager() bool { return r.Eager || r.Batch || os.Getenv(Urgent) != "" }

// urge has a child not step back.
func (r Runner) urge(cmd *exec.Cmd) {
	if r.eager() {
		cmd.Env = append(cmd.Env, Urgent+"=1")
	}
}

// Urgent is a variable in the environment. Where it is set, programs run as with Runner.Eager.
const Urgent = child.EagerVariable
