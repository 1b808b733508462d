package coordinatortest_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/mirror"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

func forget(p *coordinatortest.Publisher, id task.JobID) {
	p.Do(protocol.PurposeForget, protocol.Forget{Job: id})
}

// withInput is a job whose task 14 leaves a large output, and that reads an input.
func withInput(t *testing.T, p *coordinatortest.Publisher, from, to int64, input []byte) *task.JobSpec {
	if err := p.Upload(protocol.PathBlobs, input); err != nil {
		t.Fatal(err)
	}
	s := reusing(t, from, to)
	s.Reuse, s.Inputs = false, []task.Input{{Path: "in", Blob: task.Sum(input), Size: int64(len(input))}}
	return s
}

func countBlobs(t *testing.T, stores ...storage.Blobs) (n int) {
	t.Helper()
	for _, s := range stores {
		if err := s.List(t.Context(), func(task.Digest, int64) error { n++; return nil }); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// What two jobs share stays until both are forgotten; then nothing is left, without anybody asking for a round.
func TestForgottenJobsLeaveTheDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p, q := c.NewPublisher(1, program(t)), c.NewPublisher(2, program(t))
		hosts, large := []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}, []byte(strings.Repeat("large", 30_000))
		s := withInput(t, p, 10, 20, []byte("an input"))
		s.Reduce = &task.Reduce{Program: s.Program, Meter: s.Meter, Args: []string{"all"}, FanIn: 40, Limits: s.Limits}
		first, second := work(t, c, p.Submit(s), hosts, nil), work(t, c, q.Submit(s), hosts, nil)
		_, sheaves := sealed(t, c, first.Job)
		sealed(t, c, second.Job)
		monthsLater(c)
		if got := c.Job(first.Job).Stored; got < uint64(len(large)) || got > uint64(len(large))+10_000 {
			t.Errorf("the job is said to hold %d bytes", got)
		}

		forget(p, first.Job)
		restartLeader(c)
		monthsLater(c)
		if copies, _ := c.Copies(sheaves[0]); copies != 0 {
			t.Errorf("the sheaf of the forgotten job is on %d nodes", copies)
		}
		wantCopies(t, c, "an output that another job has, too", large, 0, 3)
		wantCopies(t, c, "its program", program(t), 3, 0)
		signed{fetched{c}, q.Party}.fetch(t, second.Job)
		outputsInBackup(t, c)
		if v := c.Job(first.Job); !v.Forgotten() || v.Retention.By != p.Public() || v.ResultRoot != first.ResultRoot || v.Stored != 0 {
			t.Errorf("the forgotten job is %+v", v)
		}
		for _, path := range []string{
			protocol.ResultsPath(first.Job, 0, 0, 9), protocol.AttemptsPath(first.Job, 1, 0, 9), protocol.SheavesPath(first.Job, 0, 0, 9),
			protocol.OutputPath(first.Job, 0, 4, 0), protocol.ErrataPath(first.Job, 0, 9), protocol.JobPath(first.Job) + "/table.csv", "/jobs/" + first.Job.String(),
		} {
			if _, body := send(t, c, http.MethodGet, path, nil); !strings.Contains(body, "was forgotten on") {
				t.Errorf("%s: %.300s", path, body)
			}
		}

		forget(q, second.Job)
		time.Sleep(time.Minute)
		wantCopies(t, c, "the output of two forgotten jobs", large, 0, 0)
		for _, n := range c.Nodes {
			if public, _ := n.Stores(); countBlobs(t, public) != 0 {
				t.Errorf("node %s still has %d public blobs", n.Name, countBlobs(t, public))
			}
		}
		if n := outputsInBackup(t, c); n != 0 {
			t.Errorf("a backup has %d outputs", n)
		}
	})
}

