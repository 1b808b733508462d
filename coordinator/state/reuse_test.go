package state_test

import (
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

func TestWhichResultsAreReused(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*task.JobSpec)
		owner  task.Key
		task   uint64
		want   uint64
	}{
		{name: "the same check", want: 1},
		{name: "a weaker one", change: func(s *task.JobSpec) { s.Check.Replicate = 1 }, want: 1},
		{name: "a stricter one", change: func(s *task.JobSpec) { s.Check.Replicate = 3 }},
		{name: "a bound", change: func(s *task.JobSpec) { s.Check.Replicate, s.Check.Bound = 1, task.MaxBound }},
		{name: "a proof", change: func(s *task.JobSpec) {
			s.Check.Replicate, s.Prove = 1, &task.Prove{Program: program, Meter: 1, Limits: s.Limits}
		}},
		{name: "a comparator", change: func(s *task.JobSpec) { *s = *compared(s) }},
		{name: "another publisher", owner: operator},
		{name: "a result that is not final", task: 1},
		{name: "no such task", task: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.reuse = true
			w.submit(spec(2, 2))
			w.apply(&state.Reuse{Stage: 1, Next: 2})
			for _, h := range []task.Key{w.host(10), w.host(20)} {
				w.report(h, result(w.give(h, 1, 0, 1)[0], 1))
			}
			w.apply(&state.Overflow{Stage: 1}) // releases task 0

			s, owner := spec(1, 2), publisher
			if c.change != nil {
				c.change(s)
			}
			if !c.owner.IsZero() {
				owner = c.owner
			}
			w.must(&state.CreateProject{Request: w.request(owner), Name: "later"})
			w.must(&state.Publish{Request: w.request(owner), Project: "later", App: "app", Program: program, Meter: 1, Size: 1000})
			w.submitTo("later", owner, s)
			if len(w.give(key(10), 2, 0)) > 0 {
				t.Fatal("a task was handed out before the search")
			}
			found := &state.Reuse{Stage: 2, Next: 1, Results: []state.Reused{{Origin: 1, Task: c.task, Output: task.Digest{1, 1}}}}
			w.apply(found, found)
			if got, given := w.copied().Stage(2).Reused, len(w.give(key(10), 2, 0)); got != c.want || uint64(given) != 1-c.want {
				t.Errorf("%d reused and %d handed out, want %d reused", got, given, c.want)
			}
		})
	}
}

func TestOnlyConfirmedResultsOfABoundAreReusable(t *testing.T) {
	by := func(a, b sheaves.End) []sheaves.Attempt { return []sheaves.Attempt{{End: a}, {End: b}} }
	kept := &sheaves.Sheaf{Bound: 1, Tasks: []sheaves.Task{
		{Attempts: by(sheaves.Valid, sheaves.Valid)},
		{Origin: sheaves.Origin{Job: task.JobID{1}}},
		{Attempts: by(sheaves.Valid, sheaves.Void)},
		{Attempts: by(sheaves.Valid, sheaves.Valid), Result: sheaves.Result{Exit: 1}},
		{Fail: 1},
		{Missing: true},
	}}
	for i := range uint64(len(kept.Tasks)) {
		if got := state.Reusable(kept, i); got != (i < 2) {
			t.Errorf("task %d: got %v", i, got)
		}
	}
}

// reuseSome ends a search, with results that may be taken over and others.
func (w *world) reuseSome(rnd *rand.Rand) (taken uint64) {
	stage, ok := w.s.Work.NextSearch(0)
	if !ok || rnd.IntN(3) > 0 {
		return 0
	}
	c := &state.Reuse{Stage: stage, Next: w.s.Stage(stage).Count}
	origins := append(w.s.Sources(stage), task.StageID(rnd.IntN(20)))
	for i := range c.Next {
		c.Results = append(c.Results, state.Reused{Index: i + rnd.Uint64N(3), Origin: origins[rnd.IntN(len(origins))], Task: rnd.Uint64N(2), Output: task.Digest{1, 1}})
	}
	w.apply(&state.Reuse{Stage: 999}, &state.Reuse{Stage: stage, Next: c.Next + 1}, c, c)
	return w.copied().Stage(stage).Reused
}

// finishSource runs a small job with a bound to its end, so that there is something to reuse.
func (w *world) finishSource() {
	s := spec(2, 1)
	s.Check.Bound = task.MaxBound
	stage := w.s.CurrentStage(w.submit(s))
	w.apply(&state.Reuse{Stage: stage, Next: 2})
	hosts := []task.Key{w.host(70), w.host(80)}
	for round := range 10 {
		for _, id := range w.give(hosts[round%2], stage, 0, 1) {
			w.report(hosts[round%2], result(id, 1))
		}
		w.apply(&state.Release{Stage: stage})
	}
}

// The random worlds once more, where all jobs reuse results, and the publisher reads all it can and volunteers.
func TestReuseAndProvisionalResultsUnderChaos(t *testing.T) {
	slow.Test(t)
	plain, bound := newChaos(t, 7), newCrew(t, 1)
	own := &member{key: task.Key{251}}
	bound.enrol(own, publisher, "")
	bound.hosts = append(bound.hosts, own)
	for w, step := range map[*world]func(){plain.world: plain.step, bound.world: bound.step} {
		w.reuse = true
		w.finishSource()
		rnd, reused, read := rand.New(rand.NewPCG(1, 1)), uint64(0), map[place]int{}
		for range 700 {
			step()
			reused += w.reuseSome(rnd)
			w.copiesNothing(read)
		}
		if replay(t, w.log).Digest() != w.copied().Digest() {
			t.Error("R3: replaying the log gives another state")
		}
		if reused < 3 || len(read) < 20 {
			t.Errorf("%d results were reused, %d read early: too few to show anything", reused, len(read))
		}
	}
}
