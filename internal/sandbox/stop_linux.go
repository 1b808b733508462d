package sandbox

import (
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// slurmWarning returns the value for stopGuard.warned, and keeps it current for the rest of the process's life.
var slurmWarning = sync.OnceValue(func() *atomic.Pointer[time.Time] {
	if os.Getenv("SLURM_JOB_ID") == "" {
		return nil
	}
	var latest atomic.Pointer[time.Time]
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGCONT)
	go func() {
		for range signals {
			latest.Store(new(time.Now()))
		}
	}()
	return &latest
})
