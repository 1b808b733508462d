package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// command carries out a signed request that is not an exchange. It verifies what can be verified before the log.
func (s *Server) command(ctx context.Context, e *protocol.Envelope) (*protocol.Done, error) {
	q := state.RequestOf(e)
	var result state.Result
	var known bool
	now := s.cfg.Node.Now()
	stranger := false
	var banned *protocol.Error
	s.view(func(v view) {
		result, known = v.Sessions.Precheck(q, now)
		_, account := v.AccountByKey(q.Key)
		stranger = !account && e.Purpose != protocol.PurposeEnrol && e.Purpose != protocol.PurposeCreateProject && e.Purpose != protocol.PurposeReplaceOperator
		banned = v.banned(e, now)
	})
	if stranger { // the log is not for whoever comes along
		return nil, protocol.Refuse(protocol.CodeUnknownKey, "account %s is not known in this cluster; it begins with a project (sheaf project create) or a volunteer's client", q.Key)
	}
	if !known {
		if banned != nil {
			return nil, banned
		}
		c, err := s.prepare(ctx, e, q)
		if err != nil {
			return nil, err
		}
		if result, err = s.cfg.Node.Propose(ctx, c); err != nil {
			return nil, err
		}
		if result.Answer.Error == nil {
			s.operated(c)
		}
	}
	if result.Answer.Error != nil {
		return nil, result.Answer.Error
	}
	done := &protocol.Done{Job: result.Answer.Job, Existed: result.Answer.Existed, Time: s.cfg.Node.Now(), Leader: s.cfg.Node.Leader()}
	s.view(func(v view) { done.Members = v.members() })
	return done, nil
}

// prepare makes a command of a request. Apply knows who may do what.
func (s *Server) prepare(ctx context.Context, e *protocol.Envelope, q state.Request) (state.Command, error) {
	switch e.Purpose {
	case protocol.PurposeEnrol:
		return prepared(e, func(p *protocol.Enrol) (state.Command, error) { return prepareEnrol(e, q, p) })
	case protocol.PurposeCreateProject:
		return prepared(e, func(p *protocol.CreateProject) (state.Command, error) {
			err := errors.Join(checkHandles(p.Name), checkText("description", p.Description, 1000), checkText("account name", p.AccountName, 64))
			return &state.CreateProject{Request: q, Name: p.Name, Description: p.Description, AccountName: p.AccountName, Describe: p.Description != ""}, err
		})
	case protocol.PurposePublish:
		return prepared(e, func(p *protocol.Publish) (state.Command, error) { return s.preparePublish(ctx, q, p) })
	case protocol.PurposeSubmit:
		return prepared(e, func(p *protocol.Submit) (state.Command, error) { return s.prepareSubmit(ctx, q, p) })
	case protocol.PurposeSubmitChain:
		return prepared(e, func(p *protocol.SubmitChain) (state.Command, error) { return s.prepareChain(ctx, q, p) })
	case protocol.PurposeCancel:
		return prepared(e, func(p *protocol.Cancel) (state.Command, error) { return s.prepareCancel(ctx, q, p) })
	case protocol.PurposeSetOperator, protocol.PurposeReplaceOperator, protocol.PurposeChangePublishers, protocol.PurposeBan,
		protocol.PurposeSetMinClient, protocol.PurposeServeBOINC:
		return s.prepareOfOperators(ctx, e, q)
	case protocol.PurposeForget, protocol.PurposeGiveNotice:
		return s.prepareForget(ctx, e, q)
	case protocol.PurposeSetPublishers:
		return prepared(e, func(p *protocol.SetPublishers) (state.Command, error) {
			return &state.SetPublishers{Request: q, Anyone: p.Anyone, Listed: p.Listed}, checkListed(p.Listed)
		})
	case protocol.PurposeOperate:
		return prepared(e, func(p *protocol.Operate) (state.Command, error) { return s.prepareOperate(ctx, q, p) })
	case protocol.PurposeAppear:
		return prepared(e, func(p *protocol.Appear) (state.Command, error) {
			return &state.Appear{Request: q, Name: p.Name, Team: p.Team}, s.CheckName(p.Name)
		})
	case protocol.PurposeSetPolicy:
		return prepared(e, func(p *protocol.SetPolicy) (state.Command, error) {
			return &state.SetPolicy{Request: q, Policy: p.Policy}, s.cfg.Members.RaiseVersion(ctx)
		})
	case protocol.PurposeAdmit:
		return prepared(e, func(p *protocol.Admit) (state.Command, error) {
			return &state.Admit{Request: q, Project: p.Project, Class: p.Class}, checkHandles(p.Project)
		})
	case protocol.PurposeVouch:
		return prepared(e, func(p *protocol.Vouch) (state.Command, error) {
			return &state.Vouch{Request: q, Account: p.Account}, nil
		})
	}
	return nil, protocol.Refuse(protocol.CodeMalformed, "purpose %d is not known", e.Purpose)
}

func prepared[T any](e *protocol.Envelope, prepare func(*T) (state.Command, error)) (state.Command, error) {
	p := new(T)
	if err := e.Decode(p); err != nil {
		return nil, err
	}
	return prepare(p)
}

// checkHandles refuses names that no project or app can have. The log would refuse them too, but keep the refusal with
// the session (R2).
func checkHandles(names ...string) error {
	for _, name := range names {
		if err := task.CheckHandle(name); err != nil {
			return protocol.Refuse(protocol.CodeInvalid, "%v", err)
		}
	}
	return nil
}

