package trials

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/lab/processes"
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

Measures a real coordinator process over HTTP, with fsync on: the time to submit the job; its memory growth while --finished tasks (after the first 300,000) are computed by two simulated hosts each, judged, released and sealed; its memory for each of --live tasks in progress; and the time to recover from its snapshot and log after being killed with these tasks.

Takes a few minutes. Exit code 1 if something could not be measured.`
}

const (
	// heldEach is how many attempts a simulated host holds where many tasks are to be live.
	heldEach = 1024

	// warmTasks are finished before memory is looked at for the first time: what so much work at once needs (buffers,
	// caches, records of what is under way) is needed again and again, and is not what finished tasks leave behind.
	warmTasks = 300_000

	// steadyPace is how many exchanges a second all hosts make together while they keep tasks live. At a pace they all
	// come as often, so that chunks are done in their order; without one, up to twice as many tasks would be live.
	steadyPace = 400
)

// Run measures.
func (c *benchStateCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchStateCommand) measure(t *trial) {
	half := max(4096, int64(c.Tasks/2))
	must(errors.Join(
		terminal.InRange("--tasks", int64(c.Tasks), 2*4096, task.MaxTasks, "tasks"),
		terminal.InRange("--live", int64(c.Live), 1000, min(loadgen.MaxHosts*heldEach/2, half), "tasks (no more than half of --tasks)"),
		terminal.InRange("--finished", int64(c.Finished), 4096, min(100_000_000, half), "tasks (no more than half of --tasks)"),
	))

	t.Say("Submitting a job and finishing tasks")
	n := c.startNode(t, 64)
	warm := min(warmTasks, c.Finished)
	n.finish(warm)
	before := n.heap()
	n.finish(warm + c.Finished)
	t.record("growth_mb", (n.heap()-before)/1e6, fmt.Sprintf("of heap after %d finished tasks; it should stay below 32", c.Finished))
	n.Stop()

	t.Say("Handing out %d tasks, and waiting for a snapshot followed by more log entries", c.Live)
	n = c.startNode(t, max(2, int((2*c.Live+heldEach-1)/heldEach)))
	before = n.heap()
	must(n.loaded.Load.Take(t.Context, heldEach))
	t.record("bytes_per_live_task", (n.heap()-before)/float64(n.level().Begun), "of heap, with two attempts")
	n.underLoad(steadyPace, 10*time.Minute, "a snapshot", n.hasSnapshot)
	must(n.loaded.RunLoad(t.Context, steadyPace, 3*time.Second, nil))
	slowest := max(n.restart(), n.restart(), n.restart())
	level := n.level()
	t.record("restart_s", slowest.Seconds(), fmt.Sprintf("with %d live tasks (slowest of three); it should stay below 5", level.Begun-level.Sealed))
}

// stateNode is one real coordinator with a job and simulated hosts.
type stateNode struct {
	*cluster
	loaded  *bench.LoadedCluster
	process *processes.Process
}

func (c *benchStateCommand) startNode(t *trial, hosts int) stateNode {
	b := t.newLoadedCluster(bench.LoadFlags{Nodes: 1, Replicate: 2, Hosts: hosts, Dir: c.Dir}, protocol.MaxWanted)
	b.Profiled = true
	b.Tasks = c.Tasks
	must(b.AddCoordinators(t.Context, 1))
	t.record("submit_ms", figures.Millis(timed(func() { must(b.Submit(t.Context)) })), "to create the project, publish the program and submit the job")
	must(b.Enrol(t.Context))
	return stateNode{&cluster{t, b.Cluster}, b, b.Coordinators[0]}
}

// heap returns the bytes of the coordinator's live objects.
func (n stateNode) heap() float64 { return float64(get(get(n.Heap(n.process)).Live())) }

// level returns how far the job is.
func (n stateNode) level() protocol.LevelView {
	var job protocol.JobView
	must(n.Any(protocol.JobPath(n.loaded.Jobs[0]), &job))
	return job.Levels[0]
}

// underLoad is await while the hosts work at a rate.
func (n stateNode) underLoad(rate float64, limit time.Duration, what string, holds func() bool) {
	must(n.loaded.RunLoad(n.Context, rate, 0, func(ctx context.Context, _ <-chan time.Time) error {
		return attempt(func() { must(n.WaitFor(ctx, limit, what, holds)) })
	}))
}

// finish keeps the hosts at work until so many tasks are released, and waits until these are sealed.
func (n stateNode) finish(tasks uint64) {
	n.underLoad(0, time.Hour, "tasks to be released", func() bool {
		var job protocol.JobView // under full load, a request may be refused or time out
		return n.Any(protocol.JobPath(n.loaded.Jobs[0]), &job) == nil && job.Levels[0].Released >= tasks
	})
	n.await(5*time.Minute, "the released tasks to be sealed", func() bool {
		level := n.level()
		return level.Sealed >= level.Released
	})
}

func (n stateNode) hasSnapshot() bool {
	found := get(filepath.Glob(filepath.Join(n.DataOf(n.process), "raft", "snapshots", "*")))
	return slices.ContainsFunc(found, func(path string) bool { return !strings.HasSuffix(path, ".tmp") })
}

// restart kills the coordinator, and returns the time from its start until it leads and has applied its whole log.
func (n stateNode) restart() time.Duration {
	var before, after protocol.NodeView
	must(n.Any(protocol.PathNode, &before))
	n.process.Kill()
	took := timed(func() {
		must(n.Start(n.process))
		n.await(2*time.Minute, "the coordinator to be ready", func() bool { return n.Any(protocol.PathNode, &after) == nil && after.Serving })
	})
	if after.Applied < before.Applied {
		failf("the restarted coordinator is at log entry %d, but was at %d before", after.Applied, before.Applied)
	}
	return took
}
