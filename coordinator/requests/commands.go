package requests

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// execute carries out a signed request other than an exchange, by proposing a command to the log.
func (s *Server) execute(r *http.Request, e *protocol.Envelope) (*protocol.Done, error) {
	ctx, q := r.Context(), state.RequestOf(e)
	check := &checker{Config: &s.Config, programs: s.programs, files: s.files, slow: s.slow, blobs: s.Public, ctx: ctx, from: r, q: q}
	var result state.Result
	var known bool
	now := s.Node.Now()
	stranger := false
	var banned *protocol.Error
	s.Node.View(func(v *state.State) {
		result, known = v.Sessions.Precheck(q, now)
		_, account := v.AccountByKey(q.Key)
		stranger = !account && e.Purpose != protocol.PurposeEnrol && e.Purpose != protocol.PurposeCreateProject && e.Purpose != protocol.PurposeReplaceOperator && e.Purpose != protocol.PurposeJoin
		banned = v.Registry.AccountBanned(q.Key, now).Worded()
		check.by, check.admin = sender{q.Key, v.Registry.Guest(q.Key)}, v.Cluster().Role(q.Key) == protocol.RoleAdmin
	})
	if stranger { // unknown keys must not be able to fill the log
		return nil, protocol.Refuse(protocol.CodeUnknownKey, "account %s is not known in this cluster; register the account by creating a project (sheaf project create) or running a volunteer client", q.Key)
	}
	if !known {
		// A banned account may still leave the public list, and delete its jobs.
		if banned != nil && e.Purpose != protocol.PurposeAppear && e.Purpose != protocol.PurposeForget {
			return nil, banned
		}
		prepare := check.prepare
		namesFiles := e.Purpose == protocol.PurposePublish || e.Purpose == protocol.PurposeSubmit || e.Purpose == protocol.PurposeSubmitChain
		if namesFiles && r.URL.Path == protocol.PathRequests { // a browser would not repeat its request
			prepare = check.prepareSlowly
		}
		c, err := prepare(e)
		if err != nil {
			return nil, err
		}
		if result, err = s.Node.Propose(ctx, c); err != nil {
			return nil, err
		}
		if result.Answer.Error == nil {
			s.operated(c)
		}
	}
	if result.Answer.Error != nil {
		return nil, result.Answer.Error
	}
	done := &protocol.Done{Job: result.Answer.Job, Existed: result.Answer.Existed, Time: s.Node.Now(), Leader: s.Node.Leader()}
	s.Node.View(func(v *state.State) { done.Members = views.Members(v) })
	return done, nil
}

// operated acts on an operator's command once it is in the log. A failed transfer of leadership is only logged; the
// operator polls for the new leader.
func (s *Server) operated(c state.Command) {
	op, ok := c.(*state.Operate)
	switch {
	case !ok, op.Mirror != protocol.Mirror{}:
	case op.Action == protocol.ActionTransfer:
		if err := s.Members.Transfer(op.Node); err != nil {
			s.Logger.Warn("could not transfer leadership", "error", err)
		}
	default:
		s.Members.Changed()
	}
}

// checker checks one request and converts it to a command. Permissions are enforced later, by Apply.
type checker struct {
	*Config
	programs *programs
	files    *queues
	slow     *slowChecks
	blobs    Store // where the request's files must be

	ctx   context.Context
	from  *http.Request
	q     state.Request
	by    sender
	admin bool // the sender is an admin

	reading atomic.Pointer[reading] // the latest large input
	kept    []task.Digest           // the files that the command refers to
}

// prepare decodes a request and returns its command.
func (c *checker) prepare(e *protocol.Envelope) (state.Command, error) {
	switch e.Purpose {
	case protocol.PurposeEnrol:
		return prepared(e, c.enrol)
	case protocol.PurposeCreateProject:
		return prepared(e, func(p *protocol.CreateProject) (state.Command, error) {
			err := errors.Join(checkHandles(p.Name), CheckText("description", p.Description, protocol.MaxDescription), CheckText("account name", p.AccountName, 64))
			return &state.CreateProject{Request: c.q, Name: p.Name, Description: p.Description, AccountName: p.AccountName, Describe: p.Description != ""}, err
		})
	case protocol.PurposePublish:
		return prepared(e, c.publish)
	case protocol.PurposeSubmit:
		return prepared(e, c.submit)
	case protocol.PurposeSubmitChain:
		return prepared(e, c.submitChain)
	case protocol.PurposeAttend:
		return prepared(e, func(p *protocol.Attend) (state.Command, error) {
			return &state.Attend{Request: c.q, Attend: *p}, CheckText("project", p.Scope.Project, 64)
		})
	case protocol.PurposeRule:
		return prepared(e, c.rule)
	case protocol.PurposeEndSample:
		return prepared(e, func(p *protocol.EndSample) (state.Command, error) {
			return &state.EndSample{Request: c.q, Sample: *p}, nil
		})
	case protocol.PurposeCancel:
		return prepared(e, c.cancel)
	case protocol.PurposeSetPublishers:
		return prepared(e, func(p *protocol.SetPublishers) (state.Command, error) {
			return &state.SetPublishers{Request: c.q, Anyone: p.Anyone, Listed: p.Listed}, checkListed(p.Listed)
		})
	case protocol.PurposeOperate:
		return prepared(e, c.operate)
	case protocol.PurposeVouch:
		return prepared(e, func(p *protocol.Vouch) (state.Command, error) {
			return &state.Vouch{Request: c.q, Account: p.Account}, nil
		})
	}
	return c.prepareAdministration(e)
}

