package sandbox

import (
	"context"
	"fmt"
	"runtime"

	"github.com/klauspost/cpuid/v2"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/task"
)

// ErrNoNative: this machine cannot run a native program. The text says why, and what would change it.
var ErrNoNative = child.ErrNoNative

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
	case r.Meter == task.MeterPinnedAMD64 && cpuid.CPU.X64Level() < 3:
		return fmt.Errorf("%w: the job's environment needs a CPU with AVX2 and FMA (x86-64 level 3), but this one is level %d; "+
			"use a newer machine or a cluster, or set a virtual machine's CPU type to \"host\"", ErrNoNative, cpuid.CPU.X64Level())
	}
	return nil
}

// NativePlatform is what native programs for this machine are made for, if any. TryNative tells if it runs them.
func NativePlatform() task.Platform { return task.PlatformOf(nativeMeter()) }

// nativeMeter is the meter of native programs for this machine, or 0.
func nativeMeter() uint16 {
	for _, m := range []uint16{task.MeterLinuxAMD64, task.MeterLinuxARM64} {
		if task.PlatformOf(m) == (task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}) {
			return m
		}
	}
	return 0
}

var errNoPlatform = fmt.Errorf("%w: they require Linux on amd64 or arm64, but this machine is %s on %s", ErrNoNative, runtime.GOOS, runtime.GOARCH)

// TryNative runs the smallest native program. Its error wraps ErrNoNative where this machine cannot.
func (r Runner) TryNative(ctx context.Context) error {
	meter := nativeMeter()
	if meter == 0 {
		return errNoPlatform
	}
	return r.tryHello(ctx, Request{Module: native.Hello(meter), Meter: meter})
}

func (r Runner) tryHello(ctx context.Context, q Request) error {
	q.Limits = task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 10, Wall: 60_000}
	o, err := r.Run(ctx, q, nil)
	if err == nil && (o.Exit != 0 || len(o.Contents) != 1 || string(o.Contents[0]) != native.HelloLine) {
		err = fmt.Errorf("%w: the test program gave an unexpected result: %s, with the outputs %.200q", ErrNoNative, o.Exit, o.Contents)
	}
	return err
}
