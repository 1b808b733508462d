package consensus

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/planted"
	"github.com/sheafgrid/sheaf/task"
)

// Names in the folder of snapshots. Each snapshot is a folder of its own, as raft's file store lays it out; one that
// ends in unfinished is being written, or removed, and means nothing.
const (
	stateFile  = "state.bin"
	metaFile   = "meta.json"
	unfinished = ".tmp"
)

// maxMeta bounds what is read of a snapshot's description, in bytes.
const maxMeta = 1 << 20

// snapshots keeps the newest few snapshots of a node. When a sink's Close has returned nil, the snapshot is on the disk
// under its name: only then may the log that it stands for be dropped. raft's own file store does not sync the folder
// that a snapshot's files are in, so that a power cut could leave the name and neither file.
type snapshots struct {
	disk disk
	path string // for messages

	reaping sync.Mutex // a snapshot of this node and one from the leader can finish together
}

// openSnapshots clears away what was never finished.
func openSnapshots(d disk, path string) (*snapshots, error) {
	s := &snapshots{disk: d, path: path}
	names, err := d.list(".")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if id, half := strings.CutSuffix(name, unfinished); half && isSnapshot(id) {
			if err := s.removeAll(name); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// isSnapshot reports whether a name in the folder is that of a snapshot: its term, its index and when it was begun.
func isSnapshot(name string) bool {
	var term, index, millis uint64
	n, err := fmt.Sscanf(name, "%d-%d-%d", &term, &index, &millis)
	return n == 3 && err == nil && name == fmt.Sprintf("%d-%d-%d", term, index, millis)
}

// removeAll removes a folder with the files in it.
func (s *snapshots) removeAll(name string) error {
	files, err := s.disk.list(name)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := s.disk.remove(name + "/" + f); err != nil {
			return err
		}
	}
	return s.disk.remove(name)
}

// described is a snapshot's description on the disk.
type described struct {
	raft.SnapshotMeta
	CRC []byte
}

// Create begins a snapshot.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("snapshot has version %d, expected %d", version, raft.SnapshotVersionMax)
	}
	id := fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli()) // see isSnapshot
	sink := &snapshotSink{store: s, crc: crc64.New(crc64.MakeTable(crc64.ECMA)), meta: described{SnapshotMeta: raft.SnapshotMeta{
		Version: version, ID: id, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex,
	}}}
	if err := s.disk.mkdir(id + unfinished); err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", id, err)
	}
	var err error
	if sink.file, err = s.disk.create(id + unfinished + "/" + stateFile); err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", id, err)
	}
	sink.buffer = bufio.NewWriterSize(sink.file, 64<<10)
	return sink, nil
}

// List describes the snapshots that are kept, the newest first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.readable()
	return all[:min(len(all), retained)], err
}

// readable describes all snapshots that can be read, the newest first.
func (s *snapshots) readable() ([]*raft.SnapshotMeta, error) {
	names, err := s.disk.list(".")
	if err != nil {
		return nil, fmt.Errorf("snapshots in %s: %w", s.path, err)
	}
	var all []*raft.SnapshotMeta
	for _, name := range names {
		if !isSnapshot(name) {
			continue
		}
		m, err := s.describe(name)
		if fsutil.IsOutOfDescriptors(err) { // leaving it out would hide the newest snapshot from raft
			return nil, fmt.Errorf("snapshots in %s: %w", s.path, err)
		}
		if err == nil && m.ID == name {
			all = append(all, &m.SnapshotMeta)
		}
	}
	slices.SortFunc(all, newestFirst)
	return all, nil
}

func newestFirst(a, b *raft.SnapshotMeta) int {
	return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), strings.Compare(b.ID, a.ID))
}

func (s *snapshots) describe(id string) (m described, err error) {
	f, err := s.disk.open(id + "/" + metaFile)
	if err != nil {
		return m, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxMeta))
	if err != nil {
		return m, err
	}
	return m, json.Unmarshal(b, &m)
}

// Open returns a snapshot whose bytes were verified.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, err := s.describe(id)
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot %s: cannot read its metadata: %w", id, err)
	}
	name := id + "/" + stateFile
	f, err := s.disk.open(name)
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot %s: %w", id, err)
	}
	crc := crc64.New(crc64.MakeTable(crc64.ECMA))
	n, err := io.Copy(crc, f)
	_ = f.Close() // it was only read
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot %s: %w", id, err)
	}
	if n != m.Size || !bytes.Equal(crc.Sum(nil), m.CRC) {
		return nil, nil, fmt.Errorf("snapshot %s: CRC mismatch: %d bytes read, %d bytes originally written", id, n, m.Size)
	}
	if f, err = s.disk.open(name); err != nil {
		return nil, nil, fmt.Errorf("snapshot %s: %w", id, err)
	}
	return &m.SnapshotMeta, readCloser{bufio.NewReaderSize(f, 1<<20), f}, nil
}

type readCloser struct {
	io.Reader
	io.Closer
}