// A job that took results over holds their origin until it has copies of its own. Afterwards none are taken from there.
func TestReusedResultsOutliveTheirOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		hosts := []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}
		origin := work(t, c, p.Submit(reusing(t, 14, 20)), hosts, nil).Job
		sealed(t, c, origin)
		later := p.Submit(reusing(t, 14, 24))
		c.WaitFor("the search", func() bool { return c.Job(later).Reused > 0 })
		forget(p, origin)
		monthsLater(c)
		if v := c.Job(origin); v.Forgotten() || v.Retention.NeededBy != later {
			t.Fatalf("while its results are needed the origin has %+v", v.Retention)
		}
		work(t, c, later, hosts, nil)
		c.WaitFor("the origin to be forgotten", func() bool { return c.Job(origin).Forgotten() })
		monthsLater(c)
		outputsInBackup(t, c)
		if r := (signed{fetched{c}, p.Party}).fetch(t, later); r.TakenOver != 6 {
			t.Errorf("the folder is %+v", r)
		}
		if v := work(t, c, p.Submit(reusing(t, 14, 24)), hosts, nil); v.Reused != 4 {
			t.Errorf("a third job took over %d results, want the 4 whose evidence is kept", v.Reused)
		}
	})
}

func TestChainsAreForgottenAsAWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, hosts := chainFleet(t, 1)
		defer c.Stop()
		shared := step(t, "shared", "x", "sum", 0)
		first := work(t, c, p.SubmitChain(shared, step(t, "own", "y", "sum", 0, "shared")), hosts, nil)
		second := work(t, c, p.SubmitChain(shared), hosts, nil)
		sharedJob, ownJob := first.Chain.Steps[0].Rounds[0].Job, first.Chain.Steps[1].Rounds[0].Job
		wantRefusal(t, p.Party, protocol.PurposeForget, protocol.Forget{Job: ownJob}, "is part of the chain")

		reading := step(t, "reading", "z", "", 0, "slow")
		reading.After = append(reading.After, task.Link{Name: "first", Job: first.Job})
		steps := []task.Step{step(t, "slow", "w", "sum", 0), reading}
		reader := p.SubmitChain(steps...)
		forget(p, first.Job)
		if r := c.Job(first.Job).Retention; r.Forgotten != 0 || r.NeededBy != reader {
			t.Fatalf("a chain that another comes after has %+v", r)
		}
		if v := work(t, c, reader, hosts, nil); v.State != "done" {
			t.Fatalf("the chain after it is %s: %s", v.State, v.WaitsFor)
		}
		c.WaitFor("the chain to be forgotten", func() bool { return c.Job(first.Job).Forgotten() })
		wantRefusal(t, p.Party, protocol.PurposeSubmitChain,
			protocol.SubmitChain{Project: p.Project, Chain: protocol.EncodeChain(&task.Chain{Name: "late", Steps: steps})}, "which has been deleted")
		monthsLater(c)
		outputsInBackup(t, c)
		signed{fetched{c}, p.Party}.fetch(t, sharedJob)
		if printed := c.Job(first.Job).Chain.Steps[1].Rounds[0].Printed; !c.Job(ownJob).Forgotten() || printed != "" {
			t.Errorf("its own round is kept, or what that printed: %q", printed)
		}

		forget(p, second.Job)
		if again := work(t, c, p.SubmitChain(shared), hosts, nil); !c.Job(sharedJob).Forgotten() || again.Chain.Reused != 0 || again.ResultRoot != second.ResultRoot {
			t.Errorf("submitted again, a forgotten chain is %+v", again)
		}
	})
}

// anyNode is a cluster as a mirror reads it.
type anyNode struct{ c *coordinatortest.Cluster }

func (a anyNode) Size(_ context.Context, blob task.Digest) (int64, error) {
	b, err := a.c.NewParty(1).TryRead(protocol.PathBlobs+blob.String(), 0)
	return int64(len(b)), err
}

