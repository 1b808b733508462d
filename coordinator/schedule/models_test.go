package schedule

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var (
	usualCore = protocol.Hardware{MatrixSpeed: 85}
	smallCard = protocol.Hardware{MatrixSpeed: 85, CardSpeed: 144_000, CardMemory: 7460e6} // of 8 GiB
)

// runModel adds a job for 8 billion weights in Q4_K_M, whose tasks take three minutes on a card and 21 hours on a core.
func (c *crowd) runModel(project task.ProjectID, weights byte) *crowdJob {
	spec := task.JobSpec{
		Meter: task.MeterTensors, Forecast: task.Forecast{Work: 2.7e14, Packed: 2580e6},
		Limits: task.Limits{Memory: 512 << 20, Tensors: 9650e6, Work: task.MaxWork, Wall: 85 * 3_600_000, Deadline: 170 * 3_600_000},
	}
	needs := protocol.NeedsOf(&spec, 0)
	j := c.run(project, 1000, nil)
	j.Meter, j.Memory = needs.Meter, needs.Memory
	j.Wall = spec.Limits.Wall
	j.Model = needs.Model
	j.Weights = task.Digest{weights}
	return j
}

func machine(id task.HostID, memory uint64, hardware protocol.Hardware) Host {
	return Host{ID: id, Account: task.AccountID(id), MayHold: 1000, AllowAll: true, TensorRoom: 1, Memory: memory, Hardware: hardware}
}

// asks returns the stage of the task that a host gets some milliseconds later, or 0.
func (c *crowd) asks(h Host, later task.Millis) (task.StageID, task.Reason) {
	c.now += later
	h.Now = c.now
	picks, why := For(c, c.o, h, 1, c.rnd.Uint64N)
	if len(picks) == 0 {
		return 0, why
	}
	return picks[0].Stage, why
}

func TestWhoGetsAModelsTasks(t *testing.T) {
	tinyCard := smallCard
	tinyCard.CardMemory = 5e9
	sharedCard := smallCard
	sharedCard.CardShared = true
	inAllocation := func(h Host) Host {
		h.Limit = &TimeLimit{Left: 3_600_000, Cores: 1, Measured: func(task.StageID) task.Millis { return 0 }, Skipped: func(task.StageID, task.Millis) {}}
		return h
	}
	for name, test := range map[string]struct {
		host Host
		want task.Reason
	}{
		"a card beside little memory":   {machine(1, 1<<30, smallCard), task.ReasonNone},
		"no memory for the program":     {machine(1, 256<<20, smallCard), task.ReasonMemory},
		"a card that is too small":      {machine(1, 1<<30, tinyCard), task.ReasonMemory},
		"a card without its own memory": {machine(1, 8<<30, sharedCard), task.ReasonMemory},
		"a CPU with a byte each weight": {machine(1, 12e9, usualCore), task.ReasonNone},
		"a CPU with the card's memory":  {machine(1, 8<<30, usualCore), task.ReasonMemory},
		"a slow CPU":                    {machine(1, 12e9, protocol.Hardware{MatrixSpeed: 30}), task.ReasonTime},
		"a card for an hour":            {inAllocation(machine(1, 1<<30, smallCard)), task.ReasonNone},
		"a CPU for an hour":             {inAllocation(machine(1, 12e9, usualCore)), task.ReasonTime},
	} {
		c := quiet()
		c.runModel(1, 1)
		c.asks(test.host, 1000)
		if _, why := c.asks(test.host, 3*headStart); why != test.want {
			t.Errorf("%s: the reason is %q, want %q", name, why, test.want)
		}
	}
}

func TestCardsAndHoldersHaveAHeadStartThatNobodyCanExtend(t *testing.T) {
	boaster := protocol.Hardware{MatrixSpeed: 1 << 31, CardSpeed: 1 << 31, CardMemory: 1 << 50}
	hosts := []Host{machine(1, 0, boaster), machine(2, 0, smallCard), machine(3, 0, usualCore), machine(4, 0, usualCore)}
	c := quiet()
	c.runModel(1, 7)
	c.o.weights[1] = task.Digest{7}
	c.o.weights[3] = task.Digest{7}
	for step := range hosts {
		c.now += headStart
		for k, h := range hosts[:min(step+2, len(hosts))] {
			if stage, why := c.asks(h, 0); (stage != 0) != (k <= step) {
				t.Errorf("at step %d, host %d got stage %d because %q", step, h.ID, stage, why)
			}
		}
	}
}

func TestCardsTakeModelsFirstAndKeepThem(t *testing.T) {
	c := quiet()
	c.run(1, 1000, nil)
	jobs := []*crowdJob{c.runModel(2, 1), c.runModel(3, 2)}
	for _, id := range []task.HostID{8, 9} { // others begin both jobs
		c.asks(machine(id, 0, smallCard), 1000)
		c.asks(machine(id, 0, smallCard), 3*headStart)
	}
	for k, j := range jobs {
		h := machine(task.HostID(k+1), 0, smallCard)
		c.o.weights[h.ID] = j.Weights
		for range maxLag / 2 {
			if stage, why := c.asks(h, 1000); stage != j.Stage {
				t.Fatalf("the card with the model of stage %d got stage %d because %q", j.Stage, stage, why)
			}
		}
	}
}

func TestHoldingAModelStarvesNoOtherJob(t *testing.T) {
	c := quiet()
	h := machine(1, 0, smallCard)
	c.runModel(1, 1)
	other := c.runModel(2, 2)
	others := 0
	for range 400 {
		if stage, _ := c.asks(h, 1000); stage == other.Stage {
			others++
		}
	}
	if others < 160 || others > 240 {
		t.Errorf("the second job had %d of 400 tasks, want about half", others)
	}
}

func TestABusyCardKeepsNoTaskFromTheCores(t *testing.T) {
	tinyCard := smallCard
	tinyCard.CardMemory = 5e9
	for hardware, want := range map[protocol.Hardware]task.Reason{smallCard: task.ReasonHostFull, tinyCard: task.ReasonNone} {
		c, h := quiet(), machine(1, 12e9, hardware)
		h.CardWant = new(uint16(0))
		c.runModel(1, 1)
		c.asks(h, 1000)
		if _, why := c.asks(h, 3*headStart); why != want {
			t.Errorf("with a card of %d bytes, the reason is %q, want %q", hardware.CardMemory, why, want)
		}
	}
}
