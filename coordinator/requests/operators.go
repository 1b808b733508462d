package requests

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (c *checker) operate(p *protocol.Operate) (state.Command, error) {
	if !p.Action.Valid() {
		return nil, protocol.Refuse(protocol.CodeMalformed, "unknown action %d", p.Action)
	}
	switch p.Action {
	case protocol.ActionMirror:
		return &state.Operate{Request: c.q, Action: p.Action, Mirror: p.Mirror}, p.Mirror.Check()
	case protocol.ActionForget:
		return &state.Operate{Request: c.q, Action: p.Action, Mirror: p.Mirror}, nil
	}
	if p.Node != "" || p.Action != protocol.ActionTransfer {
		if err := task.CheckHandle(string(p.Node)); err != nil {
			return nil, protocol.Refuse(protocol.CodeInvalid, "coordinator name: %v", err)
		}
	}
	var err error
	switch {
	case !c.admin: // Apply rejects the command
	case p.Action == protocol.ActionRemove:
		err = c.Members.CheckRemoval(c.ctx, p.Node)
	case p.Action == protocol.ActionTransfer:
		err = c.Members.CheckTransfer(c.ctx, p.Node)
	}
	return &state.Operate{Request: c.q, Action: p.Action, Node: p.Node}, err
}

func (c *checker) serveBOINC(p *protocol.BOINCApplication) (state.Command, error) {
	if !c.admin { // before any program is read
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may turn BOINC on; give an admin's key with --account")
	}
	if c.Checks.BOINC == nil {
		return nil, unsupported("BOINC")
	}
	command, err := c.Checks.BOINC(c.ctx, p)
	if err != nil {
		return nil, err
	}
	command.Request = c.q
	return command, c.keep(command.Programs...)
}

func (c *checker) cancel(p *protocol.Cancel) (state.Command, error) {
	return &state.CancelJob{Request: c.q, Job: p.Job, Reason: p.Reason}, checkReason(p.Reason)
}

func (c *checker) giveNotice(p *protocol.GiveNotice) (state.Command, error) {
	if len(p.Jobs) > protocol.MaxNoticed {
		return nil, protocol.Refuse(protocol.CodeTooLarge, "%d jobs specified; the limit is %d per request", len(p.Jobs), protocol.MaxNoticed)
	}
	return &state.GiveNotice{Request: c.q, Notice: *p}, checkReason(p.Reason)
}

// replaceOperator accepts the request only if a coordinator's own key has signed it recently.
func (c *checker) replaceOperator(p *protocol.ReplaceOperator) (state.Command, error) {
	command, fingerprint := &state.ReplaceOperator{Request: c.q, Lost: p.Lost}, task.Sum(p.NodeKey)
	c.Node.View(func(v *state.State) {
		for _, o := range v.Cluster().AllOperators() {
			if o.Name == p.Name || o.Key.String() == p.Name {
				command.Lost = o.Key
			}
		}
		v.Members.All(func(m *state.Member) {
			if m.Key == fingerprint {
				command.Node = m.Node
			}
		})
	})
	switch now := c.Node.Now(); {
	case command.Node == "":
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "no coordinator in this cluster has that key; use the data directory of a current member")
	case p.At < now-protocol.ReadWindow || p.At > now+protocol.ReadWindow || !p.Verify(c.Cluster, c.q.Key):
		return nil, protocol.Refuse(protocol.CodeBadSignature, "the signature of node %s on this request is invalid or has expired; run the command again", command.Node)
	case command.Lost.IsZero():
		return nil, protocol.Refuse(protocol.CodeNotFound, "no operator has the name or key %.80q; the cluster's first key is called operator", p.Name)
	}
	return command, nil
}
