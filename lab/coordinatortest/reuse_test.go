package coordinatortest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// reusing is a job of the numbers from ≤ n < to that takes over earlier results.
func reusing(t *testing.T, from, to int64) *task.JobSpec {
	s := spec(t, to, 2)
	s.Reuse, s.Split.Range.From = true, from
	return s
}

// seeded computes what follows from a task's arguments, inputs and seed. 13 fails, and 14 leaves a large output.
func seeded(k *task.Task) (task.Exit, map[string]string) {
	out := map[string]string{task.OutputStdout: fmt.Sprintln(k.Args, k.Inputs, k.Seed)}
	switch k.Args[0] {
	case "13":
		return 1, out
	case "14":
		out["out/large"] = strings.Repeat("large", 30_000)
	}
	return 0, out
}

func TestReusedResultsMakeAWholeJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		own, hosts := signed{fetched{c}, p.Party}, []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}
		first := work(t, c, p.Submit(reusing(t, 10, 30)), hosts, nil).Job
		sealed(t, c, first)

		wider := reusing(t, 0, 40)
		wider.Reduce = &task.Reduce{Program: wider.Program, Meter: wider.Meter, Args: []string{"all"}, FanIn: 40, Limits: wider.Limits}
		id := p.Submit(wider)
		restartLeader(c)
		c.WaitFor("the search", func() bool { return c.Job(id).Reused > 0 })
		c.CollectBlobs()
		outputsInBackup(t, c)
		if r := own.fetch(t, id); r.Provisional != 19 {
			t.Errorf("%d results before anybody computes, want 19", r.Provisional)
		}
		got := workWithoutLeaders(t, c, id, hosts, 4)
		want := work(t, c, c.NewPublisher(2, program(t)).Submit(wider), hosts, nil)
		if want.Reused != 0 || got.Reused != 19 || got.ResultRoot != want.ResultRoot || got.ReduceRoot != want.ReduceRoot {
			t.Errorf("with reuse the job is\n%+v\nand computed for somebody else\n%+v", got, want)
		}
		if bill := billOf(t, c, id); bill.Counted.Credit != 2*5*(21+1) {
			t.Errorf("the bill is %+v, want one for 21 tasks and the reduction", bill)
		}

		again := work(t, c, p.Submit(reusing(t, 14, 40)), nil, nil).Job // without any volunteer
		sealed(t, c, again)
		monthsLater(c)
		outputsInBackup(t, c)
		if r := own.fetch(t, again); r.TakenOver != 26 || r.Files != 27 {
			t.Errorf("the folder is %+v", r)
		}
		results := own.page(again, protocol.ResultsQuery{Limit: 26}).Results
		if a, b := *results[0].ReusedFrom, *results[25].ReusedFrom; a != (protocol.TaskName{Job: first, Task: 4}) || b != (protocol.TaskName{Job: id, Task: 39}) {
			t.Errorf("results are from %v and %v, want the tasks that were computed", a, b)
		}
	})
}

// Only the results that a spot check has confirmed are reused, and only by a job whose bound is no stricter.
func TestReuseWithABound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		hosts := []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}
		for _, job := range []struct{ to, perMille, reused int64 }{{40, 2, 0}, {60, 2, 20}, {60, 3, 40}, {60, 1, 0}} {
			s := reusing(t, 20, job.to)
			s.Check.Replicate, s.Check.Bound = 1, uint32(job.perMille*task.BoundScale/1000)
			v := work(t, c, p.Submit(s), hosts, nil)
			sealed(t, c, v.Job)
			if r := (signed{fetched{c}, p.Party}).fetch(t, v.Job); r.TakenOver > uint64(job.reused) || (r.TakenOver > 0) != (job.reused > 0) {
				t.Errorf("%+v: the folder is %+v", job, r)
			}
		}
		c.Check()
	})
}

// The search finds results across chunks, and stays only a little ahead of the volunteers.
func TestReuseInALargeJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		hosts := []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}
		for _, at := range []int64{2 * state.ChunkTasks, state.ReuseWindow, 5 * state.ReuseWindow} {
			work(t, c, p.Submit(reusing(t, at-2, at+2)), hosts, nil)
		}
		id := p.Submit(reusing(t, 0, task.MaxTasks))
		time.Sleep(5 * time.Second)
		if v := c.Job(id); v.Reused != 8 || len(hosts[0].Contact(4).Attempts) != 4 {
			t.Errorf("the job is %+v, want 8 results reused, and other tasks handed out", v)
		}
		c.Check()
	})
}
