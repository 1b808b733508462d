package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// guard stands before the log, the votes and the snapshots: the first error of any of them ends the node, and so does a
// write that does not come back.
type guard struct {
	raft.LogStore
	raft.StableStore
	dir  string
	disk *diskwatch.Watch

	measures    *Measures
	truncations truncations
}

func newGuard(s Stores, disk *diskwatch.Watch, m *Measures) *guard {
	return &guard{
		LogStore: s.Log, StableStore: s.Stable, dir: cmp.Or(s.Dir, "memory"), disk: disk, measures: m,
		truncations: truncations{at: s.segmentStarts},
	}
}

// write runs one write to the disk.
func (g *guard) write(what string, do func() error) error {
	if err := g.disk.Err(); err != nil {
		return err
	}
	op := g.disk.Begin(what, g.dir)
	err := do()
	op.End()
	if fsutil.IsNoSpace(err) || errors.Is(err, wal.ErrSealed) { // the latter: the log's next file could not be created
		err = fmt.Errorf("%w; if the disk is full, start the node again to use its emergency space, then free some space", err)
	}
	if err != nil {
		return g.disk.Fail(fmt.Errorf("writing %s in %s: %w", what, g.dir, err))
	}
	return nil
}

func (g *guard) StoreLog(l *raft.Log) error {
	return g.StoreLogs([]*raft.Log{l})
}

func (g *guard) StoreLogs(l []*raft.Log) error {
	defer g.measures.wroteLog(time.Now(), l)
	return g.write("the log", func() error { return g.LogStore.StoreLogs(l) })
}

func (g *guard) DeleteRange(from, to uint64) error {
	return g.write("the log", func() error {
		first, err := g.FirstIndex()
		if err != nil {
			return err
		}
		if from > first {
			g.truncations.add(from)
		}
		return g.LogStore.DeleteRange(from, to)
	})
}

