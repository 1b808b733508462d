package trials

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
)

// wants are what is wanted of a coordinator, on two cores.
func (r *stateResult) wants() []figures.Target {
	return []figures.Target{
		figures.NewTarget("submit_ms", fmt.Sprintf("submit a job of %d tasks", r.Tasks), "ms", r.SubmitMillis, 100, 100),
		figures.NewTarget("submit_growth_kb", "state growth from that job", "KiB", r.SubmitGrowth, 64, 64),
		figures.NewTarget("bytes_per_live_task", "memory of a live task with two attempts", "B", r.BytesPerLive, 192, 100),
		figures.NewTarget("snapshot_stall_ms", fmt.Sprintf("longest stall during a snapshot of %d tasks", r.Live), "ms", r.Stall, 60, 30),
		figures.NewTarget("restart_s", fmt.Sprintf("restart with %d live tasks", r.RestartLive), "s", r.Restart, 5, 3),
		figures.NewTarget("growth_mb_after_5m", fmt.Sprintf("memory growth after %d finished tasks", r.Finished), "MB", r.Growth, 32, 8),
		figures.NewTarget("tenfold_ratio", "relative cost per task in a 10x larger job", "times", r.Tenfold, 1.1, 1),
	}
}

// report prints the result: for people as a table.
func (s *stateBench) report() {
	r := &s.result
	r.Missed = figures.Missed(r.wants())
	if s.JSON {
		s.Print(r)
		return
	}
	s.Say("")
	figures.PrintTargets(s.Terminal, r.wants())
	s.Say("")
	s.Say("The snapshot took %.2f s and %.1f MB; %d reports were applied meanwhile, 99 %% of the entries within %.1f ms; without a snapshot the longest took %.1f ms.",
		r.SnapshotSeconds, r.SnapshotMB, r.SnapshotReports, r.StallP99, r.StallBefore)
	s.Say("Restarts took %v s, at most %.2f s of CPU, with a snapshot of %.1f MB and %d further log entries.", r.RestartEach, figures.OrZero(r.RestartCPU), r.RestartSnapshot, r.RestartEntries)
	s.Say("The coordinator's heap was %.1f MB when idle, and went from %.1f MB to %.1f MB under load; the state accounts for %.2f MB of the growth. Outputs on disk: %.0f MB. Throughput: %.0f tasks/s.",
		r.HeapIdle, r.HeapBefore, r.HeapAfter, r.StateGrowth, r.OutputsMB, r.FinishedPerSec)
	s.Say("The state machine and scheduler use %.2f µs of CPU time per task, and %.2f µs in the 10x larger job.", r.TaskMicros, r.TenfoldMicros)
	if figures.OrZero(r.OthersCPU) > figures.MaxSteal {
		s.Say("Other programs used %.0f %% of the CPUs, which may have slowed the restarts.", *r.OthersCPU)
	}
	figures.SaySteal(s.Terminal, r.Steal)
}

func megabytes(n int64) float64 { return terminal.Round(float64(n)/1e6, 1) }

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// folder makes a folder for what is to be measured.
func (s *stateBench) folder() (dir string, remove func(), err error) {
	dir, err = os.MkdirTemp(s.flags.Dir, "sheaf-state-")
	return dir, func() {
		if err := os.RemoveAll(dir); err != nil {
			fmt.Fprintf(s.Stderr, "sheaf: %v\n", err)
		}
	}, err
}

// counter shows how far something is, now and then. What it returns ends the
// work when ctx ends.
func (s *stateBench) counter(ctx context.Context, what string, whole uint64) func(uint64) error {
	_, terminal := s.Width()
	last := time.Now()
	return func(done uint64) error {
		if terminal && time.Since(last) > 200*time.Millisecond {
			last = time.Now()
			fmt.Fprintf(s.Stdout, "\r\x1b[K  %d of %d %s", done, whole, what)
		}
		return ctx.Err()
	}
}

// clear takes away what a counter showed.
func (s *stateBench) clear() {
	if _, terminal := s.Width(); terminal {
		fmt.Fprint(s.Stdout, "\r\x1b[K")
	}
}
