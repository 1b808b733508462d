package trials

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/lab/statebench"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchStateCommand struct {
	Tasks    uint64 `help:"Number of tasks in the large job." default:"1000000000"`
	Live     uint64 `help:"Number of tasks in progress at once." default:"1000000"`
	Finished uint64 `help:"Number of tasks to finish between the two memory measurements." default:"5000000"`
	Dir      string `help:"Directory on the disk to measure; data goes into a new subdirectory. Default: the system's temporary directory." type:"path" placeholder:"DIR"`
}

// Help is printed below the flags.
func (*benchStateCommand) Help() string {
	return `Example: what resources does a coordinator need for a billion-task job, and for a million tasks in progress?

    sheaf-lab bench state --tasks 1000000000 --live 1000000

The first part measures a real coordinator process over HTTP, with fsync on: the time to submit the job; its memory growth while --finished tasks (after the first 300,000) are computed by two simulated hosts each, judged, released and sealed; and the time to recover from its snapshot and log after being killed with --live tasks in progress.

The second part measures the state machine alone, in this process, with the real command encoding and task selection: how much the job grows the state; the memory per live task with two attempts; the longest delay of a log entry while a snapshot is written and synced; and the CPU time per task for a job ten times as large.

Takes a few minutes. Figures that miss their targets are marked. Exit code 1 if something could not be measured.`
}

// stateResult is the last line of --json.
type stateResult struct {
	OK bool `json:"ok"` // everything was measured

	SubmitMillis float64 `json:"submit_ms"`
	SubmitGrowth float64 `json:"submit_growth_kb"`
	BytesPerLive float64 `json:"bytes_per_live_task"`
	Stall        float64 `json:"snapshot_stall_ms"`
	Restart      float64 `json:"restart_s"`
	Growth       float64 `json:"growth_mb_after_5m"`
	Tenfold      float64 `json:"tenfold_ratio"`

	Tasks    uint64   `json:"tasks"`
	Live     uint64   `json:"live"`
	Finished uint64   `json:"finished"`
	Missed   []string `json:"missed"` // figures that are not what is wanted of them

	SubmitSnapshot  float64   `json:"submit_snapshot_kb"` // what the job adds to a snapshot
	StallFreeze     float64   `json:"snapshot_freeze_ms"`
	StallP99        float64   `json:"snapshot_entry_p99_ms"`
	StallBefore     float64   `json:"entry_max_ms"` // without a snapshot
	SnapshotSeconds float64   `json:"snapshot_s"`
	SnapshotMB      float64   `json:"snapshot_mb"`
	SnapshotReports int       `json:"snapshot_reports"` // applied while it was written
	RestartEach     []float64 `json:"restart_each_s"`
	RestartCPU      *float64  `json:"restart_cpu_s"` // CPU time of the slowest restart
	RestartLive     uint64    `json:"restart_live"`  // tasks of which the restarted node had records
	RestartSnapshot float64   `json:"restart_snapshot_mb"`
	RestartEntries  uint64    `json:"restart_entries"` // of the log behind the snapshot, read at the restart
	HeapIdle        float64   `json:"heap_mb_idle"`    // of the coordinator, before any work
	HeapBefore      float64   `json:"heap_mb_before"`  // at work, after the first 300,000 tasks
	HeapAfter       float64   `json:"heap_mb_after"`
	StateGrowth     float64   `json:"state_growth_mb_after_5m"` // of the state machine alone
	OutputsMB       float64   `json:"outputs_mb"`               // on the disk, after
	FinishedPerSec  float64   `json:"finished_per_s"`
	TaskMicros      float64   `json:"task_us"`         // CPU of the state machine and the scheduler
	TenfoldMicros   float64   `json:"tenfold_task_us"` // the same in a job ten times as large
	Steal           *float64  `json:"steal_percent"`
	OthersCPU       *float64  `json:"others_cpu_percent"` // what other programs took while a coordinator was restarted
	Seconds         float64   `json:"seconds"`
}

// Run measures.
func (c *benchStateCommand) Run(a *terminal.Terminal) error {
	if err := c.check(); err != nil {
		return err
	}
	s := &stateBench{Terminal: a, flags: *c}
	s.result = stateResult{Tasks: c.Tasks, Live: c.Live, Finished: c.Finished, Missed: []string{}}
	from, fromErr := usage.Now()
	began := time.Now()
	for _, part := range []struct {
		what string
		do   func(context.Context) error
	}{
		{"Submitting a job and finishing tasks on a real coordinator", s.node},
		{"Killing and restarting a real coordinator with live tasks", s.restart},
		{"Live tasks and snapshots, in this process", s.live},
		{"Finished tasks, in this process", s.finished},
		{"Comparing a job with one ten times as large, in this process", s.tenfold},
	} {
		a.Say("%s", part.what)
		if err := part.do(a.Context); err != nil {
			return err
		}
	}
	r := &s.result
	r.Seconds, r.OK = terminal.Round(time.Since(began).Seconds(), 1), true
	if to, err := usage.Now(); errors.Join(err, fromErr) == nil {
		r.Steal = figures.Optional(system.StealPercent(from, to))
	}
	s.report()
	return nil
}

