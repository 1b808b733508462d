package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// AllOperators are the keys with a role, in the order in which they got one. The caller may change the list.
func (c *Cluster) AllOperators() []protocol.Operator {
	if len(c.Operators) == 0 {
		return []protocol.Operator{{Key: c.Operator, Name: "operator", Role: protocol.RoleAdmin}}
	}
	return slices.Clone(c.Operators)
}

// Role is what a key may do as an operator. The zero key, a reader's who has not signed, has none.
func (c *Cluster) Role(key task.Key) protocol.Role {
	if c.Restricts(key) {
		return protocol.RoleNone
	}
	return c.listedRole(key)
}

// listedRole is the role that a key was given, even if that must wait for a restore to be confirmed.
func (c *Cluster) listedRole(key task.Key) protocol.Role {
	if len(c.Operators) == 0 && key == c.Operator && !key.IsZero() {
		return protocol.RoleAdmin
	}
	if i := placeOf(c.Operators, key); i >= 0 {
		return c.Operators[i].Role
	}
	return protocol.RoleNone
}

func placeOf(operators []protocol.Operator, key task.Key) int {
	return slices.IndexFunc(operators, func(o protocol.Operator) bool { return o.Key == key })
}

func isAdmin(o protocol.Operator) bool { return o.Role == protocol.RoleAdmin }

// permit refuses a key whose role is below the one that something needs.
func (c *Cluster) permit(key task.Key, needed protocol.Role, what phrase) *Refusal {
	switch role := c.Role(key); {
	case role == protocol.RoleNone:
		return because(operatorsOnly, what)
	case role < needed:
		return because(roleTooLow, role, needed, what)
	}
	return nil
}

// SetOperator gives a key a role, or takes it back.
type SetOperator struct {
	Request  `msgpack:"q"`
	Operator protocol.Operator `msgpack:"o"`
}

func (c *SetOperator) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangeOperators); why != nil {
		return refusal(why)
	}
	o, all := c.Operator, s.cluster.AllOperators()
	at, had := placeOf(all, o.Key), s.cluster.listedRole(o.Key)
	switch {
	case at < 0 && o.Role == protocol.RoleNone:
		return Answer{Existed: true}
	case at < 0:
		o.Name = cmp.Or(o.Name, fmt.Sprintf("operator-%x", o.Key[:4]))
		all = append(all, o)
	case o.Role == protocol.RoleNone:
		all = slices.Delete(all, at, at+1)
	default:
		o.Name = cmp.Or(o.Name, all[at].Name)
		if o == all[at] {
			return Answer{Existed: true}
		}
		all[at] = o
	}
	if why := s.Registry.refuseOperators(all); why != nil {
		return refusal(why)
	}
	s.setOperators(all)
	if o.Role != had {
		s.Log.add(&protocol.AnnouncedOperator{Key: o.Key, Role: o.Role, By: c.Request.Key})
	}
	return Answer{}
}

// ReplaceOperator gives the name and the role of a lost key to the sender. That a coordinator's own key signed it was
// verified before.
type ReplaceOperator struct {
	Request `msgpack:"q"`
	Lost    task.Key    `msgpack:"l"`
	Node    task.NodeID `msgpack:"n"`
}

func (c *ReplaceOperator) apply(s *State) Answer {
	all := s.cluster.AllOperators()
	at := placeOf(all, c.Lost)
	switch m, ok := s.Members.Get(c.Node); {
	case !ok || m.Removed || m.Joining:
		return refuse(notFullMember, c.Node)
	case at < 0:
		return refuse(noSuchOperator, c.Lost)
	case c.Lost == c.Request.Key:
		return Answer{Existed: true}
	case s.cluster.listedRole(c.Request.Key) != protocol.RoleNone:
		return refuse(alreadyOperator, c.Request.Key)
	}
	all[at].Key = c.Request.Key
	if why := s.Registry.refuseOperators(all); why != nil {
		return refusal(why)
	}
	s.setOperators(all)
	s.Log.add(&protocol.AnnouncedOperator{Key: c.Request.Key, Role: all[at].Role, Node: c.Node})
	s.Log.add(&protocol.AnnouncedOperator{Key: c.Lost, Node: c.Node})
	return Answer{}
}

// refuseOperators says why a list cannot be the cluster's.
func (s *Registry) refuseOperators(all []protocol.Operator) *Refusal {
	if len(all) > protocol.MaxOperators {
		return because(tooManyOperators, protocol.MaxOperators)
	}
	for i, o := range all {
		_, _, host := s.Author(o.Key)
		_, account := s.accountOf[o.Key]
		switch {
		case task.CheckHandle(o.Name) != nil:
			return badHandle(badOperatorName, o.Name)
		case o.Key.IsZero() || o.Role == protocol.RoleNone || o.Role > protocol.RoleAdmin || placeOf(all, o.Key) != i:
			return because(badRole, o.Key, o.Role)
		case slices.ContainsFunc(all[:i], func(other protocol.Operator) bool { return other.Name == o.Name }):
			return because(operatorNameTaken, o.Name)
		case host && !account:
			return because(operatorIsHost, o.Key)
		case s.AccountBanned(o.Key, s.cluster.Now) != nil:
			return because(operatorBanned, o.Key)
		}
	}
	if !slices.ContainsFunc(all, isAdmin) {
		return because(lastAdmin)
	}
	return nil
}

// setOperators takes a list that was not refused. Before the first change, the public log learns who made the cluster.
func (s *State) setOperators(all []protocol.Operator) {
	if len(s.cluster.Operators) == 0 {
		s.Log.add(&protocol.AnnouncedOperator{Key: s.cluster.Operator, Role: protocol.RoleAdmin})
	}
	s.cluster.Operators = all
	for _, o := range all {
		s.Registry.account(o.Key, o.Name) // requests of strangers do not reach the log
	}
	s.Shares.reclassify() // admins are not guests
}

// ChangePublishers changes the list of publishers by some accounts, whatever others have done to it meanwhile.
type ChangePublishers struct {
	Request `msgpack:"q"`
	Add     []task.Key `msgpack:"a,omitempty"`
	Remove  []task.Key `msgpack:"r,omitempty"`
}

func (c *ChangePublishers) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleModerator, toChangePublishers); why != nil {
		return refusal(why)
	}
	if s.cluster.Anyone {
		return refuse(noPublisherList)
	}
	listed := slices.DeleteFunc(sortedKeys(slices.Concat(s.cluster.Publishers, c.Add)), func(key task.Key) bool { return slices.Contains(c.Remove, key) })
	switch {
	case len(listed) > protocol.MaxPublishers:
		return refuse(tooManyPublishers, len(listed), protocol.MaxPublishers)
	case slices.Equal(listed, s.cluster.Publishers):
		return Answer{Existed: true}
	}
	s.setPublishers(false, listed)
	return Answer{}
}

// operators: there is an admin, and each has an account that is not banned.
func (c *checker) operators() {
	all := c.s.cluster.Operators
	if len(all) == 0 {
		return
	}
	why := c.s.Registry.refuseOperators(all)
	c.expect(why == nil, "operators: %v", why.Worded())
	for _, o := range all {
		_, ok := c.s.AccountByKey(o.Key)
		c.expect(ok, "operator %s has no account", o.Name)
	}
}
