package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/planted"
)

// logDisk is where the files of the log are.
type logDisk interface {
	types.VFS
	syncDir(dir string) error
	reread(dir, name string) error // fsutil.Reread
}

// osLogDisk is raft-wal's own.
type osLogDisk struct{ *walfs.FS }

func (osLogDisk) syncDir(dir string) error { return fsutil.SyncDir(dir) }

func (osLogDisk) reread(dir, name string) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(fsutil.Reread(f), f.Close())
}

// isRefusedSync reports whether err is Windows refusing to sync dir, which raft-wal opens for reading only
// (hashicorp/raft-wal issue 42). fsutil.SyncDir works there.
func isRefusedSync(dir string, err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return runtime.GOOS == "windows" && ok && failed.Op == "sync" && failed.Path == dir && errors.Is(err, fs.ErrPermission)
}

// logMeta is raft-wal's database of files and votes.
type logMeta struct{ metadb.BoltMetaDB }

// Load opens or creates the database. Creating it ends with a sync of the directory, which Load repeats on Windows.
func (m *logMeta) Load(dir string) (types.PersistentState, error) {
	state, err := m.BoltMetaDB.Load(dir)
	if !isRefusedSync(dir, err) {
		return state, err
	}
	if err := fsutil.SyncDir(dir); err != nil {
		return state, err
	}
	return m.BoltMetaDB.Load(dir)
}

// syncedFiles sees to it that what is found in the last file of the log, when a node starts, is on the disk: raft
// counts it as that. The process before may have been killed between a write and its sync, and even before the file's
// name was synced; raft-wal syncs the name only of a file that it made itself. Or its sync failed, and what it wrote is
// in the system's memory alone.
type syncedFiles struct{ logDisk }

// Create makes a file.
func (d syncedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.logDisk.Create(dir, name, size)
	if err == nil && planted.Is(planted.AckBeforeSync) {
		return unsynced{f}, nil
	}
	return f, err
}

// unsynced is a file that only says that it was synced.
type unsynced struct{ types.WritableFile }

// Sync does nothing.
func (unsynced) Sync() error { return nil }

// OpenWriter opens a file to go on writing to it.
func (d syncedFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	if err := d.reread(dir, name); err != nil {
		return nil, err
	}
	f, err := d.logDisk.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	if err := cutTorn(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := errors.Join(f.Sync(), d.syncDir(dir)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// segments opens the files of the log, those among them that raft-wal 0.4.0 left without an index, too. It sealed a
// file without writing one when the end of the log was cut off, as happens on a former leader whose last entries were
// never committed; the next start of the node then could not read it, for ever (hashicorp/raft-wal issue 31, mended in
// 0.4.1 for new files). Such a file is whole but for its index: it is read through like a tail, and its metadata says
// which of its entries are still in the log.
type segments struct{ types.SegmentFiler }

func newSegments(dir string, disk logDisk) segments {
	return segments{segment.NewFiler(dir, syncedFiles{disk})}
}

// Open opens a sealed file.
func (s segments) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	if info.IndexStart != 0 {
		return s.SegmentFiler.Open(info)
	}
	w, err := s.SegmentFiler.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	if last := w.LastIndex(); last < info.MaxIndex {
		return nil, fmt.Errorf("%w: the file that begins with entry %d ends with entry %d, not %d", types.ErrCorrupt, info.BaseIndex, last, info.MaxIndex)
	}
	return w, nil
}

// finishRotation goes on where a process ended that had filled a file of the
// log, and had not noted yet that the next one is written: raft-wal 0.4.1 and
// 0.4.2 open such a log and refuse, for ever, to write to it.
func (s segments) finishRotation(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := &state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}
	w, err := s.RecoverTail(*tail)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it is made when the log is opened
	}
	if err != nil {
		return err
	}
	full, indexStart, err := w.Sealed()
	last := w.LastIndex()
	if err := errors.Join(err, w.Close()); err != nil || !full {
		return err
	}
	now := time.Now()
	tail.SealTime, tail.MaxIndex, tail.IndexStart = now, last, indexStart
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1, SizeLimit: tail.SizeLimit, Codec: tail.Codec, CreateTime: now,
	})
	state.NextSegmentID++
	return meta.CommitState(state)
}
