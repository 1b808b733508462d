package consensus_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// keeper is a store of blobs that were in the log.
type keeper struct {
	mu  sync.Mutex
	has map[task.Digest]bool
}

func newKeeper() *keeper { return &keeper{has: map[task.Digest]bool{}} }

func (k *keeper) PutLogged(_ context.Context, blobs []storage.Small) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range blobs {
		if task.Sum(blobs[i].Bytes) != blobs[i].Digest || blobs[i].Group != 7 {
			return errors.New("it came otherwise than it went")
		}
		k.has[blobs[i].Digest] = true
	}
	return nil
}

// ordered is a log without gaps, as that on a disk: raft empties it where a snapshot is
// installed.
type ordered struct{ *raft.InmemStore }

func (ordered) IsMonotonic() bool { return true }

// lasts says which blobs a member has after a power cut at this moment: they are on its
// disk, or in an entry that will be applied again.
func (m *member) lasts(t *testing.T) func(storage.Small) bool {
	list, err := m.stores.Snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	from := uint64(1)
	if len(list) > 0 {
		from = list[0].Index + 1
	}
	first, _ := m.stores.Log.FirstIndex()
	last, _ := m.stores.Log.LastIndex()
	var carried []byte
	for i := max(from, first); i <= last; i++ {
		var l raft.Log
		if m.stores.Log.GetLog(i, &l) == nil {
			carried = append(carried, l.Extensions...)
		}
	}
	k := m.keeper.(*keeper)
	k.mu.Lock()
	defer k.mu.Unlock()
	has := maps.Clone(k.has)
	return func(b storage.Small) bool { return has[b.Digest] || bytes.Contains(carried, b.Bytes) }
}

// R1: a blob that a leader of an older version put into the log is on a majority at every
// moment, whatever becomes of leaders, snapshots and power.
func TestR1CarriedBlobsStay(t *testing.T) {
	slow.Test(t)
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			c := newCluster(t, 3, func(m *member) {
				m.keeper, m.trailing = newKeeper(), 8+rnd.Uint64N(8) // fewer, and raft may send snapshots for ever: see leastTrailing
				m.stores.Log = ordered{m.stores.Log.(*raft.InmemStore)}
			})
			defer c.stop()
			acknowledged := map[task.Digest]storage.Small{}
			check := func(after string) {
				var lasts []func(storage.Small) bool
				for _, m := range c.members {
					lasts = append(lasts, m.lasts(t))
				}
				for _, b := range acknowledged {
					n := 0
					for _, has := range lasts {
						if has(b) {
							n++
						}
					}
					if n < 2 {
						t.Fatalf("seed %d: after %s, %q is on %d of 3", seed, after, b.Bytes, n)
					}
				}
			}
			for step := range 150 {
				what := "a command"
				switch m := c.members[rnd.IntN(3)]; rnd.IntN(8) {
				case 0:
					what = "the end of " + string(m.name)
					for _, other := range c.members {
						if other.node == nil {
							m = other // it comes back: two of them are always there
						}
					}
					if m.node == nil {
						what = "the start of " + string(m.name)
						c.start(m)
					} else {
						c.kill(m)
					}
				case 1:
					what = "a snapshot on " + string(m.name)
					if m.node != nil {
						if err := m.node.Snapshot(); err != nil {
							t.Fatal(err)
						}
					}
				case 2:
					what = "a power cut"
					c.stop()
					check(what)
					for _, m := range c.members {
						c.start(m)
					}
				default:
					var crowd sync.WaitGroup
					var mu sync.Mutex
					lead, alone := c.leader(), rnd.IntN(3) == 0
					if alone {
						what = "commands while " + string(lead.name) + " was alone"
						lead.transport.DisconnectAll()
					}
					for n := range 1 + rnd.IntN(4) {
						blobs := make([]storage.Small, 1+rnd.IntN(3))
						for i := range blobs { // some came before, or come at the same time
							blobs[i] = storage.SmallOf(fmt.Appendf(nil, "<blob %d>", max(0, step-rnd.IntN(12))))
							blobs[i].Group = 7
						}
						wait := time.Duration(rnd.IntN(20)) * time.Millisecond
						crowd.Go(func() {
							time.Sleep(wait)
							to := lead
							for {
								err := to.node.ProposeOld(project(4*step+n), blobs)
								if err == nil {
									break
								}
								if !errors.Is(err, consensus.ErrNotLeader) && !errors.Is(err, consensus.ErrUnknown) {
									t.Error(err)
									return
								}
								time.Sleep(50 * time.Millisecond)
								to = c.leader()
							}
							mu.Lock()
							defer mu.Unlock()
							for _, b := range blobs {
								acknowledged[b.Digest] = b
							}
						})
					}
					if alone {
						time.Sleep(time.Duration(rnd.IntN(800)) * time.Millisecond)
						c.connect(lead)
					}
					crowd.Wait()
				}
				check(what)
			}
			for _, m := range c.members {
				if m.node == nil {
					c.start(m)
				}
			}
			c.equal()
		})
	}
}

// What a power cut may have left in the log alone is not missing.
func TestInspectFindsCarriedBlobs(t *testing.T) {
	dir := t.TempDir()
	fill(t, dir)
	n, err := openOne(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	before, after := storage.SmallOf([]byte("before")), storage.SmallOf([]byte("after"))
	before.Group, after.Group = 7, 7
	use(t, n, func() {
		err := n.ProposeOld(project(3), []storage.Small{before})
		if err == nil {
			err = n.Snapshot()
		}
		if err == nil {
			err = n.ProposeOld(project(4), []storage.Small{after})
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	in, err := consensus.Inspect(dir, 0)
	if err != nil || len(in.Damage) > 0 || len(in.Carried) != 1 || string(in.Carried[after.Digest]) != "after" {
		t.Errorf("%q, %v, %v; want what came after the snapshot", in.Carried, in.Damage, err)
	}
}
