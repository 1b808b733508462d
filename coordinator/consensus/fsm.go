package consensus

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/internal/diskwatch"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// fsm is the adapter between raft and the state machine.
type fsm struct {
	fatal    *diskwatch.Watch
	measures *Measures
	history  *history

	room state.CommandRoom // of the batch that is being applied

	mu    sync.RWMutex
	state *state.State
	index uint64 // of the last entry applied; 0 after a restore, whose index raft knows

	progress      progress
	latest        atomic.Pointer[published]
	unsnapshotted atomic.Int64 // bytes applied since the last snapshot

	keeper Keeper        // nil: entries bring no blobs along
	kept   atomic.Uint64 // it has those of all entries up to this one

	taken digests // to be compared with other replicas'

	digests     sync.Mutex // one at a time; never taken under mu
	digestIndex uint64
	lastDigest  task.Digest
}

// published is the part of the state that can be read without the lock, and therefore also inside a view.
type published struct {
	index   uint64 // of the last entry applied; 0 after a restore
	now     task.Millis
	leapt   task.Millis   // cluster time minus service time
	changed chan struct{} // closed when a newer value is published
}

func newFSM(fatal *diskwatch.Watch, m *Measures, h *history) *fsm {
	f := &fsm{fatal: fatal, measures: m, history: h, state: state.New()}
	f.latest.Store(&published{changed: make(chan struct{})})
	return f
}

// publish announces a change of the state. The caller still holds f.mu, so no view is ever ahead of f.latest.
func (f *fsm) publish() {
	c := f.state.Cluster()
	previous := f.latest.Swap(&published{index: f.index, now: c.Now, leapt: c.Leapt, changed: make(chan struct{})})
	close(previous.changed)
}

// Apply applies one entry.
func (f *fsm) Apply(l *raft.Log) any {
	return f.ApplyBatch([]*raft.Log{l})[0]
}

// ApplyBatch applies committed entries under one lock. An entry that cannot be decoded ends the node: from then on
// nothing is applied (R4).
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	began := time.Now()
	f.progress.applying.Store(true)
	defer f.progress.applying.Store(false)
	f.room.Clear()
	if err := f.keep(logs); err != nil {
		_ = f.fatal.Fail(err) // each entry gets it
	}
	entries := make([]decoded, len(logs))
	for i, l := range logs {
		f.history.note(l)
		if l.Type == raft.LogCommand {
			e := &entries[i]
			e.now, e.commands, e.err = f.room.DecodeEntry(l.Data)
		}
	}
	f.mu.Lock() // readers need not wait for what was done so far
	defer f.mu.Unlock()
	for i, l := range logs {
		out[i] = f.applyOne(l, &entries[i])
		f.progress.steps.Add(1)
	}
	f.publish()
	f.measures.Apply.Since(began)
	f.measures.Entries.Add(uint64(len(logs)))
	return out
}

// decoded is what an entry of the log says.
type decoded struct {
	now      task.Millis
	commands []state.Command
	err      error
}

// applyOne returns []state.Result, or an error once the node has failed.
func (f *fsm) applyOne(l *raft.Log, e *decoded) any {
	if err := f.fatal.Err(); err != nil {
		return err
	}
	f.index = l.Index
	if l.Type != raft.LogCommand {
		return nil
	}
	if e.err != nil {
		return f.fatal.Fail(fmt.Errorf("entry %d of the log: %w", l.Index, e.err))
	}
	f.unsnapshotted.Add(int64(len(l.Data) + len(l.Extensions)))
	before := f.state.Cluster().Now
	results := f.state.Apply(e.now, e.commands)
	if crossed(before, f.state.Cluster().Now) {
		f.taken.take(l.Index, f.state)
	}
	return results
}

// Snapshot takes a copy without copying; Persist writes it while Apply goes on.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.fatal.Err(); err != nil {
		return nil, err
	}
	f.unsnapshotted.Store(0)
	return &snapshot{frozen: f.state.Freeze(), measures: f.measures}, nil
}

// Restore replaces the state by a snapshot's. The old state stays until the new one is whole; a snapshot that cannot be
// read ends the node.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	s, err := state.Restore(bufio.NewReaderSize(r, 1<<20))
	if err != nil {
		return f.fatal.Fail(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state, f.index = s, 0
	f.unsnapshotted.Store(0)
	f.publish()
	return nil
}

func (f *fsm) view(fn func(*state.State)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	fn(f.state)
}

// digest reads the state off to the side: Apply goes on meanwhile. One is computed at a time, and kept until the next
// entry, whoever asks.
func (f *fsm) digest() (uint64, task.Digest) {
	f.digests.Lock()
	defer f.digests.Unlock()
	f.mu.Lock()
	index := f.index
	if index != 0 && index == f.digestIndex {
		f.mu.Unlock()
		return index, f.lastDigest
	}
	frozen := f.state.Freeze()
	f.mu.Unlock()
	defer frozen.Release()
	f.digestIndex, f.lastDigest = index, frozen.Digest()
	return index, f.lastDigest
}

func (f *fsm) freeze() (uint64, *state.Frozen) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.index, f.state.Freeze()
}

