//go:build !linux && !darwin && !windows

package machine

import (
	"context"
	"errors"
	"runtime"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

func thisSystem() system                           { return nothing{} }
func ownLimits() Limits                            { return Limits{Cores: runtime.NumCPU()} }
func processorTimes() (usage.Machine, error)       { return usage.Now() }
func busiestHere() []string                        { return nil }
func followSleep(context.Context, Sleeper)         {}
func preventSleep() (release func(), err error)    { return nil, errors.ErrUnsupported }
func notify(context.Context, string, string) error { return errors.ErrUnsupported }
