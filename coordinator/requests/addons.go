package requests

import (
	"context"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Checks validate the formats that only add-ons understand. A request is refused if it needs a check that is nil.
type Checks struct {
	// Commands prepare the requests that the core does not handle itself.
	Commands []Preparers

	// Image decodes and validates the manifest of a container image.
	Image func(manifest []byte) (Image, error)

	// BOINC returns the command that publishes an application's list, or the reason why it cannot replace the current list.
	BOINC func(context.Context, *protocol.BOINCApplication) (*state.SetBoincApplication, error)

	// BOINCJob returns why a project's job cannot use its task.BOINCApp, if it cannot.
	BOINCJob func(project string, spec *task.JobSpec) error
}

// Preparers lists the requests that one add-on handles.
type Preparers map[protocol.Purpose]Preparer

// Preparer checks a request on the leader, and converts it to a command for the log. The signature has been verified,
// but permissions are enforced later, by Apply.
type Preparer func(context.Context, Sender, *protocol.Envelope) (state.Command, error)

// Sender describes the account that signed a request.
type Sender struct {
	Request      state.Request // identifies the request in its command
	Admin, Guest bool
}

// Decoded returns a Preparer that decodes the payload and passes it to prepare.
func Decoded[T any](prepare func(context.Context, Sender, *T) (state.Command, error)) Preparer {
	return func(ctx context.Context, from Sender, e *protocol.Envelope) (state.Command, error) {
		return prepared(e, func(p *T) (state.Command, error) { return prepare(ctx, from, p) })
	}
}

func (c *checker) prepareInAddon(e *protocol.Envelope) (state.Command, error) {
	if c.Checks.Commands == nil {
		return nil, unsupported("this request")
	}
	for _, preparers := range c.Checks.Commands {
		if prepare, ok := preparers[e.Purpose]; ok {
			return prepare(c.ctx, Sender{Request: c.q, Admin: c.admin, Guest: c.by.guest}, e)
		}
	}
	return nil, protocol.Refuse(protocol.CodeMalformed, "unknown request purpose %d", e.Purpose)
}

// Image is the manifest of a container image.
type Image interface {
	Meter() uint16
	Needs() *task.Image
}

func unsupported(what string) error {
	return protocol.Refuse(protocol.CodeInvalid, "this coordinator was built without support for %s; ask its operator to run the complete sheaf program", what)
}

func (c *checker) imageMeter(manifest []byte) (uint16, error) {
	if c.Checks.Image == nil {
		return 0, unsupported("container images")
	}
	m, err := c.Checks.Image(manifest)
	if err != nil {
		return 0, err
	}
	return m.Meter(), nil
}
