package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// word is one for an exchange of a random test. It draws no number, so that all else stays as it was.
func (w *world) word() state.Word {
	if !w.weighs {
		return state.WordUnweighed
	}
	return state.Word(len(w.log) % 3)
}

// Every invariant holds while attempts are excused and forgotten, and verdicts are taken back with what they used.
func TestExcusesUnderChaos(t *testing.T) {
	slow.Test(t)
	plain, bound := newChaos(t, 1), newCrew(t, 1)
	for w, step := range map[*world]func(){plain.world: plain.step, bound.world: bound.step} {
		w.weighs = true
		for range 500 {
			step()
		}
		excused := uint64(0)
		for n := w.s.Jobs(); n > 0; n-- {
			j, _ := w.s.Job(n)
			excused += j.Excused
		}
		if w.copied(); excused == 0 {
			t.Error("no attempt was excused: too little happened to show anything")
		}
	}
}

// Three accounts bring a task back without a result, one after the other. How many of its attempts does that use up?
func TestWhichAttemptsAreExcused(t *testing.T) {
	const dropped = protocol.FailureNone
	for name, c := range map[string]struct {
		word    state.Word
		failure protocol.Failure
		held    task.Millis // by each; the wall limit is 5 s, the deadline 10 s
		tries   uint8
	}{
		"dropped, in an old log":          {state.WordUnweighed, dropped, 0, 3},
		"dropped":                         {state.WordDoubted, dropped, 0, 0},
		"dropped by who is believed":      {state.WordBelieved, dropped, 9000, 0},
		"given back by who is believed":   {state.WordBelieved, protocol.FailureAbandoned, 0, 1},
		"failed with who is believed":     {state.WordBelieved, protocol.FailureEngine, 0, 3},
		"failed with others":              {state.WordDoubted, protocol.FailureEngine, 0, 1},
		"the same, over a deadline":       {state.WordDoubted, protocol.FailureEngine, 4000, 2},
		"too slow, sooner than it can be": {state.WordDoubted, protocol.FailureWall, 100, 1},
		"too slow":                        {state.WordDoubted, protocol.FailureWall, 5000, 3},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := newWorld(t), spec(1, 1)
			s.Limits.Wall = 5000
			stage := w.s.CurrentStage(w.submit(s))
			for n := byte(10); n <= 30; n += 10 {
				h := w.host(n)
				ids := w.give(h, stage, 0)
				w.now += c.held
				x := &state.Exchange{Request: w.request(h), Word: c.word, Dropped: ids}
				if c.failure != dropped {
					x.Dropped, x.Reports = nil, []state.Report{{Attempt: ids[0], Failure: c.failure}}
				}
				w.must(x)
			}
			if record, _ := w.s.Task(stage, 0); record.Tries != c.tries || record.Want != 1 {
				t.Errorf("%+v; want %d tries", record, c.tries)
			}
			w.copied()
		})
	}
}

// A task that was dropped without end still fits into a sheaf, also when it has used all attempts that a job can have.
func TestExcusedAttemptsMakeRoom(t *testing.T) {
	w, s := newWorld(t), spec(1, 1)
	s.Check.MaxAttempts = task.MaxAttempts
	stage, h := w.s.CurrentStage(w.submit(s)), w.host(10)
	for range 300 {
		ids := w.give(h, stage, 0)
		w.must(&state.Exchange{Request: w.request(h), Word: state.WordDoubted, Dropped: ids})
	}
	for n := range byte(task.MaxAttempts - 1) {
		ids := w.give(w.host(n), stage, 0)
		w.now += s.Limits.Deadline
		w.apply(&state.Expire{Attempts: ids})
	}
	w.report(h, result(w.give(h, stage, 0)[0], 1))
	w.lead()
	w.copied()
	if w.apply(w.sealing(stage, 0)); w.s.Stage(stage).Accepted != 1 || w.s.Stage(stage).SealedAttempts != task.MaxAttempts {
		t.Errorf("%+v", w.s.Stage(stage))
	}
}
