package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Members are the coordinators that the cluster has had, or is about to have.
type Members struct {
	cluster *Cluster
	table   pages.Table[uint32, Member]
	byNode  map[task.NodeID]uint32
}

func (s *Members) rebuild() {
	s.byNode = map[task.NodeID]uint32{}
	for i, m := range s.table.From(1) {
		s.byNode[m.Node] = i
	}
}

// InitCluster is the first command of a cluster's life.
type InitCluster struct {
	ID         task.ClusterID `msgpack:"i"`
	Secret     []byte         `msgpack:"s,omitempty"`
	Operator   task.Key       `msgpack:"o"`
	Anyone     bool           `msgpack:"a,omitempty"`
	Publishers []task.Key     `msgpack:"p,omitempty"`
	Version    uint16         `msgpack:"v,omitempty" since:"5"` // that the cluster starts at; 0 means the first
}

func (c *InitCluster) apply(s *State) Answer {
	if !s.cluster.ID.IsZero() {
		return refuse(alreadyInitialised, s.cluster.ID)
	}
	s.cluster.ID, s.cluster.Secret, s.cluster.Operator = c.ID, c.Secret, c.Operator
	s.cluster.Anyone, s.cluster.Publishers = c.Anyone, sortedKeys(c.Publishers)
	s.cluster.Version = c.Version
	s.cluster.Policy = charter.Default()
	s.cluster.Day.Number = dayOf(s.cluster.Now)
	s.Registry.account(c.Operator, "operator")
	s.Log.add(&protocol.AnnouncedPolicy{From: s.cluster.Now, Policy: s.cluster.Policy})
	s.Epochs.announce(1, false)
	s.Epochs.begin()
	return Answer{}
}

// SetMember records where a coordinator is reached, or that it was removed.
type SetMember struct {
	Member Member `msgpack:"m"`
}

func (c *SetMember) apply(s *State) Answer { return s.Members.set(c) }

func (s *Members) set(c *SetMember) Answer {
	if why := s.refuse(&c.Member); why != nil {
		return refusal(why)
	}
	i, ok := s.byNode[c.Member.Node]
	if !ok {
		i = pages.Append(&s.table, Member{})
		s.byNode[c.Member.Node] = i
	}
	*s.table.Edit(i) = c.Member
	s.cluster.Changes++
	return Answer{}
}

// removeAll marks every member as removed, when a backup is restored.
func (s *Members) removeAll() {
	for i := range s.table.From(1) {
		s.table.Edit(i).Removed = true
	}
}

// Operate is an operator's wish about the coordinators: that one is to be removed, or that another is to lead.
type Operate struct {
	Request `msgpack:"q"`
	Action  protocol.Action `msgpack:"a"`
	Node    task.NodeID     `msgpack:"n,omitempty"`
	Mirror  protocol.Mirror `msgpack:"m,omitempty"` // in place of a node, where it is about a mirror
}

func (c *Operate) apply(s *State) Answer { return s.Members.operate(c) }

// operate carries out an operator's wish about the coordinators. A leadership is handed on by the leader, after the log
// has the wish; here it only gets its number.
func (s *Members) operate(c *Operate) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangeMembers); why != nil {
		return refusal(why)
	}
	switch c.Action {
	case protocol.ActionTransfer:
		return Answer{}
	case protocol.ActionMirror, protocol.ActionForget:
		return s.setMirror(c)
	}
	leaving := c.Action == protocol.ActionRemove
	i, ok := s.byNode[c.Node]
	if !ok {
		return refuse(noSuchNode, c.Node)
	}
	switch m := s.table.At(i); {
	case m.Removed && !leaving:
		return refuse(nodeRemoved, c.Node)
	case m.Removed || m.Leaving == leaving:
		return Answer{Existed: true}
	}
	s.table.Edit(i).Leaving = leaving
	s.cluster.Changes++
	return Answer{}
}

// refuse refuses what would give a name to a second node, bring a removed one back, or use a join token twice.
func (s *Members) refuse(m *Member) *Refusal {
	if old, ok := s.Get(m.Node); ok {
		switch {
		case old.Key != m.Key:
			return because(nodeNameTaken, m.Node, m.Node)
		case old.Removed && !m.Removed:
			return because(removedNodeJoins, m.Node)
		case m.Joining && !old.Joining:
			return because(nodeAlreadyJoined, m.Node, m.Node)
		}
	}
	for _, other := range s.table.From(1) {
		if m.Token != 0 && other.Token == m.Token && other.Node != m.Node {
			return because(joinTokenUsed, other.Node)
		}
	}
	return nil
}