func (a anyNode) Fetch(_ context.Context, blob task.Digest, offset, length int64, w io.Writer) error {
	b, err := a.c.NewParty(1).TryRead(protocol.PartPath(blob, offset, length), 0)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

func (a anyNode) GetSmallJSON(_ context.Context, path string, into any) error {
	b, err := a.c.NewParty(1).TryRead(path, 0)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, into)
}

// A job's own keep empties bucket and mirror. That the mirror asks every hour brings nothing back.
func TestForgottenJobsLeaveBucketAndMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, outputs := bucket(t)
		c := coordinatortest.NewInBucket(t, 3, &coordinator.Bucket{Public: public, Outputs: outputs})
		defer c.Stop()
		m, err := mirror.Open(mirror.Config{Dir: t.TempDir(), Space: mirror.MinSpace, Source: anyNode{c}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		p, input := c.NewPublisher(1, program(t)), []byte("an input")
		submit := protocol.Submit{Project: p.Project, Spec: protocol.EncodeSpec(withInput(t, p, 14, 16, input)), Keep: 10 * charter.Day}
		id := p.Do(protocol.PurposeSubmit, submit).Done.Job
		if r := c.Job(id).Retention; r.Keep != submit.Keep || r.Cause != protocol.ForgetKeep {
			t.Errorf("a running job has %+v", r)
		}
		work(t, c, id, []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}, nil)
		_, sheaves := sealed(t, c, id)
		for _, d := range []task.Digest{task.Sum(input), task.Sum(program(t)), sheaves[0]} {
			m.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, protocol.PathBlobs+d.String(), nil))
		}
		mirrored := func(days int) int64 {
			for range days {
				later(t, c, 26*time.Hour)
				time.Sleep(11 * time.Second) // in which the leader looks for jobs to forget
				if err := m.Prune(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			status, _ := m.Status()
			return status.Blobs
		}
		if n := mirrored(4); n != 3 || c.Job(id).Forgotten() {
			t.Errorf("after 4 days the mirror has %d blobs, want program, input and sheaf; the job has %+v", n, c.Job(id).Retention)
		}
		c.Skip(6 * 24 * time.Hour)
		n, aside := mirrored(4), 0
		for _, s := range []storage.Shared{public, outputs} {
			_ = s.ListAside(t.Context(), func(storage.Aside) error { aside++; return nil })
		}
		if left := countBlobs(t, public, outputs); n != 0 || left+aside != 0 {
			t.Errorf("the mirror has %d blobs, the bucket %d, and %d aside", n, left, aside)
		}
	})
}

func TestUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, input := c.NewPublisher(1, program(t)), make([]byte, 1000)
		hosts := []*coordinatortest.Host{c.NewHost(1, seeded), c.NewHost(2, seeded)}
		var jobs []protocol.JobView
		for range 3 {
			id := work(t, c, p.Submit(withInput(t, p, 14, 17, input)), hosts, nil).Job
			sealed(t, c, id)
			if jobs = append(jobs, c.Job(id)); len(jobs) == 2 {
				later(t, c, 32*24*time.Hour)
			}
		}
		forget(p, jobs[0].Job)
		var got []protocol.Usage
		c.Operator().Read(protocol.PathUsage, &got)
		work := billOf(t, c, jobs[0].Job).Counted.Credit
		if len(got) != 2 || got[0].Month >= got[1].Month {
			t.Fatalf("got %+v, want two months", got)
		}
		for i, want := range []protocol.Usage{
			{Jobs: 2, Work: 2 * work, Transfer: 2 * 6 * 1000, Disk: jobs[1].Stored + 1000},
			{Jobs: 1, Work: work, Transfer: 6 * 1000, Disk: jobs[2].Stored + 1000},
		} {
			if want.Month, want.Account, want.Name, want.Project = got[i].Month, p.Public(), got[i].Name, p.Project; got[i] != want {
				t.Errorf("got %+v, want %+v", got[i], want)
			}
		}
	})
}
