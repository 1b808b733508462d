package coordinatortest_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/batch/sharedcache"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// timedSandbox is a slowSandbox that reports when its program starts.
type timedSandbox struct{ slowSandbox }

func (s timedSandbox) Run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error) {
	onProgress(sandbox.Progress{})
	return s.slowSandbox.Run(ctx, q, onProgress)
}

// backfill is a site that runs batch clients for a job of ten-second tasks, each of which has only one attempt.
type backfill struct {
	*coordinatortest.Cluster
	t       *testing.T
	home    string
	job     task.JobID
	machine plan.Machine
	observe func(e client.Event, preempt func())
}

func withBackfill(t *testing.T, tasks int64, story func(t *testing.T, b *backfill)) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		s := spec(t, tasks, 1)
		s.Limits.Wall, s.Limits.Deadline, s.Check.MaxAttempts = 3_600_000, 7_200_000, 1
		story(t, &backfill{Cluster: c, t: t, home: t.TempDir(), job: c.NewPublisher(1, program(t)).Submit(s), machine: plan.Machine{Cores: 1}})
		c.Check()
	})
}

// allocate runs a batch client to its end.
func (b *backfill) allocate(length time.Duration) (outcome client.Outcome) {
	b.t.Helper()
	ctx, preempt := context.WithTimeout(b.t.Context(), length)
	defer preempt()
	log := slog.New(slog.DiscardHandler)
	cache := sharedcache.New(b.home, 1<<20, log)
	defer cache.Close()
	agent, err := client.Open(client.Config{
		Dir: b.t.TempDir(), AccountKey: filepath.Join(b.home, "account.key"), URLs: b.URLs(), PlainHTTP: true, Transport: b.Client().Transport,
		Rules: plan.Rules{Cores: b.machine.Cores, Memory: 1 << 30, Projects: plan.Projects{AllowAll: true}}, Sense: func() plan.Machine { return b.machine },
		Sandbox: timedSandbox{}, Random: rand.New(rand.NewPCG(1, 2)), Logger: log, Shared: cache, Node: "node1",
		Batch: &client.Batch{Until: time.Now().Add(length), Ended: func(o client.Outcome) { outcome = o }},
		Observe: func(e client.Event) {
			if b.observe != nil {
				b.observe(e, preempt)
			}
		},
	})
	if err != nil {
		b.t.Fatal(err)
	}
	if err := errors.Join(agent.Run(ctx), agent.Close()); err != nil {
		b.t.Fatal(err)
	}
	return outcome
}

// expect runs an allocation, which must leave nothing behind.
func (b *backfill) expect(length time.Duration, delivered uint64, returned int) client.Outcome {
	b.t.Helper()
	o := b.allocate(length)
	if o.Computed != delivered || o.Acknowledged != delivered || o.Returned != returned || o.Enrolled != o.SignedOff {
		b.t.Errorf("got %+v, want %d results and %d returned tasks", o, delivered, returned)
	}
	b.expectFleet(0, 0)
	return o
}

func (b *backfill) expectFleet(hosts, attempts int) {
	b.t.Helper()
	time.Sleep(2 * time.Second) // views are cached
	var overview protocol.OverviewView
	b.GetJSON(protocol.PathOverview, &overview)
	open := 0
	b.Leader().Node.View(func(s *state.State) { open = s.StageOpen(1) })
	if fleet := overview.Fleet; fleet.Machines != hosts || fleet.Active != hosts || open != attempts {
		b.t.Errorf("got %+v and %d open attempts, want %d hosts and %d attempts", fleet, open, hosts, attempts)
	}
}

func TestBatchHostsGetOnlyTasksThatFit(t *testing.T) {
	withBackfill(t, 4, func(t *testing.T, b *backfill) {
		b.expect(6*time.Second, 0, 1) // nobody knows yet how long a task takes
		b.expect(6*time.Second, 0, 0)
		if why := b.Job(b.job).WaitsFor; !strings.Contains(why, "had less time left") {
			t.Errorf("the job's status says %q", why)
		}
		b.expect(12*time.Second, 1, 0)
		b.expect(9*time.Second, 0, 0)
		b.expect(27*time.Second, 2, 0)
		b.expect(12*time.Second, 1, 0)
		if got := b.Job(b.job); got.State != "done" {
			t.Errorf("the job is %s: %s", got.State, got.WaitsFor)
		}
		b.Leader().Node.View(func(s *state.State) {
			first, last := s.Host(1), s.Host(6)
			if gave, _ := s.Registry.ContributionOf(first.Account); gave != (state.Contribution{Valid: 4, Credit: 28}) {
				t.Errorf("the site's contribution is %+v", gave)
			}
			if first.Facts.Machine == 0 || first.Facts.Machine != last.Facts.Machine {
				t.Errorf("one node appears as the machines %x and %x", first.Facts.Machine, last.Facts.Machine)
			}
		})
	})
}

func TestBatchHostCanBePreemptedAtAnyMoment(t *testing.T) {
	withBackfill(t, 1, func(t *testing.T, b *backfill) {
		for _, c := range []struct {
			at        client.EventKind
			delivered uint64
			returned  int
		}{{client.EventSession, 0, 0}, {client.EventEnrolled, 0, 0}, {client.EventAccepted, 0, 1}, {client.EventStarted, 0, 1}, {client.EventComputed, 1, 0}} {
			b.observe = func(e client.Event, preempt func()) {
				if e.Kind == c.at {
					preempt()
				}
			}
			b.expect(time.Minute, c.delivered, c.returned)
		}
	})
}

