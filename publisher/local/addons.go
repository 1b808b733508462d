package local

import (
	"context"
	"os"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/cpython/sandboxed"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/python/trials"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Go programs that use this package can run scripts and containers without any setup. Therefore
// this file imports add-ons although it belongs to the core.

// extensions returns what a sandbox process can do besides running WebAssembly.
func extensions() sandbox.Extensions {
	return sandbox.Extensions{Native: container.Runtime{}}
}

// Memory returns how many bytes of this machine's memory tasks may use, or 0 if that is unknown.
func Memory() uint64 { return machine.ForTasks(0).Memory }

// OpenCard tests this machine's best graphics card, even an emulated one, and returns it for sandbox.Runner.Card. say is
// told if tasks have to leave the card. The caller must close it.
func OpenCard(ctx context.Context, say func(format string, args ...any)) (*gpu.Lender, error) {
	return openCard(ctx, offload.Always, say)
}

// FindCard is OpenCard for a real card that nobody has asked for. It returns nil if none passes the test.
func FindCard(ctx context.Context, say func(format string, args ...any)) offload.Card {
	if card, err := openCard(ctx, offload.Hardware, say); err == nil {
		return card
	}
	return nil
}

func openCard(ctx context.Context, mode offload.Mode, say func(format string, args ...any)) (*gpu.Lender, error) {
	return gpu.Helper{Eager: true}.Open(ctx, mode, 0, func(why error) { say("the CPU takes over from the GPU: %v", why) })
}

// addNative lets a runner run the user's own native programs and images.
func addNative(r *sandbox.Runner, say func(format string, args ...any)) {
	dir := userdir.Work("images")
	r.Native = container.Runtime{KernelLocks: true}
	r.Images = &container.Images{Dir: dir, Unpacking: func(size int64) {
		say("unpacking %s into %s (first time only)", quantity.BytesText(size), dir)
	}}
}

// tryNative runs a minimal executable or image, whichever the meter is for.
func tryNative(ctx context.Context, r sandbox.Runner, meter uint16) error {
	if !task.IsImage(meter) {
		return containers.TryNative(ctx, r)
	}
	dir, version := userdir.Work("images"), 1
	if task.IsImage2(meter) {
		version = 2
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return containers.TryImage(ctx, r, dir, version)
}

// TryTask lets the planner measure calls, in the sandbox or in an environment. say is told about slow steps.
func TryTask(say func(format string, args ...any)) publisher.TryTask {
	return trials.InEnvironments(tryTask(say), CheckEnvironments, say)
}

// PythonTools lets package cpython use the sandbox and the user's cache directory.
func PythonTools(say func(format string, args ...any)) software.PythonTools {
	return software.PythonTools{Cache: userdir.Cache(), Say: say, Run: func(ctx context.Context, module []byte, args []string, in map[string][]byte) ([]byte, error) {
		runner, err := NewRunner(say)
		if err != nil {
			return nil, err
		}
		return sandboxed.Run(ctx, runner, module, args, in)
	}}
}
