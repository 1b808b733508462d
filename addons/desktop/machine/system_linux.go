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

func ownLimits() Limits { return limits(os.DirFS("/"), runtime.NumCPU()) }

func processorTimes() (usage.Machine, error) { return usage.Now() }

func busiestHere() []string { return busiest(os.DirFS("/"), func() { time.Sleep(time.Second / 2) }) }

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
