package sandbox

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
)

// stopGuard keeps a stop signal from being mistaken for a program's own ending. Slurm and systemd signal every process
// of a job. A child that dies of it seems to have failed. A native program even seems to have a result: it has crashed,
// or its handler has exited early. Such endings count only if neither this process nor the program's supervisor is
// stopped too. The supervisor stays alive during the wait, and process.terminated tells what became of it.
//
// systemd signals this process first, so a short wait is enough. Slurm may signal it last, but sends SIGCONT to all
// processes before it sends SIGTERM to any.
type stopGuard struct {
	native, batch bool
	warned        *atomic.Pointer[time.Time] // when Slurm last sent SIGCONT; nil outside Slurm
}

// afterWarning is how long after SIGCONT a SIGTERM may follow. None does if Slurm has only resumed a suspended job.
const afterWarning = 10 * time.Second

// run returns the program's ending, or the context's error if a stop signal may have caused that ending.
func (g stopGuard) run(ctx context.Context, program func() (Outcome, error)) (Outcome, error) {
	began := time.Now()
	o, err := program()
	least, most := 5*time.Millisecond, 100*time.Millisecond
	switch {
	case err == nil && !g.native, err != nil && !g.batch: // WebAssembly cannot see signals, and a failure is no wrong answer
		return o, err
	case g.batch && err == nil && o.Exit == 0:
		least, most = 100*time.Millisecond, 5*time.Second
	case g.batch:
		least, most = time.Second, 5*time.Second
	}
	pace.Sleep(ctx, min(max(time.Since(began)/50, least), most))
	if g.warned != nil && g.warned.Load() != nil {
		pace.Sleep(ctx, afterWarning-time.Since(*g.warned.Load()))
	}
	if ctx.Err() != nil {
		return Outcome{}, interrupted(ctx)
	}
	return o, err
}
