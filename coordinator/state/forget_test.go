package state_test

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// ended submits a job that is to be kept for some time, and cancels it.
func (w *world) ended(keep task.Millis) task.JobID {
	id := w.must(&state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(spec(1, 1)), Keep: keep}).Job
	w.must(&state.CancelJob{Request: w.request(publisher), Job: id})
	return id
}

func (w *world) notice(by task.Key, days task.Millis, jobs ...task.JobID) *state.GiveNotice {
	return &state.GiveNotice{Request: w.request(by), Notice: protocol.GiveNotice{Jobs: jobs, Notice: days * charter.Day, Reason: "the disks are full"}}
}

func (w *world) keepFor(days uint16) {
	p := w.s.Cluster().Policy
	if w.s.Cluster().From != 0 {
		p = w.s.Cluster().Coming
	}
	p.Keep = days
	w.must(&state.SetPolicy{Request: w.request(operator), Policy: p})
}

// daysUntilForgotten is a leader who looks once a day, and also proposes what is not due. -1: not within 100 days.
func (w *world) daysUntilForgotten(id task.JobID) (int, protocol.ForgetCause) {
	for day := range 100 {
		due := slices.Contains(w.s.DueToForget(w.now, 10), id)
		before, _ := w.s.Holding(id)
		w.apply(&state.ForgetDue{Jobs: []task.JobID{id, id, {9}}})
		h, _ := w.s.Holding(id)
		if due != (before.Forgotten == 0 && h.Forgotten != 0) {
			w.t.Errorf("on day %d the leader finds it due: %v, and Apply does not agree", day, due)
		}
		if h.Forgotten != 0 {
			return day, h.Cause
		}
		w.now += charter.Day
	}
	return -1, protocol.ForgetNever
}

func TestWhenAJobIsForgotten(t *testing.T) {
	withdraw := func(w *world, id task.JobID) {
		w.must(&state.GiveNotice{Request: w.request(operator), Notice: protocol.GiveNotice{Jobs: []task.JobID{id}, Withdraw: true}})
	}
	for name, c := range map[string]struct {
		keep  task.Millis // days
		then  func(w *world, id task.JobID)
		day   int
		cause protocol.ForgetCause
	}{
		"nobody asks":    {0, func(*world, task.JobID) {}, -1, protocol.ForgetNever},
		"its own keep":   {30, func(*world, task.JobID) {}, 30, protocol.ForgetKeep},
		"its publisher":  {30, func(w *world, id task.JobID) { w.must(&state.Forget{Request: w.request(publisher), Job: id}) }, 0, protocol.ForgetPublisher},
		"a notice":       {30, func(w *world, id task.JobID) { w.must(w.notice(operator, 14, id)) }, 14, protocol.ForgetOperator},
		"a late notice":  {5, func(w *world, id task.JobID) { w.must(w.notice(operator, 14, id)) }, 5, protocol.ForgetKeep},
		"a notice again": {0, func(w *world, id task.JobID) { w.must(w.notice(operator, 14, id)); w.must(w.notice(operator, 20, id)) }, 14, protocol.ForgetOperator},
		"an emergency":   {0, func(w *world, id task.JobID) { w.must(w.notice(operator, 14, id)); w.must(w.notice(operator, 0, id)) }, 0, protocol.ForgetOperator},
		"taken back":     {30, func(w *world, id task.JobID) { w.must(w.notice(operator, 14, id)); withdraw(w, id) }, 30, protocol.ForgetKeep},

		"the policy":                     {60, func(w *world, _ task.JobID) { w.keepFor(40) }, 40, protocol.ForgetPolicy},
		"a short policy gives notice":    {0, func(w *world, _ task.JobID) { w.keepFor(1) }, 14, protocol.ForgetPolicy},
		"a policy that is taken back":    {0, func(w *world, _ task.JobID) { w.keepFor(1); w.keepFor(0) }, -1, protocol.ForgetNever},
		"a longer policy holds at once":  {0, func(w *world, _ task.JobID) { w.keepFor(21); w.now += 20 * charter.Day; w.apply(); w.keepFor(50) }, 30, protocol.ForgetPolicy},
		"the old one holds until a next": {0, func(w *world, _ task.JobID) { w.keepFor(21); w.now += 20 * charter.Day; w.apply(); w.keepFor(2) }, 1, protocol.ForgetPolicy},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			id := w.ended(c.keep * charter.Day)
			c.then(w, id)
			if day, cause := w.daysUntilForgotten(id); day != c.day || cause != c.cause {
				t.Errorf("forgotten on day %d for cause %d, want %d and %d", day, cause, c.day, c.cause)
			}
		})
	}
}

