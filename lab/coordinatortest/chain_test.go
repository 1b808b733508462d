package coordinatortest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// chained prints a number that depends on all that it reads. Its first argument may ask for something else.
func chained(k *task.Task) (task.Exit, map[string]string) {
	read := fmt.Sprint(k.Args)
	for _, in := range k.Inputs {
		read += in.Path + in.Digest.String()
	}
	sum := task.Sum([]byte(read))
	outputs := map[string]string{task.OutputStdout: fmt.Sprintf("first line\n{\"loss\": %d}\n", sum[0]), task.OutputDir + "model": sum.String()}
	switch k.Args[0] {
	case "fail 2", "fail":
		return task.Exit(k.Index%2) ^ 1, outputs
	case "silent 2", "silent":
		return 0, nil
	case "enough 2":
		outputs[task.OutputDir+task.EnoughFile] = ""
	case "files":
		for i := range 700 {
			outputs[fmt.Sprint(task.OutputDir, i)] = ""
		}
	}
	return 0, outputs
}

// step has three tasks, and a reduction where that has an argument.
func step(t *testing.T, name, argument, reduction string, rounds uint32, after ...string) task.Step {
	s := task.Step{Name: name, Job: *spec(t, 3, 2), Rounds: rounds}
	s.Job.Name, s.Job.Args = name, []string{argument, "{from}"}
	if reduction != "" {
		s.Job.Reduce = &task.Reduce{Program: s.Job.Program, Meter: s.Job.Meter, Args: []string{reduction}, FanIn: 4, Limits: s.Job.Limits}
	}
	for _, name := range after {
		s.After = append(s.After, task.Link{Name: name})
	}
	return s
}

// chainFleet is a cluster with a publisher and three honest hosts.
func chainFleet(t *testing.T, nodes int) (*coordinatortest.Cluster, *coordinatortest.Publisher, []*coordinatortest.Host) {
	c := coordinatortest.New(t, nodes)
	return c, c.NewPublisher(1, program(t)), []*coordinatortest.Host{c.NewHost(1, chained), c.NewHost(2, chained), c.NewHost(3, chained)}
}

func TestAChainHasOneRootWhoeverComputesAndWhateverDies(t *testing.T) {
	var roots []task.Digest
	for _, troubled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, p, hosts := chainFleet(t, 3)
			defer c.Stop()
			id := p.SubmitChain(step(t, "prepare", "a", "", 0), step(t, "train", "round {round}", "sum", 4, "prepare"), step(t, "plot", "c", "", 0, "train"))
			var v protocol.JobView
			if troubled {
				v = workWithoutLeaders(t, c, id, append(hosts, c.NewHost(9, liar)), 3)
			} else {
				v = work(t, c, id, hosts, nil)
			}
			if v.State != "done" || v.Chain.Rounds != 6 || !strings.HasPrefix(v.Chain.Steps[1].Rounds[3].Printed, `{"loss": `) {
				t.Fatalf("it ended as %+v with %+v", v, v.Chain)
			}
			roots = append(roots, v.ResultRoot)
			c.Check()

			third := v.Chain.Steps[1].Rounds[2].Job
			job, err := protocol.DecodeSpec(c.Get(protocol.SpecPath(third)))
			if err != nil || job.Args[0] != "round 3" || len(job.Results) != 8 || job.Results[0].Path != "results/prepare/0000000000/out/model" || job.Results[7].Path != "results/previous/stdout" {
				t.Fatalf("round 3 is %+v, %v", job, err)
			}
			if b := c.Get(protocol.PathBlobs + job.Results[7].Blob.String()); protocol.LastLine(b) != v.Chain.Steps[1].Rounds[1].Printed {
				t.Errorf("volunteers read of round 2: %q", b)
			}
			var listed []protocol.JobView
			if c.GetJSON(protocol.PathJobs, &listed); len(listed) != 1 || listed[0].Job != id || *c.Job(third).PartOf != (protocol.ChainPlace{Chain: id, Step: "train", Round: 3}) {
				t.Errorf("the list of jobs is %+v, and round 3 is part of %+v", listed, c.Job(third).PartOf)
			}
			for path, want := range map[string]string{"/jobs/" + id.String(): "<svg", "/jobs": "6 jobs in ", protocol.JobPath(id) + "/table.csv": "round,loss"} {
				if b := c.Get(path); !strings.Contains(string(b), want) {
					t.Errorf("%s lacks %q:\n%s", path, want, b)
				}
			}
		})
	}
	if len(roots) != 2 || roots[0] != roots[1] || roots[0].IsZero() {
		t.Errorf("the roots are %v", roots)
	}
}

func TestOnlyWhatChangedIsComputedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, hosts := chainFleet(t, 1)
		defer c.Stop()
		for _, run := range []struct {
			middle string
			rounds uint32
			reused string // by job: y for yes
		}{{"b", 2, "----"}, {"b", 2, "yyyy"}, {"changed", 2, "y---"}, {"b", 3, "yyy--"}} {
			id := p.SubmitChain(step(t, "prepare", "a", "", 0), step(t, "train", run.middle, "sum", run.rounds, "prepare"), step(t, "plot", "c", "", 0, "train"))
			v, reused := work(t, c, id, hosts, nil), ""
			for _, s := range v.Chain.Steps {
				for _, r := range s.Rounds {
					reused += map[bool]string{true: "y", false: "-"}[r.Reused]
				}
			}
			if v.State != "done" || reused != run.reused {
				t.Errorf("%+v: it is %s, and reused %s", run, v.State, reused)
			}
		}
		c.Check()
	})
}