// snapshot is a frozen state on its way to the disk.
type snapshot struct {
	frozen   *state.Frozen
	measures *Measures
}

// Persist writes the snapshot. Cancel is for failures only: a snapshot that is cancelled after it was written would let
// raft drop the log it stands for.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	began, counted := time.Now(), &countingSink{SnapshotSink: sink}
	w := bufio.NewWriterSize(counted, sinkSlice/4) // the sink pauses between slices
	_, err := s.frozen.Write(w)
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		_ = sink.Cancel() // the first error is the one to report
		return fmt.Errorf("snapshot %s: %w", sink.ID(), err)
	}
	err = sink.Close()
	if err == nil {
		s.measures.persisted(began, counted.bytes)
	}
	return err
}

// Release lets Apply change pages in place again.
func (s *snapshot) Release() { s.frozen.Release() }

// DigestAt is the digest of the state after an entry.
type DigestAt struct {
	Index  uint64      `json:"index"`
	Digest task.Digest `json:"digest"`
}

// digestEvery is how much cluster time lies between two digests that are kept to be compared with other replicas'.
// Which entry is the first after a multiple of it is a function of the log, so all replicas take the same ones, and
// none has to be told.
const digestEvery task.Millis = 60 * 1000

// digestsKept is how many are kept: replicas are not at the same entry when they compare.
const digestsKept = 8

// digests are those of a replica's state at entries that all replicas choose.
type digests struct {
	mu   sync.Mutex
	kept []DigestAt // the newest at the end
	busy bool
	work sync.WaitGroup
}

// crossed reports whether a digest is due at the first entry of time now.
func crossed(before, now task.Millis) bool { return now/digestEvery > before/digestEvery }

// take computes the digest of a state in the background, while Apply goes on. While one is being computed others are
// left out: a replica that replays its log would have nothing else to do.
func (d *digests) take(index uint64, s *state.State) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.busy {
		return
	}
	d.busy = true
	frozen := s.Freeze()
	d.work.Go(func() {
		digest := frozen.Digest()
		frozen.Release()
		d.mu.Lock()
		defer d.mu.Unlock()
		d.busy = false
		if len(d.kept) == digestsKept {
			d.kept = slices.Delete(d.kept, 0, 1)
		}
		d.kept = append(d.kept, DigestAt{index, digest})
	})
}

func (d *digests) list() []DigestAt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.kept)
}

// Digests are the digests of the state at the last few entries at which every replica takes one (R3).
func (n *Node) Digests() []DigestAt { return n.fsm.taken.list() }

// Up to version 0.1.0 the leader put small outputs into the log, behind the commands that refer to them. Nobody does
// that any more, but logs of that time are still read.

// Keeper stores blobs; when PutLogged returns nil they are durable.
type Keeper interface {
	PutLogged(ctx context.Context, blobs []storage.Small) error
}

// carriedHeader stands before each blob of an entry: its group, digest and length.
const carriedHeader = 8 + 32 + 4

var errCarried = errors.New("its attached blobs are malformed")

// readCarried appends the blobs of an entry to others. They share its bytes.
func readCarried(blobs []storage.Small, b []byte) ([]storage.Small, error) {
	for len(b) > 0 {
		if len(b) < carriedHeader {
			return nil, errCarried
		}
		blob := storage.Small{Group: binary.BigEndian.Uint64(b)}
		copy(blob.Digest[:], b[8:])
		length := binary.BigEndian.Uint32(b[40:])
		if b = b[carriedHeader:]; uint64(length) > uint64(len(b)) {
			return nil, errCarried
		}
		blob.Bytes, b = b[:length:length], b[length:]
		blobs = append(blobs, blob)
	}
	return blobs, nil
}

// keep stores the blobs of entries before these are applied.
func (f *fsm) keep(logs []*raft.Log) error {
	var blobs []storage.Small
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		var err error
		if blobs, err = readCarried(blobs, l.Extensions); err != nil {
			return fmt.Errorf("entry %d of the log: %w", l.Index, err)
		}
	}
	if len(blobs) > 0 {
		if f.keeper == nil {
			return errors.New("log entries have blobs attached, but no blob store is configured")
		}
		if err := f.keeper.PutLogged(context.Background(), blobs); err != nil {
			return err
		}
	}
	f.kept.Store(max(f.kept.Load(), logs[len(logs)-1].Index))
	return nil
}

// keepRest stores the blobs of entries that were not applied here, up to an index: a snapshot from the leader is about
// to take their place, and others may count on this node to have them (R1).
func (f *fsm) keepRest(log raft.LogStore, index uint64) error {
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	for i := max(first, f.kept.Load()+1); i <= min(last, index); i++ {
		var l raft.Log
		err := log.GetLog(i, &l)
		if err == nil {
			err = f.keep([]*raft.Log{&l})
		}
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) { // which an earlier snapshot has replaced
			return err
		}
	}
	return nil
}
