package blobs_test

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// maxConnsToPeer is what all lanes to one peer may use together.
const maxConnsToPeer = 28

// returnResults does what a leader does for some results of a host, and returns the digests of their outputs.
func returnResults(t *testing.T, leader *netNode, host, results int) (digests []task.Digest) {
	for i := range results {
		size := 70_000
		if i == results/2 {
			size = storage.MaxSmallSize + 1
		}
		output := content(host*results+i, size)
		digest := task.Sum(output)
		list := storage.SmallOf(output[:20])
		list.Group = uint64(i + 1)
		err := errors.Join(leader.put(t.Context(), output), leader.In(blobs.Outputs).Keep(t.Context(), digest),
			leader.In(blobs.Outputs).PutBatch(t.Context(), []storage.Small{list}))
		if err != nil {
			t.Errorf("R1: two of three nodes are healthy: %v", err)
			break
		}
		digests = append(digests, digest)
		time.Sleep(100 * time.Millisecond)
	}
	return digests
}

// One sick peer costs the others a bounded number of connections and almost no time, and it catches up afterwards.
func TestSickPeerIsLeftBehindAndCatchesUp(t *testing.T) {
	for name, sicken := range map[string]func(*netNode) (cure func()){
		"its disk hangs":         (*netNode).freeze,
		"it never answers":       func(n *netNode) func() { n.mute.Store(true); return func() { n.mute.Store(false) } },
		"it refuses connections": func(n *netNode) func() { n.down.Store(true); return func() { n.down.Store(false) } },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const hosts, results = 32, 20
				n := newNetwork(t, 3)
				leader, sick := n.nodes[0], n.nodes[2]
				cure := sicken(sick)
				began := time.Now()
				digests := make([][]task.Digest, hosts)
				var all sync.WaitGroup
				for host := range hosts {
					all.Go(func() { digests[host] = returnResults(t, leader, host, results) })
				}
				all.Wait()
				if took, healthy := time.Since(began), results*100*time.Millisecond; took > healthy*5/4 {
					t.Errorf("the results took %s; the hosts alone need %s", took, healthy)
				}
				if most := sick.maxConns.Load(); most > maxConnsToPeer {
					t.Errorf("unbounded copies: %d connections to the sick peer were open, want at most %d", most, maxConnsToPeer)
				}
				time.Sleep(5 * time.Minute)
				cure()
				time.Sleep(5 * time.Minute)
				if lacks := slices.DeleteFunc(slices.Concat(digests...), sick.has); len(lacks) > 0 {
					t.Errorf("after its recovery, the peer still lacks %d of %d outputs", len(lacks), hosts*results)
				}
				if left := leader.Backlog(); len(left) > 0 {
					t.Errorf("a backlog remains: %v", left)
				}
			})
		})
	}
}

func TestBacklogIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.nodes[2].down.Store(true)
		returnResults(t, n.nodes[0], 0, 5)
		time.Sleep(time.Hour)
		if got := n.nodes[0].Backlog()["c"]; got != 5 {
			t.Errorf("the backlog holds %d blobs, want 5", got)
		}
		n.nodes[2].down.Store(false)
		time.Sleep(time.Minute)
		if warned, recovered := n.log.count("cannot be copied to a peer"), n.log.count("has caught up"); warned != 1 || recovered != 1 {
			t.Errorf("%d warnings and %d recoveries were logged, want one of each", warned, recovered)
		}
	})
}

// Without a majority a Put fails in bounded time, and Close does not wait for the peers.
func TestR1NoMajorityOfSilentPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.nodes[1].mute.Store(true)
		n.nodes[2].mute.Store(true)
		for _, size := range []int{100, 2 << 20} {
			began := time.Now()
			err := n.nodes[0].put(t.Context(), content(1, size))
			if !errors.Is(err, blobs.ErrNoMajority) || time.Since(began) > 2*time.Minute {
				t.Errorf("%d bytes: got %v after %s, want ErrNoMajority within two minutes", size, err, time.Since(began))
			}
		}
		began := time.Now()
		n.nodes[0].Store.Close()
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("Close took %s", took)
		}
	})
}