func TestChainsThatCannotGoOnSaySoAndComputeNoMore(t *testing.T) {
	untilEnough, partial := step(t, "a", "x", "sum", 3), step(t, "b", "x", "", 0, "a")
	untilEnough.UntilEnough, partial.Partial = true, true
	next := step(t, "b", "x", "", 0, "a")
	for name, story := range map[string]struct {
		steps  []task.Step
		state  string
		says   string
		levels int // that were opened, in all jobs
	}{
		"a task of a round fails":     {[]task.Step{step(t, "a", "fail {round}", "sum", 1000), next}, "stopped", "Round 2 of a has tasks that failed", 3},
		"a reduction fails":           {[]task.Step{step(t, "a", "x", "fail {round}", 1000), next}, "stopped", "Round 2 of a has tasks that failed", 4},
		"a reduction prints nothing":  {[]task.Step{step(t, "a", "x", "silent {round}", 1000), next}, "stopped", "Round 2 of a printed nothing", 4},
		"it never says enough":        {[]task.Step{untilEnough, next}, "stopped", "Round 3 of a was the last", 6},
		"it says enough":              {[]task.Step{step(t, "a", "x", "enough {round}", 1000), next}, "done", "", 5},
		"an input failed in part":     {[]task.Step{step(t, "a", "fail", "", 0), next}, "stopped", "b depends on a, which has tasks that failed", 1},
		"that is allowed":             {[]task.Step{step(t, "a", "fail", "", 0), partial}, "done", "", 2},
		"an input is empty":           {[]task.Step{step(t, "a", "silent", "", 0), next}, "stopped", "b depends on a, which printed nothing", 1},
		"an input has too many files": {[]task.Step{step(t, "a", "files", "", 0), next}, "stopped", "files, but the limit is 2048", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, p, hosts := chainFleet(t, 1)
			defer c.Stop()
			v, levels := work(t, c, p.SubmitChain(story.steps...), hosts, nil), 0
			for _, s := range v.Chain.Steps {
				for _, r := range s.Rounds {
					levels += len(c.Job(r.Job).Levels)
				}
			}
			if v.State != story.state || !strings.Contains(v.WaitsFor, story.says) || (v.Helps == "") != (story.says == "") || levels != story.levels {
				t.Errorf("%s: it is %s after %d levels: %s %s", name, v.State, levels, v.WaitsFor, v.Helps)
			}
			c.Check()
		})
	}
}

func TestCancellingEndsAllRoundsAndWhatComesAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, hosts := chainFleet(t, 1)
		defer c.Stop()
		long := step(t, "long", "x", "sum", 1000)
		id, later := p.SubmitChain(long), step(t, "later", "y", "", 0)
		later.After = []task.Link{{Name: "model", Job: id}}
		waiting := p.SubmitChain(later)
		if v := c.Job(waiting); !strings.Contains(v.WaitsFor, "later begins when model") {
			t.Errorf("it waits for: %s", v.WaitsFor)
		}
		cancelled := work(t, c, id, hosts, func(int) {
			if c.Job(id).Chain.Rounds >= 2 {
				p.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
			}
		})
		time.Sleep(time.Second)
		if v := c.Job(waiting); cancelled.State != "cancelled" || v.State != "stopped" || !strings.Contains(v.WaitsFor, "model, which was cancelled") {
			t.Errorf("the chain is %s, and what comes after it %s: %s", cancelled.State, v.State, v.WaitsFor)
		}
		var overview protocol.OverviewView
		if c.GetJSON(protocol.PathOverview, &overview); len(overview.Running) > 0 || overview.Jobs != (protocol.JobCounts{Cancelled: 2}) {
			t.Errorf("afterwards there is %+v, and these run: %+v", overview.Jobs, overview.Running)
		}
		long.Rounds = 5
		if v := work(t, c, p.SubmitChain(long), hosts, nil); v.State != "done" || v.Chain.Reused != cancelled.Chain.Rounds {
			t.Errorf("submitted again it is %s, with %d of the %d finished rounds", v.State, v.Chain.Reused, cancelled.Chain.Rounds)
		}
		c.Check()
	})
}

// needs notes the blobs that a backup takes.
type needs struct {
	inventory.Library
	blobs []task.Digest
}

func (n *needs) Take(_ context.Context, needed []inventory.Needed) error {
	for _, blob := range needed {
		n.blobs = append(n.blobs, blob.Digest)
	}
	return nil
}

func TestInputsOfStepsThatWaitAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, _ := chainFleet(t, 1)
		defer c.Stop()
		data, later := []byte("needed in some days"), step(t, "later", "y", "", 0, "first")
		if err := p.Upload(protocol.PathBlobs, data); err != nil {
			t.Fatal(err)
		}
		later.Job.Inputs = []task.Input{{Path: "data", Blob: task.Sum(data), Size: int64(len(data))}}
		id := p.SubmitChain(step(t, "first", "x", "", 0), later)
		var backedUp needs
		c.Leader().State(func(s *state.State) {
			if err := inventory.Walk(t.Context(), s, &backedUp); err != nil || !slices.Contains(backedUp.blobs, task.Sum(data)) {
				t.Errorf("a backup lacks the input: %v", err)
			}
		})
		for _, want := range []int{1, 0} {
			for range 3 {
				c.Skip(25 * time.Hour)
				c.CollectBlobs()
			}
			if copies, _ := c.Copies(task.Sum(data)); copies != want {
				t.Errorf("while the chain is %s there are %d copies of its input", c.Job(id).State, copies)
			}
			p.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
		}
	})
}

// A referee refutes a released result when the chain has gone on.
func TestACorrectionMarksWhatFollowed(t *testing.T) {
	needsLong(t)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		sweep := step(t, "sweep", "sleep", "sum", 0)
		sweep.Job.Split.Range.To, sweep.Job.Reduce.FanIn = 100, 4096
		sweep.Job.Check = task.Check{Replicate: 1, MaxAttempts: 20}
		var hosts []*coordinatortest.Host
		const lie = 7 // the task of the sweep
		truth := ""
		for i := range 9 {
			hosts = append(hosts, c.NewHost(10+i, func(k *task.Task) (task.Exit, map[string]string) {
				printed := fmt.Sprint(k.Args, sumOf(k.Inputs))
				if truth == "" && slices.Equal(k.Args, []string{"sleep", fmt.Sprint(lie)}) {
					truth = printed
					printed = "trust me"
				}
				return 0, map[string]string{task.OutputStdout: printed}
			}))
		}
		call := func(until func() bool) {
			t.Helper()
			for n := 0; !until(); n++ {
				for _, h := range hosts {
					h.Contact(64)
				}
				if time.Sleep(100 * time.Millisecond); n == 400 {
					t.Fatal("it took too long")
				}
			}
		}
		finish := func(id task.JobID) protocol.JobView {
			call(func() bool { return c.Job(id).State != "running" })
			return c.Job(id)
		}
		steps := []task.Step{sweep, step(t, "train", "x", "sum", 2, "sweep"), step(t, "apart", "y", "", 0)}
		first := finish(p.SubmitChain(steps...))
		endless := step(t, "endless", "z", "", 1000)
		endless.After = []task.Link{{Name: "train", Job: first.Chain.Steps[1].Rounds[1].Job}}
		running := p.SubmitChain(endless)

		swept := first.Chain.Steps[0].Rounds[0].Job
		p.Refute(swept, lie, truth)
		call(func() bool {
			p.ConfirmCorrections(swept)
			return c.Job(swept).Errata == 2 // of the task, and of the reduction
		})
		if v := finish(running); v.State != "stopped" || !strings.Contains(v.WaitsFor, "corrected") {
			t.Errorf("what still ran is %s: %s", v.State, v.WaitsFor)
		}
		if v := c.Job(first.Job); v.Errata == 0 || v.Chain.Marked != 2 || !v.Chain.Steps[1].Rounds[1].Marked {
			t.Errorf("%d errata have marked %d jobs, want both rounds", v.Errata, v.Chain.Marked)
		}
		again := finish(p.SubmitChain(steps...))
		if again.State != "done" || again.Chain.Reused != 1 || again.Chain.Marked != 0 || again.ResultRoot == first.ResultRoot {
			t.Errorf("submitted again it is %s with %+v, want the sweep and the rounds computed anew", again.State, again.Chain)
		}
		c.Check()
	})
}

func TestAChainStopsWhenItsPublisherMayNoLongerPublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, hosts := chainFleet(t, 1)
		defer c.Stop()
		id := p.SubmitChain(step(t, "long", "x", "", 1000))
		c.Operator().Do(protocol.PurposeSetPublishers, protocol.SetPublishers{})
		if v := work(t, c, id, hosts, nil); v.State != "stopped" || v.Chain.Rounds > 1 || !strings.Contains(v.Helps, "may still submit jobs") {
			t.Errorf("it is %s after %d rounds: %s", v.State, v.Chain.Rounds, v.Helps)
		}
	})
}

// Where one host's word decides, an error may be a lie. It must not stop the chain each time that it is submitted.
func TestAnErrorThatNobodyConfirmedIsComputedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, hosts := chainFleet(t, 1)
		defer c.Stop()
		unchecked := step(t, "a", "x", "", 1)
		unchecked.Job.Check.Replicate = 1
		failing := []*coordinatortest.Host{c.NewHost(9, func(*task.Task) (task.Exit, map[string]string) { return 1, nil })}
		if first, again := work(t, c, p.SubmitChain(unchecked), failing, nil), work(t, c, p.SubmitChain(unchecked), hosts, nil); first.State != "stopped" || again.State != "done" {
			t.Errorf("it is %s, and then %s", first.State, again.State)
		}
	})
}
