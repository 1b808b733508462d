package local

import (
	"cmp"
	"context"
	"fmt"
	"runtime"

	"github.com/klauspost/cpuid/v2"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// Class returns this machine's CPU class.
func Class() task.Class {
	return task.Class{Platform: task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}, CPU: task.ProcessorClass(runtime.GOARCH, cpuid.CPU.X64Level(), cpuid.CPU.VendorString)}
}

// CheckMeter returns an error if this machine cannot run the programs that have a meter.
func CheckMeter(ctx context.Context, runner sandbox.Runner, meter uint16) error {
	switch here := Class(); {
	case !here.CanRun(meter):
		return fmt.Errorf("its program is built for %s, and cannot run on this machine (%s, %s)", task.PlatformOf(meter), here.OS, here.CPU)
	case !task.PlatformOf(meter).Native():
		return nil
	}
	return tryNative(ctx, runner, meter)
}

// CheckEnvironments is CanRunEnvironments for a job that could go to a cluster instead.
func CheckEnvironments(ctx context.Context) error {
	if err := CanRunEnvironments(ctx); err != nil {
		return fmt.Errorf("%w. You can still send the job to a cluster with sheaf job submit", err)
	}
	return nil
}

// CanRunEnvironments returns an error if this machine cannot run the environments that Sheaf builds.
func CanRunEnvironments(ctx context.Context) error {
	here := Class()
	if !here.CanRun(task.MeterPinnedAMD64) {
		return fmt.Errorf("a native environment needs Linux and an x86-64 CPU with AVX2, but this machine is %s on %s", runtime.GOOS, cmp.Or(here.CPU, runtime.GOARCH))
	}
	runner, err := NewRunner(func(string, ...any) {})
	if err != nil {
		return err
	}
	if err := CheckMeter(ctx, runner, task.MeterPinnedAMD64); err != nil {
		return fmt.Errorf("the job needs a native environment: %w", err)
	}
	return nil
}
