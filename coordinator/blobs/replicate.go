package blobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// reply is a voter's answer to a payload.
type reply struct {
	from    task.NodeID
	lacking digestSet // the answer to payload.keep
	err     error     // names the node
}

// outgoing is one payload on its way to several peers. Whatever a peer does not receive goes into its backlog.
type outgoing struct {
	store   *Store
	payload payload
	answers chan reply // has room for all voters
	sent    []*message
}

// newOutgoing sends a payload to the members that are joining, whose answers nobody waits for. The caller sends it to
// voters, and withdraws it in the end.
func (s *Store) newOutgoing(peers *Peers, p payload) *outgoing {
	o := &outgoing{store: s, payload: p, answers: make(chan reply, len(peers.Voters))}
	for _, peer := range peers.Joining {
		o.queue(peer, func(reply) {})
	}
	return o
}

// send sends the payload to a voter, whose reply arrives in o.answers.
func (o *outgoing) send(to Peer) { o.queue(to, func(r reply) { o.answers <- r }) }

func (o *outgoing) queue(to Peer, answered func(reply)) {
	l := o.store.linkTo(to.Name())
	m := &message{payload: &o.payload, to: to, done: func(lacking digestSet, err error) {
		l.missed(&o.payload, lacking, err)
		if err != nil {
			err = fmt.Errorf("node %s: %w", l.name, err)
		}
		answered(reply{l.name, lacking, err})
	}}
	o.sent = append(o.sent, m)
	l.laneFor(m.payload).add(m)
}

// sendLater leaves blobs that this node has stored to the backlogs of some voters. A backlog that is not keeping up is
// bypassed.
func (s *Store) sendLater(p payload, voters []Peer) {
	direct := &outgoing{store: s, payload: p}
	defer direct.withdraw()
	for _, to := range voters {
		l := s.linkTo(to.Name())
		if l.backlog.behind.Load() {
			direct.queue(to, func(reply) {})
			continue
		}
		for i := range p.blobs {
			l.addToBacklog(blobKey{p.area, p.blobs[i].Digest}, sendLaterDelay)
		}
	}
}

// withdraw says that nobody waits for further answers. Requests that have begun go on.
func (o *outgoing) withdraw() {
	for _, m := range o.sent {
		o.store.linkTo(m.to.Name()).laneFor(m.payload).withdraw(m)
	}
}

// replication describes blobs that are to be put on a majority.
type replication struct {
	payload
	stored bool                   // on this node
	has    func(task.NodeID) bool // peers that are known to have them; nil: none
	group  uint64                 // of a parcel; blobs of one group go to the same peers
	busy   bool                   // the parcel is to go to a majority only

	// deferRest, if set, has the blobs sent to a majority only, and is then called with the voters that were left out.
	deferRest func(voters []Peer)
}

// replicate returns once a majority has some blobs. All peers are sent them, except with deferRest, and except that a
// busy node sends a parcel to a majority and no further: its chunk will soon be sealed, and the pack then goes
// everywhere. If the members change meanwhile, it starts again.
func (s *Store) replicate(ctx context.Context, r replication) error {
	return asMembersChange(ctx, func() error {
		err := s.replicateOnce(ctx, r)
		if errors.Is(err, ErrMembersChanged) {
			r.has = nil // it was learned as of the old members
		}
		return err
	})
}

func (s *Store) replicateOnce(ctx context.Context, r replication) error {
	peers, err := s.peers()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoMajority, err)
	}
	m := newMajority(&peers)
	m.noteSelf(&peers, r.stored)
	var unasked []Peer
	for _, p := range s.inTurn(&peers, &r) {
		if r.has != nil && r.has(p.Name()) {
			m.note(peers.Leaving[p.Name()], true)
		} else {
			unasked = append(unasked, p)
		}
	}
	sent := s.newOutgoing(&peers, r.payload)
	defer sent.withdraw()
	ask := func(n int) {
		for ; n > 0 && len(unasked) > 0; n-- {
			sent.send(unasked[0])
			unasked = unasked[1:]
		}
	}
	var hedge <-chan time.Time
	if !r.busy && r.deferRest == nil {
		ask(len(unasked))
	} else {
		ask(m.missing())
		tick := time.NewTicker(lateAfter)
		defer tick.Stop()
		hedge = tick.C
	}
	var failed []error
	for !m.reached() {
		if m.lost() {
			return tooFew(failed)
		}
		select {
		case a := <-sent.answers:
			m.note(peers.Leaving[a.from], a.err == nil)
			if a.err != nil {
				failed = append(failed, a.err)
			}
			if a.err != nil && !m.lost() {
				ask(1)
			}
		case <-hedge:
			ask(1)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrNoMajority, ctx.Err())
		}
	}
	if r.deferRest != nil {
		r.deferRest(unasked)
	}
	return nil
}

// inTurn returns the voters in the order in which they are asked: by a rotation, then those that are slow or failing,
// then those that are being removed. The rotation depends on the group. With deferRest it begins after this node, so that
// when two nodes take uploads of one blob, their copies go to different peers.
func (s *Store) inTurn(peers *Peers, r *replication) []Peer {
	if len(peers.Voters) == 0 {
		return nil
	}
	sorted := slices.SortedFunc(slices.Values(peers.Voters), func(a, b Peer) int { return cmp.Compare(a.Name(), b.Name()) })
	first := int(r.group % uint64(len(sorted)))
	if r.deferRest != nil {
		first = max(0, slices.IndexFunc(sorted, func(p Peer) bool { return p.Name() > peers.Self }))
	}
	turned := slices.Concat(sorted[first:], sorted[:first])
	s.healthyFirst(turned)
	slices.SortStableFunc(turned, func(a, b Peer) int {
		switch x, y := peers.Leaving[a.Name()], peers.Leaving[b.Name()]; {
		case x == y:
			return 0
		case x:
			return 1
		}
		return -1
	})
	return turned
}
