package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// maxCommand bounds one command, maxBatch one entry, in bytes.
const (
	maxCommand = 256 << 10
	maxBatch   = 512 << 10
)

// maxQueued bounds the commands that wait for the log, in bytes.
const maxQueued = 64 << 20

// inFlight is how many entries may be on their way at once: while one is being written, the next one fills up.
const inFlight = 2

// Fewer, larger entries cost less on every node: the next is made apart after the last one, at the soonest. Under full
// load commands come in crowds, since a round of small outputs that is on the disks lets go of all of its exchanges:
// the first of a crowd waits for the others for gather, if the last entry was made no longer ago than crowded. A
// command that comes to an idle leader does not wait.
const (
	apart   = 4 * time.Millisecond
	gather  = time.Millisecond
	crowded = 20 * time.Millisecond
)

// patience is how long a command that nobody waits for (ProposeSoon) waits for one that somebody does, to go in the
// same entry. At half of what a cluster can do, every second entry had held nothing but the verdicts on what the one
// before it reported.
const patience = 10 * time.Millisecond

// proposal is one command on its way through the log.
type proposal struct {
	command []byte
	patient bool
	done    chan outcome
}

type outcome struct {
	result state.Result
	err    error
}

// queue holds proposals until an entry is made of them.
type queue struct {
	mu       sync.Mutex
	waiting  []*proposal
	bytes    int
	pressing bool      // not all of them are patient
	since    time.Time // when the first came that is not
	late     *time.Timer
	closed   bool
	kick     chan struct{}
}

func newQueue() *queue { return &queue{kick: make(chan struct{}, 1)} }

func (q *queue) add(p *proposal) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return ErrNotLeader
	}
	if q.bytes+len(p.command) > maxQueued {
		return ErrOverloaded
	}
	if p.patient && len(q.waiting) == 0 {
		q.late = time.AfterFunc(patience, q.wake)
	}
	if !p.patient && !q.pressing {
		q.pressing, q.since = true, time.Now()
	}
	if p.patient {
		// One of them may bring thousands of verdicts, and the next such waits for it.
		q.waiting = slices.Insert(q.waiting, 0, p)
	} else {
		q.waiting = append(q.waiting, p)
	}
	q.bytes += len(p.command)
	if q.pressing {
		q.wake()
	}
	return nil
}

// wake has an entry made of what waits.
func (q *queue) wake() {
	select {
	case q.kick <- struct{}{}:
	default:
	}
}

// toGather is how much longer the first that somebody waits for has to wait for the rest of the crowd.
func (q *queue) toGather() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.pressing {
		return 0
	}
	return gather - time.Since(q.since)
}

// take removes what fits into one entry, at least one proposal if any waits.
func (q *queue) take() []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for n < len(q.waiting) && (n == 0 || size+len(q.waiting[n].command) <= maxBatch) {
		size += len(q.waiting[n].command)
		n++
	}
	batch := q.waiting[:n:n]
	q.waiting = q.waiting[n:]
	q.bytes -= size
	q.pressing = len(q.waiting) > 0
	if q.pressing {
		q.wake()
	} else if q.late != nil {
		q.late.Stop()
	}
	return batch
}

// close refuses everything that waits, and everything after it.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, p := range q.waiting {
		p.done <- outcome{err: ErrNotLeader}
	}
	q.waiting = nil
	if q.late != nil {
		q.late.Stop()
	}
}

// Propose puts a command through the log and returns what it came to, once it is applied here. If ctx ends first, the
// command may still be applied.
func (n *Node) Propose(ctx context.Context, c state.Command) (state.Result, error) {
	return n.enter(ctx, c, false)
}

// ProposeSoon is Propose for a command that nobody waits for: it goes with what is proposed next, and by itself if
// nothing is for 10 ms.
func (n *Node) ProposeSoon(ctx context.Context, c state.Command) (state.Result, error) {
	return n.enter(ctx, c, true)
}

func (n *Node) enter(ctx context.Context, c state.Command, patient bool) (state.Result, error) {
	if err := n.fatal.Err(); err != nil {
		return state.Result{}, err
	}
	if !n.Serving() {
		return state.Result{}, ErrNotLeader
	}
	if err := n.allowed(c); err != nil {
		return state.Result{}, err
	}
	p := &proposal{command: state.EncodeCommand(c), patient: patient, done: make(chan outcome, 1)}
	most := maxCommand
	if _, chain := c.(*state.SubmitChain); chain { // it has a specification for each step, and gets an entry of its own
		most += protocol.MaxChain
	}
	if len(p.command) > most {
		return state.Result{}, fmt.Errorf("command %T is %d bytes; the log's limit is %d", c, len(p.command), most)
	}
	began := time.Now()
	if err := n.queue.add(p); err != nil {
		return state.Result{}, err
	}
	select {
	case o := <-p.done:
		n.measures.Propose.Since(began)
		n.measures.Commands.Add(1)
		return o.result, o.err
	case <-ctx.Done():
		return state.Result{}, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	}
}

// allowed refuses a command that not every member may know (R4), and leaves out of it what may wait until they do.
func (n *Node) allowed(c state.Command) error {
	if state.Since(c) <= 1 {
		return nil
	}
	var version uint16
	n.View(func(s *state.State) { version = s.Version() })
	if err := state.Fit(c, version); err != nil {
		return fmt.Errorf("command %T: %w", c, err)
	}
	return nil
}

// propose makes entries of what waits and hands them to raft.
func (n *Node) propose(ctx context.Context) error {
	type entry struct {
		batch  []*proposal
		future raft.ApplyFuture
	}
	entries := make(chan entry, inFlight-1) // one more is being waited for
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(entries)
	wg.Go(func() {
		for e := range entries {
			deliver(e.batch, e.future)
		}
	})
	var last time.Time // when the last entry was made
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-n.queue.kick:
		}
		if since := time.Since(last); since < crowded {
			time.Sleep(max(n.queue.toGather(), apart-since))
		}
		batch := n.queue.take()
		if len(batch) == 0 {
			continue // what it was called for went with the entry before
		}
		last = time.Now()
		e := state.Entry{Now: n.clock.now(n.cfg.Now())}
		for _, p := range batch {
			e.Commands = append(e.Commands, p.command)
		}
		entries <- entry{batch, n.raft.Apply(state.EncodeEntry(e), 5*time.Second)}
	}
}

// deliver waits for one entry and tells each proposer what became of it.
func deliver(batch []*proposal, f raft.ApplyFuture) {
	err := f.Error()
	if err == nil {
		err, _ = f.Response().(error)
	}
	if err != nil {
		err = leadershipError(err)
		for _, p := range batch {
			p.done <- outcome{err: err}
		}
		return
	}
	results := f.Response().([]state.Result)
	for i, p := range batch {
		p.done <- outcome{result: results[i]}
	}
}

// leadershipError sorts raft's errors into what a caller can act on.
func leadershipError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrOverloaded
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore), errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w (%w)", ErrUnknown, err)
	}
	return err
}
