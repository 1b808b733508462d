package coordinatortest_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

func TestUnknownDigestsCauseNoFullAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := newBulkyJob(t, c, c.NewPublisher(1, program(t)), 1).finish(t, c)
		public, outputs := c.Nodes[0].Stores()
		s := blobs.New(public, outputs, func() (blobs.Peers, error) { return blobs.Peers{Voter: true}, nil }, slog.New(slog.DiscardHandler))
		defer s.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go s.Audit(ctx, c.Leader().Node, func() bool { return true }, 0)
		flood := func() {
			for i := range 2000 {
				s.In(blobs.Public).Open(ctx, task.Digest{byte(i), byte(i >> 8)})
			}
		}
		wantLosses := func(when string, n int) {
			t.Helper()
			time.Sleep(2500 * time.Millisecond)
			if len(s.Lost()) != n {
				t.Fatalf("%s: got %v, want %d losses", when, s.Lost(), n)
			}
		}
		wantLosses("at the start", 0)

		c.Nodes[0].TakeAway(task.Sum(j.output)) // a full audit would notice
		flood()
		wantLosses("after unknown digests", 0)
		flood()
		s.In(blobs.Outputs).Open(ctx, task.Sum(j.output))
		wantLosses("after a real miss behind them", 1)
		c.Nodes[0].PutBack(j.output)
		wantLosses("after the repair", 0)

		public.Delete(ctx, task.Sum(program(t)))
		s.In(blobs.Public).Open(ctx, task.Sum(program(t)))
		wantLosses("after a request for a missing program", 1)
	})
}

func TestALostPackSparesOnlyWhatItMayName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j, node := newBulkyJob(t, c, c.NewPublisher(1, program(t)), 1).finish(t, c), c.Nodes[0]
		var digest task.Digest
		c.Leader().State(func(s *state.State) { digest, _ = s.Work.PackOf(1, 0) })
		pack := node.TakeAway(digest)
		small, plausible, large := make([]byte, 64<<10), make([]byte, 1<<20), make([]byte, 2<<20)
		for _, unused := range [][]byte{small, plausible, large} {
			node.PutBack(unused)
		}
		if failures := reclaim(t, c, func() {}); len(failures) != 1 || !strings.Contains(failures[0], "operator repair") {
			t.Errorf("got %q, want the advice to repair", failures)
		}
		wantCopies(t, c, "the output that the pack names", j.output, 0, 1)
		wantCopies(t, c, "one that it may name", plausible, 0, 1)
		wantCopies(t, c, "one that would be inside it", small, 0, 0)
		wantCopies(t, c, "one over the job's limit", large, 0, 0)
		node.PutBack(pack)
		mustReclaim(t, c)
		wantCopies(t, c, "the output after the repair", j.output, 0, 1)
		wantCopies(t, c, "the unused one after the repair", plausible, 0, 0)
	})
}

func TestALostIndexHoldsUpNoHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, node := c.NewPublisher(1, program(t)), c.Nodes[0]
		text := bytes.Repeat([]byte("a line\n"), 4)
		var index []byte
		x := indexing.NewIndexer(1, 0, func(page []byte) error {
			d := task.Sum(page)
			index = append(index, d[:]...)
			return p.Upload(protocol.PathBlobs, page)
		})
		x.Write(text)
		x.Finish()
		p.Upload(protocol.PathBlobs, text) // Submit fails if these do
		p.Upload(protocol.PathBlobs, index)
		s := spec(t, 1, 1)
		s.Args = nil
		s.Split = task.Split{Kind: task.SplitLines, Lines: task.Lines{Path: "lines", Blob: task.Sum(text), Size: int64(len(text)), PerTask: 1, Tasks: 4, Index: task.Sum(index)}}
		damaged := p.Submit(s)
		silent := func(*task.Task) (task.Exit, map[string]string) { return 0, nil }
		reporter, repeater := c.NewHost(1, silent), c.NewHost(2, silent)
		reporter.Contact(1)
		request, _ := repeater.Prepare(1)
		repeater.Send(request)

		c.Kill(node) // which empties its caches
		public, _ := node.Stores()
		public.Delete(t.Context(), task.Sum(index))
		c.Start(node)
		if r := repeater.Finish(repeater.Send(request), nil); len(r.Attempts) != 0 {
			t.Errorf("a repeated request got %d tasks without an index", len(r.Attempts))
		}
		if r := reporter.Contact(0); !slices.Equal(r.Acks, []protocol.Ack{protocol.AckGone}) {
			t.Errorf("the report that cannot be checked got %v", r.Acks)
		}
		work(t, c, p.Submit(spec(t, 2, 1)), []*coordinatortest.Host{reporter}, nil)

		p.Upload(protocol.PathBlobs, index)
		time.Sleep(time.Minute)
		work(t, c, damaged, []*coordinatortest.Host{reporter, repeater}, nil)
	})
}

func TestALossEndsWithItsJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		j := newBulkyJob(t, c, p, 1).finish(t, c)
		public, outputs := c.Nodes[0].Stores()
		s := blobs.New(public, outputs, func() (blobs.Peers, error) { return blobs.Peers{Voter: true}, nil }, slog.New(slog.DiscardHandler))
		defer s.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go s.Audit(ctx, c.Leader().Node, func() bool { return true }, 1) // so slowly that a walk takes minutes
		time.Sleep(20 * time.Minute)

		c.Nodes[0].TakeAway(task.Sum(j.output))
		s.In(blobs.Outputs).Open(ctx, task.Sum(j.output))
		for began := time.Now(); len(s.Lost()) == 0; time.Sleep(time.Second) {
			if time.Since(began) > 20*time.Minute {
				t.Fatal("the failed read did not start a walk")
			}
		}
		time.Sleep(20 * time.Minute)
		forget(p, s.Lost()[0].Job)
		time.Sleep(time.Minute)
		if len(s.Lost()) > 0 {
			t.Errorf("a minute after its job was forgotten, this is still lost: %v", s.Lost())
		}
	})
}

func TestALostSheafHoldsUpNoOtherErrata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, node := c.NewPublisher(1, program(t)), c.Nodes[0]
		var hosts []*coordinatortest.Host
		for i := range 4 {
			hosts = append(hosts, c.NewHost(i, func(*task.Task) (task.Exit, map[string]string) { return 0, nil }))
		}
		finish := func(tasks int64, hosts ...*coordinatortest.Host) task.JobID {
			s := spec(t, tasks, 1)
			s.Check.Bound = task.MaxBound
			return work(t, c, p.Submit(s), hosts, nil).Job
		}
		damaged := finish(4, hosts...)
		sealed(t, c, damaged)
		var sheaf task.Digest
		c.Leader().State(func(s *state.State) { s.SealedParts(1, 0, 1, func(p state.Part) { sheaf = p.Sheaf }) })
		c.Kill(node) // which empties its caches
		public, _ := node.Stores()
		if err := public.Delete(t.Context(), sheaf); err != nil {
			t.Fatal(err)
		}
		c.Start(node)

		later := finish(50, hosts...)
		for i, id := range []task.JobID{damaged, later} { // as after a referee's ruling on a final result
			q := state.Request{Key: p.Public(), Session: 99, Opened: c.Leader().Node.Now(), Number: uint64(i + 1)}
			propose(t, c, &state.Rule{Request: q, Rule: protocol.Rule{Job: id}, Final: []state.FinalResult{{Index: 0}}})
		}
		time.Sleep(time.Minute)
		c.Leader().State(func(s *state.State) {
			n, _ := s.JobByID(later)
			if !s.Trust.Revising(1) || s.Trust.Revising(n) {
				t.Errorf("the damaged job is still being searched: %t, and the later one: %t; want only the first", s.Trust.Revising(1), s.Trust.Revising(n))
			}
		})

		forget(p, damaged)
		time.Sleep(time.Minute)
		if v := c.Job(damaged); !v.Forgotten() {
			t.Errorf("the search keeps the damaged job from being forgotten: %+v", v.Retention)
		}
	})
}
