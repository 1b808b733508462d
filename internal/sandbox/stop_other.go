//go:build !linux

package sandbox

import (
	"sync/atomic"
	"time"
)

func slurmWarning() *atomic.Pointer[time.Time] { return nil }
