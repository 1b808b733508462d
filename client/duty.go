package client

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// dutyCycle returns how often tasks pause when the owner limits their CPU time. It is short enough that fans hold a
// steady speed. Its length depends on the data directory, so that clients on one machine drift apart and do not all
// compete for the CPUs at the same moment.
func dutyCycle(dir string) time.Duration {
	return 360*time.Millisecond + time.Duration(crc32.ChecksumIEEE([]byte(dir))%80_000)*time.Microsecond
}

// onDuty reports whether tasks may run now, and how long that remains so. The cycle follows the clock: if it began anew
// with each task, short tasks would never pause.
func onDuty(now time.Time, cycle time.Duration, percent int) (runs bool, remaining time.Duration) {
	phase, window := now.Sub(now.Truncate(cycle)), cycle*time.Duration(percent)/100
	if phase < window {
		return true, window - phase
	}
	return false, cycle - phase
}

// makeRoom pauses a task while other programs need all processors, and for the owner's part of the time.
func (a *Agent) makeRoom(ctx context.Context, hold *sandbox.Hold, cores int) {
	a.room.enter(hold, cores)
	defer a.room.leave(hold)
	defer hold.Throttle(false)
	cycle := dutyCycle(a.cfg.Dir)
	for ctx.Err() == nil {
		rules, wait := a.Rules(), roomEvery                       // the owner may change the rules
		runs := a.room.has(hold, rules.When.Load > 0, time.Now()) // 0: the machine is there to compute
		if runs && rules.Share > 0 && rules.Share < 100 {
			runs, wait = onDuty(time.Now(), cycle, rules.Share)
		}
		hold.Throttle(!runs)
		pace.Sleep(ctx, wait)
	}
}