func (c *benchStateCommand) check() error {
	half := max(4096, int64(c.Tasks/2))
	return errors.Join(
		terminal.InRange("--tasks", int64(c.Tasks), 2*4096, task.MaxTasks, "tasks"),
		terminal.InRange("--live", int64(c.Live), 1000, min(maxLive, half), "tasks (no more than half of --tasks)"),
		terminal.InRange("--finished", int64(c.Finished), 4096, min(100_000_000, half), "tasks (no more than half of --tasks)"),
	)
}

// maxLive is what the hosts of a bench can hold.
const maxLive = loadgen.MaxHosts * heldEach / 2

// stateBench measures what a state takes.
type stateBench struct {
	*terminal.Terminal
	flags  benchStateCommand
	result stateResult
}

// live measures the state machine with many live tasks.
func (s *stateBench) live(ctx context.Context) error {
	hosts := int(2*s.flags.Live/protocol.MaxHeld) + 2
	b, err := statebench.New(hosts)
	if err != nil {
		return err
	}
	before, snapshot := statebench.Heap(), b.SnapshotBytes()
	if err := b.Submit(s.flags.Tasks); err != nil {
		return err
	}
	after := statebench.Heap()
	s.result.SubmitGrowth = terminal.Round(float64(int64(after-before))/1024, 1)
	s.result.SubmitSnapshot = terminal.Round(float64(b.SnapshotBytes()-snapshot)/1024, 1)
	if err := b.Hold(s.flags.Live, s.counter(ctx, "attempts handed out", 2*s.flags.Live)); err != nil {
		return err
	}
	s.clear()
	s.result.BytesPerLive = terminal.Round(float64(statebench.Heap()-after)/float64(s.flags.Live), 1)
	dir, remove, err := s.folder()
	if err != nil {
		return err
	}
	defer remove()
	stalls, err := b.Snapshot(dir)
	if err != nil {
		return err
	}
	r := &s.result
	r.Stall = figures.Millis(stalls.Longest)
	r.StallFreeze = figures.Millis(stalls.Freeze)
	r.StallP99 = figures.Millis(stalls.P99)
	r.StallBefore = figures.Millis(stalls.Before)
	r.SnapshotSeconds, r.SnapshotMB, r.SnapshotReports = terminal.Round(stalls.Write.Seconds(), 2), megabytes(stalls.Bytes), stalls.Reports
	return nil
}

// benchHosts is how many hosts compute where it does not matter.
const benchHosts = 64

// finished measures what finished tasks leave in the state.
func (s *stateBench) finished(ctx context.Context) error {
	b, err := statebench.New(benchHosts)
	if err != nil {
		return err
	}
	if err := b.Submit(s.flags.Tasks); err != nil {
		return err
	}
	if err := b.Finish(4096, func(uint64) error { return nil }); err != nil { // what work as such takes
		return err
	}
	before := statebench.Heap()
	if err := b.Finish(s.flags.Finished, s.counter(ctx, "tasks sealed", s.flags.Finished)); err != nil {
		return err
	}
	s.clear()
	s.result.StateGrowth = terminal.Round(float64(int64(statebench.Heap()-before))/1e6, 2)
	runtime.KeepAlive(b)
	return nil
}

// The small job of the comparison, in tasks, and how often it is made. The
// fastest of each is compared: what else happens on a machine only adds.
const (
	tenfoldTasks  = 10 * 4096
	tenfoldRounds = 5
)

// tenfold compares ten jobs with one of as many tasks as all of them.
func (s *stateBench) tenfold(ctx context.Context) error {
	var small, large time.Duration
	for round := range tenfoldRounds {
		spent, err := s.computeJobs(ctx, 10, tenfoldTasks, fmt.Sprintf("ten small jobs, %d of %d", round+1, tenfoldRounds))
		if err != nil {
			return err
		}
		if small == 0 || spent < small {
			small = spent
		}
		if spent, err = s.computeJobs(ctx, 1, 10*tenfoldTasks, fmt.Sprintf("a large job, %d of %d", round+1, tenfoldRounds)); err != nil {
			return err
		}
		if large == 0 || spent < large {
			large = spent
		}
	}
	r := &s.result
	r.TaskMicros, r.TenfoldMicros = terminal.Round(micros(small)/(10*tenfoldTasks), 2), terminal.Round(micros(large)/(10*tenfoldTasks), 2)
	r.Tenfold = terminal.Round(float64(large)/float64(small), 3)
	return nil
}

// computeJobs computes jobs one after the other, each in a state of its own, and
// returns the CPU time of it.
func (s *stateBench) computeJobs(ctx context.Context, jobs int, tasks uint64, what string) (spent time.Duration, err error) {
	for range jobs {
		b, err := statebench.New(benchHosts)
		if err != nil {
			return 0, err
		}
		_ = statebench.Heap() // each begins with nothing to collect
		began := figures.OwnCPU()
		if err := b.Submit(tasks); err != nil {
			return 0, err
		}
		if err := b.Finish(tasks, s.counter(ctx, "tasks: "+what, tasks)); err != nil {
			return 0, err
		}
		spent += figures.OwnCPU() - began
	}
	s.clear()
	return spent, nil
}
