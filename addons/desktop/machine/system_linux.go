package machine

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

func thisSystem() system {
	return &linux{sys: os.DirFS("/"), desktop: &desktop{}, nvidia: nvidia{ask: askNvidia}}
}

// OwnLimits returns the machine's CPUs and memory, or the limits of this process's cgroups if they are lower.
func OwnLimits() Limits { return limits(os.DirFS("/"), runtime.NumCPU()) }

// Processors returns counters that show how much CPU time other programs leave for tasks.
func Processors() (usage.Machine, error) { return usage.Now() }

// Busiest returns the names of up to three programs that use the most CPU time. It measures for half a second.
func Busiest() []string { return busiest(os.DirFS("/"), func() { time.Sleep(time.Second / 2) }) }

func askNvidia() string {
	ctx, cancel := context.WithTimeout(context.Background(), lookEvery)
	defer cancel()
	out, err := exec.CommandContext(ctx, "nvidia-smi", "--query-gpu=temperature.gpu", "--format=csv,noheader,nounits").Output()
	if err != nil {
		return ""
	}
	return string(out)
}

// Of these two clocks only one stops while the machine sleeps; Go's does, too.
const (
	stops  = unix.CLOCK_MONOTONIC
	goesOn = unix.CLOCK_BOOTTIME
)

func readAt(info fs.FileInfo) time.Time {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(s.Atim.Unix())
	}
	return time.Time{}
}