// reap removes the snapshots beyond those that are kept. Each loses its name first: what is left of it after a power
// cut is cleared away at the next start.
func (s *snapshots) reap() error {
	s.reaping.Lock()
	defer s.reaping.Unlock()
	all, err := s.readable() // listed only once, because another snapshot may finish meanwhile
	if err != nil {
		return err
	}
	for _, old := range all[min(len(all), retained):] {
		name := old.ID
		err := s.disk.rename(name, name+unfinished)
		if err == nil {
			err = s.disk.syncDir(".")
		}
		if err == nil {
			err = s.removeAll(name + unfinished)
		}
		if err != nil {
			return fmt.Errorf("removing snapshot %s: %w", name, err)
		}
	}
	return nil
}

// Writing a snapshot takes a processor for as long as exchanges that people wait for, and nobody waits for it: after so
// many bytes it pauses for so long.
const (
	sinkSlice = 256 << 10
	sinkRest  = 4 * time.Millisecond
)

// snapshotSink is a snapshot being written.
type snapshotSink struct {
	store  *snapshots
	meta   described
	file   file
	buffer *bufio.Writer
	crc    hash.Hash64
	ended  bool
}

// ID is the snapshot's name.
func (k *snapshotSink) ID() string { return k.meta.ID }

// Write adds bytes of the state.
func (k *snapshotSink) Write(b []byte) (int, error) {
	n, err := k.buffer.Write(b)
	k.crc.Write(b[:n])
	if before := k.meta.Size / sinkSlice; (k.meta.Size+int64(n))/sinkSlice > before {
		time.Sleep(sinkRest)
	}
	k.meta.Size += int64(n)
	return n, err
}

// Close puts the snapshot onto the disk, under its name.
func (k *snapshotSink) Close() error {
	if k.ended {
		return nil
	}
	k.ended = true
	if err := k.finish(); err != nil {
		return fmt.Errorf("snapshot %s: %w", k.meta.ID, err)
	}
	return k.store.reap()
}

func (k *snapshotSink) finish() error {
	dir, d := k.meta.ID+unfinished, k.store.disk
	if err := errors.Join(k.buffer.Flush(), k.file.Sync(), k.file.Close()); err != nil {
		return err
	}
	k.meta.CRC = k.crc.Sum(nil)
	b, err := json.Marshal(&k.meta)
	if err != nil {
		return err
	}
	f, err := d.create(dir + "/" + metaFile)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := d.syncDir(dir); err != nil {
		return err
	}
	if err := d.rename(dir, k.meta.ID); err != nil {
		return err
	}
	if planted.Is(planted.DropSnapshotDirSync) {
		return nil
	}
	return d.syncDir(".")
}

// Cancel gives the snapshot up.
func (k *snapshotSink) Cancel() error {
	if k.ended {
		return nil
	}
	k.ended = true
	return errors.Join(k.file.Close(), k.store.removeAll(k.meta.ID+unfinished))
}

// disk is what the snapshots ask of their folder. Names are relative to it, with forward slashes; "." is the folder
// itself. Tests put disks behind it that fail, or that forget at a power cut what was not synced.
type disk interface {
	create(name string) (file, error) // for writing; a file of that name is an error
	open(name string) (file, error)   // for reading
	rename(from, to string) error
	remove(name string) error // of a file, or of an empty folder
	mkdir(name string) error
	syncDir(name string) error
	list(name string) ([]string, error) // names in a folder, in their order
}

// file is an open file of a disk.
type file interface {
	io.ReadWriteCloser
	Sync() error
}

// osDisk is a folder of the operating system.
type osDisk struct{ path string }

func (d osDisk) at(name string) string { return filepath.Join(d.path, filepath.FromSlash(name)) }

func (d osDisk) create(name string) (file, error) {
	return openedFile(os.OpenFile(d.at(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600))
}

func (d osDisk) open(name string) (file, error) { return openedFile(os.Open(d.at(name))) }

// openedFile keeps a nil file from becoming an interface that is not nil.
func openedFile(f *os.File, err error) (file, error) {
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d osDisk) rename(from, to string) error { return fsutil.Rename(d.at(from), d.at(to)) }
func (d osDisk) remove(name string) error     { return os.Remove(d.at(name)) }
func (d osDisk) mkdir(name string) error      { return os.Mkdir(d.at(name), 0o700) }
func (d osDisk) syncDir(name string) error    { return fsutil.SyncDir(d.at(name)) }

func (d osDisk) list(name string) ([]string, error) {
	entries, err := os.ReadDir(d.at(name))
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

// restoredTerm is the term of a restored state. The log that begins behind it is a new one, and so are its terms.
const restoredTerm = 1

// WriteRestored makes the raft folder of a node that begins a cluster with a state from elsewhere: with a snapshot in
// place of a log, and itself as the only voter. Its address becomes right when it is admitted, as after every change of
// address. The state must not be in use.
func WriteRestored(dir string, node task.NodeID, index uint64, s *state.State) error {
	kept := filepath.Join(dir, "snapshots")
	if err := fsutil.MkdirAllSync(kept, 0o700); err != nil {
		return err
	}
	store := &snapshots{disk: osDisk{kept}, path: kept}
	members := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(node), Address: namedAddress(node, "127.0.0.1:1")}}}
	sink, err := store.Create(raft.SnapshotVersionMax, index, restoredTerm, members, index, nil)
	if err != nil {
		return err
	}
	restored := &snapshot{frozen: s.Freeze(), measures: &Measures{}}
	defer restored.Release()
	return restored.Persist(sink)
}
