package sandbox

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

func TestProgramThatGetsTheSignalFirstIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupted, warned := context.DeadlineExceeded, new(atomic.Pointer[time.Time])
		module, native, slurm := stopGuard{batch: true}, stopGuard{native: true, batch: true}, stopGuard{native: true, warned: warned}
		for name, c := range map[string]struct {
			guard     stopGuard
			runs, lag time.Duration // lag is from the program's end until this process is stopped
			exit      task.Exit
			err, want error
		}{
			"killed child":    {guard: module, err: ErrChildDied, lag: time.Second / 2, want: interrupted},
			"real failure":    {guard: module, err: ErrChildDied, lag: time.Hour, want: ErrChildDied},
			"last result":     {guard: module},
			"killed program":  {guard: native, exit: task.ExitUnreachable, lag: time.Second / 2, want: interrupted},
			"crashed program": {guard: native, exit: task.ExitUnreachable, lag: time.Hour},
			"signal handler":  {guard: native, lag: time.Second / 20, want: interrupted},
			"late signal":     {guard: native, runs: time.Hour, lag: 4 * time.Second, want: interrupted},
			"long result":     {guard: native, runs: time.Hour, lag: 6 * time.Second},
			"systemd":         {guard: stopGuard{native: true}, lag: time.Millisecond, want: interrupted},
			"slow Slurm":      {guard: slurm, lag: 9 * time.Second, want: interrupted},
			"resumed":         {guard: slurm, lag: 11 * time.Second},
			"resumed earlier": {guard: slurm, runs: time.Minute, lag: time.Second},
		} {
			warned.Store(new(time.Now()))
			ctx, cancel := context.WithTimeout(t.Context(), c.runs+c.lag)
			_, err := c.guard.run(ctx, func() (Outcome, error) {
				time.Sleep(c.runs)
				return Outcome{Exit: c.exit}, c.err
			})
			cancel()
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	})
}
