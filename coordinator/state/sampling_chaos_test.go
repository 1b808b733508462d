package state_test

import (
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// refereeAtRandom sends one of a referee's requests, which need not make sense, about a random job.
func (w *world) refereeAtRandom(rnd *rand.Rand) {
	if w.s.Jobs() == 0 {
		return
	}
	n := 1 + task.JobNumber(rnd.IntN(int(w.s.Jobs())))
	if active := w.s.ActiveJobs(); len(active) > 0 && rnd.IntN(5) > 0 {
		n = active[rnd.IntN(len(active))]
	}
	j := w.s.Archive.Job(n)
	stage := w.s.CurrentStage(n)
	st := w.s.Stage(stage)
	switch p := rnd.IntN(10); {
	case p < 3:
		scope := []protocol.Scope{{Job: j.ID}, {Project: "science"}, {}}[rnd.IntN(3)]
		w.apply(&state.Attend{Request: w.request(publisher), Attend: protocol.Attend{Scope: scope, Stay: task.Millis(rnd.IntN(100_000))}})
	case p < 6:
		r := ruling(rnd.Uint64N(st.Count+1), right)
		if i, ok := w.s.Work.Waiting(stage, 0, validation.Settles); ok {
			r.Index = i
		}
		switch rnd.IntN(12) {
		case 0:
			r = protocol.Ruling{Index: r.Index}
		case 1:
			r = ruling(r.Index, wrong)
			r.Rejects = true
		}
		rule := protocol.Rule{Job: j.ID, Level: st.Level, Round: uint8(rnd.IntN(3)), Arch: "amd", CPU: "x", Rulings: []protocol.Ruling{r}}
		w.apply(&state.Rule{Request: w.request(publisher), Rule: rule})
	case p < 9:
		c := protocol.Certificate{Sample: rnd.Uint64N(st.Count + 2), Refuted: rnd.IntN(30) == 0}
		w.apply(&state.EndSample{Request: w.request(publisher), Sample: protocol.EndSample{Job: j.ID, Level: st.Level, Reopened: st.Sampling.Reopened, Certificate: c}})
	default:
		w.apply(&state.Review{Stage: stage, Single: rnd.IntN(2) == 0}, &state.Review{Stage: 999})
	}
}

// Whatever hosts, leaders and referees do, every invariant holds after every entry, and a restored replica goes on like
// the others.
func TestSamplingHoldsUnderChaos(t *testing.T) {
	slow.Test(t)
	seeds := uint64(6)
	if *long {
		seeds = 24
	}
	convicted, certified := 0, 0
	for seed := range seeds {
		var w *world
		var step func()
		if seed%2 == 0 {
			c := newCrew(t, seed)
			w, step = c.world, c.step
		} else {
			c := newChaos(t, seed)
			w, step = c.world, c.step
		}
		t.Log("seed", seed)
		rnd := rand.New(rand.NewPCG(seed, 4))
		run := func(steps int) {
			for range steps {
				step()
				if rnd.IntN(6) == 0 {
					w.refereeAtRandom(rnd)
				}
			}
		}
		run(600)
		restored, from := w.copied(), len(w.log)
		run(200)
		applyAll(t, restored, w.log[from:])
		if restored.Digest() != w.s.Digest() {
			t.Fatal("R3: the restored replica has another digest")
		}
		for stage := task.StageID(1); stage <= w.s.Stages(); stage++ {
			if w.s.Stage(stage).Sampling.Certificate != nil {
				certified++
			}
		}
		for host := task.HostID(1); host <= 6; host++ {
			if w.s.Trust.Convicted(host) != nil {
				convicted++
			}
		}
	}
	if min(convicted, certified) < 3 {
		t.Errorf("%d hosts were convicted and %d levels certified: too few to show anything", convicted, certified)
	}
}
