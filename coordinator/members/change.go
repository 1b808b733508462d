package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// The leader changes the members one at a time: a member gets its vote, or loses it, when every blob is on a majority
// of the members to be. Each step can be repeated, so a new leader goes on where the last one was.

// changes is what the leader remembers while it changes the members.
type changes struct {
	mu   sync.Mutex
	of   map[task.NodeID]*change
	wake chan struct{} // holds one when the leader should look at once

	// uneven: a member got its vote, or lost it, and what was stored meanwhile may be on too few of the voters that
	// there are now. Used by the changing goroutine alone.
	uneven bool
}

// change is what the leader remembers of one member.
type change struct {
	copied bool      // it joins, and says that it has copied everything
	waits  string    // what keeps it from joining, or from leaving
	next   time.Time // before which a change that could not be made is not tried again
	going  time.Time // until then its removal, which was let through, counts though the state does not have it
}

// at lets fn look at what is remembered of a member, and change it.
func (c *changes) at(node task.NodeID, fn func(*change)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of[node] == nil {
		c.of[node] = &change{}
	}
	fn(c.of[node])
}

// kick makes the leader look at the members at once.
func (c *changes) kick() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// ready notes whether a member that joins has copied everything.
func (c *changes) ready(node task.NodeID, copied bool) {
	c.at(node, func(x *change) { x.copied = copied })
	if copied {
		c.kick()
	}
}

// again makes the leader try everything at once: somebody wants something.
func (c *changes) again() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, x := range c.of {
		x.next = time.Time{}
	}
	c.kick()
}

// due reports whether a change may be tried now, and whether a member that joins is ready for it.
func (c *changes) due(node task.NodeID) (due, ready bool) {
	c.at(node, func(x *change) { due, ready = !time.Now().Before(x.next), x.copied })
	return due, ready
}

// later puts a change off that was tried for some time in vain: comparing lists costs every member something, and must
// not be all that they do.
func (c *changes) later(node task.NodeID, took time.Duration) {
	c.at(node, func(x *change) { x.next = time.Now().Add(min(max(10*took, changeEvery), time.Minute)) })
}

// note says what a member waits for; nil: for nothing. It reports whether that is news.
func (c *changes) note(node task.NodeID, why error) (news bool) {
	text := ""
	if why != nil {
		text = why.Error()
	}
	c.at(node, func(x *change) { news, x.waits = x.waits != text, text })
	return news
}

func (c *changes) waitsFor(node task.NodeID) (why string) {
	c.at(node, func(x *change) { why = x.waits })
	return why
}

// loggedWithin is how long a removal that was let through may take to be in the state.
const loggedWithin = 10 * time.Second

// letGo lets a removal through, unless none of those that stay by what the state says would be left: others that were
// let through just now count as gone.
func (c *changes) letGo(node task.NodeID, stay []task.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if !slices.ContainsFunc(stay, func(n task.NodeID) bool { return n != node && (c.of[n] == nil || !now.Before(c.of[n].going)) }) {
		return false
	}
	if c.of[node] == nil {
		c.of[node] = &change{}
	}
	c.of[node].going = now.Add(loggedWithin)
	return true
}

// changeEvery is how often the leader looks whether a change can go on.
const changeEvery = time.Second

// changeMembers goes on with changes of the members while this node leads.
func (m *Members) changeMembers(ctx context.Context) error {
	tick := time.NewTicker(changeEvery)
	defer tick.Stop()
	m.changes.uneven = false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-m.changes.wake:
		}
		if err := m.changeOnce(ctx); err != nil {
			return err
		}
	}
}

// changeOnce takes each change that is asked for as far as it goes. Its error is of this node's own disk.
func (m *Members) changeOnce(ctx context.Context) error {
	m.finishRemovals(ctx)
	if err := m.evenOut(ctx); err != nil {
		return err
	}
	for _, member := range m.all() {
		due, ready := m.changes.due(member.Node)
		if !due {
			continue
		}
		var err error
		began := time.Now()
		switch {
		case member.Joining && ready:
			err = m.giveVote(ctx, member)
		case member.Leaving:
			err = m.takeVote(ctx, member, "")
		default:
			continue
		}
		if _, own := errors.AsType[*ownDisk](err); own {
			return err
		}
		if err != nil {
			m.changes.later(member.Node, time.Since(began))
		}
		if ctx.Err() == nil && m.changes.note(member.Node, err) && err != nil {
			m.log.Warn("a membership change is delayed", "node", member.Node, "why", err)
		}
	}
	return nil
}

