package coordinatortest_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

func cellOf(name string, content []byte) task.Cell {
	return task.Cell{Blob: task.Sum(content), Size: int64(len(content)), Name: name}
}

// withCells returns a job with a task for each cell, and uploads its table.
func withCells(t *testing.T, p *coordinatortest.Publisher, cells ...task.Cell) *task.JobSpec {
	rows := params.NewTable([]string{"start"})
	rows.Columns[0].Input = "state"
	for _, c := range cells {
		rows.Add([]string{c.String()})
	}
	if err := rows.SealFiles(); err != nil {
		t.Fatal(err)
	}
	for _, b := range rows.Blobs {
		if err := p.Upload(protocol.PathBlobs, b); err != nil {
			t.Fatal(err)
		}
	}
	s := spec(t, 1, 1)
	s.Args, s.Split = []string{"{start}"}, task.Split{Kind: task.SplitTable, Table: &rows.Table}
	return s
}

func wantRefused(t *testing.T, p *coordinatortest.Publisher, s *task.JobSpec, text string) {
	t.Helper()
	r := p.Send(p.Envelope(protocol.PurposeSubmit, protocol.Submit{Project: p.Project, Spec: protocol.EncodeSpec(s)}))
	if r.Error == nil || !strings.Contains(r.Error.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", r.Error, text)
	}
}

// publicNeeds collects the public blobs that a backup must have.
type publicNeeds struct {
	inventory.Library // whose other methods only outputs need
	c                 *coordinatortest.Cluster
	kept              []task.Digest
}

func (*publicNeeds) Sealed(task.Digest) bool { return true }

func (l *publicNeeds) Take(_ context.Context, needed []inventory.Needed) error {
	for _, n := range needed {
		if n.Area == inventory.Public && !n.Spent {
			l.kept = append(l.kept, n.Digest)
		}
	}
	return nil
}

func (l *publicNeeds) Open(ctx context.Context, needed []inventory.Needed, fn func(int, []byte) error) error {
	err := l.Take(ctx, needed)
	for i, n := range needed {
		if n.Area == inventory.Public {
			err = cmp.Or(err, fn(i, l.c.Get(protocol.PathBlobs+n.Digest.String())))
		}
	}
	return err
}

// The files of input columns stay for as long as their job needs them, even if the job that computed one is forgotten.
func TestInputColumnsKeepTheirFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		uploaded, result := []byte("uploaded"), []byte("a result")
		hosts := []*coordinatortest.Host{c.NewHost(1, func(k *task.Task) (task.Exit, map[string]string) {
			if len(k.Inputs) > 0 {
				return honest(k)
			}
			return 0, map[string]string{"out/state": string(result)}
		})}
		first := p.Submit(spec(t, 1, 1))
		work(t, c, first, hosts, nil)
		if err := p.Upload(protocol.PathBlobs, uploaded); err != nil {
			t.Fatal(err)
		}
		second := p.Submit(withCells(t, p, cellOf("a", uploaded), cellOf(fmt.Sprintf("sheaf:%s/0/out/state", first), result)))
		forget(p, first)
		want := func(when string, copies int) {
			t.Helper()
			later(t, c, 49*time.Hour)
			wantCopies(t, c, "the upload "+when, uploaded, copies, 0)
			wantCopies(t, c, "the result "+when, result, copies, 0)
			needs := &publicNeeds{c: c}
			if err := inventory.WalkLive(t.Context(), c.Leader().Node, needs); err != nil {
				t.Fatal(err)
			}
			for _, b := range [][]byte{uploaded, result} {
				if listed := slices.Contains(needs.kept, task.Sum(b)); listed != (copies > 0) {
					t.Errorf("%s, does a backup need %q? %t", when, b, listed)
				}
			}
		}
		want("while the job runs", 3)
		work(t, c, second, hosts, nil)
		want("after the job has ended", 3) // inputs stay, for readers' samples
		forget(p, second)
		want("after the job is forgotten", 0)
	})
}

func TestInputColumnsAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		file, output := []byte("a file"), []byte("not final yet")
		wantRefused(t, p, withCells(t, p, cellOf("a", file)), "was not uploaded")
		if err := p.Upload(protocol.PathBlobs, file); err != nil {
			t.Fatal(err)
		}
		wantRefused(t, p, withCells(t, p, cellOf("a", file), task.Cell{Blob: task.Sum(file), Size: 1, Name: "b"}), "declares 1 bytes")
		understated := withCells(t, p, cellOf("a", file))
		understated.Split.Table.Sizes.Stored = 1
		wantRefused(t, p, understated, "declared sizes do not match")

		// The cluster has this output, and its publisher may read it, but volunteers may not (T3).
		h := c.NewHost(1, func(*task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{task.OutputStdout: string(output)}
		})
		running := p.Submit(spec(t, 2, 1))
		h.Contact(1)
		h.Contact(0)
		named := cellOf(fmt.Sprintf("sheaf:%s/0/stdout", running), output)
		wantRefused(t, p, withCells(t, p, named), "no final result of that task has this file")
		wantRefused(t, p, withCells(t, p, cellOf("a", output)), "was not uploaded")
		if public, _ := c.Copies(task.Sum(output)); public > 0 || len(h.Acked) != 1 {
			t.Errorf("%d results were accepted, and the output has %d public copies; want 1 and 0", len(h.Acked), public)
		}

		work(t, c, running, []*coordinatortest.Host{h}, nil)
		wantRefused(t, p, withCells(t, p, cellOf(named.Name, []byte("another file"))), "no final result of that task has this file")
		p.Submit(withCells(t, p, named))
	})
}

func TestCopiedResultsCountAgainstTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spare atomic.Int64
		spare.Store(1 << 30)
		c := coordinatortest.NewOf(t, 1, func(p *coordinator.Parts) { p.Uploads.Spare = func() (int64, error) { return spare.Load(), nil } })
		defer c.Stop()
		p, output := c.NewPublisher(1, program(t)), strings.Repeat("x", 900<<10)
		first := p.Submit(spec(t, 1, 1))
		work(t, c, first, []*coordinatortest.Host{c.NewHost(1, func(*task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{task.OutputStdout: output}
		})}, nil)
		second := withCells(t, p, cellOf(fmt.Sprintf("sheaf:%s/0/stdout", first), []byte(output)))
		spare.Store(1 << 20)
		wantRefused(t, p, second, "guest quota")
		spare.Store(1 << 30)
		p.Submit(second)
	})
}

func TestOlderClustersRefuseInputColumns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewAt(t, 1, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		if err := p.Upload(protocol.PathBlobs, []byte("a file")); err != nil {
			t.Fatal(err)
		}
		wantRefused(t, p, withCells(t, p, cellOf("a", []byte("a file"))), "needs version 4")
	})
}
