package trials

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
)

// heldEach is how many attempts a simulated host holds where many tasks are
// to be live.
const heldEach = 1024

// stateNode is one real coordinator, alone in its cluster.
type stateNode struct {
	*bench.LoadedCluster
	process *processes.Process
}

// startNode starts a coordinator in a folder of its own.
func (s *stateBench) startNode(ctx context.Context, hosts, batch int) (*stateNode, func(), error) {
	flags := bench.LoadFlags{Nodes: 1, Replicate: 2, Hosts: hosts, Dir: s.flags.Dir}
	b, done, err := bench.NewLoadedCluster(s.Terminal, flags, batch)
	if err != nil {
		return nil, nil, err
	}
	n := &stateNode{LoadedCluster: b}
	b.Profiled = true
	err = b.AddCoordinators(ctx, 1)
	if err != nil {
		done()
		return nil, nil, err
	}
	n.process = b.Coordinators[0]
	return n, done, nil
}

// node measures a submission, and what finished tasks leave behind.
func (s *stateBench) node(ctx context.Context) error {
	n, done, err := s.startNode(ctx, benchHosts, protocol.MaxWanted)
	if err != nil {
		return err
	}
	defer done()
	took, err := n.TimeSubmission(ctx, s.flags.Tasks)
	if err != nil {
		return err
	}
	s.result.SubmitMillis = figures.Millis(took)
	if err := n.Enrol(ctx); err != nil {
		return err
	}
	idle, err := n.LiveHeap(n.process)
	if err != nil {
		return err
	}
	warm := min(warmTasks, s.flags.Finished)
	if err := n.finish(ctx, warm, s); err != nil {
		return err
	}
	before, err := n.LiveHeap(n.process)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := n.finish(ctx, warm+s.flags.Finished, s); err != nil {
		return err
	}
	s.result.FinishedPerSec = terminal.Round(float64(s.flags.Finished)/time.Since(began).Seconds(), 0)
	after, err := n.LiveHeap(n.process)
	if err != nil {
		return err
	}
	s.result.HeapIdle = megabytes(int64(idle))
	s.result.HeapBefore, s.result.HeapAfter = megabytes(int64(before)), megabytes(int64(after))
	s.result.Growth = terminal.Round(float64(int64(after-before))/1e6, 2)
	size, err := fsutil.Size(filepath.Join(n.Dir, n.process.Name, "segments"))
	s.result.OutputsMB = megabytes(size)
	return err
}

// warmTasks are finished before memory is looked at for the first time: what so
// much work at once needs (buffers, caches, records of what is under way) is
// needed again and again, and is not what finished tasks leave behind.
const warmTasks = 300_000

// finish keeps the hosts at work until so many tasks are sealed.
func (n *stateNode) finish(ctx context.Context, tasks uint64, s *stateBench) error {
	show := s.counter(ctx, "tasks sealed", tasks)
	defer s.clear()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- n.Load.Run(ctx, 0, stop) }()
	var job protocol.JobView
	err := n.WaitFor(ctx, time.Hour, "tasks to be sealed", func() bool {
		select {
		case early := <-ended: // before it was told to
			ended <- early
			return true
		default:
		}
		return n.GetJSON(n.process.URL, protocol.JobPath(n.Jobs[0]), &job) == nil && show(job.Levels[0].Released) == nil && job.Levels[0].Released >= tasks
	})
	close(stop)
	if err := errors.Join(err, <-ended); err != nil {
		return n.Explain(n.process, err)
	}
	return n.sealedBehind(ctx)
}

// sealedBehind waits until what is released is sealed too.
func (n *stateNode) sealedBehind(ctx context.Context) error {
	var job protocol.JobView
	return n.WaitFor(ctx, 5*time.Minute, "the released tasks to be sealed", func() bool {
		return n.GetJSON(n.process.URL, protocol.JobPath(n.Jobs[0]), &job) == nil && job.Levels[0].Sealed >= job.Levels[0].Released
	})
}

// Restarts of a coordinator with live tasks.
const (
	restarts = 3
	readyIn  = 2 * time.Minute
)

