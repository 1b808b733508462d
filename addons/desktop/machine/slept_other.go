//go:build !linux && !darwin

package machine

import "time"

// Slept is how long this machine has slept, as far as Go's clock does not show it. That of Windows does.
func Slept() time.Duration { return 0 }
