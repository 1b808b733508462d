// Package consensus keeps the coordinators' states equal: it is everything that Sheaf does with hashicorp/raft, and
// nothing else imports that.
//
// A Node owns one replica of the state. Commands go in through Propose on the leader, many to a log entry, and come
// back applied; anyone reads through View. The leader stamps each entry with cluster time, which never goes back (R5).
// While a node leads, and has caught up with all earlier entries, it runs Config.Lead.
//
// What cannot be repaired here ends the node: an entry or snapshot that cannot be decoded (R4), any error of the log or
// of the disk under it, a write that hangs, a state machine that stalls. Run then returns the error, naming the thing;
// the process is to exit, and its supervisor to start it again. Nothing is acknowledged after such an error.
//
// A node whose stores may be an older copy keeps out of every majority until it knows what it can have promised
// (rollback.go). A node that has applied entries which its leader lacks leaves Raft, and keeps them (alarm.go).
//
// Goroutines: those of raft; and, inside Run, one that asks the others at the start, one that lets raft's messages in,
// one that batches proposals, one that delivers their results in order, one that follows the leadership, one that
// asks for snapshots, and one each that watches the disk, Apply, the applied index and the leader; on the leader one
// that reads the voters' clocks, and one for each follower's pipeline; now and then one that computes a digest.
package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/internal/platform/halt"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Node is one member of the cluster, or about to be one.
type Node struct {
	cfg   Config
	fatal *diskwatch.Watch
	fsm   *fsm
	guard *guard
	log   *raft.LogCache
	raft  *raft.Raft
	queue *queue
	clock clock

	trailing trailing
	measures Measures
	gate     *gate
	answers  *answers
	verifier verifier

	appliedBefore uint64 // the last entry that was applied before this start

	serving atomic.Uint64 // the term in which it leads, once everything from before is applied; or 0
}

// Open starts raft on the node's stores. Run must be called next, and its end ends the node.
func Open(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Now == nil {
		start := time.Now()
		cfg.Now = func() int64 { return time.Since(start).Milliseconds() }
	}
	if cfg.Wall == nil {
		cfg.Wall = time.Now
	}
	cfg.Trailing = cmp.Or(cfg.Trailing, trailingEntries)
	n := &Node{cfg: cfg, fatal: diskwatch.New(), queue: newQueue()}
	history, err := openHistory(&n.cfg)
	if err != nil {
		return nil, err
	}
	n.fsm = newFSM(n.fatal, &n.measures, history)
	n.fsm.keeper = cfg.Keeper
	if mark := cfg.Stores.reached; mark != nil {
		n.appliedBefore = mark.index
	}
	if fds := cfg.Stores.fds; fds != nil {
		fds.start(n.fatal)
		if cfg.Keeper != nil {
			n.fsm.keeper = retryingKeeper{cfg.Keeper, fds, &n.fsm.progress}
		}
	}
	n.guard = newGuard(cfg.Stores, n.fatal, &n.measures)
	// The entries that followers ask for next; each may have 512 KiB.
	n.log, err = raft.NewLogCache(64, n.guard)
	if err != nil {
		return nil, fmt.Errorf("consensus: %w", err)
	}
	n.gate = newGate(cfg.Stores.Transport, history, n.screen)
	n.gate.amend = n.acceptPromoted
	n.gate.doubts.Store(cfg.Stores.Copied)
	n.answers = newAnswers(n.gate)
	n.raft, err = raft.NewRaft(cfg.raft(), n.fsm, n.log, n.guard, &guardedSnapshots{cfg.Stores.Snapshots, n.guard, n.fsm}, n.answers)
	err = cmp.Or(n.fatal.Err(), err) // raft says only that no snapshot could be loaded
	if err != nil {
		if n.raft != nil {
			n.raft.Shutdown()
		}
		return nil, fmt.Errorf("node %s: %w", cfg.Node, err)
	}
	n.leaveIfAlarmed()
	n.gate.answerHeartbeats(n.raft.CurrentTerm)
	n.trailing.most, n.trailing.index = cfg.Trailing, n.raft.LastIndex()
	return n, nil
}

// HasState reports whether the stores have belonged to a cluster before.
func (s Stores) HasState() (bool, error) {
	return raft.HasExistingState(s.Log, s.Stable, s.Snapshots)
}

