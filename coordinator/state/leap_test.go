package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// leap lets an outage pass.
func (w *world) leap(by task.Millis) {
	w.t.Helper()
	w.must(&state.Leap{To: w.now + by})
	w.now += by
}

// An outage that is longer than any span uses up none, and dates stay.
func TestR5LeapKeepsSpansAndDates(t *testing.T) {
	const outage = 40 * charter.Day
	w := newWorld(t)
	host, submitted := w.host(1), w.now
	n := w.submit(spec(2, 1))
	out := w.give(host, 1, 0, 1)
	asked := &state.Exchange{Request: w.request(host), Reports: []state.Report{result(out[0], 1)}}
	w.must(asked)
	w.now += 4000
	w.leap(outage)

	w.must(&state.ForgetSessions{Before: w.now - state.SessionKept})
	if r := w.apply(asked)[0]; !r.Repeated {
		t.Errorf("R2: a request from before the outage is answered with %+v", r)
	}
	if early, due := w.s.Work.Expired(w.now+5999, 9), w.s.Work.Expired(w.now+6000, 9); len(early) != 0 || len(due) != 1 {
		t.Errorf("of an attempt with 6 s left, %d expire before that, and %d then", len(early), len(due))
	}
	if h := w.s.Host(1); w.now-h.Seen != 4000 {
		t.Errorf("a host that called 4 s before the outage is away for %d ms", w.now-h.Seen)
	}
	w.report(host, result(out[1], 1))
	w.lead()
	j, _ := w.s.Job(n)
	if j.Submitted != submitted || j.Finished != submitted+4000+outage {
		t.Errorf("the job's dates are %d and %d", j.Submitted, j.Finished)
	}

	w.leap(outage)
	if !w.s.NeedsInputs(n, w.s.ServiceTime(w.now)-1) {
		t.Error("an outage has used up the time for which inputs are kept")
	}
	w.now += state.SessionKept + 1
	w.must(&state.ForgetSessions{Before: w.now - state.SessionKept})
	if r := w.apply(asked)[0]; !protocol.HasCode(r.Answer.Error, protocol.CodeSession) {
		t.Errorf("R2: a request of a forgotten session is answered with %+v", r)
	}
	w.must(&state.Leap{To: w.now - 1})
	if c := w.copied().Cluster(); c.Now != w.now || c.Leapt != 2*outage {
		t.Errorf("R5: a leap backwards leaves time %d, of which %d were leapt", c.Now, c.Leapt)
	}
}
