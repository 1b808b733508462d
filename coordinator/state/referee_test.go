package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// referee enrols a machine as the referee of a project.
func (w *world) referee(n byte, account task.Key, project string, memory uint64) *protocol.Error {
	return w.apply(&state.Enrol{Request: w.request(key(n)), Account: account, HostName: "referee", Referee: project, Facts: protocol.HostFacts{Memory: memory}})[0].Answer.Error
}

// refereeHost is the number of a client that is the project's referee.
const refereeHost = 90

// newRefereedJob returns a job of two tasks, whose project has a referee that offers some memory.
func newRefereedJob(t *testing.T, memory uint64) sampledJob {
	j := newSampledJob(t, 2)
	if err := j.referee(refereeHost, publisher, "science", memory); err != nil {
		t.Fatal(err)
	}
	return j
}

// disagree has hosts 10 and 20 return different results for task 0, and reports whether the referee is asked.
func (j sampledJob) disagree() bool {
	j.t.Helper()
	j.compute(0, right, 10)
	j.compute(0, wrong, 20)
	if t, _ := j.s.Task(j.stage, 0); t.State != state.TaskLive || t.Want != 1 {
		j.t.Fatalf("the task is %+v, want one that waits for a further result", t)
	}
	return j.s.Trust.Disputes(j.stage) > 0
}

// The referee has the last word, and convicts the host that differs from it.
func TestRefereeSettles(t *testing.T) {
	j := newRefereedJob(t, 0)
	if !j.disagree() {
		t.Fatal("the referee is not asked")
	}
	if len(j.give(key(30), j.stage, 0)) > 0 {
		t.Error("a volunteer got what waits for the referee")
	}
	if len(j.give(key(refereeHost), j.stage, 1)) > 0 {
		t.Error("the referee got a task that nobody disagrees about")
	}
	j.compute(0, wrong, refereeHost)
	if j.value(0) != wrong || !j.convicted(10) || j.convicted(20) {
		t.Errorf("the value is %d; convicted are the first host: %v, the second: %v", j.value(0), j.convicted(10), j.convicted(20))
	}
}

// T5: a host with another architecture than the referee's is excluded without blame, since its engine may be at fault.
func TestEnginesAreToldFromHosts(t *testing.T) {
	for arch, want := range map[string]validation.Standing{"": validation.Barred, "arm64": validation.Unfit} {
		j := newRefereedJob(t, 0)
		j.must(&state.Exchange{Request: j.request(key(20)), Facts: &protocol.HostFacts{Arch: arch}})
		j.disagree()
		j.compute(0, right, refereeHost)
		id, h, _ := j.s.HostByKey(key(20))
		if got := j.s.Trust.StandingAt(j.stage, id); got != want || (h.Wrong > 0) != (want == validation.Barred) {
			t.Errorf("%q: the host has standing %d and %d wrong results, want standing %d", arch, got, h.Wrong, want)
		}
	}
}

// A referee that cannot help is not waited for: further hosts decide.
func TestDisputesWithoutAReferee(t *testing.T) {
	const hour = 60 * 60 * 1000
	for name, c := range map[string]struct {
		memory uint64
		before task.Millis
		after  func(j sampledJob)
	}{
		"it was not seen for long": {before: 2 * hour},
		"its memory is too small":  {memory: 1},
		"it does not come back":    {after: func(j sampledJob) { j.pass(2 * hour) }},
		"it does not bring back what it has": {after: func(j sampledJob) {
			j.give(key(refereeHost), j.stage, 0)
			j.now += 2 * hour
			j.apply(&state.Expire{Attempts: j.s.Work.Expired(j.now, 99)})
		}},
		"it gives the task back each time": {after: func(j sampledJob) {
			for range task.MaxAttempts {
				for _, id := range j.give(key(refereeHost), j.stage, 0) {
					j.report(key(refereeHost), state.Report{Attempt: id, Failure: protocol.FailureEngine})
				}
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			j := newRefereedJob(t, c.memory)
			j.pass(c.before)
			if asked := j.disagree(); asked != (c.after != nil) {
				t.Fatalf("the referee is asked: %v", asked)
			}
			if c.after != nil {
				c.after(j)
				j.review(state.Review{})
			}
			j.compute(0, right, 30)
			if j.value(0) != right || j.convicted(20) {
				t.Errorf("the value is %d; the outvoted host is convicted: %v", j.value(0), j.convicted(20))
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

// A report is binding. Another one for the same attempt changes nothing.
func TestAReportIsNeverReplaced(t *testing.T) {
	w := newWorld(t)
	host := w.host(10)
	s := spec(5, 1)
	s.Check.Bound = task.MaxBound
	stage := w.s.CurrentStage(w.submit(s))
	id := w.give(host, stage, 3)[0]
	w.report(host, result(id, 1))
	before, _ := w.s.Task(stage, 3)
	judged := *before
	if acks := w.report(host, result(id, 2), state.Report{Attempt: id, Failure: protocol.FailureWall}); acks[0] != protocol.AckDuplicate || acks[1] != protocol.AckDuplicate {
		t.Errorf("acknowledged as %v", acks)
	}
	a, _ := w.s.Attempt(id)
	if again, _ := w.s.Task(stage, 3); a.Output != result(id, 1).Output || *again != judged {
		t.Errorf("the result is %s now, and the task %+v, before %+v", a.Output.Short(), again, judged)
	}
}
