package coordinatortest_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// submitModel submits four tasks, which each need 4 GiB of tensors, or 3 on a card, and may stay out for two days.
func submitModel(t *testing.T, c *coordinatortest.Cluster, work uint64) task.JobID {
	t.Helper()
	module, err := os.ReadFile("../../internal/sandbox/testdata/tensors.wasm")
	if err != nil {
		t.Fatal(err)
	}
	s := spec(t, 4, 1)
	s.Program = task.Sum(module)
	s.Meter = task.MeterTensors
	s.Forecast = task.Forecast{Work: work, Packed: 1 << 30}
	s.Limits = task.Limits{Work: 1e14, Memory: 64 << 20, Output: 1 << 20, Tensors: 4 << 30, Wall: 24 * 3_600_000, Deadline: 48 * 3_600_000}
	return c.NewPublisher(1, module).Submit(s)
}

// The boaster gets all tasks, which take a core 28 s each, and keeps them.
func TestACardThatOnlyBoastsStarvesNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		id := submitModel(t, c, 1e11)
		boaster, cpu := c.NewHost(1, nil), c.NewHost(2, honest)
		boaster.Hardware = protocol.Hardware{MatrixSpeed: 1 << 31, CardSpeed: 1 << 31, CardMemory: 1 << 40}
		cpu.Hardware.MatrixSpeed = 85
		cpu.Facts.Memory = 8 << 30
		most := 0
		for range 150 {
			boaster.Contact(4)
			cpu.Contact(4)
			most = max(most, boaster.Holds())
			time.Sleep(2 * time.Second)
		}
		if state := c.Job(id).State; most != 4 || state != "done" {
			t.Errorf("the boaster had %d tasks, and after five minutes the job is %s", most, state)
		}
	})
}

// A CPU takes all tasks, and would need an hour for each. Then a card joins, on a machine with too little memory.
func TestAnIdleCardRelievesCPUsOfTheLastTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		id := submitModel(t, c, 12e12)
		cpu, idle := c.NewHost(1, nil), c.NewHost(2, nil)
		for _, h := range []*coordinatortest.Host{cpu, idle} {
			h.Facts.Memory = 8 << 30
			h.Hardware.MatrixSpeed = 85
		}
		for range 30 {
			cpu.Contact(4)
			idle.Contact(4)
			time.Sleep(2 * time.Second)
		}
		if cpu.Holds() != 4 {
			t.Fatalf("without a card, the CPU has %d tasks, want all 4", cpu.Holds())
		}

		card := c.NewHost(3, honest)
		card.Facts.Memory = 1 << 30
		card.Hardware = protocol.Hardware{MatrixSpeed: 85, CardSpeed: 144_000, CardMemory: 8 << 30}
		for range 20 {
			cpu.Contact(0)
			idle.Contact(4)
			card.Contact(2)
			time.Sleep(2 * time.Second)
		}
		if state := c.Job(id).State; state != "done" || len(card.Acked) != 4 || idle.Holds() != 0 {
			t.Errorf("the job is %s; the card has computed %d tasks, and the idle CPU holds %d", state, len(card.Acked), idle.Holds())
		}

		card.Hardware.CardMemory = 1 << 63
		e, _ := card.Prepare(1)
		if r := card.Send(e); r.Error == nil || !strings.Contains(r.Error.Error(), "a card cannot have") {
			t.Errorf("an impossible card got %+v", r)
		}
	})
}
