package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// ErrDamaged is wrapped when a node's files cannot be trusted. The other nodes have the data: this one comes back with
// an empty folder and a new name.
var ErrDamaged = errors.New("damaged data directory")

// retained is how many snapshots are kept. A node uses only the newest; a rescue can fall back on the others.
const retained = 3

// segmentBytes is the size of one file of the log. raft-wal creates it whole, which also reserves the space.
const segmentBytes = 16 << 20

// OpenDir opens the log and snapshots in a folder, made if need be, with a transport to talk to peers through. The
// caller holds a lock on the folder: opening it twice would wait for ever. The transport goes over a Stream. A snapshot
// that is damaged is refused here, by name: raft would quietly take an older one, and lose what was committed since.
func OpenDir(dir string, transport *raft.NetworkTransport, log *slog.Logger) (_ Stores, err error) {
	logs := filepath.Join(dir, "log")
	if err := fsutil.MkdirAllSync(logs, 0o700); err != nil {
		return Stores{}, fmt.Errorf("log: %w", err)
	}
	kept := filepath.Join(dir, "snapshots")
	if err := fsutil.MkdirAllSync(kept, 0o700); err != nil {
		return Stores{}, fmt.Errorf("snapshots: %w", err)
	}
	// These checks come first, because opening the log cuts off what looks like a write that did not end.
	last, starts, err := checkLog(logs)
	if err != nil {
		return Stores{}, err
	}
	mark, err := openReached(dir)
	if err != nil {
		return Stores{}, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, mark.Close())
		}
	}()
	if err := mark.check(logs, kept, last); err != nil {
		return Stores{}, err
	}
	copied, err := isCopy(dir, mark)
	if err != nil {
		return Stores{}, err
	}
	fds := &descriptors{log: log}
	logDisk := retryingLog{osLogDisk{walfs.New()}, fds}
	if err := logDisk.reread(logs, metadb.FileName); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Stores{}, err
	}
	w, store, err := openFiles(files{
		logs: logs, segmentBytes: segmentBytes, vfs: logDisk, meta: &logMeta{}, kept: kept,
		snapshots: retryingSnapshots{osDisk{kept}, fds},
	}, log)
	if err != nil {
		return Stores{}, err
	}
	return Stores{
		Log: w, Stable: w, Snapshots: store, Transport: network{transport}, Close: []io.Closer{transport, w, mark, fds},
		Dir: dir, Copied: copied, named: true, reached: mark, fds: fds, segmentStarts: starts,
	}, nil
}

// files is where the log and the snapshots are kept. Tests put disks behind it that fail.
type files struct {
	logs         string // folder of the log
	segmentBytes int
	vfs          logDisk
	meta         types.MetaStore // handed over, because a log that does not open leaves it open
	kept         string          // folder of the snapshots
	snapshots    disk
}

// openFiles opens the log and the snapshots, and refuses what cannot be trusted.
func openFiles(f files, log *slog.Logger) (*logStore, *snapshots, error) {
	filer := newSegments(f.logs, f.vfs)
	err := filer.finishRotation(f.logs, f.meta)
	w := &logStore{codec: &codec{}}
	if err == nil {
		w.WAL, err = wal.Open(f.logs, wal.WithSegmentSize(f.segmentBytes), wal.WithLogger(hclogTo(log)), wal.WithMetaStore(f.meta), wal.WithSegmentFiler(filer), wal.WithCodec(w.codec))
	}
	if err != nil {
		if !fsutil.IsNoSpace(err) && !fsutil.IsOutOfDescriptors(err) {
			err = fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil, nil, errors.Join(fmt.Errorf("log in %s: %w", f.logs, err), f.meta.Close())
	}
	store, err := openSnapshots(f.snapshots, f.kept)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("snapshots in %s: %w", f.kept, err), w.Close())
	}
	first, err := w.FirstIndex()
	if err == nil {
		err = checkSnapshots(store, first)
	}
	if err != nil {
		return nil, nil, errors.Join(err, w.Close())
	}
	return w, store, nil
}

// checkLog reads every byte of the log. It returns the number of its last entry, and the first entry of each segment
// except the oldest. A node that restarts takes these all for truncations, since the log does not record why a segment
// ended. That can cost a few early snapshots.
func checkLog(dir string) (last uint64, starts []uint64, err error) {
	meta, err := readMeta(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, nil, fmt.Errorf("log in %s: %w", dir, err)
	}
	for i, info := range meta.Segments {
		f, err := readLogFile(dir, info)
		if err != nil {
			return 0, nil, err
		}
		last = max(last, f.last())
		if i > 0 {
			starts = append(starts, info.BaseIndex)
		}
	}
	return last, starts, nil
}

// checkSnapshots reads the newest snapshot whole, and makes sure that none is passed over, and that the log, which
// begins with entry first, goes on where it ends.
func checkSnapshots(store *snapshots, first uint64) error {
	dir := store.path
	listed, err := store.List()
	if err != nil {
		return err
	}
	names, err := store.disk.list(".")
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	for _, name := range names {
		known := slices.ContainsFunc(listed, func(m *raft.SnapshotMeta) bool { return m.ID == name })
		if isSnapshot(name) && !known && len(listed) < retained {
			return fmt.Errorf("snapshot %s: %w: cannot read its metadata", filepath.Join(dir, name), ErrDamaged)
		}
	}
	if len(listed) == 0 {
		if first > 1 {
			return fmt.Errorf("%s: %w: there is no snapshot, and the log begins with entry %d", dir, ErrDamaged, first)
		}
		return nil
	}
	if newest := listed[0].Index; first > newest+1 {
		return fmt.Errorf("%s: %w: the newest snapshot ends with entry %d, and the log begins with entry %d", dir, ErrDamaged, newest, first)
	}
	_, r, err := store.Open(listed[0].ID)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w: %w", filepath.Join(dir, listed[0].ID), ErrDamaged, err)
	}
	return r.Close()
}

