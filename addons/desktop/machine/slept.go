//go:build linux || darwin

package machine

import (
	"time"

	"golang.org/x/sys/unix"
)

// Slept is how long this machine has slept since it was started, as far as Go's clock does not show it.
func Slept() time.Duration {
	var still, on unix.Timespec
	if unix.ClockGettime(stops, &still) != nil || unix.ClockGettime(goesOn, &on) != nil {
		return 0
	}
	return time.Duration(on.Nano() - still.Nano())
}