// prepareAdministration prepares the commands that manage operators, access and retention.
func (c *checker) prepareAdministration(e *protocol.Envelope) (state.Command, error) {
	switch e.Purpose {
	case protocol.PurposeSetOperator:
		return prepared(e, func(p *protocol.Operator) (state.Command, error) {
			return &state.SetOperator{Request: c.q, Operator: *p}, CheckText("name", p.Name, 64)
		})
	case protocol.PurposeReplaceOperator:
		return prepared(e, c.replaceOperator)
	case protocol.PurposeSetMinClient:
		return prepared(e, func(p *protocol.SetMinClient) (state.Command, error) {
			if _, err := protocol.ParseReleaseVersion(p.Version); err != nil && p.Version != "" {
				return nil, Invalid(err)
			}
			return &state.SetMinClient{Request: c.q, Version: p.Version}, nil
		})
	case protocol.PurposeServeBOINC:
		return prepared(e, c.serveBOINC)
	case protocol.PurposeForget:
		return prepared(e, func(p *protocol.Forget) (state.Command, error) { return &state.Forget{Request: c.q, Job: p.Job}, nil })
	case protocol.PurposeGiveNotice:
		return prepared(e, c.giveNotice)
	case protocol.PurposeShare:
		return prepared(e, func(p *protocol.Share) (state.Command, error) {
			return &state.ShareJob{Request: c.q, Share: *p}, errors.Join(checkListed(p.Add), checkListed(p.Remove))
		})
	case protocol.PurposeSetAccess:
		return prepared(e, func(p *protocol.SetAccess) (state.Command, error) {
			return &state.SetAccess{Request: c.q, Access: *p}, nil
		})
	case protocol.PurposeJoin:
		return prepared(e, c.join)
	case protocol.PurposeBan:
		return prepared(e, func(p *protocol.Ban) (state.Command, error) {
			return &state.SetBan{Request: c.q, Ban: *p}, checkReason(p.Reason)
		})
	case protocol.PurposeChangePublishers:
		return prepared(e, func(p *protocol.ChangePublishers) (state.Command, error) {
			return &state.ChangePublishers{Request: c.q, Add: p.Add, Remove: p.Remove}, errors.Join(checkListed(p.Add), checkListed(p.Remove))
		})
	}
	return c.prepareInAddon(e)
}

// prepared decodes the payload of a request and passes it to prepare.
func prepared[T any](e *protocol.Envelope, prepare func(*T) (state.Command, error)) (state.Command, error) {
	p := new(T)
	if err := e.Decode(p); err != nil {
		return nil, err
	}
	return prepare(p)
}

func (c *checker) join(p *protocol.Join) (state.Command, error) {
	join, now := &state.Join{Request: c.q, Code: task.Sum([]byte(p.Code)), Name: p.Name}, c.Node.Now()
	err := CheckText("account name", p.Name, 64)
	c.Node.View(func(v *state.State) {
		if why := join.Refuse(v, now); why != nil {
			err = why.Worded()
		}
	})
	return join, err
}

func (c *checker) enrol(p *protocol.Enrol) (state.Command, error) {
	if !protocol.VerifyCertificate(p.Account, c.q.Key, p.Certificate) {
		return nil, protocol.Refuse(protocol.CodeBadSignature, "account %s did not certify host %s", p.Account, c.q.Key)
	}
	err := errors.Join(CheckText("account name", p.AccountName, 64), CheckText("host name", p.HostName, 64), p.Facts.Check())
	c.Node.View(func(v *state.State) {
		if !v.Registry.Admits(p.Account) {
			err = NotAdmitted(v, c.q.Key)
		}
	})
	if p.Referee != "" {
		err = errors.Join(err, checkHandles(p.Referee))
	}
	if err != nil {
		return nil, err
	}
	lender, err := c.lender(p.Referral)
	return &state.Enrol{Request: c.q, Account: p.Account, AccountName: p.AccountName, HostName: p.HostName, Facts: p.Facts, Referee: p.Referee, Lender: lender}, err
}