// IsMonotonic passes on what the store says of itself: raft treats a store that cannot have gaps differently after it
// installed a snapshot.
func (g *guard) IsMonotonic() bool {
	m, ok := g.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

var _ raft.MonotonicLogStore = (*guard)(nil)

func (g *guard) Set(k, v []byte) error {
	return g.write("the vote", func() error { return g.StableStore.Set(k, v) })
}

func (g *guard) SetUint64(k []byte, v uint64) error {
	return g.write("the vote", func() error { return g.StableStore.SetUint64(k, v) })
}

// guardedSnapshots are snapshots whose writing is guarded.
type guardedSnapshots struct {
	raft.SnapshotStore
	guard *guard
	fsm   *fsm
}

// Create begins a snapshot.
func (s *guardedSnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (sink raft.SnapshotSink, err error) {
	err = s.guard.write("a snapshot", func() error {
		sink, err = s.SnapshotStore.Create(v, index, term, c, cIndex, t)
		return err
	})
	return &guardedSink{sink, s, index}, err
}

// Open opens a snapshot, and notes where it ends.
func (s *guardedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err == nil {
		s.fsm.history.update(func(o *outline) {
			if meta.Index > o.snapshot.Index {
				o.snapshot.Position = Position{meta.Term, meta.Index}
			}
		})
	}
	return meta, r, err
}

type guardedSink struct {
	raft.SnapshotSink
	snapshots *guardedSnapshots
	index     uint64
}

// Write writes a part of the snapshot.
func (s *guardedSink) Write(b []byte) (n int, err error) {
	err = s.snapshots.guard.write("a snapshot", func() error {
		n, err = s.SnapshotSink.Write(b)
		return err
	})
	return n, err
}

// Close makes the snapshot whole and durable.
func (s *guardedSink) Close() error {
	g := s.snapshots.guard
	if err := s.snapshots.fsm.keepRest(g, s.index); err != nil {
		return g.disk.Fail(fmt.Errorf("could not store blobs from the log: %w", err))
	}
	return g.write("a snapshot", s.SnapshotSink.Close)
}

// snapshotBytes is how much log may be written after a snapshot before the next one: replaying it takes about half a
// second. Each is due by up to snapshotSpread earlier, or all nodes, which apply the same entries, would write theirs
// and drop their logs at the same time.
const (
	snapshotBytes  = 64 << 20
	snapshotSpread = 24 << 20
)

func nextSnapshot() int64 { return snapshotBytes - rand.Int64N(snapshotSpread) }

// watch asks for a snapshot when the log has grown, or a truncation has left a segment that can be dropped.
func (n *Node) watch(ctx context.Context) error {
	due := nextSnapshot()
	return pace.Every(ctx, time.Second, func() error {
		if err := n.noteReached(true); err != nil {
			return err
		}
		truncated := n.guard.truncations.takeDue(n.fsm.latest.Load().index) // raft's applied index includes queued entries
		if (truncated || n.BytesSinceSnapshot() > due) && n.snapshotFits() {
			if err := n.Snapshot(); err != nil {
				return n.fatal.Fail(err)
			}
			due = nextSnapshot()
		}
		return nil
	})
}

// snapshotFits reports whether the disk has room for a snapshot somewhat larger than the last. One that does not fit
// would stop the node, again after every restart.
func (n *Node) snapshotFits() bool {
	need := int64(1 << 20)
	if kept, _ := n.cfg.Stores.Snapshots.List(); len(kept) > 0 {
		need += kept[0].Size * 3 / 2
	}
	free, _, err := fsutil.Space(n.cfg.Stores.Dir)
	return err != nil || free > need
}

// noteReached moves the mark beside the log.
func (n *Node) noteReached(durable bool) error {
	mark := n.cfg.Stores.reached
	if mark == nil {
		return nil
	}
	return n.guard.write("the applied-index marker", func() error { return mark.note(max(n.raft.AppliedIndex(), n.Index()), durable) })
}

// followApplied keeps the mark within milliseconds of Apply, so that a killed node knows what it had applied.
func (n *Node) followApplied(ctx context.Context) error {
	for n.cfg.Stores.reached != nil && pace.Sleep(ctx, 5*time.Millisecond) {
		changed := n.Changed()
		if err := n.noteReached(false); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// membersChange begins raft's refusal, which has no sentinel, to write a snapshot while a change of the members waits
// for an entry to be applied.
const membersChange = "cannot take snapshot now"

// Snapshot writes a snapshot now and drops the log that it makes needless. While the members are being changed it does
// nothing: the next one will do.
func (n *Node) Snapshot() error {
	err := n.trail()
	if err == nil {
		err = n.raft.Snapshot().Error()
	}
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
		return nil
	}
	if err != nil && strings.HasPrefix(err.Error(), membersChange) {
		return nil
	}
	return err
}

// Followers that are a little slow, or were away for some seconds, go on with entries that stay behind a snapshot;
// those further behind are sent the snapshot. Under full load 128 MiB are what comes in ten seconds, and so are 2,048
// entries.
//
// leastTrailing stay in any case. raft takes a follower for one that lacks everything if it has dropped an entry of
// which the leader does not know yet that it had it, because the answer was lost: it is sent the snapshot again and
// again, though that is older than what it has, and loses its log. Two messages of 128 entries may be on their way, and
// the entry before them counts, too.
const (
	trailingEntries = 2048
	leastTrailing   = 512
	trailingBytes   = 128 << 20
)

// trailing finds out how many entries have that many bytes: raft counts entries, and one may have 512 bytes or as many
// KiB.
type trailing struct {
	most uint64 // entries

	mu    sync.Mutex
	index uint64 // of the last entry, and
	bytes uint64 // written to the log, when a snapshot was last begun
}

// entries is how many entries are to stay, by the size of those that came since the last snapshot. What stayed behind
// that one had no more bytes either.
func (t *trailing) entries(index, bytes uint64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	came, size := max(index, t.index)-t.index, bytes-t.bytes
	t.index, t.bytes = index, bytes
	if came == 0 || size == 0 {
		return t.most
	}
	return min(t.most, max(leastTrailing, trailingBytes*came/size))
}

// trail has raft keep as many entries behind the next snapshot as it should.
func (n *Node) trail() error {
	c := n.raft.ReloadableConfig()
	c.TrailingLogs = n.trailing.entries(n.raft.LastIndex(), n.measures.LogBytes.Load())
	return n.raft.ReloadConfig(c)
}
