package coordinatortest_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

const intel, amd, hygon = "amd64-v4 GenuineIntel", "amd64-v3 AuthenticAMD", "amd64-v3 HygonGenuine"

const pinnedTasks = 40

// pinnedJob is a job with a pinned image and replicate 2.
type pinnedJob struct {
	c     *coordinatortest.Cluster
	p     *coordinatortest.Publisher
	spec  *task.JobSpec
	id    task.JobID
	hosts []*coordinatortest.Host
}

// submitPinned starts the job. Each input contains its own path.
func submitPinned(t *testing.T, c *coordinatortest.Cluster, inputs ...string) *pinnedJob {
	j := preparePinned(t, c, inputs...)
	j.id = j.p.Submit(j.spec)
	return j
}

// preparePinned uploads what the job needs, without submitting it.
func preparePinned(t *testing.T, c *coordinatortest.Cluster, inputs ...string) *pinnedJob {
	layer := imagetest.Tar(imagetest.File("a", "b"))
	m := imagetest.Manifest("amd64", layer)
	m.Version, m.Pinned = 2, true
	p, s := c.NewPublisher(1, m.Encode(), numeric.Program()), spec(t, pinnedTasks, 2)
	s.Program, s.Meter, s.Args, s.Image = task.Sum(m.Encode()), m.Meter(), []string{"true"}, m.Needs()
	if err := p.Upload(protocol.PathBlobs, layer); err != nil {
		t.Fatal(err)
	}
	for _, path := range inputs {
		if err := p.Upload(protocol.PathBlobs, []byte(path)); err != nil {
			t.Fatal(err)
		}
		s.Inputs = append(s.Inputs, task.Input{Path: path, Blob: task.Sum([]byte(path)), Size: int64(len(path))})
	}
	return &pinnedJob{c: c, p: p, spec: s}
}

// join adds a host whose tasks print a value in their second line.
func (j *pinnedJob) join(cpu, value string) *coordinatortest.Host {
	return j.joinWith(cpu, func(k *task.Task) (task.Exit, map[string]string) {
		return 0, map[string]string{"stdout": fmt.Sprintf("%d\n%s\n", k.Index, value)}
	})
}

func (j *pinnedJob) joinWith(cpu string, compute func(*task.Task) (task.Exit, map[string]string)) *coordinatortest.Host {
	h := j.c.NewHost(len(j.hosts)+1, compute)
	h.Facts.CPU, h.Native, h.ImageRoom = cpu, []string{j.p.Project}, 1<<30
	j.hosts = append(j.hosts, h)
	return h
}

// ownView returns the job as its publisher sees it.
func (j *pinnedJob) ownView() (v protocol.JobView) {
	time.Sleep(2 * time.Second) // until the census is fresh
	j.p.Read(protocol.JobPath(j.id), &v)
	return v
}

// verify fetches the results with their evidence, and verifies them offline.
func (j *pinnedJob) verify(t *testing.T) {
	t.Helper()
	j.c.WaitFor("the evidence", func() bool { return !j.c.Job(j.id).Levels[0].Evidence.IsZero() })
	dir := t.TempDir()
	if _, err := publisher.Fetch(t.Context(), fetched{j.c}, j.id, dir, publisher.FetchOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof}); err != nil {
		t.Error(err)
	}
	j.c.Check()
}

func TestPinnedImageIsCheckedAcrossMakers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := submitPinned(t, c)
		shows(t, c, protocol.PathCluster, http.StatusOK, "supports_image2")
		if r := j.join("amd64-v2", "x").Contact(4); len(r.Attempts) > 0 || r.Reason != task.ReasonPlatform {
			t.Errorf("a CPU of level 2 got %d tasks because %q", len(r.Attempts), r.Reason)
		}
		j.join(intel, "x")
		j.join(amd, "x")
		liar := j.join(amd, "lie")
		v := work(t, c, j.id, j.hosts, nil)
		if p := v.Progress; p.Accepted != pinnedTasks || p.Wrong == 0 || p.Wrong != uint64(len(liar.Acked)) || v.CPUDifference != nil {
			t.Errorf("after %d lies, the job has %+v and %+v", len(liar.Acked), p, v.CPUDifference)
		}
	})
}

func TestPinnedJobFallsBackToLikeMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		j := submitPinned(t, c)
		j.join(hygon, "z").Contact(1) // it is alone, so it gets nothing yet, and nothing after the fallback
		for k, cpu := range []string{intel, amd, intel, amd} {
			if k == 3 { // the task is held
				down := c.LeaderNode()
				c.Kill(down)
				c.Start(down)
				j.hosts[0].Contact(1)
			}
			h := j.join(cpu, cpu)
			h.Contact(1)
			h.Contact(0)
		}
		if d := j.ownView().CPUDifference; d == nil || d.Confirmed != 1 || !slices.Equal(d.Accepted, []string{intel}) || !slices.Equal(d.Others, []string{amd}) {
			t.Fatalf("the publisher is told %+v", d)
		}
		locate := func() {
			t.Helper()
			var d protocol.Disagreement
			j.p.Read(protocol.DisagreementPath(j.id), &d)
			if d.ByClass != 1 || d.Settled != 0 || d.Example.Line != 2 || !d.Example.Pinned {
				t.Errorf("got %+v at %+v", d, d.Example)
			}
		}
		locate()
		page := "/jobs/" + j.id.String()
		shows(t, c, protocol.JobPath(j.id), http.StatusOK, "!cpu_difference") // T3
		shows(t, c, page, http.StatusOK, "!depend on the CPU")

		p := work(t, c, j.id, j.hosts, nil).Progress
		if p.Accepted != pinnedTasks || p.Wrong != 0 || p.Returned != 2*pinnedTasks+2 {
			t.Errorf("only one task should have been computed by two classes: %+v", p)
		}
		j.verify(t)
		locate()
		shows(t, c, page, http.StatusOK, "Results depend on the CPU", intel, amd, "compare:")
	})
}

func TestLiarInARareClassIsSetApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := submitPinned(t, c)
		j.join(intel, "x").Contact(1)
		j.join(amd, "x")
		liar := j.join(hygon, "lie")
		liar.Contact(1)
		liar.Contact(0)
		for _, h := range j.hosts[:2] {
			h.Contact(1)
			h.Contact(0)
		}
		liar.Contact(2) // these tasks must not wait for its class
		time.Sleep(15 * time.Second)
		if r := liar.Contact(4); len(r.Attempts) > 0 || r.Reason != task.ReasonClass {
			t.Errorf("the liar got %d more tasks because %q", len(r.Attempts), r.Reason)
		}
		v := work(t, c, j.id, j.hosts, nil)
		if d := v.CPUDifference; v.Progress.Accepted != pinnedTasks || v.Progress.Wrong != 0 || d == nil || d.Confirmed != 0 || d.Unconfirmed != 3 {
			t.Errorf("the job has %+v and %+v", v.Progress, d)
		}
		j.verify(t)
	})
}

// The publisher hears of the tie after the first task, and both suggested remedies work.
func TestTwoAccountsOfDifferentMakersTie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j, texts, compare := submitPinned(t, c), map[task.Digest]string{}, task.Sum(numeric.Program())
		join := func(cpu string) *coordinatortest.Host { return j.joinWith(cpu, measurer(cpu, compare, texts, false)) }
		first, second := join(intel), join(amd)
		for _, h := range []*coordinatortest.Host{first, second, first} {
			h.Contact(1)
			h.Contact(0)
		}
		if d := j.ownView().CPUDifference; d == nil || len(d.Accepted) > 0 || !slices.Equal(d.Others, []string{amd, intel}) {
			t.Fatalf("the publisher is told %+v", d)
		}
		shows(t, c, protocol.JobPath(j.id), http.StatusOK, "!cpu_difference") // T3

		finish := func(id task.JobID) {
			t.Helper()
			if p := work(t, c, id, j.hosts, nil).Progress; p.Accepted != pinnedTasks || p.Wrong != 0 {
				t.Errorf("with %d accounts, the job has %+v", len(j.hosts), p)
			}
		}
		j.spec.Compare = &task.Compare{Program: compare, Meter: wasm.BaseMeter, Limits: j.spec.Limits}
		finish(j.p.Submit(j.spec))
		join(amd)
		finish(j.id)
		j.verify(t)
	})
}

func TestClassesStayTogetherIfNoneHasAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := preparePinned(t, c)
		j.spec.Check.Replicate = 5 // no class has the quorum of 3
		j.id = j.p.Submit(j.spec)
		j.join(intel, "x").Contact(1)
		j.join(intel, "x").Contact(1)
		j.join(amd, "y")
		j.join(amd, "y")
		j.join(hygon, "x")
		for _, h := range slices.Backward(j.hosts) {
			h.Contact(1)
			h.Contact(0)
		}
		shows(t, c, protocol.JobPath(j.id), http.StatusOK, "!same CPU class") // T3
		j.hosts[0].Contact(1)
		time.Sleep(3 * time.Minute)
		v := work(t, c, j.id, j.hosts, nil)
		if v.Progress.Accepted != pinnedTasks || v.Progress.Wrong != 0 || v.CPUDifference == nil {
			t.Errorf("the job has %+v and %+v", v.Progress, v.CPUDifference)
		}
	})
}

func TestClassesReuniteAfterVolunteersLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := submitPinned(t, c)
		j.join(hygon, "z").Contact(1)
		for _, cpu := range []string{intel, amd, intel, amd} {
			h := j.join(cpu, cpu)
			h.Contact(1)
			h.Contact(0)
		}
		remaining := []*coordinatortest.Host{j.hosts[0], j.join("amd64-v4 AuthenticAMD", "z")}
		for range 2 { // the other four may only be busy
			if r := remaining[1].Contact(1); len(r.Attempts) > 0 || r.Reason != task.ReasonClass {
				t.Fatalf("a class without a quorum got %d tasks because %q", len(r.Attempts), r.Reason)
			}
			time.Sleep(10 * time.Minute)
		}
		if p := work(t, c, j.id, remaining, nil).Progress; p.Accepted != pinnedTasks || p.Wrong != 0 {
			t.Errorf("the job has %+v", p)
		}
	})
}

func TestSpotChecksDoNotWaitForALoneClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := preparePinned(t, c)
		j.spec.Check.Replicate, j.spec.Check.Bound = 1, task.MaxBound
		j.id = j.p.Submit(j.spec)
		for _, cpu := range []string{amd, intel, intel} {
			j.join(cpu, "x")
		}
		if p := work(t, c, j.id, j.hosts, nil).Progress; p.Accepted != pinnedTasks {
			t.Errorf("the job has %+v", p)
		}
	})
}

func TestPinnedChainsReductionsAndReuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := preparePinned(t, c)
		for _, cpu := range []string{intel, amd, intel, amd} {
			j.joinWith(cpu, func(k *task.Task) (task.Exit, map[string]string) {
				exit, outputs := chained(k)
				if k.Level > 0 { // only the reduction depends on the CPU
					outputs[task.OutputDir+"cpu"] = cpu
				}
				return exit, outputs
			})
		}
		finish := func(id task.JobID) protocol.JobView {
			t.Helper()
			v := work(t, c, id, j.hosts, nil)
			if d := v.CPUDifference; v.State != "done" || d == nil || d.Confirmed == 0 || d.Level == 0 {
				t.Fatalf("it is %s with %+v", v.State, d)
			}
			return v
		}
		s := j.spec
		s.Args, s.Split.Range.To = []string{"run", "{from}"}, 4
		s.Reduce = &task.Reduce{Program: s.Program, Meter: s.Meter, Args: []string{"sum"}, FanIn: 2, Limits: s.Limits}
		for _, reused := range []int{0, 2} {
			if v := finish(j.p.SubmitChain(task.Step{Name: "train", Job: *s, Rounds: 2})); int(v.Chain.Reused) != reused {
				t.Errorf("%d rounds were reused, want %d", v.Chain.Reused, reused)
			}
		}

		s.Reuse = true
		sealed(t, c, finish(j.p.Submit(s)).Job)
		s.Split.Range.To = 6
		j.id = j.p.Submit(s)
		if v := finish(j.id); v.Reused != 4 || v.Progress.Wrong != 0 {
			t.Errorf("%d results were reused, and the job has %+v", v.Reused, v.Progress)
		}
		sealed(t, c, j.id)
		j.verify(t)

		// Spot checks stay within a class, so they must not wait for a third result from the other class.
		s.Reuse, s.Check.Replicate, s.Check.Bound = false, 1, task.MaxBound
		finish(j.p.Submit(s))
		c.Check()
	})
}
