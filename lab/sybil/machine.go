package sybil

import (
	"context"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// machine is a host, honest or not.
type machine struct {
	fleet *fleet
	key   task.Key
	facts protocol.HostFacts
	allow []string // nil: all projects
	does  behaviour

	number uint64 // of its last request
	held   []held
	next   task.Millis // when it is to call again
}

// held is an attempt, and for how long it was computed.
type held struct {
	protocol.Attempt
	computed task.Millis
}

// behaviour is what a machine does in one step.
type behaviour func(ctx context.Context, m *machine) error

// call is one exchange. The machine says that it has what it holds, and no more.
func (m *machine) call(ctx context.Context, want int, reports []protocol.Report) error {
	x := protocol.Exchange{Want: uint16(want), Allow: m.allow, AllowAll: m.allow == nil, Facts: m.facts, Reports: reports}
	for _, a := range m.held {
		x.Held = append(x.Held, a.ID)
	}
	m.number++
	e := protocol.Envelope{Key: m.key, Opened: m.fleet.now, Number: m.number, Purpose: protocol.PurposeExchange, Payload: wire.Marshal(&x)}
	var r protocol.ExchangeReply
	if err := m.fleet.dispatcher.Exchange(ctx, &e, &r); err != nil {
		return err
	}
	m.held = slices.DeleteFunc(m.held, func(a held) bool { return slices.Contains(r.Cancel, a.ID) })
	for _, a := range r.Attempts {
		m.held = append(m.held, held{Attempt: a})
	}
	m.next = m.fleet.now + task.Millis(r.NextMillis)
	return nil
}

// greed is how many more tasks a machine can ask for.
func (m *machine) greed() int { return min(protocol.MaxWanted, protocol.MaxHeld-len(m.held)) }

// returnAll reports all that the machine holds, and asks for more.
func (m *machine) returnAll(ctx context.Context, report func(a *held) protocol.Report) error {
	var reports []protocol.Report
	for len(m.held) > 0 && len(reports) < protocol.MaxReports {
		reports, m.held = append(reports, report(&m.held[0])), m.held[1:]
	}
	return m.call(ctx, m.greed(), reports)
}

func (a *held) result(text string, work uint64) protocol.Report {
	list := task.OutputList{{Name: task.OutputStdout, Size: int64(len(text)), Digest: task.Sum([]byte(text))}}
	return protocol.Report{Attempt: a.ID, Task: a.Sum, Work: work, Outputs: list.Encode(), Inline: [][]byte{[]byte(text)}}
}

// computes is a volunteer. Like the client it holds two tasks for each core, and calls when it has a result or was
// asked to.
func computes(ctx context.Context, m *machine) error {
	cores, takes := int(m.facts.Cores), m.fleet.takes
	for i := range min(cores, len(m.held)) {
		m.held[i].computed += step
	}
	var reports []protocol.Report
	for ; len(m.held) > 0 && m.held[0].computed >= takes; m.held = m.held[1:] {
		a := &m.held[0]
		reports = append(reports, a.result(fmt.Sprint(a.Task.Index), uint64(takes)*validation.WorkPerCredit))
	}
	if len(reports) == 0 && m.fleet.now < m.next {
		return nil
	}
	return m.call(ctx, 2*cores-len(m.held), reports)
}

// drops takes all it gets, and has lost it at its next call.
func drops(ctx context.Context, m *machine) error {
	m.held = nil
	return m.call(ctx, m.greed(), nil)
}

// fails says of all it gets that it could not be computed.
func fails(ctx context.Context, m *machine) error {
	return m.returnAll(ctx, func(a *held) protocol.Report {
		return protocol.Report{Attempt: a.ID, Failure: protocol.FailureWall}
	})
}

// hoards keeps all it gets, and goes on calling.
func hoards(ctx context.Context, m *machine) error { return m.call(ctx, m.greed(), nil) }

// lies returns nonsense at once, for as much work as the job allows.
func lies(ctx context.Context, m *machine) error {
	return m.returnAll(ctx, func(a *held) protocol.Report { return a.result(fmt.Sprint("attempt ", a.ID), a.Task.Limits.Work) })
}