// SetPublishers says who may publish.
type SetPublishers struct {
	Request `msgpack:"q"`
	Anyone  bool       `msgpack:"a,omitempty"`
	Listed  []task.Key `msgpack:"l,omitempty"`
}

func (c *SetPublishers) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangePublishers); why != nil {
		return refusal(why)
	}
	s.setPublishers(c.Anyone, sortedKeys(c.Listed))
	return Answer{}
}

// setPublishers records who may publish. Listed publishers are not guests, so their projects may change class.
func (s *State) setPublishers(anyone bool, listed []task.Key) {
	s.cluster.Anyone, s.cluster.Publishers = anyone, listed
	s.Shares.reclassify()
}

func sortedKeys(keys []task.Key) []task.Key {
	sorted := slices.Clone(keys)
	slices.SortFunc(sorted, func(a, b task.Key) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(sorted)
}

// MayPublish reports whether a key may make projects and submit jobs.
func (s *Registry) MayPublish(key task.Key) bool {
	return s.cluster.Anyone || s.admitted(key)
}

// ErrNewer is wrapped where a log or a snapshot needs a newer program than this one. Nothing is damaged, and nothing
// was skipped.
var ErrNewer = errors.New("a newer version of sheaf is required; install it, and restart the node")

// firstVersion is that of a cluster whose log has raised none.
const firstVersion uint16 = 1

// RaiseVersion lets the commands of a later version into the log: from here on, a program that does not know it can
// neither follow the log nor become a member. It is proposed once every member knows it, so that machines can be
// upgraded one by one, and back again until then.
type RaiseVersion struct {
	Version uint16 `msgpack:"v"`
}

// Version is the version of the cluster: commands that came with later ones are not in its log.
func (s *State) Version() uint16 { return max(s.cluster.Version, firstVersion) }

// Knows is the newest version that a member's program said it knows.
func (m *Member) Knows() uint16 { return max(m.Version, firstVersion) }

// apply goes only as far as every member follows. Versions 2 to 4 could be reached only one by one.
func (c *RaiseVersion) apply(s *State) Answer {
	if c.Version <= s.Version() || c.Version < convertedSince && c.Version != s.Version()+1 {
		return refuse(versionNotNext, s.Version(), c.Version)
	}
	var behind *Member
	s.Members.All(func(m *Member) {
		if m.Knows() < c.Version {
			behind = m
		}
	})
	if behind != nil {
		return refuse(nodeBehind, behind.Node, behind.Knows(), c.Version)
	}
	s.raiseTo(c.Version)
	return Answer{}
}

func (s *State) raiseTo(version uint16) {
	converts := s.cluster.Version < convertedSince && version >= convertedSince
	s.cluster.Version = version
	if converts {
		s.Trust.convertOldJobs()
	}
}

// known refuses a command that takes the cluster beyond what this program knows.
func known(c Command) error {
	var version uint16
	switch c := any(c).(type) {
	case *InitCluster:
		version = c.Version
	case *RaiseVersion:
		version = c.Version
	}
	if version > Newest {
		return fmt.Errorf("the cluster was raised to version %d, but this program supports only version %d: %w", version, Newest, ErrNewer)
	}
	return nil
}

// setMirror has clients hear of a mirror, or not any more.
func (s *Members) setMirror(c *Operate) Answer {
	at := slices.IndexFunc(s.cluster.Mirrors, func(m protocol.Mirror) bool { return m.URL == c.Mirror.URL })
	switch mirrors := slices.Clone(s.cluster.Mirrors); {
	case c.Action == protocol.ActionForget && at < 0:
		return refuse(noSuchMirror, c.Mirror.URL)
	case c.Action == protocol.ActionForget:
		s.cluster.Mirrors = slices.Delete(mirrors, at, at+1)
	case at >= 0 && mirrors[at] == c.Mirror:
		return Answer{Existed: true}
	case at >= 0:
		mirrors[at] = c.Mirror
		s.cluster.Mirrors = mirrors
	case len(mirrors) >= protocol.MaxMirrors:
		return refuse(tooManyMirrors, len(mirrors))
	default:
		s.cluster.Mirrors = append(mirrors, c.Mirror)
	}
	return Answer{}
}
