package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// JoinToken makes what one more coordinator joins with.
func (m *Members) JoinToken(life time.Duration) (protocol.JoinTokenView, error) {
	token, err := m.id.Invite(m.cfg.Wall(), life)
	token.Join = m.url()
	return token, err
}

// Members asks every member how it stands.
func (m *Members) Members(ctx context.Context) (protocol.MembersView, error) {
	servers, err := m.node.Servers()
	if err != nil {
		return protocol.MembersView{}, err
	}
	st := m.node.Status()
	v := protocol.MembersView{Cluster: m.id.Cluster, Leader: st.Leader, Term: st.Term, Members: []protocol.MemberView{}}
	members := m.all()
	if !slices.ContainsFunc(members, func(p state.Member) bool { return p.Node == m.id.Node }) {
		members = append(members, state.Member{Node: m.id.Node, URL: m.id.URL, Raft: m.id.Raft}) // the state has it in a moment
	}
	slices.SortFunc(members, byName)
	all := m.askAll(ctx, members)
	middle := m.middleClock(members)
	v.LastBackup, _ = m.LastBackup()
	for i, q := range all {
		member := m.memberView(q, servers, st)
		if told := q.standing.Vitals; told != nil {
			member.Program, member.ClockOffset = told.Program, (told.ahead - middle).Milliseconds()
		}
		member.Digest, member.DigestIndex = digestOf(all, i)
		v.Members = append(v.Members, member)
	}
	m.node.View(func(s *state.State) { v.Removed = s.Members.Removed() })
	v.Health = m.Monitor.assess().Health
	for _, p := range v.Health.Problems {
		v.Reasons = append(v.Reasons, p.String())
	}
	v.OK = len(v.Reasons) == 0
	return v, nil
}

func (m *Members) memberView(q asked, servers map[task.NodeID]consensus.Server, st consensus.Status) protocol.MemberView {
	member, s := q.member, q.standing
	v := protocol.MemberView{
		Node: member.Node, URL: member.URL, Raft: member.Raft, Role: protocol.RoleVoter, Leader: member.Node == st.Leader, Reached: q.err == nil || errors.Is(q.err, peers.ErrStarting),
		LastContact: s.LastContact, Applied: s.Applied, LogBytes: s.LogBytes, DiskFree: s.DiskFree,
		Waits: m.changes.waitsFor(member.Node), Replaces: member.Replaces,
	}
	switch {
	case member.Leaving:
		v.Role = protocol.RoleLeaving
	case member.Joining || !servers[member.Node].Voter:
		v.Role, v.Copied, v.CopiedBytes = protocol.RoleJoining, s.Copied, s.CopiedBytes
	}
	if q.err != nil {
		v.Why, v.LastContact, v.DiskFree = q.err.Error(), -1, -1
	} else if s.Applied < st.Applied {
		v.Behind = st.Applied - s.Applied
	}
	return v
}

// digestOf says how one member's state compares with the others'.
func digestOf(all []asked, i int) (string, uint64) {
	var others [][]consensus.DigestAt
	for k, q := range all {
		if k != i {
			others = append(others, q.standing.Digests)
		}
	}
	c := compareDigests(all[i].standing.Digests, others)
	switch {
	case c.index == 0:
		return protocol.DigestUnknown, 0
	case c.other > c.equal:
		return protocol.DigestDiffers, c.index
	}
	return protocol.DigestEqual, c.index
}

// CheckRemoval refuses the removal of a member that the cluster needs.
func (m *Members) CheckRemoval(ctx context.Context, node task.NodeID) error {
	member := m.find(node)
	if member == nil {
		return protocol.Refuse(protocol.CodeInvalid, "no coordinator is called %s; to list coordinators, run: sheaf operator members", node)
	}
	if member.Removed || member.Joining {
		return nil
	}
	if err := m.checkQuorum(ctx, node, 0); err != nil {
		return protocol.Refuse(protocol.CodeConflict, "node %s cannot be removed now: %v", node, err)
	}
	voters, err := m.node.Voters()
	if err != nil {
		return err
	}
	var stay []task.NodeID
	for _, member := range m.all() {
		if _, votes := voters[member.Node]; votes && !member.Leaving {
			stay = append(stay, member.Node)
		}
	}
	if !m.changes.letGo(node, stay) {
		return protocol.Refuse(protocol.CodeConflict, "node %s cannot be removed now: all other voting members are also being removed; add another coordinator first, or keep one of them with sheaf operator add NAME", node)
	}
	return nil
}

// Changed makes the leader look at the members at once.
func (m *Members) Changed() {
	for _, member := range m.all() {
		if member.Leaving {
			m.changes.at(member.Node, func(x *change) { x.going = time.Time{} }) // the state has it
		}
	}
	m.changes.again()
}

