package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// disputed is a job of whose tasks two hosts returned different results for one.
type disputed struct {
	*world
	stage   task.StageID
	index   uint64
	referee task.Key
	first   task.Key // returned 1, as the truth is
	second  task.Key // returned 2
}

// referee enrols a machine as the referee of a project.
func (w *world) referee(n byte, account task.Key, project string, memory uint64) *protocol.Error {
	return w.apply(&state.Enrol{Request: w.request(key(n)), Account: account, HostName: "referee", Referee: project, Facts: protocol.HostFacts{Memory: memory}})[0].Answer.Error
}

func newDisputed(t *testing.T, memory uint64) *disputed {
	w := newWorld(t)
	d := &disputed{world: w, referee: key(90), first: w.host(10), second: w.host(20)}
	if err := w.referee(90, publisher, "science", memory); err != nil {
		t.Fatal(err)
	}
	s := spec(40, 1)
	s.Check.Bound = task.MaxBound
	d.stage = w.s.CurrentStage(w.submit(s))
	for i := range uint64(40) {
		w.report(d.first, result(w.give(d.first, d.stage, i)[0], 1))
	}
	i, ok := w.s.Work.Waiting(d.stage, 0, validation.Checks)
	if !ok {
		t.Fatal("none of 40 results of a newcomer is checked")
	}
	d.index = i
	d.give(d.second, d.stage, i)
	return d
}

// disagree has the second host return something else, and reports whether the referee
// is asked.
func (d *disputed) disagree() bool {
	d.t.Helper()
	id, _, _ := d.s.HostByKey(d.second)
	d.s.OpenOf(id, func(a task.AttemptID, _ *state.Attempt) { d.report(d.second, result(a, 2)) })
	t, _ := d.s.Task(d.stage, d.index)
	if t.State != state.TaskLive || t.Want != 1 {
		d.t.Fatalf("the task is %+v, want one that waits for a further result", t)
	}
	return d.s.Trust.Disputes(d.stage) > 0
}

func (d *disputed) struck(host task.Key) bool {
	id, _, _ := d.s.HostByKey(host)
	job, _ := d.s.Job(d.s.JobOf(d.stage))
	l, _ := d.s.Trust.Life(id, job.Map)
	return l.Strikes > 0
}

// The referee has the last word, and who differs from it is struck.
func TestRefereeSettles(t *testing.T) {
	d := newDisputed(t, 0)
	if !d.disagree() {
		t.Fatal("the referee is not asked")
	}
	if third := d.host(30); len(d.give(third, d.stage, d.index)) > 0 {
		t.Error("a volunteer got what waits for the referee")
	}
	if got := d.give(d.referee, d.stage, 39); len(got) > 0 {
		t.Error("the referee got a task that nobody disagrees about")
	}
	d.report(d.referee, result(d.give(d.referee, d.stage, d.index)[0], 2))
	if k, _ := d.s.Task(d.stage, d.index); k.State != state.TaskAccepted || !d.struck(d.first) || d.struck(d.second) {
		t.Errorf("the task is %+v; struck are the first host: %v, the second: %v", k, d.struck(d.first), d.struck(d.second))
	}
}

// A referee that cannot help is not waited for: further hosts decide.
func TestDisputesWithoutAReferee(t *testing.T) {
	const hour = 60 * 60 * 1000
	for name, c := range map[string]struct {
		memory uint64
		before func(d *disputed)
		after  func(d *disputed)
	}{
		"it was not seen for an hour": {before: func(d *disputed) { d.now += 2 * hour }},
		"its memory is too small":     {memory: 1},
		"it does not come back": {after: func(d *disputed) {
			d.now += 2 * hour
			d.apply(&state.Expire{})
		}},
		"it does not bring back what it has": {after: func(d *disputed) {
			d.give(d.referee, d.stage, d.index)
			d.now += 2 * hour
			d.apply(&state.Expire{Attempts: d.s.Work.Expired(d.now, 99)})
		}},
		"it gives the task back each time": {after: func(d *disputed) {
			for range task.MaxAttempts {
				if ids := d.give(d.referee, d.stage, d.index); len(ids) > 0 {
					d.report(d.referee, state.Report{Attempt: ids[0], Failure: protocol.FailureEngine})
				}
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDisputed(t, c.memory)
			if c.before != nil {
				c.before(d)
			}
			if asked := d.disagree(); asked != (c.after != nil) {
				t.Fatalf("the referee is asked: %v", asked)
			}
			if c.after != nil {
				c.after(d)
				if stage, ok := d.s.Trust.Stuck(); ok {
					d.apply(&state.StopWaiting{Stage: stage, Most: 9})
				}
			}
			for _, n := range []byte{30, 40} { // until one result leads by two, or nobody is left to ask
				host := d.host(n)
				for _, id := range d.give(host, d.stage, d.index) {
					d.report(host, result(id, 1))
				}
			}
			if k, _ := d.s.Task(d.stage, d.index); k.State != state.TaskAccepted || !d.struck(d.second) || d.struck(d.first) {
				t.Errorf("the task is %+v; struck are the first host: %v, the second: %v", k, d.struck(d.first), d.struck(d.second))
			}
		})
	}
}

// Only a project's owner has referees for it, and a machine is one for good.
func TestWhoCanBeAReferee(t *testing.T) {
	w := newWorld(t)
	volunteer := w.host(10)
	for name, c := range map[string]struct {
		n       byte
		account task.Key
		project string
		want    protocol.Code
	}{
		"somebody else's":              {90, key(101), "science", protocol.CodeNotAllowed},
		"no such project":              {90, publisher, "arts", protocol.CodeNotFound},
		"a volunteer's machine before": {10, key(101), "science", protocol.CodeNotAllowed},
	} {
		if err := w.referee(c.n, c.account, c.project, 0); err == nil || err.Code != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if err := w.referee(91, publisher, "science", 0); err != nil {
		t.Fatal(err)
	}
	if r := w.apply(&state.Enrol{Request: w.request(key(91)), Account: publisher, HostName: "h"})[0]; !protocol.HasCode(r.Answer.Error, protocol.CodeConflict) {
		t.Errorf("a referee became a volunteer: %v", r.Answer.Error)
	}
	if id, h, _ := w.s.HostByKey(volunteer); h.Referee != 0 {
		t.Errorf("host %d became a referee", id)
	}
}

// I14: a report is binding. Another one for the same attempt changes nothing.
func TestI14AReportIsNeverReplaced(t *testing.T) {
	w := newWorld(t)
	host := w.host(10)
	s := spec(5, 1)
	s.Check.Bound = task.MaxBound
	stage := w.s.CurrentStage(w.submit(s))
	id := w.give(host, stage, 3)[0]
	w.report(host, result(id, 1))
	lot, _ := w.s.Trust.Audit(stage, 3)
	if acks := w.report(host, result(id, 2), state.Report{Attempt: id, Failure: protocol.FailureWall}); acks[0] != protocol.AckDuplicate || acks[1] != protocol.AckDuplicate {
		t.Errorf("acknowledged as %v", acks)
	}
	a, _ := w.s.Attempt(id)
	if again, _ := w.s.Trust.Audit(stage, 3); a.Output != result(id, 1).Output || again != lot {
		t.Errorf("the result is %s now, and checked as %+v, before %+v", a.Output.Short(), again, lot)
	}
}