// restart measures how long a killed coordinator with live tasks needs.
func (s *stateBench) restart(ctx context.Context) error {
	hosts := int((2*s.flags.Live + heldEach - 1) / heldEach)
	n, done, err := s.startNode(ctx, max(2, hosts), protocol.MaxWanted)
	if err != nil {
		return err
	}
	defer done()
	if _, err := n.TimeSubmission(ctx, s.flags.Tasks); err != nil {
		return err
	}
	if err := n.Enrol(ctx); err != nil {
		return err
	}
	s.Say("  %s take %d attempts", terminal.Plural(max(2, hosts), "simulated host"), 2*s.flags.Live)
	if err := n.Load.Take(ctx, heldEach); err != nil {
		return n.Explain(n.process, err)
	}
	s.Say("  The hosts keep working until there is a snapshot followed by more log entries")
	if err := n.untilSnapshot(ctx); err != nil {
		return n.Explain(n.process, err)
	}
	from, fromErr := usage.Now()
	own := figures.OwnCPU()
	for range restarts {
		spent, err := n.killAndWait(ctx, &s.result)
		if err != nil {
			return err
		}
		own -= spent
	}
	if to, err := usage.Now(); errors.Join(err, fromErr) == nil {
		s.result.OthersCPU = figures.Optional(max(0, system.BusyPercent(from, to)-system.PercentOf(figures.OwnCPU()-own, from, to)))
	}
	return n.describeRestart(&s.result)
}

// snapshots are the finished snapshots of the coordinator, the newest last.
func (n *stateNode) snapshots() ([]string, error) {
	found, err := filepath.Glob(filepath.Join(n.Dir, n.process.Name, "raft", "snapshots", "*"))
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(found, func(path string) bool { return strings.HasSuffix(path, ".tmp") }), nil
}

// logBehind is how long a load goes on after the snapshot.
const logBehind = 3 * time.Second

// steadyPace is how many exchanges a second all hosts make together until then. At
// a pace they all come as often, so that chunks are done in their order, and as
// many tasks stay live as were asked for; without one it would be up to twice as many.
const steadyPace = 400

// untilSnapshot keeps the hosts at work until the coordinator has written a
// snapshot, and for a moment more.
func (n *stateNode) untilSnapshot(ctx context.Context) error {
	return n.RunLoad(ctx, steadyPace, logBehind, func(ctx context.Context, _ <-chan time.Time) error {
		if err := n.WaitFor(ctx, 10*time.Minute, "a snapshot", func() bool {
			found, err := n.snapshots()
			return err == nil && len(found) > 0
		}); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(logBehind):
			return nil
		}
	})
}

// killAndWait kills the coordinator, starts it again, and says how long it takes
// from there until it is ready: it leads, and has applied its whole log. The CPU
// time of that says what other programs on this machine do not change.
func (n *stateNode) killAndWait(ctx context.Context, r *stateResult) (spent time.Duration, err error) {
	var before, after protocol.NodeView
	if err := n.GetJSON(n.process.URL, protocol.PathNode, &before); err != nil {
		return 0, err
	}
	n.process.Kill()
	began := time.Now()
	if err := n.Cluster.Start(n.process); err != nil {
		return 0, err
	}
	if err := n.WaitFor(ctx, readyIn, "the coordinator to be ready", func() bool {
		return !n.process.Running() || n.GetJSON(n.process.URL, protocol.PathNode, &after) == nil && after.Serving
	}); err != nil {
		return 0, n.Explain(n.process, err)
	}
	took := time.Since(began)
	if !n.process.Running() {
		return 0, n.Explain(n.process, errors.New("the coordinator exited unexpectedly after its restart"))
	}
	if after.Applied < before.Applied {
		return 0, fmt.Errorf("the restarted coordinator is at log entry %d, but was at %d before", after.Applied, before.Applied)
	}
	r.RestartEach = append(r.RestartEach, terminal.Round(took.Seconds(), 2))
	r.Restart = figures.Highest(r.RestartEach)
	if u, err := usage.Of(n.process.Cmd.Process.Pid); err == nil {
		spent = u.CPU
		r.RestartCPU = figures.Optional(max(spent.Seconds(), figures.OrZero(r.RestartCPU)))
	}
	return spent, nil
}

// describeRestart says what the coordinator had to read.
func (n *stateNode) describeRestart(r *stateResult) error {
	var job protocol.JobView
	var node protocol.NodeView
	if err := errors.Join(n.GetJSON(n.process.URL, protocol.JobPath(n.Jobs[0]), &job), n.GetJSON(n.process.URL, protocol.PathNode, &node)); err != nil {
		return err
	}
	r.RestartLive = job.Levels[0].Begun - job.Levels[0].Sealed
	found, err := n.snapshots()
	if err != nil || len(found) == 0 {
		return errors.Join(err, errors.New("the coordinator has no snapshot"))
	}
	newest := found[len(found)-1]
	size, err := fsutil.Size(newest)
	r.RestartSnapshot = megabytes(size)
	var term, index uint64
	if _, scanErr := fmt.Sscanf(filepath.Base(newest), "%d-%d-", &term, &index); scanErr == nil {
		r.RestartEntries = node.Applied - index
	}
	return err
}