// CheckTransfer refuses to hand the leadership to whom cannot have it.
func (m *Members) CheckTransfer(ctx context.Context, to task.NodeID) error {
	voters, err := m.node.Voters()
	if err != nil {
		return err
	}
	if _, ok := voters[to]; to != "" && !ok {
		names := slices.Sorted(maps.Keys(voters))
		return protocol.Refuse(protocol.CodeInvalid, "node %s is not a voting member, so it cannot be the leader; choose from %s", to, joinNames(names))
	}
	if len(voters) == 1 {
		return protocol.Refuse(protocol.CodeConflict, "there is no other coordinator to transfer leadership to")
	}
	if member := m.present(to); member != nil {
		if _, err := m.ask(ctx, *member); err != nil {
			return protocol.Refuse(protocol.CodeConflict, "node %s is not responding to the leader, so it cannot take over: %v", to, err)
		}
	}
	return nil
}

// Transfer hands the leadership on. It goes to whom it is with already by staying there.
func (m *Members) Transfer(to task.NodeID) error {
	if to == m.id.Node {
		return nil
	}
	return m.node.Transfer(to)
}

func joinNames(names []task.NodeID) string {
	text := make([]string, len(names))
	for i, n := range names {
		text[i] = string(n)
	}
	return strings.Join(text, ", ")
}

// Behind reports whether this node lacks more than the last moments.
func (m *Members) Behind() bool {
	return !m.node.Serving() && (m.lags() || m.node.LastContact() > askEvery)
}

// created reports whether this node has applied the cluster's first entry.
func (m *Members) created() (yes bool) {
	m.node.View(func(s *state.State) { yes = !s.Cluster().ID.IsZero() })
	return yes
}

// founded reports whether the cluster has recorded its first member. Before that, whatever holds for all members holds
// trivially, so nobody must be shown the cluster.
func (m *Members) founded() (yes bool) {
	m.node.View(func(s *state.State) { s.Members.All(func(*state.Member) { yes = true }) })
	return yes
}

// NotYet says why this node has nothing to show: it has just come up, and what is on its disk counts only once most
// coordinators agree on it. Nil: it can show what it has.
func (m *Members) NotYet() error {
	if err := m.left(); err != nil || m.caughtUp.Load() {
		return err
	}
	s := m.node.Status()
	if m.founded() && (s.Serving || s.Leader != "" && s.Leader != s.Node && s.Commit > 0 && s.Commit <= s.Applied+readyLag) {
		m.caughtUp.Store(true)
		return nil
	}
	e := protocol.Refuse(protocol.CodeNoLeader, "coordinator %s has just started, and is not part of a cluster yet", s.Node)
	e.RetryMillis = 1000
	if s.Last == 0 {
		return e
	}
	e.Text = fmt.Sprintf("coordinator %s has just started, and is replaying its log: %d of %d entries so far", s.Node, s.Applied, s.Last)
	return m.Monitor.Explain(e)
}

// raiseEvery is how often a leader looks whether every member knows more than the cluster uses.
const raiseEvery = time.Second

// raiseVersion raises the cluster to the newest version once all its members know that. It runs while this node leads.
func (m *Members) raiseVersion(ctx context.Context) error {
	newest := cmp.Or(m.cfg.Newest, state.Newest)
	return pace.Every(ctx, raiseEvery, func() error {
		if !m.mayRaise(newest) {
			return nil
		}
		r, err := m.node.Propose(ctx, &state.RaiseVersion{Version: newest})
		if err == nil && r.Answer.Error == nil {
			m.log.Info("the cluster version was raised; coordinators that do not support it can no longer take part", "version", newest)
			if c := state.Greeting(newest); c != nil {
				_, err = m.node.Propose(ctx, c)
			}
		}
		if errors.Is(err, consensus.ErrNotLeader) || errors.Is(err, consensus.ErrUnknown) || errors.Is(err, consensus.ErrOverloaded) {
			return nil
		}
		return err
	})
}

// mayRaise reports whether the cluster is below a version that every voter and every other member knows.
func (m *Members) mayRaise(version uint16) (due bool) {
	voters, err := m.node.Voters()
	if err != nil {
		return false
	}
	m.node.View(func(s *state.State) {
		due = s.Version() < version && !s.Cluster().ID.IsZero()
		s.Members.All(func(p *state.Member) { due = due && p.Knows() >= version })
		for name := range voters {
			p, ok := s.Members.Get(name)
			due = due && ok && p.Knows() >= version
		}
	})
	return due
}