func TestTasksAreNotLeftToAnEndedBatchHost(t *testing.T) {
	withBackfill(t, 3, func(t *testing.T, b *backfill) {
		b.machine.Cores = 3
		b.expect(time.Second, 0, 3)
		b.expect(12*time.Second, 3, 0)
	})
}

func TestBatchHostGivesUpOnADeadCluster(t *testing.T) {
	withBackfill(t, 1, func(t *testing.T, b *backfill) {
		began := time.Now()
		killed := make(chan struct{})
		time.AfterFunc(5*time.Second, func() {
			defer close(killed)
			b.Kill(b.Nodes[0])
		})
		if o := b.allocate(15 * time.Second); o.Undelivered != 1 || o.SignedOff || time.Since(began) > 35*time.Second {
			t.Errorf("got %+v after %v", o, time.Since(began))
		}
		<-killed
		b.Start(b.Nodes[0])
		time.Sleep(time.Minute)
		b.expectFleet(0, 0)
	})
}

func TestBatchHostBudgetsForSandboxProcesses(t *testing.T) {
	withBackfill(t, 4, func(t *testing.T, b *backfill) {
		b.machine = plan.Machine{Cores: 4, Memory: 160 << 20} // the programs alone need 16 MiB each
		b.expect(15*time.Second, 2, 2)
	})
}

func TestBatchHostRepairsTheSharedCache(t *testing.T) {
	withBackfill(t, 4, func(t *testing.T, b *backfill) {
		size := int64(len(program(t)))
		for _, damaged := range [][]byte{nil, make([]byte, size), bytes.Repeat(program(t), 2)} {
			if err := os.WriteFile(filepath.Join(b.home, task.Sum(program(t)).String()+".blob"), damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if o := b.expect(12*time.Second, 1, 0); o.Downloaded != size || o.Shared != 0 {
				t.Errorf("with %d damaged bytes, got %+v", len(damaged), o)
			}
		}
		if o := b.expect(12*time.Second, 1, 0); o.Downloaded != 0 || o.Shared != size {
			t.Errorf("after the repair, got %+v", o)
		}
	})
}

func TestSilentBatchHostIsRetiredAndMayReturn(t *testing.T) {
	withBackfill(t, 2, func(t *testing.T, b *backfill) {
		killed, suspended := b.NewHost(1, honest), b.NewHost(2, honest)
		killed.Facts.Batch, suspended.Facts.Batch = true, true
		request, _ := killed.Prepare(1)
		killed.Send(request)
		suspended.Contact(1)
		b.expectFleet(2, 2)
		time.Sleep(40 * time.Second)
		b.expectFleet(0, 0)
		b.Check()

		suspended.Contact(0)
		suspended.Contact(1)
		b.expectFleet(1, 1)
		suspended.Contact(0)
		b.WaitFor("the job", func() bool { return b.Job(b.job).State == "done" })
		if len(suspended.Acked) != 2 {
			t.Errorf("%d results of the suspended host count, want 2", len(suspended.Acked))
		}

		// The session lasts for as long as a replay could open it again.
		for _, forgotten := range []bool{false, true} {
			b.Skip(61 * time.Minute)
			if _, err := b.Leader().Node.Propose(t.Context(), &state.ForgetSessions{}); err != nil {
				t.Fatal(err)
			}
			if no := killed.Send(request).Error; (no != nil && no.Code == protocol.CodeSession) != forgotten {
				t.Errorf("replaying a request gives %v; the session should be forgotten: %t", no, forgotten)
			}
		}
		time.Sleep(10 * time.Second)
		b.expectFleet(0, 0) // even though the other host was no longer online when the leader looked
	})
}

// Later allocations stand in for the qualified hosts of their accounts.
func TestSpotChecksOutliveBatchHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		allocations := func(first, count int) (hosts []*coordinatortest.Host) {
			for n := first; n < first+count; n++ {
				h := c.NewHostOf(c.NewParty(3000+n%2), n, honest)
				h.Facts.Batch = true
				hosts = append(hosts, h)
			}
			return hosts
		}
		p := c.NewPublisher(1, program(t))
		submit := func(tasks int64) task.JobID {
			s := spec(t, tasks, 1)
			s.Check.Bound = 1_000_000
			return p.Submit(s)
		}
		finish := func(job task.JobID, hosts []*coordinatortest.Host) {
			t.Helper()
			for round := 0; c.Job(job).State != "done"; round++ {
				if round == 40 {
					t.Fatalf("the job is stuck: %s", c.Job(job).WaitsFor)
				}
				for _, h := range hosts {
					h.Contact(8)
				}
				time.Sleep(5 * time.Second)
			}
		}
		veterans := allocations(0, 24)
		finish(submit(600), veterans)
		job := submit(4)
		veterans[0].Contact(4)
		for _, h := range veterans {
			h.Contact(0)
			h.Do(protocol.PurposeExchange, protocol.Exchange{Facts: h.Facts, Closing: true})
		}
		finish(job, allocations(100, 70))
		c.Check()
	})
}
