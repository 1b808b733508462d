package publisher

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The figures are about those of 8 billion weights in Q4_K_M, with requests of 256 + 128 tokens.
func TestAModelsTasksSuitCardsAndStillSpread(t *testing.T) {
	needs := modelNeeds{Tensors: 9650e6, Stored: 4920e6, LoadWork: 8*7500e6 + 9650e6/8, TokenWork: 5e8, MostWork: 5e9, Requests: 1, Tokens: 384, MostTokens: 384, start: 62e9}
	card := protocol.Hardware{CardSpeed: 144_000, CardMemory: 7460e6} // of 8 GiB
	for _, c := range []struct {
		requests           uint64
		verbose            bool
		tasks              uint64
		cardSeconds, hours task.Millis
	}{
		{10, false, 1, 1, 3},
		{200, false, 3, 8, 17},
		{10_000, false, 32, 40, 25},
		{1_000_000, false, 711, 180, 85},
		{1_000_000, true, 3175, 40, 25},
	} {
		needs.verbose = c.verbose
		pl := &planner{needs: &needs}
		spec := task.JobSpec{Limits: task.Limits{Tensors: needs.Tensors, Work: task.MaxWork, Wall: task.MaxDeadline / 2, Output: mostOutput}}
		size := needs.cost().size(c.requests, spec.Limits)
		pl.limitTasks(&spec, size, 0)
		m := protocol.ModelOf(&spec, 0)
		if divideUp(c.requests, size) != c.tasks || m.Takes(card)/1000 != c.cardSeconds || spec.Limits.Wall != c.hours*hour {
			t.Errorf("%+v: got %d tasks of %d ms on a card, and %+v", c, divideUp(c.requests, size), m.Takes(card), spec.Limits)
		}
		if !m.OnCard(card) || m.TooSlow(protocol.Hardware{MatrixSpeed: 45}) {
			t.Errorf("%+v: %+v rules out the card, or a core of half the usual speed", c, m)
		}
	}
}

func TestTasksThatThisMachineMustRunStaySmall(t *testing.T) {
	needs := modelNeeds{TokenWork: 5e8, Requests: 1, Tokens: 384, start: 62e9}
	limits := task.Limits{Work: task.MaxWork, Wall: task.MaxDeadline / 2, Output: mostOutput}
	for _, file := range []JobFile{{Tried: true}, {Reduce: &ReduceFile{}}, {Proof: &ProofFile{}}, {Compare: &CompareFile{}}} {
		pl := &planner{JobFile: file, needs: &needs}
		if size := pl.modelCost().size(1_000_000, limits); size != 26 { // instead of 1,407
			t.Errorf("%+v: a task has %d requests", file, size)
		}
	}
}