// HasEntries reports whether the stores hold anything that was committed: an entry, or a snapshot in place of entries.
// A vote alone does not count.
func (s Stores) HasEntries() (bool, error) {
	last, err := s.Log.LastIndex()
	if err != nil || last > 0 {
		return last > 0, err
	}
	snapshots, err := s.Snapshots.List()
	return len(snapshots) > 0, err
}

// Bootstrap makes this node the only member of a new cluster, reached by its peers at an address. It is done once in
// the life of a cluster, before Run.
func (n *Node) Bootstrap(address string) error {
	servers := []raft.Server{{ID: raft.ServerID(n.cfg.Node), Address: n.cfg.Stores.address(n.cfg.Node, address)}}
	if err := n.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		return fmt.Errorf("node %s: bootstrap: %w", n.cfg.Node, err)
	}
	return nil
}

const (
	// drainTimeout is how long a node that was asked to stop stays connected to its peers, for the entries in flight.
	drainTimeout = 2 * time.Second
	// endsWithin is how long a node that has failed may take to end in order. What waits for a disk that hangs would
	// never end.
	endsWithin = 3 * time.Second
)

// Run keeps the node going until the context ends or the node fails. If a failed node leaves blocked goroutines
// behind, the error wraps halt.ErrStuck, and the process must exit.
func (n *Node) Run(ctx context.Context) error {
	ended := make(chan error, 1)
	go func() { ended <- n.run(ctx) }()
	var drained <-chan time.Time
	for stopping := ctx.Done(); n.fatal.Err() == nil; {
		select {
		case err := <-ended:
			return err
		case <-stopping:
			stopping, drained = nil, time.After(drainTimeout)
		case <-drained:
			n.disconnect()
		case <-n.fatal.Failed():
		}
	}
	n.disconnect()
	select {
	case err := <-ended:
		return err
	case <-time.After(endsWithin):
		return fmt.Errorf("node %s: %w (%w)", n.cfg.Node, n.fatal.Err(), halt.ErrStuck)
	}
}

// disconnect cuts the node off from its peers. Raft sends heartbeats even while its disk or state machine hangs, which
// would keep the others from electing a new leader.
func (n *Node) disconnect() {
	_ = n.gate.Close() // the transport is of no further use either way
}

// Failed is closed when something has happened that must not be survived; Err says what. Run then returns soon.
func (n *Node) Failed() <-chan struct{} { return n.fatal.Failed() }

// Err is what must not be survived, or nil.
func (n *Node) Err() error { return n.fatal.Err() }

func (n *Node) run(ctx context.Context) error {
	err := pace.Together(ctx, n.rejoin, n.gate.run, n.watchLeader, n.followApplied, n.propose, n.followLeadership, n.fatal.Run, n.watch, n.watchApply)
	n.queue.close()
	stopped := n.raft.Shutdown()
	n.disconnect() // or Shutdown waits for requests to silent peers
	err = cmp.Or(err, stopped.Error())
	n.fsm.taken.work.Wait()
	err = cmp.Or(err, n.noteReached(true))
	for _, c := range n.cfg.Stores.Close {
		err = cmp.Or(err, c.Close())
	}
	err = cmp.Or(n.fatal.Err(), err)
	if err == nil || errors.Is(err, context.Canceled) {
		return nil
	}
	return fmt.Errorf("node %s: %w", n.cfg.Node, err)
}

// View calls fn with the state as of the last entry applied here, which may be behind the leader's. fn must only read,
// return soon, and keep nothing. It holds the state's lock, so it must not call View, Digest or Freeze, do I/O, log or
// wait; TestViewsNeverBlock checks that. Now, ServiceTime and Changed take no lock and are safe to call.
func (n *Node) View(fn func(*state.State)) { n.fsm.view(fn) }

// Index is the last entry that View shows. Status.Applied also counts entries that are still queued.
func (n *Node) Index() uint64 { return n.fsm.latest.Load().index }

// Changed is closed when the state has changed after this call.
func (n *Node) Changed() <-chan struct{} { return n.fsm.latest.Load().changed }

// Serving reports whether this node leads and has caught up, so that Propose works. It may be wrong by the time it
// returns.
func (n *Node) Serving() bool { return n.serving.Load() != 0 }