// finishRemovals takes the votes of members that the state says are removed.
func (m *Members) finishRemovals(ctx context.Context) {
	servers, err := m.node.Servers()
	if err != nil {
		return
	}
	for node := range servers {
		if member := m.find(node); member != nil && member.Removed {
			if err := m.removeServer(ctx, node); err != nil {
				m.log.Warn("a removed member is still a Raft voter for now", "node", node, "error", err)
			}
		}
	}
}

// caughtUp is how many entries a member may be behind when it gets its vote: as many as pass while it is asked.
const caughtUp = 1024

// giveVote makes a member that joins a voter, in the place of a lost one if it is to have that.
func (m *Members) giveVote(ctx context.Context, member state.Member) error {
	for _, lost := range m.placesFor(ctx, member) {
		if !lost.Leaving {
			lost.Leaving = true
			if err := m.set(ctx, lost); err != nil {
				return err
			}
		}
		if err := m.takeVote(ctx, lost, member.Node); err != nil {
			return err
		}
	}
	s, err := m.ask(ctx, member)
	if err != nil {
		return fmt.Errorf("it is not responding: %w", err)
	}
	if last := m.node.Status().Applied; s.Applied+caughtUp < last {
		return fmt.Errorf("it has applied entry %d of %d", s.Applied, last)
	}
	voters, err := m.votersAfter("", member.Node)
	if err != nil {
		return err
	}
	if err := m.level(ctx, voters); err != nil {
		return err
	}
	if err := m.node.AddVoter(ctx, member.Node, member.Raft); err != nil {
		return err
	}
	m.changes.uneven = true
	member.Joining, member.Replaces = false, ""
	if err := m.set(ctx, member); err != nil {
		return err
	}
	m.log.Info("promoted a member to voter", "node", member.Node)
	m.changes.ready(member.Node, false)
	return nil
}

// placesFor are the members that go when a new one gets its vote: the one whose place it takes; and, if that one never
// had a vote itself, the one whose place it was to take, with lost others that waited for the same place.
func (m *Members) placesFor(ctx context.Context, member state.Member) (lost []state.Member) {
	if member.Replaces == "" {
		return nil
	}
	places := []task.NodeID{member.Node, member.Replaces}
	if named := m.present(member.Replaces); named != nil {
		lost = append(lost, *named)
		if first := m.present(named.Replaces); named.Joining && first != nil && first.Node != member.Node && m.isSilent(ctx, *first) {
			lost, places = append(lost, *first), append(places, first.Node)
		}
	}
	for _, other := range m.all() {
		if other.Joining && !slices.Contains(places, other.Node) && slices.Contains(places[1:], other.Replaces) && m.isSilent(ctx, other) {
			lost = append(lost, other)
		}
	}
	// Who has a vote goes first: the others know whose place is to be taken.
	votes := slices.DeleteFunc(slices.Clone(lost), func(p state.Member) bool { return p.Joining })
	return append(votes, slices.DeleteFunc(lost, func(p state.Member) bool { return !p.Joining })...)
}

// evenOut copies blobs that were stored while the voters changed: they were counted by the voters before. Its error is
// of this node's own disk.
func (m *Members) evenOut(ctx context.Context) error {
	if due, _ := m.changes.due(""); !due || !m.changes.uneven {
		return nil
	}
	began := time.Now()
	voters, err := m.votersAfter("", "")
	if err != nil {
		return nil // it ends
	}
	err = m.level(ctx, voters)
	if _, own := errors.AsType[*ownDisk](err); own {
		return err
	}
	m.changes.uneven = err != nil
	if m.changes.uneven && ctx.Err() == nil {
		m.changes.later("", time.Since(began))
		m.log.Debug("blobs stored during the membership change will be copied later", "error", err)
	}
	return nil
}

// takeVote removes a member that leaves, once nothing depends on it. joins is the node that takes its place; "": none
// does.
func (m *Members) takeVote(ctx context.Context, member state.Member, joins task.NodeID) error {
	if member.Node == m.id.Node {
		return m.node.Transfer("") // the next leader goes on
	}
	if member.Joining { // it never had one
		return m.dropMember(ctx, member)
	}
	if err := m.checkQuorum(ctx, member.Node, m.Changes()); err != nil {
		return err
	}
	voters, err := m.votersAfter(member.Node, joins)
	if err != nil {
		return err
	}
	if !planted.Is(planted.RemoveBeforeCopied) {
		if err := m.level(ctx, voters); err != nil {
			return err
		}
	}
	return m.dropMember(ctx, member)
}

