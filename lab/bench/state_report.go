package bench

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// wanted is what one figure should be, at most.
type wanted struct {
	name, what, unit string
	got              float64
	atMost, aim      float64
}

// wants are what is wanted of a coordinator, on two cores.
func (r *stateResult) wants() []wanted {
	return []wanted{
		{"submit_ms", fmt.Sprintf("submit a job of %d tasks", r.Tasks), "ms", r.SubmitMillis, 100, 100},
		{"submit_growth_kb", "state growth from that job", "KiB", r.SubmitGrowth, 64, 64},
		{"bytes_per_live_task", "memory of a live task with two attempts", "B", r.BytesPerLive, 192, 100},
		{"snapshot_stall_ms", fmt.Sprintf("longest stall during a snapshot of %d tasks", r.Live), "ms", r.Stall, 60, 30},
		{"restart_s", fmt.Sprintf("restart with %d live tasks", r.RestartLive), "s", r.Restart, 5, 3},
		{"growth_mb_after_5m", fmt.Sprintf("memory growth after %d finished tasks", r.Finished), "MB", r.Growth, 32, 8},
		{"tenfold_ratio", "relative cost per task in a 10x larger job", "times", r.Tenfold, 1.1, 1},
	}
}

// report prints the result: for people as a table.
func (s *stateBench) report() {
	r := &s.result
	r.Missed = missed(r.wants())
	if s.JSON {
		s.Print(r)
		return
	}
	s.Say("")
	judgeFigures(s.Terminal, r.wants())
	s.Say("")
	s.Say("The snapshot took %.2f s and %.1f MB; %d reports were applied meanwhile, 99 %% of the entries within %.1f ms; without a snapshot the longest took %.1f ms.",
		r.SnapshotSeconds, r.SnapshotMB, r.SnapshotReports, r.StallP99, r.StallBefore)
	s.Say("Restarts took %v s, at most %.2f s of CPU, with a snapshot of %.1f MB and %d further log entries.", r.RestartEach, value(r.RestartCPU), r.RestartSnapshot, r.RestartEntries)
	s.Say("The coordinator's heap was %.1f MB when idle, and went from %.1f MB to %.1f MB under load; the state accounts for %.2f MB of the growth. Outputs on disk: %.0f MB. Throughput: %.0f tasks/s.",
		r.HeapIdle, r.HeapBefore, r.HeapAfter, r.StateGrowth, r.OutputsMB, r.FinishedPerSec)
	s.Say("The state machine and scheduler use %.2f µs of CPU time per task, and %.2f µs in the 10x larger job.", r.TaskMicros, r.TenfoldMicros)
	if value(r.OthersCPU) > maxSteal {
		s.Say("Other programs used %.0f %% of the CPUs, which may have slowed the restarts.", *r.OthersCPU)
	}
	sayStolen(s.Terminal, r.Steal)
}

// missed names the figures that are not what is wanted of them.
func missed(figures []wanted) []string {
	names := []string{}
	for _, w := range figures {
		if w.got > w.atMost {
			names = append(names, w.name)
		}
	}
	return names
}

// judge shows figures beside what is wanted of them.
func judgeFigures(a *terminal.Terminal, figures []wanted) {
	var rows [][]string
	for _, w := range figures {
		verdict := "yes"
		if w.got > w.atMost {
			verdict = "NO"
		}
		rows = append(rows, []string{w.what, number(w.got) + " " + w.unit, number(w.atMost) + " " + w.unit, number(w.aim) + " " + w.unit, verdict})
	}
	a.Table([]string{"figure", "measured", "at most", "aim", "holds"}, rows)
}

// sayStolen tells a person whether times count.
func sayStolen(a *terminal.Terminal, percent *float64) {
	switch {
	case percent == nil:
	case *percent > maxSteal:
		a.Say("Steal was %.1f %%: the hypervisor took too much CPU time; the times DO NOT COUNT.", *percent)
	default:
		a.Say("Steal was %.1f %%.", *percent)
	}
}

func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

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

// cpuNow is the CPU time of this process, where the system tells it, or else
// the time.
func cpuNow() time.Duration {
	if u, err := usage.Of(os.Getpid()); err == nil {
		return u.CPU
	}
	return time.Duration(time.Now().UnixNano())
}
