package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// ErrNoMemory comes with ErrChildDied where the system refused the child more memory.
var ErrNoMemory = errors.New("it ran out of memory")

// What a program of Sheaf's starts itself again as, to run a program of others.
const (
	childArgument          = "sandbox-child"
	unmeteredChildArgument = "sandbox-child-unmetered" // for measurements alone: nothing stops a program in it
)

// Extensions are the child's counterpart of Runner.Native. With the zero value, a child runs only WebAssembly.
type Extensions struct {
	Native NativeRuntime
}

// Child is what a process does that was started so, or nil. Ask before building a command line: that would take a third
// of the time in which a program starts.
func (x Extensions) Child(args []string) func(io.Reader, io.Writer) int {
	if len(args) != 1 {
		return nil
	}
	switch args[0] {
	case childArgument:
		return x.ChildMain
	case unmeteredChildArgument:
		return x.unmeteredChildMain
	}
	return nil
}

// ChildCommand runs this binary again as the child that a task runs in, for Runner.Command.
func ChildCommand() ([]string, error) { return childCommand(childArgument) }

// UnmeteredChildCommand does so without counting instructions.
func UnmeteredChildCommand() ([]string, error) { return childCommand(unmeteredChildArgument) }

func childCommand(argument string) ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locating this program's executable, to run tasks in a separate process: %w", err)
	}
	return []string{self, argument}, nil
}

// The parent looks at its child twice a second. A program meets its own limits in the engine, and the process those of
// the system; this holds what has got past both, and on macOS, which limits no process's memory, past one.
const lookEvery = 500 * time.Millisecond

// watch calls exceeded, once, when the child has too much memory or too many threads. It looks until ctx ends.
func watch(ctx context.Context, p *process, memory uint64, exceeded func(error)) {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		u, ok := p.usage()
		switch {
		case !ok:
		case u.Memory > memory:
			exceeded(fmt.Errorf("%w: it used %d MiB of memory, but the limit is %d MiB", ErrOutgrown, u.Memory>>20, memory>>20))
			return
		case u.Threads > child.MaxThreads:
			exceeded(fmt.Errorf("%w: it had %d threads, but the limit is %d", ErrOutgrown, u.Threads, child.MaxThreads))
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