func TestWhoMayForget(t *testing.T) {
	w := newWorld(t)
	moderator, reader := key(90), key(91)
	w.must(w.setRole(operator, moderator, protocol.RoleModerator))
	w.must(w.setRole(operator, reader, protocol.RoleReadOnly))
	id := w.ended(0)
	running, _ := w.s.Job(w.submit(spec(1, 1)))
	runningID, before := running.ID, w.s.ForgottenJobs()

	w.refusedAs(protocol.CodeNotAllowed, &state.Forget{Request: w.request(operator), Job: id})
	w.refusedAs(protocol.CodeConflict, &state.Forget{Request: w.request(publisher), Job: runningID})
	w.refusedAs(protocol.CodeNotFound, &state.Forget{Request: w.request(publisher), Job: task.JobID{9}})
	w.refusedAs(protocol.CodeNotAllowed, w.notice(publisher, 14, id))
	w.refusedAs(protocol.CodeNotAllowed, w.notice(reader, 14, id))
	w.refusedAs(protocol.CodeNotAllowed, w.notice(moderator, 13, id))
	w.refusedAs(protocol.CodeInvalid, w.notice(operator, -1, id))
	w.refusedAs(protocol.CodeInvalid, w.notice(operator, 1<<30, id))
	w.refusedAs(protocol.CodeConflict, w.notice(operator, 0, id, runningID))
	w.refusedAs(protocol.CodeInvalid, &state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(spec(1, 1)), Keep: -1})
	if h, _ := w.s.Holding(id); h.Cause != protocol.ForgetNever || w.s.ForgottenJobs() != before {
		t.Fatalf("refusals left %+v", h)
	}

	for _, twice := range []func() state.Command{
		func() state.Command { return w.notice(moderator, 14, id) },
		func() state.Command { return &state.Forget{Request: w.request(publisher), Job: id} },
	} {
		first := w.must(twice())
		size, _ := w.s.Log.Tree()
		again := w.must(twice())
		if now, _ := w.s.Log.Tree(); first.Existed || !again.Existed || now != size {
			t.Errorf("%T: answers %+v and %+v, and %d further entries", twice(), first, again, now-size)
		}
	}
}

// forgetSome forgets, or gives notice for, some job or chain, whatever its state.
func (c *chaos) forgetSome() {
	var id task.JobID
	if n := c.s.Chains.Len(); n > 0 && c.rnd.IntN(2) == 0 {
		id = c.s.Chains.At(state.ChainNumber(c.rnd.IntN(int(n)))).ID
	} else if n := c.s.Jobs(); n > 0 {
		j, _ := c.s.Job(task.JobNumber(1 + c.rnd.IntN(int(n))))
		id = j.ID
	}
	switch c.rnd.IntN(8) {
	case 0:
		c.apply(&state.Forget{Request: c.request(publisher), Job: id})
	case 1:
		c.apply(c.notice(operator, task.Millis(c.rnd.IntN(2)), id))
	default:
		c.apply(&state.ForgetDue{Jobs: append(c.s.DueToForget(c.now, 2), id)})
	}
}

// The world checks after every entry that nothing is forgotten that is needed.
func TestForgettingUnderChaos(t *testing.T) {
	slow.Test(t)
	c := newChaos(t, 1)
	for n := range 300 {
		if n%15 == 0 {
			c.submitChain()
		}
		c.step()
		c.moveChains()
		c.forgetSome()
	}
	restored, rounds := c.copied(), 0
	if restored.Check() != nil || restored.ForgottenJobs() != c.s.ForgottenJobs() || replay(t, c.log).Digest() != c.s.Digest() {
		t.Errorf("R3: a restored replica differs: %v", restored.Check())
	}
	for n := range c.s.Jobs() {
		if c.s.Forgotten(n+1) && c.s.Chains.Began(n+1) {
			rounds++
		}
	}
	if rounds == 0 || uint64(rounds) == c.s.ForgottenJobs() {
		t.Errorf("%d jobs were forgotten, %d of them rounds: too few to show anything", c.s.ForgottenJobs(), rounds)
	}
	c.audited()
}

// Anybody can publish anybody's program in a project of his own, run it, and have that job forgotten.
func TestAProgramStaysForAProjectThatHasNotRunIt(t *testing.T) {
	w := newWorld(t)
	kept := func() (found bool) {
		w.s.ProgramDigests(func(d task.Digest) { found = found || d == program })
		return found
	}
	runAndForget := func(project string) {
		id := w.must(&state.SubmitJob{Request: w.request(publisher), Project: project, Spec: protocol.EncodeSpec(spec(1, 1))}).Job
		w.must(&state.CancelJob{Request: w.request(publisher), Job: id})
		w.must(&state.Forget{Request: w.request(publisher), Job: id})
	}
	w.must(&state.CreateProject{Request: w.request(publisher), Name: "other"})
	w.must(&state.Publish{Request: w.request(publisher), Project: "other", App: "app", Program: program, Meter: 1, Size: 1000})
	if runAndForget("other"); !kept() {
		t.Error("the program goes with a job of another project")
	}
	if runAndForget("science"); kept() {
		t.Error("the program stays, though each project has only forgotten jobs of it")
	}
}
