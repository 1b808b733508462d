package consensus

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// Inspection is what Inspect found in a raft folder.
type Inspection struct {
	Snapshot uint64       // index of the newest intact snapshot; 0: there is none
	First    uint64       // entry in the log; 0: it is empty
	Last     uint64       // entry in the log; 0: it is empty
	Reached  uint64       // everything up to this entry was applied once
	Torn     int64        // bytes at the end of the log that a write left that did not end
	Index    uint64       // of the last entry that State has
	Term     uint64       // of that entry
	State    *state.State // nil if it cannot be made
	Damage   []error      // each names its file

	// Carried are the blobs in the replayed entries. They may be in the log alone: the node puts them into its stores
	// when it starts.
	Carried map[task.Digest][]byte
}

// Inspect reads a raft folder that no node uses, and writes nothing: every byte of its log and snapshots. It replays
// the log over the newest intact snapshot, up to the entry upTo, or the last one if that is 0. Entries at the end may not be
// committed: a node that comes back may drop them. Its error means that it could not look; what is wrong with the files
// is in Damage.
func Inspect(dir string, upTo uint64) (Inspection, error) {
	var in Inspection
	if _, err := os.Stat(dir); err != nil {
		return in, err
	}
	in.State = state.New()
	if err := in.readSnapshots(filepath.Join(dir, "snapshots")); err != nil {
		return in, err
	}
	if f, err := os.Open(filepath.Join(dir, reachedName)); err == nil {
		in.Reached, _, err = readReached(f)
		if err = errors.Join(err, f.Close()); err != nil {
			return in, err
		}
	}
	files, err := in.readLog(filepath.Join(dir, "log"))
	if err != nil {
		return in, err
	}
	if last := max(in.Last, in.Snapshot); last < in.Reached {
		in.damaged(lostEntries(filepath.Join(dir, "log"), last, in.Reached))
	}
	in.replay(files, upTo)
	return in, nil
}

func (in *Inspection) damaged(err error) { in.Damage = append(in.Damage, err) }

// readSnapshots reads all snapshots and restores the newest intact one. One that needs a newer program leaves no state.
func (in *Inspection) readSnapshots(dir string) error {
	store := &snapshots{disk: osDisk{dir}, path: dir}
	names, err := store.disk.list(".")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var all []*raft.SnapshotMeta
	for _, name := range names {
		if !isSnapshot(name) {
			continue
		}
		m, err := store.describe(name)
		if err != nil {
			in.damaged(fmt.Errorf("snapshot %s: %w: cannot read its metadata: %w", filepath.Join(dir, name, metaFile), ErrDamaged, err))
			continue
		}
		m.ID = name
		all = append(all, &m.SnapshotMeta)
	}
	slices.SortFunc(all, newestFirst)
	for _, m := range all {
		_, r, err := store.Open(m.ID) // reads all of it
		if err == nil && in.Snapshot == 0 {
			var s *state.State
			if s, err = state.Restore(r); err == nil || errors.Is(err, state.ErrNewer) {
				in.Snapshot, in.Index, in.Term, in.State = m.Index, m.Index, m.Term, s
			}
		}
		if r != nil {
			_ = r.Close() // it was only read
		}
		if err != nil {
			in.damaged(fmt.Errorf("snapshot %s: %w: %w", filepath.Join(dir, m.ID, stateFile), ErrDamaged, err))
		}
	}
	return nil
}

// readMeta reads what raft-wal says of its files, without writing to its database. bbolt panics at some kinds of
// damage.
func readMeta(dir string) (s types.PersistentState, err error) {
	path := filepath.Join(dir, metadb.FileName)
	if _, err := os.Stat(path); err != nil {
		return s, err // bbolt would make it
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: %w: %v", path, ErrDamaged, p)
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return s, fmt.Errorf("%s is in use by another process", path)
	}
	if err != nil {
		return s, fmt.Errorf("%s: %w: %w", path, ErrDamaged, err)
	}
	err = db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(metadb.MetaBucket))
		if b == nil {
			return fmt.Errorf("%w: it contains no log metadata", ErrDamaged)
		}
		if raw := b.Get([]byte(metadb.MetaKey)); raw != nil {
			return json.Unmarshal(raw, &s)
		}
		return nil // an empty log
	})
	if err != nil {
		err = fmt.Errorf("%s: %w: %w", path, ErrDamaged, err)
	}
	return s, errors.Join(err, db.Close())
}

// readLog reads all files of the log.
func (in *Inspection) readLog(dir string) ([]*logFile, error) {
	meta, err := readMeta(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		in.damaged(fmt.Errorf("log in %s: %w: %w", dir, ErrDamaged, err))
		return nil, nil
	}
	var files []*logFile
	for _, info := range meta.Segments {
		f, err := readLogFile(dir, info)
		if err != nil {
			in.damaged(err)
		}
		in.Torn += f.torn
		if first := max(info.MinIndex, info.BaseIndex); len(f.entries) > 0 && f.last() >= first {
			if in.First == 0 {
				in.First = first
			}
			in.Last = f.last()
		}
		files = append(files, f)
	}
	if in.First > in.Snapshot+1 {
		in.damaged(fmt.Errorf("log in %s: %w: the newest intact snapshot ends with entry %d, and the log begins with entry %d", dir, ErrDamaged, in.Snapshot, in.First))
	}
	return files, nil
}

// replay applies the entries behind the snapshot, as far as they follow each other.
func (in *Inspection) replay(files []*logFile, upTo uint64) {
	if upTo > 0 && upTo < in.Snapshot {
		in.State = nil // the log does not reach back so far
	}
	for _, f := range files {
		for i, b := range f.entries {
			index := f.info.BaseIndex + uint64(i)
			if index < f.info.MinIndex || index > f.last() || index <= in.Snapshot || upTo > 0 && index > upTo {
				continue
			}
			if err := in.apply(index, b); err != nil {
				in.damaged(fmt.Errorf("log %s: %w: entry %d: %w", f.path, ErrDamaged, index, err))
				in.State = nil
			}
		}
	}
}

func (in *Inspection) carry(b []byte) error {
	blobs, err := readCarried(nil, b)
	if in.Carried == nil {
		in.Carried = map[task.Digest][]byte{}
	}
	for i := range blobs {
		in.Carried[blobs[i].Digest] = blobs[i].Bytes
	}
	return err
}

// apply applies one entry. raft-wal's decoder and the state take it for granted that whoever wrote it meant it.
func (in *Inspection) apply(index uint64, b []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("malformed entry: %v", p)
		}
	}()
	var l raft.Log
	if err := (&wal.BinaryCodec{}).Decode(b, &l); err != nil {
		return err
	}
	if l.Index != index {
		return fmt.Errorf("unexpected entry index %d", l.Index)
	}
	now, commands, err := state.DecodeEntry(l.Data)
	if err == nil {
		err = in.carry(l.Extensions)
	}
	if l.Type != raft.LogCommand {
		commands, err = nil, nil
	}
	if err != nil || in.State == nil || index != in.Index+1 {
		return err
	}
	if l.Type == raft.LogCommand {
		in.State.Apply(now, commands)
	}
	in.Index, in.Term = index, l.Term
	return nil
}