// Leader is the node that leads, as far as this one knows; "" if none does.
func (n *Node) Leader() task.NodeID {
	_, id := n.raft.LeaderWithID()
	return task.NodeID(id)
}

// Digest is the digest of the state here, and the index it belongs to. Apply goes on while it is computed.
func (n *Node) Digest() (index uint64, digest task.Digest) {
	restored := n.restoredIndex()
	index, digest = n.fsm.digest()
	return cmp.Or(index, restored), digest
}

// restoredIndex is the last entry of the snapshot that the state began with; 0 without one. raft counts an entry as
// applied as soon as it is on its way here.
func (n *Node) restoredIndex() uint64 {
	index, _ := strconv.ParseUint(n.raft.Stats()["last_snapshot_index"], 10, 64)
	return index
}

// Freeze is a copy of the state here, made without copying, and the index of the last entry in it. The caller releases
// it, soon: until then changed pages are there twice.
func (n *Node) Freeze() (index uint64, frozen *state.Frozen) {
	restored := n.restoredIndex()
	index, frozen = n.fsm.freeze()
	return cmp.Or(index, restored), frozen
}

// Status is how the node stands.
type Status struct {
	protocol.NodeView
	Commit uint64 // index of the last entry that it knows to be on a majority
}

// Status reports how the node stands. It does not touch the disk.
func (n *Node) Status() Status {
	v := protocol.NodeView{
		Node: n.cfg.Node, Leader: n.Leader(), Serving: n.Serving(),
		Term: n.raft.CurrentTerm(), Last: n.raft.LastIndex(), Applied: n.raft.AppliedIndex(),
	}
	return Status{v, n.raft.CommitIndex()}
}

// followLeadership runs Config.Lead while this node leads. raft's channel may skip a loss that was followed by a gain,
// so each message only means "look again".
func (n *Node) followLeadership(ctx context.Context) error {
	stop := func() {} // may be called more than once
	defer func() { stop() }()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case leads := <-n.raft.LeaderCh():
			stop()
			if leads {
				stop = n.startLeading(ctx)
			}
		}
	}
}

// startLeading begins a term in the background and returns what ends it.
func (n *Node) startLeading(parent context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(parent)
	var wg sync.WaitGroup
	wg.Go(func() {
		n.lead(ctx)
		n.serving.Store(0)
	})
	return func() {
		n.serving.Store(0)
		cancel()
		wg.Wait()
	}
}

// stuckTransfer is how long a new leader waits for a leadership transfer of an earlier term to finish. If the transfer
// was interrupted, raft may reject entries until the process restarts (https://github.com/hashicorp/raft/issues/696).
const stuckTransfer = 30 * time.Second

// lead waits until everything that earlier leaders committed is applied here: before, this node does not know what was
// promised.
func (n *Node) lead(ctx context.Context) {
	var term uint64
	for began := time.Now(); ctx.Err() == nil; {
		term = n.raft.CurrentTerm()
		err := n.raft.Barrier(0).Error()
		if err == nil {
			break
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) && time.Since(began) > stuckTransfer {
			n.fatal.Fail(errors.New("an earlier leadership transfer never finished, so this leader cannot commit; restart the node"))
			return
		}
		n.cfg.Logger.Warn("the new leader cannot commit yet", "error", err)
		pace.Sleep(ctx, n.cfg.Timing.Heartbeat/4)
	}
	if ctx.Err() != nil {
		return
	}
	n.View(func(s *state.State) {
		base := s.Cluster().Now
		if base == 0 { // a new cluster: its time begins at the wall's
			base = task.Millis(n.cfg.Wall().UnixMilli())
		}
		if planted.Is(planted.LeaderClockAhead) {
			base += 60 * 60 * 1000
		}
		n.clock.set(base, base, n.cfg.Now())
	})
	n.followWall(ctx, false) // before anything is dated
	if ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer cancel()
	keeping.Go(func() { n.keepTime(ctx) })
	n.serving.Store(term)
	n.measures.Terms.Add(1)
	n.cfg.Logger.Info("this node is now the leader", "term", term)
	defer n.cfg.Logger.Info("this node is no longer the leader")
	if n.cfg.Lead == nil {
		<-ctx.Done()
		return
	}
	if err := n.cfg.Lead(ctx); err != nil && ctx.Err() == nil {
		n.fatal.Fail(err)
	}
}
