package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// quarter is in which time an account may vouch for a few others.
const quarter = 91 * charter.Day

// Vouch says that an account is a person or an institution that the sender knows.
type Vouch struct {
	Request `msgpack:"q"`
	Account task.Key `msgpack:"a"`
}

func (c *Vouch) apply(s *State) Answer { return s.Registry.vouch(c) }

// vouch notes that the sender knows an account. The word of a moderator or an admin is enough.
func (s *Registry) vouch(c *Vouch) Answer {
	from, ok := s.accountOf[c.Request.Key]
	if !ok {
		return refuse(voucherUnknown, c.Request.Key)
	}
	id, ok := s.accountOf[c.Account]
	if !ok {
		return refuse(vouchedUnknown, c.Account)
	}
	if why := s.AccountBanned(c.Request.Key, s.cluster.Now); why != nil {
		return refusal(why)
	}
	operator := s.cluster.Role(c.Request.Key) >= protocol.RoleModerator
	policy := &s.cluster.Policy
	switch a := s.accounts.At(from); {
	case from == id:
		return refuse(vouchForSelf)
	case s.vouchedFor(id) || slices.Contains(s.accounts.At(id).Vouchers, from):
		return Answer{Existed: true}
	case !operator && !s.vouchedFor(from):
		return refuse(voucherIsGuest, a.Key)
	case !operator && len(s.recentVouches(a)) >= int(policy.Vouches):
		return refuse(tooManyVouches, policy.Vouches, quarter/charter.Day)
	}
	if operator {
		s.accounts.Edit(id).Known = true
	} else {
		a := s.accounts.Edit(from)
		a.Vouched = append(s.recentVouches(a), s.cluster.Now)
		b := s.accounts.Edit(id)
		b.Vouchers = append(slices.Clone(b.Vouchers), from)
		b.Known = len(b.Vouchers) >= int(policy.Vouchers)
	}
	if operator && c.Request.Key != s.cluster.Operator {
		s.log.add(&protocol.AnnouncedKnown{Account: c.Account, By: c.Request.Key})
	} else {
		s.log.add(&protocol.AnnouncedVouch{Account: c.Account, By: c.Request.Key})
	}
	if s.accounts.At(id).Known {
		s.shares.reclassify()
	}
	return Answer{}
}

// recentVouches returns a new list of the times at which an account vouched for others in the last quarter.
func (s *Registry) recentVouches(a *Account) []task.Millis {
	return slices.DeleteFunc(slices.Clone(a.Vouched), func(at task.Millis) bool { return at <= s.cluster.Now-quarter })
}

// vouchedFor reports whether an operator or enough other accounts vouched for an account, or it is a listed publisher.
func (s *Registry) vouchedFor(id task.AccountID) bool {
	a := s.accounts.At(id)
	return a.Known || s.admitted(a.Key)
}

// Guest reports whether nobody has vouched for a key, which may be no account's yet.
func (s *Registry) Guest(key task.Key) bool {
	return !s.accounts.At(s.accountOf[key]).Known && !s.admitted(key)
}

func (s *Registry) admitted(key task.Key) bool {
	return s.cluster.listedRole(key) == protocol.RoleAdmin || slices.Contains(s.cluster.Publishers, key)
}
