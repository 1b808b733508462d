package fleet

import (
	"encoding/binary"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// contact is one call of a machine: it returns what it has computed, and asks for as much
// as a client does: two tasks a core, one of them in reserve.
func (w *World) contact(k int32) error {
	m := &w.machines[k]
	cores := w.scenario.Hosts[m.kind].Cores
	want := 2*cores - m.running - len(m.reserve)
	host := schedule.Host{
		ID: m.host, Account: m.account, Open: max(0, w.cluster.State.OpenCount(m.host)-len(m.back)), MayHold: protocol.MayHold(cores),
		Memory: uint64(w.scenario.Hosts[m.kind].Memory) << 20, AllowAll: true, Class: task.Class{Platform: task.Platform{OS: "linux", Arch: "amd64"}},
		Region: w.scenario.Hosts[m.kind].Region, Now: w.cluster.Now(),
	}
	view := w.view()
	host.Place = w.green.survey.Place(host.Region)
	picks, _ := schedule.For(view, w.overlay, host, min(want, protocol.MaxWanted), w.random.Uint64N)
	if len(picks)+len(m.back) > 0 || w.green.unseen(w, m.host) {
		if err := w.tell(m, picks, host); err != nil {
			return err
		}
		w.begin(k)
	}
	m.asks = 0
	if m.running < cores {
		w.askLater(k)
	} else {
		m.pause = 0
	}
	return nil
}

// tell puts a call through the log, and notes what the machine was given.
func (w *World) tell(m *machine, picks []schedule.Pick, host schedule.Host) error {
	x := &w.exchange
	x.Reports, x.Assign = m.back, x.Assign[:0]
	for _, p := range picks {
		x.Assign = append(x.Assign, state.Assignment{Stage: p.Stage, Index: p.Index})
	}
	x.Request = m.request()
	r, err := w.cluster.Apply(x)
	if err != nil {
		return err
	}
	w.changed = w.changed || len(m.back) > 0
	m.back = m.back[:0]
	w.overlay.Settle(picks, len(r.Answer.Attempts) == len(picks), host)
	for _, id := range r.Answer.Attempts {
		a, _ := w.cluster.State.Attempt(id)
		one := assignment{id: id, job: w.cluster.State.Stage(a.Stage).Job, index: uint64(a.Index)}
		w.given(&one)
		m.reserve = append(m.reserve, one)
	}
	return nil
}

// workPerMilli is the instructions that a core of speed 1 counts in a millisecond.
const workPerMilli = 1_000_000

// report is what a machine says of a task that it has computed. All are honest here.
func (w *World) report(m *machine, a *assignment) state.Report {
	w.returned(m, a)
	r := state.Report{Attempt: a.id, Work: uint64(w.length(a)) * workPerMilli, Nonce: w.random.Uint64()}
	binary.BigEndian.PutUint64(r.Output[:], a.index+1)
	binary.BigEndian.PutUint64(r.Output[8:], uint64(a.job))
	return r
}
