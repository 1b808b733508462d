package coordinatortest_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// signed is a cluster as somebody reads it who says who they are.
type signed struct {
	fetched
	by *coordinatortest.Party
}

func (s signed) AcceptedResults(_ context.Context, id task.JobID, from uint64, limit int) (protocol.ResultPage, error) {
	return s.page(id, protocol.ResultsQuery{From: from, Limit: limit, Accepted: true}), nil
}

func (s signed) AcceptedOutput(_ context.Context, id task.JobID, index uint64, file int) (io.ReadCloser, error) {
	b, err := s.by.TryRead(protocol.AcceptedOutputPath(id, 0, index, file), int(index))
	return io.NopCloser(bytes.NewReader(b)), err
}

func (s signed) page(id task.JobID, q protocol.ResultsQuery) (page protocol.ResultPage) {
	s.by.Read(q.Path(id, 0), &page)
	return page
}

// fetch fetches a job into a new folder, and verifies it.
func (s signed) fetch(t *testing.T, id task.JobID) *publisher.Report {
	t.Helper()
	dir := t.TempDir()
	if _, err := publisher.Fetch(t.Context(), s, id, dir, publisher.FetchOptions{}); err != nil {
		t.Fatal(err)
	}
	report, err := publisher.Verify(t.Context(), dir, publisher.VerifyOptions{OpenProof: openProof})
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// restartLeader kills the leader, and starts it again when another leads.
func restartLeader(c *coordinatortest.Cluster) {
	down := c.LeaderNode()
	c.Kill(down)
	c.LeaderNode()
	c.Start(down)
	c.Check()
}

// monthsLater has all nodes delete what nothing refers to.
func monthsLater(c *coordinatortest.Cluster) {
	for range 2 {
		c.Skip(40 * 24 * time.Hour)
		time.Sleep(2 * time.Second) // in which the leader tells the log the time
		c.Check()
		c.CollectBlobs()
	}
}

// outputsInBackup takes a backup, which must be whole, and counts its outputs and packs.
func outputsInBackup(t *testing.T, c *coordinatortest.Cluster) int {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a.backup")
	m, err := backupfile.Take(t.Context(), &source{c: c, reader: c.Operator()}, path, nil)
	if err == nil {
		_, _, err = backupfile.Check(t.Context(), path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return int(m.Outputs)
}

// The publisher, and nobody else, reads accepted results while the job runs, and long after it was cancelled.
func TestPublisherReadsResultsAsTheyCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		own, stranger := signed{fetched{c}, p.Party}, signed{fetched{c}, c.NewPublisher(2).Party}
		id := p.Submit(spec(t, 1_000_000, 2))
		a, b := c.NewHost(1, largeEvery), c.NewHost(2, largeEvery)
		a.Contact(10)
		b.Contact(10)
		a.Contact(0)
		q := protocol.ResultsQuery{Limit: 100, Accepted: true, Inline: true}
		page := own.page(id, q)
		if len(page.Results) != 0 || !page.Done {
			t.Fatalf("before any verdict: %+v", page)
		}
		b.Contact(0)
		q.Known = page.Tag
		if page = own.page(id, q); len(page.Results) != 10 || !page.Results[7].Provisional || string(page.Results[7].Stdout) != "7" {
			t.Fatalf("after ten verdicts: %+v", page)
		}
		q.Known = page.Tag
		check := func(when string) {
			if page := own.page(id, q); !page.Unchanged || len(page.Results) != 0 {
				t.Errorf("%s: a known page is %+v", when, page)
			}
			if r := own.fetch(t, id); r.Provisional != 10 || r.Released != 0 {
				t.Errorf("%s: the publisher has %+v", when, r)
			}
			var listed protocol.SheafPage
			c.GetJSON(protocol.SheavesPath(id, 0, 0, 10), &listed)
			if _, err := stranger.AcceptedOutput(t.Context(), id, 7, 0); err == nil || stranger.fetch(t, id).Provisional > 0 || len(listed.Sheaves) > 0 {
				t.Errorf("T3: %s: somebody else can read results", when)
			}
		}
		check("running")
		p.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
		restartLeader(c)
		sealed(t, c, id)
		monthsLater(c)
		check("cancelled")
		if n := outputsInBackup(t, c); n != 2 {
			t.Errorf("a backup has %d outputs, want the pack and the large one", n)
		}
	})
}

// Results with a bound may need a second account after they were accepted. If that can only be the publisher's, it is
// not shown them before.
func TestJobEndsWithItsPublisherAsOneOfTwoVolunteers(t *testing.T) {
	for _, joins := range []int{0, 30} {
		t.Run(fmt.Sprint("it joins in round ", joins), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 1)
				defer c.Stop()
				p := c.NewPublisher(1, program(t))
				s := spec(t, 80, 1)
				s.Check.Bound = task.BoundScale / 1000
				id := p.Submit(s)
				var own *coordinatortest.Host
				read := 0
				v := work(t, c, id, []*coordinatortest.Host{c.NewHost(1, honest)}, func(round int) {
					if round == joins {
						own = c.NewHostOf(p.Party, 2, honest)
					}
					if own != nil {
						own.Contact(4)
					}
					page := signed{by: p.Party}.page(id, protocol.ResultsQuery{Limit: 80, Accepted: true})
					if len(page.Results) > 0 && page.Results[0].Provisional {
						read = len(page.Results)
					}
				})
				if v.ResultRoot != wantRoot(0, 80, func(i uint64) []string { return []string{fmt.Sprint(i)} }, 0) || read == 0 {
					t.Errorf("%d results were read early, and the job is %+v", read, v)
				}
			})
		})
	}
}
