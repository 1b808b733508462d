package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (s *Server) role(key task.Key) (role protocol.Role) {
	s.view(func(v view) { role = v.Cluster().Role(key) })
	return role
}

// ofOperator is a reading that takes a role.
func (s *Server) ofOperator(needed protocol.Role, read reading) reading {
	return func(r *http.Request) (any, error) {
		switch role := s.role(s.reader(r)); {
		case role == protocol.RoleNone:
			return nil, protocol.Refuse(protocol.CodeNotAllowed,
				"only the cluster's operator may read this; give an operator's key with --account. The first one is the file operator.key of the data folder of the node that made the cluster")
		case role < needed:
			return nil, role.Lacks(needed, "read this")
		}
		return read(r)
	}
}

// operatorOnly refuses whoever has not signed the reading with a key that has the role. Any node may be asked.
func (s *Server) operatorOnly(r *http.Request, needed protocol.Role) error {
	key := s.reader(r)
	switch role := s.role(key); {
	case role >= needed:
		return nil
	case !s.cfg.Node.Serving():
		// The leader knows the cluster's time, and its operators, for sure.
		return later(300, "this coordinator does not know the operator's key, or the time, as yet; ask another one")
	case key.IsZero():
		return protocol.Refuse(protocol.CodeBadSignature, "this is for the cluster's operator: sign the reading with their key (--account operator.key), at the cluster's time")
	case role == protocol.RoleNone:
		return protocol.Refuse(protocol.CodeNotAllowed, "account %s is not the cluster's operator; sheaf operator keys lists who is. The first key is in operator.key of the data folder of the node that made the cluster", key)
	default:
		return role.Lacks(needed, "read this")
	}
}

// prepareOfOperators makes a command of a request about operators, publishers, bans or clients.
func (s *Server) prepareOfOperators(ctx context.Context, e *protocol.Envelope, q state.Request) (state.Command, error) {
	if err := s.cfg.Members.RaiseVersion(ctx); err != nil { // scripts ask within a new cluster's first second
		return nil, err
	}
	switch e.Purpose {
	case protocol.PurposeSetOperator:
		return prepared(e, func(p *protocol.Operator) (state.Command, error) {
			return &state.SetOperator{Request: q, Operator: *p}, checkText("name", p.Name, 64)
		})
	case protocol.PurposeReplaceOperator:
		return prepared(e, func(p *protocol.ReplaceOperator) (state.Command, error) { return s.prepareReplace(q, p) })
	case protocol.PurposeSetMinClient:
		return prepared(e, func(p *protocol.SetMinClient) (state.Command, error) {
			if _, err := protocol.ParseReleaseVersion(p.Version); err != nil && p.Version != "" {
				return nil, protocol.Refuse(protocol.CodeInvalid, "%v", err)
			}
			return &state.SetMinClient{Request: q, Version: p.Version}, nil
		})
	case protocol.PurposeServeBOINC:
		return prepared(e, func(p *protocol.BOINCApplication) (state.Command, error) { return s.prepareBOINC(ctx, q, p) })
	case protocol.PurposeBan:
		return prepared(e, func(p *protocol.Ban) (state.Command, error) {
			return &state.SetBan{Request: q, Ban: *p}, checkReason(p.Reason)
		})
	}
	return prepared(e, func(p *protocol.ChangePublishers) (state.Command, error) {
		return &state.ChangePublishers{Request: q, Add: p.Add, Remove: p.Remove}, errors.Join(checkListed(p.Add), checkListed(p.Remove))
	})
}

func (s *Server) prepareBOINC(ctx context.Context, q state.Request, p *protocol.BOINCApplication) (state.Command, error) {
	if s.role(q.Key) != protocol.RoleAdmin { // before any program is read
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may turn BOINC on; give an admin's key with --account")
	}
	programs, err := s.boinc.CheckApplication(ctx, p)
	if err != nil {
		return nil, err
	}
	return &state.SetBoincApplication{Request: q, List: p.List, Programs: programs}, s.keep(ctx, programs...)
}

func (s *Server) prepareCancel(ctx context.Context, q state.Request, p *protocol.Cancel) (state.Command, error) {
	c := &state.CancelJob{Request: q, Job: p.Job, Reason: p.Reason}
	if err := checkReason(p.Reason); err != nil || p.Reason == "" {
		return c, err
	}
	return c, s.cfg.Members.RaiseVersion(ctx)
}

