package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// submitChain submits a few steps. They are so much alike that many are taken over.
func (c *chaos) submitChain() {
	var chain task.Chain
	for i := range 1 + c.rnd.IntN(3) {
		step := task.Step{Name: fmt.Sprint("step", i), Job: *spec(1, 1), Rounds: uint32(c.rnd.IntN(3))}
		if n := c.s.Chains.Len(); n%3 == 2 && c.s.Version() >= 5 {
			step.Job.Private = &task.Privacy{Salt: task.Digest{byte(n)}}
		}
		if c.rnd.IntN(3) == 0 {
			step.Job.Reduce = &task.Reduce{Program: program, Meter: 1, FanIn: 2, Limits: step.Job.Limits}
		}
		if i > 0 && c.rnd.IntN(4) > 0 {
			step.After = append(step.After, task.Link{Name: fmt.Sprint("step", c.rnd.IntN(i))})
		}
		if n := c.s.Chains.Len(); n > 0 && c.rnd.IntN(5) == 0 && !c.s.Chains.At(n-1).ID.IsZero() && c.s.Chains.At(n-1).Retention.Cause == protocol.ForgetNever {
			step.After = append(step.After, task.Link{Name: "other", Job: c.s.Chains.At(n - 1).ID})
		}
		chain.Steps = append(chain.Steps, step)
	}
	c.must(&state.SubmitChain{Request: c.request(publisher), Project: "science", Chain: protocol.EncodeChain(&chain)})
}

// moveChains is a leader who proposes what is due twice, and what is not due, too.
func (c *chaos) moveChains() {
	for _, m := range c.s.Chains.Moves() {
		var due state.Command = &state.StopChain{Step: m.Step, Stop: m.Stop}
		switch m.Kind {
		case state.MoveBegin:
			due = &state.BeginRound{Step: m.Step, Round: m.Round, Errata: m.Errata, Results: []task.Input{{Path: "results/x", Blob: task.Digest{1}}}}
		case state.MoveEnd:
			due = &state.EndRound{Step: m.Step, Round: m.Round, Errata: m.Errata, Enough: c.rnd.IntN(5) == 0, Empty: c.rnd.IntN(20) == 0}
		}
		before := c.s.Digest()
		c.apply(&state.BeginRound{Step: m.Step, Round: m.Round + 1, Errata: m.Errata}, &state.EndRound{Step: m.Step, Round: m.Round, Errata: m.Errata + 1},
			&state.BeginRound{Step: 1 << 20, Round: 1}, &state.EndRound{Step: m.Step, Errata: m.Errata}, &state.StopChain{Step: 1 << 20})
		if c.s.Digest() != before {
			c.t.Fatalf("what is not due changed the state, beside %+v", m)
		}
		c.apply(due, due)
	}
	if running := c.s.Chains.Running(); len(running) > 3 {
		c.must(&state.CancelJob{Request: c.request(publisher), Job: c.s.Chains.At(running[0]).ID})
	}
}

// The world checks every invariant after every entry. A replica that is restored midway finds the same things due.
func TestChainsUnderChaos(t *testing.T) {
	slow.Test(t)
	states, reused := map[state.JobState]int{}, uint32(0)
	for seed := range uint64(2) {
		c := newChaos(t, seed)
		for n := range 300 {
			if n%15 == 0 {
				c.submitChain()
				if restored := c.copied(); restored.Digest() != c.s.Digest() || len(restored.Chains.Moves()) != len(c.s.Chains.Moves()) ||
					!slices.Equal(restored.Chains.Running(), c.s.Chains.Running()) {
					t.Errorf("R3: a restored replica differs")
				}
			}
			c.step()
			c.moveChains()
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		if replay(t, c.log).Digest() != c.s.Digest() {
			t.Errorf("R3: seed %d: replaying the log gives another state", seed)
		}
		for n := range c.s.Chains.Len() {
			states[c.s.Chains.At(n).State]++
			reused += c.s.Chains.At(n).Reused
		}
	}
	if min(states[state.JobDone], states[state.JobStopped], states[state.JobCancelled], int(reused)) == 0 {
		t.Errorf("chains by state %v, %d jobs taken over: too few to show anything", states, reused)
	}
}
