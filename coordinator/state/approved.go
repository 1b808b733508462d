package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Invitation lets one account approve itself.
type Invitation struct {
	Code    task.Digest `msgpack:"c,omitempty" since:"4"` // its digest
	Expires task.Millis `msgpack:"e,omitempty" since:"4"`
}

// Admits reports whether an account, or a host, may use the cluster. Operators always may.
func (s *Registry) Admits(key task.Key) bool {
	if s.cluster.Restricts(key) && !s.ownsProject(key) {
		return false
	}
	if !s.cluster.MembersOnly {
		return true
	}
	if id, ok := s.hostOf[key]; ok {
		key = s.accounts.At(s.hosts.At(id).Account).Key
	}
	return s.isApproved(key) || s.cluster.Role(key) != protocol.RoleNone
}

func (s *Registry) isApproved(key task.Key) bool {
	id, ok := s.accountOf[key]
	return ok && s.accounts.At(id).Approved
}

func (s *Registry) setApproved(key task.Key, name string, approved bool) {
	if approved != s.isApproved(key) {
		s.accounts.Edit(s.account(key, name)).Approved = approved
	}
}

// otherInvitations returns the open invitations, except for the one with the given code.
func (c *Cluster) otherInvitations(code task.Digest) (others []Invitation) {
	for _, i := range c.Invitations {
		if i.Code != code && i.Expires > c.Now {
			others = append(others, i)
		}
	}
	return others
}

// SetAccess changes who may use the cluster.
type SetAccess struct {
	Request `msgpack:"q"`
	Access  protocol.SetAccess `msgpack:"a"`
}

func (c *SetAccess) apply(s *State) Answer {
	a := &c.Access
	why := s.cluster.permit(c.Request.Key, protocol.RoleModerator, toChangeApproved)
	if a.MembersOnly != nil || a.Confirm {
		why = s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangeAccess)
	}
	if why != nil {
		return refusal(why)
	}
	for _, key := range []task.Key{a.Approve, a.Withdraw} {
		if _, _, isHost := s.Registry.Author(key); isHost {
			return refuse(memberIsHost, key)
		}
	}
	invitations := s.cluster.otherInvitations(a.Invitation)
	if a.For > 0 {
		invitations = append(invitations, Invitation{a.Invitation, s.cluster.Now + min(a.For, protocol.MaxInvitationLife)})
	}
	if len(invitations) > protocol.MaxInvitations {
		return refuse(tooManyInvitations, protocol.MaxInvitations)
	}
	unknown := a.For == 0 && !a.Invitation.IsZero() && !s.cluster.invites(a.Invitation, s.cluster.Now)
	s.cluster.Invitations = invitations
	if a.MembersOnly != nil {
		s.cluster.MembersOnly = *a.MembersOnly
	}
	if a.Confirm {
		s.cluster.Unconfirmed = false
		s.Chains.wake()
	}
	if !a.Approve.IsZero() {
		s.Registry.setApproved(a.Approve, "", true)
	}
	s.Registry.setApproved(a.Withdraw, "", false)
	return Answer{Existed: unknown}
}

func (c *Cluster) invites(code task.Digest, now task.Millis) bool {
	return slices.ContainsFunc(c.Invitations, func(i Invitation) bool { return i.Code == code && i.Expires > now })
}

// Join approves the sender's account, in exchange for an invitation.
type Join struct {
	Request `msgpack:"q"`
	Code    task.Digest `msgpack:"c"`
	Name    string      `msgpack:"n,omitempty"`
}

// Refuse returns why the command would be refused at some time, or nil. The leader asks first, so that strangers cannot fill the log.
func (c *Join) Refuse(s *State, now task.Millis) *Refusal {
	if _, _, isHost := s.Registry.Author(c.Request.Key); isHost {
		return because(memberIsHost, c.Request.Key)
	}
	if !s.Registry.isApproved(c.Request.Key) && !s.cluster.invites(c.Code, now) {
		return because(badInvitation)
	}
	return nil
}

func (c *Join) apply(s *State) Answer {
	if why := c.Refuse(s, s.cluster.Now); why != nil {
		return refusal(why)
	}
	if s.Registry.isApproved(c.Request.Key) {
		return Answer{Existed: true}
	}
	s.cluster.Invitations = s.cluster.otherInvitations(c.Code)
	s.Registry.setApproved(c.Request.Key, c.Name, true)
	return Answer{}
}

// SignOut ends an account's sign-ins in all browsers. The leader has checked the cookie of one of them.
type SignOut struct {
	Account task.Key `msgpack:"a"`
}

func (c *SignOut) apply(s *State) (_ Answer) {
	if _, _, isHost := s.Registry.Author(c.Account); !isHost {
		s.Registry.signOut(c.Account)
	}
	return
}

// signOut creates the account if necessary, since the reader of a shared job need not have one.
func (s *Registry) signOut(key task.Key) { s.accounts.Edit(s.account(key, "")).SignOuts++ }