// dropMember notes first that a member is removed, so that it learns of it, and then takes its vote.
func (m *Members) dropMember(ctx context.Context, member state.Member) error {
	if err := m.markRemoved(ctx, member); err != nil {
		return err
	}
	return m.removeServer(ctx, member.Node)
}

func (m *Members) markRemoved(ctx context.Context, member state.Member) error {
	member.Removed, member.Leaving, member.Joining, member.Replaces = true, false, false, ""
	if err := m.set(ctx, member); err != nil {
		return err
	}
	m.log.Info("a member was removed", "node", member.Node)
	return nil
}

func (m *Members) removeServer(ctx context.Context, node task.NodeID) error {
	m.changes.uneven = true
	return m.node.RemoveServer(ctx, node)
}

// checkQuorum makes sure that the voters that stay can decide, and that so many of them know of the change that no blob
// is accepted by the old members any more.
func (m *Members) checkQuorum(ctx context.Context, without task.NodeID, changes uint64) error {
	var err error
	for range knownTries {
		if err = m.checkQuorumOnce(ctx, without, changes); !errors.Is(err, errUnknownYet) {
			break
		}
		if !pace.Sleep(ctx, knownWait) {
			return ctx.Err()
		}
	}
	return err
}

// How long the leader waits for the others to know of a change.
const (
	knownTries = 20
	knownWait  = 50 * time.Millisecond
)

// errUnknownYet means that too few members know of a change yet.
var errUnknownYet = errors.New("too few coordinators know of the change")

func (m *Members) checkQuorumOnce(ctx context.Context, without task.NodeID, changes uint64) error {
	voters, err := m.votersAfter(without, "")
	if err != nil {
		return err
	}
	stay := slices.DeleteFunc(m.all(), func(p state.Member) bool { return !voters[p.Node] })
	answer, know := 0, 0
	for _, q := range m.askAll(ctx, stay) {
		if q.err != nil {
			continue
		}
		answer++
		if q.standing.Changes >= changes {
			know++
		}
	}
	switch need := len(voters)/2 + 1; {
	case len(voters) == 0:
		return fmt.Errorf("node %s is the only voting member; add another coordinator first", without)
	case answer < need:
		return fmt.Errorf("without node %s, only %d of %d coordinators are reachable, and a quorum requires %d; start the others first", without, answer, len(voters), need)
	case know < need:
		return fmt.Errorf("%w: %d of the remaining %d coordinators know that node %s is leaving, but a quorum requires %d", errUnknownYet, know, len(voters), without, need)
	}
	return nil
}

// votersAfter are the voters that there will be.
func (m *Members) votersAfter(without, with task.NodeID) (map[task.NodeID]bool, error) {
	voters, err := m.node.Voters()
	if err != nil {
		return nil, err
	}
	after := map[task.NodeID]bool{with: true}
	for node := range voters {
		after[node] = true
	}
	delete(after, without)
	delete(after, "")
	return after, nil
}

// ownDisk is an error of the leader's own stores while it copies.
type ownDisk struct{ error }

// Unwrap returns what the disk said.
func (o *ownDisk) Unwrap() error { return o.error }

// level puts every blob on a majority of the voters to be, or says why not.
func (m *Members) level(ctx context.Context, voters map[task.NodeID]bool) error {
	change := blobs.Change{Self: m.id.Node, Voters: voters, Rate: m.cfg.CopyRate, Unneeded: m.outputsGone}
	changes := m.Changes()
	for _, member := range m.all() {
		if member.Node != change.Self {
			change.Peers = append(change.Peers, m.store(member.Node, changes))
		}
	}
	found, err := m.cfg.Blobs.Level(ctx, change)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, storage.ErrUnavailable), fsutil.IsOutOfDescriptors(err):
		return fmt.Errorf("the blobs cannot be copied at the moment: %w", err)
	case err != nil:
		return &ownDisk{fmt.Errorf("copying blobs for a membership change: %w", err)}
	case found.Short > 0 && found.Why != nil:
		return fmt.Errorf("%d of %d blobs are not yet stored on a majority of nodes: %w", found.Short, found.Blobs, found.Why)
	case found.Short > 0:
		return fmt.Errorf("%d of %d blobs are not yet stored on a majority of nodes", found.Short, found.Blobs)
	}
	if found.Copied > 0 || found.Lost > 0 {
		m.log.Info("copied blobs for a membership change", "blobs", found.Blobs, "copied", found.Copied, "lost", found.Lost)
	}
	return nil
}

// outputsGone reports whether a group of outputs is in a pack by now.
func (m *Members) outputsGone(group uint64) (gone bool) {
	m.node.View(func(s *state.State) { gone = s.Work.OutputGroupGone(group) })
	return gone
}
