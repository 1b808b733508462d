package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"

	"github.com/klauspost/cpuid/v2"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/task"
)

// ErrNoNative: this machine cannot run a native program. The text says why, and what would change it.
var ErrNoNative = child.ErrNoNative

// ErrNoRuntime is the ErrNoNative of a parent or a child that has no NativeRuntime.
var ErrNoRuntime = fmt.Errorf("%w: this program was built without support for them", ErrNoNative)

// NativeRuntime isolates Linux executables and the commands of container images. The containers add-on implements it.
// A run involves three processes: the parent, its child (the supervisor), and a launcher that becomes the program.
type NativeRuntime interface {
	// FileMemory tells the parent how much memory the files that a program writes may take.
	FileMemory(meter uint16, outputLimit uint64) uint64
	// Prepare makes cmd start as a supervisor. image is an unpacked image's directory, or empty for an executable.
	Prepare(cmd *exec.Cmd, image string)
	// ExplainStart adds a remedy to an error from starting that command.
	ExplainStart(error) error

	// Init is the supervisor's first step, before it reads any untrusted data.
	Init() error
	// New builds a container for the executable or manifest that the supervisor reads from program.
	New(spec child.Spec, program io.Reader) (child.Container, error)

	// Launch is the launcher's main function. It returns an exit code only if it cannot execute the program.
	Launch() int
}

// ImageCache keeps unpacked images.
type ImageCache interface {
	// Unpack returns the directory of an image, which it unpacks if necessary.
	Unpack(ctx context.Context, manifest []byte, layers imagedir.OpenLayer) (dir string, err error)
	// Hold keeps that directory in the cache until release is called.
	Hold(dir string) (release func())
}

// native reports whether the program is an executable.
func (r *Request) native() bool { return task.PlatformOf(r.Meter).Native() }

// image reports whether the program is a container image, and the arguments are a command.
func (r *Request) image() bool { return task.IsImage(r.Meter) }

// checkPlatform refuses native programs that are for other machines.
func (r *Request) checkPlatform() error {
	p := task.PlatformOf(r.Meter)
	switch {
	case p.Native() && p != NativePlatform():
		return fmt.Errorf("%w: the program is built for %s on %s, but this machine is %s on %s", ErrNoNative, p.OS, p.Arch, runtime.GOOS, runtime.GOARCH)
	case r.Setup.Cores() > runtime.NumCPU():
		return fmt.Errorf("%w with %d cores: it has only %d; lower limits.cores, or use a larger machine", ErrNoNative, r.Setup.Cores(), runtime.NumCPU())
	case r.Meter == task.MeterPinnedAMD64 && cpuid.CPU.X64Level() < 3:
		return fmt.Errorf("%w: the job's environment needs a CPU with AVX2 and FMA (x86-64 level 3), but this one is level %d; "+
			"use a newer machine or a cluster, or set a virtual machine's CPU type to \"host\"", ErrNoNative, cpuid.CPU.X64Level())
	}
	return nil
}

// NativePlatform is what native programs for this machine are made for, if any. It may still be unable to isolate them.
func NativePlatform() task.Platform { return task.PlatformOf(NativeMeter()) }

// NativeMeter is the meter of native programs for this machine, or 0.
func NativeMeter() uint16 {
	for _, m := range []uint16{task.MeterLinuxAMD64, task.MeterLinuxARM64} {
		if task.PlatformOf(m) == (task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}) {
			return m
		}
	}
	return 0
}

// nativeTries is the maximum number of attempts to start a native program, including two from unusable checkpoints.
const nativeTries = 5

// runNative runs an executable or an image.
func (r run) runNative(ctx context.Context) (o Outcome, err error) {
	if inBrowser || r.Native == nil {
		return o, ErrNoRuntime
	}
	if err := r.load(); err != nil {
		return o, err
	}
	if r.image() && r.Image == "" {
		if r.Images == nil || r.Layers == nil {
			return o, badRequest("its image is not unpacked")
		}
		if r.Image, err = r.Images.Unpack(ctx, r.Module, r.Layers); err != nil {
			return o, err
		}
		release := r.Images.Hold(r.Image)
		defer release()
	}
	memory := r.baseMemory() + r.Native.FileMemory(r.Meter, r.Limits.Output) + uint64(len(r.Module))
	for range nativeTries {
		if o, err = r.resumeNative(ctx, memory); !errors.Is(err, child.ErrNotStarted) {
			return o, err
		}
	}
	return o, fmt.Errorf("%w: %w", ErrChildDied, err)
}