func checkReason(reason string) error {
	if reason != "" && strings.TrimSpace(reason) == "" {
		return protocol.Refuse(protocol.CodeInvalid, "reason: it says nothing")
	}
	return checkText("reason", reason, protocol.MaxReason)
}

func checkListed(keys []task.Key) error {
	if len(keys) > protocol.MaxPublishers {
		return protocol.Refuse(protocol.CodeTooLarge, "%d publishers, at most %d can be listed", len(keys), protocol.MaxPublishers)
	}
	return nil
}

// prepareReplace lets a request into the log that the key of a coordinator has signed a moment ago.
func (s *Server) prepareReplace(q state.Request, p *protocol.ReplaceOperator) (state.Command, error) {
	c, fingerprint := &state.ReplaceOperator{Request: q, Lost: p.Lost}, task.Sum(p.NodeKey)
	s.view(func(v view) {
		v.Members.All(func(m *state.Member) {
			if m.Key == fingerprint {
				c.Node = m.Node
			}
		})
	})
	switch now := s.cfg.Node.Now(); {
	case c.Node == "":
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "no coordinator of this cluster has that key; use the data folder of one that is a member now")
	case p.At < now-protocol.ReadWindow || p.At > now+protocol.ReadWindow || !p.Verify(s.cfg.Cluster, q.Key):
		return nil, protocol.Refuse(protocol.CodeBadSignature, "node %s has not signed this request, or too long ago; give the command again", c.Node)
	}
	return c, nil
}

// banned is what the sender of a request is told if it is a banned account. It may still take its name off the list,
// and have its jobs forgotten.
func (v view) banned(e *protocol.Envelope, now task.Millis) *protocol.Error {
	if e.Purpose == protocol.PurposeAppear || e.Purpose == protocol.PurposeForget {
		return nil
	}
	return v.Registry.AccountBanned(e.Key, now)
}

// reason is why an operator cancelled a job, for its publisher and for operators.
func (v view) reason(reason string, publisher, reader task.Key) string {
	if reader != publisher && v.Cluster().Role(reader) == protocol.RoleNone {
		return ""
	}
	return reason
}

func (v view) publishers() protocol.PublishersView {
	out := protocol.PublishersView{Anyone: v.Cluster().Anyone, Listed: []protocol.PartyView{}}
	for _, key := range v.Cluster().Publishers {
		id, _ := v.AccountByKey(key) // place 0 has no name
		out.Listed = append(out.Listed, protocol.PartyView{Key: key, Name: v.Account(id).Name})
	}
	return out
}

// parties calls fn for each account and each host, with its last ban.
func (s *Server) parties(fn func(protocol.PartyView, *state.Ban)) {
	scan(s, (*state.Registry).AllAccounts, func(_ view, _ task.AccountID, a *state.Account) {
		fn(protocol.PartyView{Key: a.Key, Name: a.Name}, a.Ban)
	})
	scan(s, (*state.Registry).AllHosts, func(v view, _ task.HostID, h *state.Host) {
		fn(protocol.PartyView{Key: h.Key, Name: h.Name, Account: v.Account(h.Account).Key}, h.Ban)
	})
}

func (s *Server) bans(*http.Request) (any, error) {
	bans, now := []protocol.BanView{}, s.cfg.Node.Now()
	s.parties(func(p protocol.PartyView, b *state.Ban) {
		if b.Holds(now) {
			bans = append(bans, protocol.BanView{Banned: p, Reason: b.Reason, Since: b.Since, Until: b.Until, By: b.By})
		}
	})
	return bans, nil
}

// maxNamed is how many accounts and hosts of one name are listed.
const maxNamed = 100

// named finds accounts and hosts by name or by key. Nobody's name can pass for another's key.
func (s *Server) named(r *http.Request) (any, error) {
	found, name := []protocol.PartyView{}, r.URL.Query().Get("name")
	key, notKey := task.ParseKey(name)
	s.parties(func(p protocol.PartyView, _ *state.Ban) {
		if len(found) < maxNamed && (notKey == nil && p.Key == key || notKey != nil && p.Name == name) {
			found = append(found, p)
		}
	})
	return found, nil
}