// reached is a mark beside the log: up to this entry, everything was applied, and so committed, and on this node's
// disk. A log that ends before it has lost something that others count on; without the mark that would look like a
// write which a power cut interrupted. It is written after the log, so it never says too much. It is synced about
// once a second, so after a power cut it may miss the last second.
//
// The file has two places, written in turn: if one is torn, the other is whole. Each is 32 bytes: magic, the index
// (big-endian), CRC-32C of both, the file system's time of the write (milliseconds since 1970, or 0), zeroes.
type reached struct {
	mu     sync.Mutex
	file   *os.File
	index  uint64 // as of the last sync
	place  int64
	synced time.Time

	touched bool // when it was opened, something else had changed the file since its last write: it is a copy
}

const (
	reachedName  = "reached"
	reachedMagic = "sheafmk1"
	reachedPlace = 32
	reachedTime  = 20 // where in a place the time is

	// touchedAfter is how much later than its last write a change is somebody else's. A power cut may keep the time of
	// a write and lose its bytes; those before are a second older.
	touchedAfter = 2 * time.Second
)

// openReached opens the mark of a raft folder, and makes it if it is not there.
func openReached(dir string) (*reached, error) {
	f, err := os.OpenFile(filepath.Join(dir, reachedName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("applied-index marker: %w", err)
	}
	r := &reached{file: f}
	if r.index, r.place, err = readReached(f); err == nil && r.index > 0 {
		r.touched, err = touched(f)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("applied-index marker: %w", err), f.Close())
	}
	return r, nil
}

// readReached returns the mark, and the place that is to be written next. A file without a whole place says nothing.
func readReached(f io.ReaderAt) (index uint64, place int64, err error) {
	var b [2 * reachedPlace]byte
	if n, err := f.ReadAt(b[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return 0, 0, err
	} else if n < len(b) {
		clear(b[n:])
	}
	for i := range int64(2) {
		p := b[i*reachedPlace:]
		if string(p[:8]) == reachedMagic && binary.BigEndian.Uint32(p[16:]) == crc32.Checksum(p[:16], castagnoli) {
			if v := binary.BigEndian.Uint64(p[8:]); v >= index {
				index, place = v, 1-i
			}
		}
	}
	return index, place, nil
}

// touched compares when the file was changed with the later of the times in it. A place without a time was written by
// an older program, or its write was cut short: then nothing is known.
func touched(f *os.File) (bool, error) {
	var b [2 * reachedPlace]byte
	size, err := f.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	var written int64
	for p := range slices.Chunk(b[:size-size%reachedPlace], reachedPlace) {
		at := int64(binary.BigEndian.Uint64(p[reachedTime:]))
		if at <= 0 && string(p[:8]) == reachedMagic {
			return false, nil
		}
		written = max(written, at)
	}
	changed, err := fsutil.Changed(f)
	return err == nil && written > 0 && changed.Sub(time.UnixMilli(written)) > touchedAfter, err
}

// note writes the mark, unless it has not moved. It may skip the sync only within a second of the last (touchedAfter).
func (r *reached) note(index uint64, durable bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if index <= r.index {
		return nil
	}
	return r.write(index, durable || time.Since(r.synced) > time.Second)
}

// write writes the next place, and then into it the time that the file system gave to that: its clock need not be this
// machine's.
func (r *reached) write(index uint64, durable bool) error {
	b := make([]byte, reachedPlace)
	copy(b, reachedMagic)
	binary.BigEndian.PutUint64(b[8:], index)
	binary.BigEndian.PutUint32(b[16:], crc32.Checksum(b[:16], castagnoli))
	if _, err := r.file.WriteAt(b, r.place*reachedPlace); err != nil {
		return err
	}
	at, err := fsutil.Changed(r.file)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint64(b[reachedTime:], uint64(max(0, at.UnixMilli())))
	if _, err := r.file.WriteAt(b, r.place*reachedPlace); err != nil || !durable {
		return err
	}
	if err := r.file.Sync(); err != nil {
		return err
	}
	r.index, r.place, r.synced = index, 1-r.place, time.Now()
	return nil
}

// Close closes the file.
func (r *reached) Close() error { return r.file.Close() }

// check refuses a log and snapshots that end before the mark.
func (r *reached) check(logs, kept string, last uint64) error {
	if last >= r.index {
		return nil
	}
	store, err := openSnapshots(osDisk{kept}, kept)
	if err != nil {
		return err
	}
	snapshots, err := store.List()
	if err != nil {
		return err
	}
	for _, s := range snapshots {
		last = max(last, s.Index)
	}
	if last < r.index {
		return lostEntries(logs, last, r.index)
	}
	return nil
}

func lostEntries(dir string, last, index uint64) error {
	return fmt.Errorf("log in %s: %w: it ends with entry %d, but this node had applied entry %d, so acknowledged entries have been lost", dir, ErrDamaged, last, index)
}
