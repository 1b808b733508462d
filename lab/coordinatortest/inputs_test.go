package coordinatortest_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

// finishWithLargeInputs runs a job that has a large model and a small file of lines, and returns all its input blobs.
func finishWithLargeInputs(t *testing.T, c *coordinatortest.Cluster, p *coordinatortest.Publisher) (task.JobID, [][]byte) {
	model, text := make([]byte, 65<<20), bytes.Repeat([]byte("a prompt\n"), 2)
	blobs := [][]byte{model, text}
	var index []byte
	x := indexing.NewIndexer(1, 0, func(page []byte) error {
		d := task.Sum(page)
		index, blobs = append(index, d[:]...), append(blobs, bytes.Clone(page))
		return nil
	})
	x.Write(text)
	x.Finish()
	blobs = append(blobs, index)
	for _, b := range blobs {
		if err := p.Upload(protocol.PathBlobs, b); err != nil {
			t.Fatal(err)
		}
	}
	s := spec(t, 1, 1)
	s.Args, s.Inputs = nil, []task.Input{{Path: "model", Blob: task.Sum(model), Size: int64(len(model))}}
	s.Split = task.Split{Kind: task.SplitLines, Lines: task.Lines{Path: "lines", Blob: task.Sum(text), Size: int64(len(text)), PerTask: 1, Tasks: 2, Index: task.Sum(index)}}
	silent := func(*task.Task) (task.Exit, map[string]string) { return 0, nil }
	return work(t, c, p.Submit(s), []*coordinatortest.Host{c.NewHost(1, silent)}, nil).Job, blobs
}

func TestLargeInputsStayWithTheResults(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		id, blobs := finishWithLargeInputs(t, c, p)
		later(t, c, 49*time.Hour)
		needs := &publicNeeds{c: c}
		if err := inventory.WalkLive(t.Context(), c.Leader().Node, needs); err != nil {
			t.Fatal(err)
		}
		for _, b := range blobs {
			wantCopies(t, c, "an input, two days after its job", b, 1, 0)
			if !slices.Contains(needs.kept, task.Sum(b)) {
				t.Errorf("backups and audits would not miss the input of %d bytes", len(b))
			}
		}
		forget(p, id)
		later(t, c, 25*time.Hour)
		for _, b := range blobs {
			wantCopies(t, c, "an input of a forgotten job", b, 0, 0)
		}
	})
}

func TestInputsThatAnEarlierReleaseDeletedAreNoDamage(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewAt(t, 1, 4)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		_, blobs := finishWithLargeInputs(t, c, p)
		later(t, c, 49*time.Hour)
		public, _ := c.Nodes[0].Stores()
		unused := []byte("nobody's")
		err := p.Upload(protocol.PathBlobs, unused)
		for _, b := range blobs {
			wantCopies(t, c, "an input that is still there", b, 1, 0)
			err = errors.Join(err, public.Delete(t.Context(), task.Sum(b)))
		}
		if err != nil {
			t.Fatal(err)
		}

		mustReclaim(t, c)
		wantCopies(t, c, "an unused upload", unused, 0, 0)
		m, err := backupfile.Take(t.Context(), &source{c: c, reader: c.Operator()}, filepath.Join(t.TempDir(), "backup"), nil)
		if err != nil || m.Lost > 0 || m.Gone == 0 {
			t.Errorf("the backup has the manifest %+v: %v", m, err)
		}
	})
}
