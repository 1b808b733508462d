package disk_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/segments"
	"github.com/sheafgrid/sheaf/task"
)

// Each task of this test leaves some files that are small, and too much together to
// come with the report.
const (
	aloneTasks = 40
	aloneFiles = 3
	aloneBytes = 30_000
)

func file(task, i uint64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%04d %04d ", task, i), aloneBytes/10)
}

// nodeOf shows the state of a node.
type nodeOf struct{ *coordinator.Assembly }

func (n nodeOf) View(fn func(*state.State)) { n.State(fn) }

// onDisk are nodes that keep their outputs as real ones do.
type onDisk struct {
	t        *testing.T
	inBucket bool // large ones are in a store that all nodes share
	bucket   storage.Blobs
	stores   map[task.NodeID]*disk.Outputs
}

// change gives a node its outputs.
func (d *onDisk) change(p *coordinator.Parts) {
	if d.inBucket {
		d.bucket = cmp.Or(d.bucket, p.Outputs) // the first one's
	}
	o := d.stores[p.Identity.Node]
	if o == nil {
		var err error
		if o, err = disk.OpenOutputs(d.t.Context(), d.t.TempDir(), p.Collect.Clock, d.bucket); err != nil {
			d.t.Fatal(err)
		}
		d.stores[p.Identity.Node] = o
	}
	parts := *p.Collect
	p.Outputs, p.Collect = o, &parts
	parts.Outputs, parts.Small = o.Large, o.Alone
	if d.inBucket {
		parts.Public = nil
		p.Shared = func(a blobs.Area, size int64) bool { return a == blobs.Outputs && size > segments.MaxBlobSize }
	}
}

func (d *onDisk) close() {
	for _, o := range d.stores {
		if err := o.Close(); err != nil {
			d.t.Error(err)
		}
	}
}

// later lets time pass, has all nodes delete what they need no more, and tells how many
// bytes of small outputs are left on the one that has most.
func (d *onDisk) later(c *coordinatortest.Cluster, by time.Duration) (most int64) {
	d.t.Helper()
	c.NewPublisher(1000 + int(c.Skip(by)/time.Hour)) // an entry that says what time it is
	c.Check()
	c.CollectBlobs()
	for range 2 { // what is to be copied out of a file waits for a while
		time.Sleep(time.Minute)
		most = 0
		for _, n := range c.Nodes {
			o := d.stores[n.Name]
			if err := o.ForgetSealed(d.t.Context(), nodeOf{n.Running()}); err != nil {
				d.t.Fatal(err)
			}
			most = max(most, o.SmallUsage().Bytes)
		}
	}
	return most
}

// Small outputs that were uploaded by themselves stay until their chunk is sealed,
// however long that takes, and then go from every disk: the pack holds them.
func TestSmallUploadsGoOnceTheyArePacked(t *testing.T) {
	slow.Test(t)
	for _, inBucket := range []bool{false, true} {
		t.Run(fmt.Sprintf("bucket=%t", inBucket), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &onDisk{t: t, inBucket: inBucket, stores: map[task.NodeID]*disk.Outputs{}}
				defer d.close()
				c := coordinatortest.NewOf(t, 3, d.change)
				defer c.Stop()
				testSmallUploads(t, d, c)
			})
		})
	}
}

func testSmallUploads(t *testing.T, d *onDisk, c *coordinatortest.Cluster) {
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	if err != nil {
		t.Fatal(err)
	}
	id := c.NewPublisher(1, program).Submit(&task.JobSpec{
		Name: "small", Program: task.Sum(program), Meter: wasm.BaseMeter, Args: []string{"{from}"},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: aloneTasks, Step: 1}},
		Check:  task.Check{Replicate: 2, MaxAttempts: 20},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	})
	compute := func(k *task.Task) (task.Exit, map[string]string) {
		files := map[string]string{}
		for i := range uint64(aloneFiles) {
			files[fmt.Sprint(task.OutputDir, i)] = string(file(k.Index, i))
		}
		return 0, files
	}
	first, second := c.NewHost(1, compute), c.NewHost(2, compute)
	first.Contact(aloneTasks)
	first.Contact(0) // returns them all
	unused := storage.SmallOf([]byte("nobody's"))
	for _, o := range d.stores {
		if err := o.PutBatch(t.Context(), []storage.Small{unused}); err != nil {
			t.Fatal(err)
		}
	}
	for _, x := range []struct {
		by   time.Duration
		want bool
	}{{23 * time.Hour, true}, {2 * time.Hour, false}, {25 * time.Hour, false}} {
		if left := d.later(c, x.by); left < aloneTasks*aloneFiles*aloneBytes {
			t.Fatalf("of results that wait for others %d bytes are left", left)
		}
		for node, o := range d.stores {
			if has, err := o.Has(t.Context(), unused.Digest); has != x.want || err != nil {
				t.Errorf("node %s, %s later: has what nobody refers to: %t (%v), want %t", node, x.by, has, err, x.want)
			}
		}
	}
	c.WaitFor("the job to be sealed", func() bool {
		first.Contact(aloneTasks)
		second.Contact(aloneTasks)
		v := c.Job(id)
		return v.State == "done" && v.Levels[0].Sealed == aloneTasks
	})
	d.later(c, 25*time.Hour)
	if left := d.later(c, time.Hour); left > 1000 {
		t.Errorf("a day after their chunk was sealed, small outputs take %d bytes", left)
	}
	for i := range uint64(aloneTasks) {
		if got := c.Get(protocol.OutputPath(id, 0, i, 1)); !bytes.Equal(got, file(i, 1)) {
			t.Errorf("task %d: fetched %d bytes, want %d", i, len(got), aloneBytes)
		}
	}
}