// A peer that never answers delays the first read, and no later one.
func TestReadingBesideASilentPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.nodes[1].mute.Store(true)
		for i, limit := range []time.Duration{20 * time.Second, 0} {
			b, began := content(i, 100), time.Now()
			n.nodes[2].plant(t, b)
			got, err := n.nodes[0].In(blobs.Outputs).ReadAll(t.Context(), task.Sum(b), 1000)
			if err != nil || !bytes.Equal(got, b) || time.Since(began) > limit {
				t.Errorf("read %d: got %d bytes and %v after %s", i+1, len(got), err, time.Since(began))
			}
		}
		began := time.Now()
		_, err := n.nodes[0].In(blobs.Outputs).Open(t.Context(), task.Digest{1})
		if !errors.Is(err, storage.ErrNotFound) || time.Since(began) > 0 {
			t.Errorf("a blob that is nowhere: got %v after %s", err, time.Since(began))
		}
	})
}

// Blobs that a majority has are not copied before a report is accepted; those that a minority has are.
func TestR1MissingCopiesOnlyWhatIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		leader := n.nodes[0]
		elsewhere, onlyHere, onlyThere, nowhere := content(1, 2<<20), content(2, 2<<20), content(3, 100), content(4, 100)
		n.nodes[1].plant(t, elsewhere)
		n.nodes[2].plant(t, elsewhere)
		leader.plant(t, onlyHere)
		n.nodes[2].plant(t, onlyThere)
		missing, err := leader.In(blobs.Outputs).Missing(t.Context(), []task.Digest{task.Sum(elsewhere), task.Sum(onlyHere), task.Sum(nowhere), task.Sum(onlyThere)})
		if err != nil || !slices.Equal(missing, []task.Digest{task.Sum(nowhere)}) {
			t.Errorf("got %v, %v; want only the blob that is nowhere", missing, err)
		}
		if leader.has(task.Sum(elsewhere)) {
			t.Error("the leader fetched a blob that a majority has")
		}
		if !leader.has(task.Sum(onlyThere)) || !n.nodes[1].has(task.Sum(onlyHere)) && !n.nodes[2].has(task.Sum(onlyHere)) {
			t.Error("R1: a blob that was not reported missing is on a minority")
		}
		for _, peer := range n.nodes[1:] {
			peer.disk.Script(faulty.Fault{Op: faulty.Has, Err: errors.New("broken")})
		}
		if missing, err := leader.In(blobs.Outputs).Missing(t.Context(), []task.Digest{task.Sum(elsewhere)}); err == nil {
			t.Errorf("R1: no peer can tell, and the answer is %v", missing)
		}
	})
}

// Readers that wait for a silent peer do not hold up the copy of an upload.
func TestReadersDoNotDelayCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		n.nodes[2].mute.Store(true)
		var readers sync.WaitGroup
		defer readers.Wait()
		for i := range 100 {
			readers.Go(func() {
				if _, err := n.nodes[1].In(blobs.Outputs).Open(t.Context(), task.Digest{1, byte(i)}); !errors.Is(err, storage.ErrNotFound) {
					t.Errorf("a blob that is nowhere: %v", err)
				}
			})
		}
		synctest.Wait()
		began := time.Now()
		if err := n.nodes[0].put(t.Context(), content(1, 2<<20)); err != nil || time.Since(began) > time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}

func TestListOutlastsASlowCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 5000 // the list is longer than the buffers on its way
		n := newNetwork(t, 2)
		for i := range count {
			n.nodes[0].plant(t, content(i, 1000))
		}
		var done blobs.Copied
		got, err := n.nodes[1].Gather(t.Context(), 1000, &done) // a blob each second
		if err != nil || got != (blobs.Gathered{}) || done.Blobs.Load() != count {
			t.Errorf("%d of %d blobs were copied: %+v, %v", done.Blobs.Load(), count, got, err)
		}
	})
}
