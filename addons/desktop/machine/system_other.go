//go:build !linux && !darwin && !windows

package machine

import (
	"context"
	"errors"
	"runtime"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

func thisSystem() system { return nothing{} }

// OwnLimits returns the machine's CPUs. Its memory is unknown.
func OwnLimits() Limits { return Limits{Cores: runtime.NumCPU()} }

// Processors returns counters that show how much CPU time other programs leave for tasks.
func Processors() (usage.Machine, error) { return usage.Now() }

// Busiest returns nil: this system does not list its programs.
func Busiest() []string { return nil }

// FollowSleep returns at once: this system does not announce sleep.
func FollowSleep(context.Context, Sleeper)         {}
func preventSleep() (release func(), err error)    { return nil, errors.ErrUnsupported }
func notify(context.Context, string, string) error { return errors.ErrUnsupported }
