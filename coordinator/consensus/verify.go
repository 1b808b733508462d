package consensus

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/task"
)

// verifier asks a majority whether this node still leads. Whoever comes while it asks waits for the next time, and
// shares it with all that came meanwhile: an answer to a question from before would say nothing about now.
type verifier struct {
	mu      sync.Mutex
	waiting []chan error
	running bool
}

// Verify returns nil if this node was the leader at some moment of the call. What it then shows of its state includes
// everything that anybody was told before the call: a command is answered once it is applied here, and a new leader has
// applied all earlier ones before it serves. A leader that was stopped for a while, or cut off, cannot know without
// asking.
func (n *Node) Verify(ctx context.Context) error {
	if !n.Serving() {
		return ErrNotLeader
	}
	answer := make(chan error, 1)
	v := &n.verifier
	v.mu.Lock()
	v.waiting = append(v.waiting, answer)
	lead := !v.running
	v.running = true
	v.mu.Unlock()
	if lead {
		go n.verifyRounds() // ends when nobody waits
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *Node) verifyRounds() {
	v := &n.verifier
	for {
		v.mu.Lock()
		waiting := v.waiting
		v.waiting = nil
		v.running = len(waiting) > 0
		v.mu.Unlock()
		if len(waiting) == 0 {
			return
		}
		err := n.verifyOnce()
		for _, w := range waiting {
			w <- err
		}
	}
}

// verifyOnce asks, and returns once a majority has answered a message that was sent after the question (see answers),
// in the term that this node serves in.
func (n *Node) verifyOnce() error {
	term := n.serving.Load()
	if term == 0 {
		return ErrNotLeader
	}
	question := n.answers.ask()
	if err := n.raft.VerifyLeader().Error(); err != nil { // sends a heartbeat to every peer, now
		return ErrNotLeader
	}
	voters, err := n.Voters()
	if err != nil {
		return ErrNotLeader
	}
	tooLate := time.After(n.cfg.Timing.Heartbeat)
	for {
		ok, came := n.answers.majority(voters, n.cfg.Node, term, question)
		if ok {
			return nil
		}
		select {
		case <-came:
		case <-tooLate:
			return ErrNotLeader
		}
	}
}

// answers is a transport that remembers which of the messages to each peer the peer has answered as a follower of this
// node.
//
// raft counts any such answer for the question whether this node still leads, also one to a message from before the
// question: it may have lain in a socket while this node was stopped and the others chose another leader. Only answers
// to messages that were sent after the question say something about it.
type answers struct {
	*gate
	question atomic.Uint64 // the number of the last question

	mu       sync.Mutex
	answered map[raft.ServerID]answered
	came     chan struct{} // closed at the next answer
}

// answered is the youngest message that a peer has answered: the term that it was sent in, and the last question from
// before it was sent.
type answered struct{ term, question uint64 }

func newAnswers(inner *gate) *answers {
	return &answers{gate: inner, answered: map[raft.ServerID]answered{}, came: make(chan struct{})}
}

// ask begins a question and returns its number.
func (a *answers) ask() uint64 { return a.question.Add(1) }

// AppendEntries sends what a leader has to say to one peer, heartbeats too. What goes through the pipeline is not
// noted: a heartbeat is sent for every question.
func (a *answers) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	question := a.question.Load()
	if err := a.gate.AppendEntries(id, target, args, resp); err != nil {
		return err
	}
	if !resp.Success {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if old := a.answered[id]; args.Term > old.term || args.Term == old.term && question > old.question {
		a.answered[id] = answered{args.Term, question}
		close(a.came)
		a.came = make(chan struct{})
	}
	return nil
}

// majority reports whether more than half of the voters, this node counted, have answered in the term after a question.
// If not, came is closed when there is another answer.
func (a *answers) majority(voters map[task.NodeID]string, self task.NodeID, term, question uint64) (ok bool, came <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := 0
	for id := range voters {
		if v := a.answered[raft.ServerID(id)]; id == self || v.term == term && v.question >= question {
			n++
		}
	}
	return 2*n > len(voters), a.came
}
