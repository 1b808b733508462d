package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// reasonsSince is the cluster version from which sessions store a Refusal instead of its text.
const reasonsSince = 4

// Refusal says why a command was rejected. It contains no wording, so releases that word it differently still agree on
// the state's digest (R3).
type Refusal struct {
	Reason reason     `msgpack:"r"`
	Args   []argument `msgpack:"a,omitempty"`
}

// argument fills one verb in a reason's text. At most one field is set.
type argument struct {
	Value  string `msgpack:"v,omitempty"`
	Phrase phrase `msgpack:"p,omitempty"`
}

// because builds a Refusal. Each argument is a phrase, or a value such as a name, key or number.
func because(why reason, args ...any) *Refusal {
	r := &Refusal{Reason: why, Args: make([]argument, len(args))}
	for i, arg := range args {
		if p, ok := arg.(phrase); ok {
			r.Args[i].Phrase = p
		} else {
			r.Args[i].Value = fmt.Sprint(arg)
		}
	}
	return r
}

// badHandle builds the Refusal for a name that task.CheckHandle rejects.
func badHandle(why reason, name string) *Refusal {
	return because(why, quantity.Clip(name, 80), task.MaxHandleBytes)
}

func refusal(r *Refusal) Answer { return Answer{Refusal: r} }

// refuse returns the answer that rejects a command.
func refuse(why reason, args ...any) Answer { return refusal(because(why, args...)) }

// refuseInvalid rejects a command that fails another package's validation. Only old cluster versions keep that package's
// text. Senders still get the details, because the leader runs the same validation before it proposes the command.
func (c *Cluster) refuseInvalid(e *protocol.Error) Answer {
	if c.Version < reasonsSince {
		return Answer{Error: e}
	}
	return refuse(invalidRequest)
}

// known reports whether this program has the text of the reason and of all phrases.
func (r *Refusal) known() bool {
	_, ok := reasons[r.Reason]
	return ok && !slices.ContainsFunc(r.Args, func(a argument) bool { return int(a.Phrase) >= len(phrases) })
}

// Worded returns the error to send, or nil if r is nil.
func (r *Refusal) Worded() *protocol.Error {
	if r == nil {
		return nil
	}
	args := make([]any, len(r.Args))
	for i, a := range r.Args {
		args[i] = a.Value + phrases[a.Phrase]
	}
	why := reasons[r.Reason]
	return protocol.Refuse(why.code, strings.ReplaceAll(why.text, "%d", "%s"), args...) // numbers are stored in decimal
}

// worded returns the answer with its Refusal, if any, turned into an Error.
func (a Answer) worded() Answer {
	if a.Refusal != nil {
		a.Error, a.Refusal = a.Refusal.Worded(), nil
	}
	return a
}