func prepareEnrol(e *protocol.Envelope, q state.Request, p *protocol.Enrol) (state.Command, error) {
	if !protocol.VerifyCertificate(p.Account, e.Key, p.Certificate) {
		return nil, protocol.Refuse(protocol.CodeBadSignature, "account %s did not certify host %s", p.Account, e.Key)
	}
	err := errors.Join(checkText("account name", p.AccountName, 64), checkText("host name", p.HostName, 64), p.Facts.Check())
	if p.Referee != "" {
		err = errors.Join(err, checkHandles(p.Referee))
	}
	return &state.Enrol{Request: q, Account: p.Account, AccountName: p.AccountName, HostName: p.HostName, Facts: p.Facts, Referee: p.Referee}, err
}

func checkText(what, text string, limit int) error {
	if len(text) > limit || !utf8.ValidString(text) {
		return protocol.Refuse(protocol.CodeInvalid, "%s: want at most %d bytes of text", what, limit)
	}
	for _, r := range text {
		if !unicode.IsPrint(r) {
			return protocol.Refuse(protocol.CodeInvalid, "%s: the character %q cannot be shown", what, r)
		}
	}
	return nil
}

// checkName refuses names that look like none, or that would cover the rows around them.
func checkName(name string) error {
	marks := 0
	for _, r := range name {
		if marks++; !unicode.IsMark(r) {
			marks = 0
		}
		if marks > 3 {
			return protocol.Refuse(protocol.CodeInvalid, "name %q: more than three marks on one letter", name)
		}
	}
	if name != "" && !strings.ContainsFunc(name, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }) {
		return protocol.Refuse(protocol.CodeInvalid, "name %q: want a letter or a digit in it", name)
	}
	return nil
}

func (s *Server) preparePublish(ctx context.Context, q state.Request, p *protocol.Publish) (state.Command, error) {
	if !protocol.VerifyVersion(q.Key, p.Project, p.App, p.Program, p.Meter, p.Signature) {
		return nil, protocol.Refuse(protocol.CodeBadSignature, "the build is not signed by account %s", q.Key)
	}
	if (p.Meter < wasm.BaseMeter || p.Meter > wasm.NewestMeter) && !task.PlatformOf(p.Meter).Native() {
		return nil, protocol.Refuse(protocol.CodeInvalid, "this cluster knows versions 1 to %d of the meter, and the build names %d: publish it with a sheaf of the coordinator's release", wasm.NewestMeter, p.Meter)
	}
	if err := checkHandles(p.Project, p.App); err != nil {
		return nil, err
	}
	if err := s.checkProgram(ctx, s.senderOf(q.Key), "program", p.Program, p.Meter, task.MaxMemory); err != nil {
		return nil, err
	}
	if err := s.keep(ctx, p.Program); err != nil {
		return nil, err
	}
	program, err := s.openPublic(ctx, "program", p.Program)
	if err != nil {
		return nil, err
	}
	defer program.Close()
	c := &state.Publish{Request: q, Project: p.Project, App: p.App, Program: p.Program, Meter: p.Meter, Size: uint64(program.Size()), Signature: p.Signature}
	if c.Image = task.IsImage(p.Meter); c.Image { // scripts publish within a new cluster's first second
		return c, s.cfg.Members.RaiseVersion(ctx)
	}
	return c, nil
}

func (s *Server) prepareOperate(ctx context.Context, q state.Request, p *protocol.Operate) (state.Command, error) {
	if !p.Action.Valid() {
		return nil, protocol.Refuse(protocol.CodeMalformed, "action %d is not known", p.Action)
	}
	switch p.Action {
	case protocol.ActionMirror:
		return &state.Operate{Request: q, Action: p.Action, Mirror: p.Mirror}, p.Mirror.Check()
	case protocol.ActionForget:
		return &state.Operate{Request: q, Action: p.Action, Mirror: p.Mirror}, nil
	}
	if p.Node != "" || p.Action != protocol.ActionTransfer {
		if err := task.CheckHandle(string(p.Node)); err != nil {
			return nil, protocol.Refuse(protocol.CodeInvalid, "name of a coordinator: %v", err)
		}
	}
	check := map[protocol.Action]func(context.Context, task.NodeID) error{
		protocol.ActionRemove: s.cfg.Members.CheckRemoval, protocol.ActionTransfer: s.cfg.Members.CheckTransfer,
	}[p.Action]
	if check != nil && s.role(q.Key) == protocol.RoleAdmin { // Apply refuses everybody else
		if err := check(ctx, p.Node); err != nil {
			return nil, err
		}
	}
	return &state.Operate{Request: q, Action: p.Action, Node: p.Node}, nil
}

// operated does what follows once the log has an operator's request. Whether somebody else leads, the operator sees by
// looking.
func (s *Server) operated(c state.Command) {
	op, ok := c.(*state.Operate)
	switch {
	case !ok, op.Mirror != protocol.Mirror{}:
	case op.Action == protocol.ActionTransfer:
		if err := s.cfg.Members.Transfer(op.Node); err != nil {
			s.cfg.Logger.Warn("the leadership stays where it is", "error", err)
		}
	default:
		s.cfg.Members.Changed()
	}
}

func (s *Server) joinToken(r *http.Request) (any, error) {
	seconds, err := strconv.ParseInt(r.PathValue("seconds"), 10, 64)
	if life := time.Duration(seconds) * time.Second; err == nil && seconds <= int64(protocol.MaxTokenLife/time.Second) && life >= protocol.MinTokenLife {
		return s.cfg.Members.JoinToken(life)
	}
	return nil, protocol.Refuse(protocol.CodeInvalid, "a join token is good for %s to %s, told in seconds; got %q", protocol.MinTokenLife, protocol.MaxTokenLife, r.PathValue("seconds"))
}
