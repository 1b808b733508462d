package state

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/task"
)

// ErrSnapshot is wrapped by every refusal of a snapshot.
var ErrSnapshot = errors.New("snapshot cannot be restored")

// A snapshot is a row of frames: the cluster, then each table page by page in a fixed order, then the digest of all
// frames before. The same state always gives the same bytes, so that digest is the state's too (R3).
const (
	sectionCluster uint16 = 32 + iota
	sectionMembers
	sectionAccounts
	sectionHosts
	sectionProjects
	sectionApps
	sectionVersions
	sectionJobs
	sectionStages
	sectionTasks
	sectionChunks
	sectionAttempts
	sectionSessions
	sectionOverflow
	sectionTrails
	sectionKinds
	sectionVotes
	sectionLives
	sectionBounds
	sectionEpochs
	sectionErrata
	sectionBundles
	sectionLog
	sectionAudits
	sectionCases
	sectionEnd // is the last frame all the same
	sectionChains
	sectionSteps
	sectionRounds
	sectionBoincAccounts
	sectionBoincHosts
)

// maxSection bounds one frame of a snapshot, which is a page of records. What is in a record came with one command, of
// 256 KiB at most, and a refusal that quotes it may be four times as long.
const maxSection = pages.Size * 4 * (256 << 10) * 5 / 4

// snapshotFormat is the version of the layout above.
const snapshotFormat = 7

type clusterSection struct {
	Format  uint16  `msgpack:"v"`
	Cluster Cluster `msgpack:"c"`
}

type pageSection[T any] struct {
	Stage   task.StageID `msgpack:"s"` // of tasks and chunks
	First   uint64       `msgpack:"f"`
	Records []T          `msgpack:"r,omitempty"`
}

type endSection struct {
	Digest task.Digest `msgpack:"d"`
}

// stored is a table that a snapshot holds.
type stored interface {
	follow(*pages.Copies)
	begin()             // adds the record that nobody names
	freeze(from stored) // makes it what the same table of another state is now
	write(io.Writer, uint16) error
	read(payload []byte) error
	missing() bool
}

// section is where a snapshot has a table.
type section struct {
	number uint16
	name   string
	stored
}

// tables are all tables but those of single stages (stageTables), in the order of a snapshot. A new one is added here
// alone.
func (s *State) tables() []section {
	r, w, t := &s.Registry, &s.Work, &s.Trust
	slots := func() uint64 { return uint64(w.attempts.Len()) }
	return []section{
		{sectionMembers, "members", plain[uint32, Member]{&s.Members.table}},
		{sectionAccounts, "accounts", plain[task.AccountID, Account]{&r.accounts}},
		{sectionHosts, "hosts", plain[task.HostID, Host]{&r.hosts}},
		{sectionProjects, "projects", plain[task.ProjectID, Project]{&r.projects}},
		{sectionApps, "apps", plain[task.AppID, App]{&r.apps}},
		{sectionVersions, "versions", plain[task.VersionID, Version]{&r.versions}},
		{sectionJobs, "jobs", plain[task.JobNumber, Job]{&w.jobs}},
		{sectionStages, "stages", plain[task.StageID, Stage]{&w.stages}},
		{sectionAttempts, "attempts", packed[uint32, Attempt]{&w.attempts.Table, packAttempt, unpackAttempt, func() uint64 { return s.cluster.Attempts + 1 }}},
		{sectionSessions, "sessions", plain[uint32, Session]{&s.Sessions.table}},
		{sectionOverflow, "overflow", plain[uint32, Overflowed]{&w.overflow}},
		{sectionTrails, "trails", packed[uint32, task.Digest]{&w.trails.Table, packTrail, unpackTrail, slots}},
		{sectionKinds, "kinds", packed[uint32, uint32]{&t.kinds.Table, packKind, unpackKind, slots}},
		{sectionVotes, "votes", packed[uint32, Vote]{&t.votes.Table, packVote, unpackVote, slots}},
		{sectionLives, "lives", plain[uint32, Life]{&t.lives}},
		{sectionBounds, "bounds", plain[uint32, Bound]{&t.bounds}},
		{sectionEpochs, "epochs", plain[uint32, Epoch]{&s.Epochs.table}},
		{sectionErrata, "errata", plain[uint32, Correction]{&t.errata}},
		{sectionBundles, "bundles", list[uint64, Bundled]{plain[uint64, Bundled]{&s.Log.bundles}}},
		{sectionLog, "log", list[uint64, []byte]{plain[uint64, []byte]{&s.Log.entries}}},
		{sectionChains, "chains", list[ChainNumber, Chain]{plain[ChainNumber, Chain]{&s.Chains.chains}}},
		{sectionSteps, "steps", list[StepNumber, Step]{plain[StepNumber, Step]{&s.Chains.steps}}},
		{sectionRounds, "rounds", list[uint32, Round]{plain[uint32, Round]{&s.Chains.rounds}}},
		{sectionBoincAccounts, "BOINC accounts", list[uint32, BoincAccount]{plain[uint32, BoincAccount]{&s.Boinc.accounts}}},
		{sectionBoincHosts, "BOINC hosts", list[uint32, BoincHost]{plain[uint32, BoincHost]{&s.Boinc.hosts}}},
	}
}

// plain is a table of which nobody is named by place 0.
type plain[K pages.Key, V any] struct{ *pages.Table[K, V] }

func (t plain[K, V]) follow(c *pages.Copies) { t.Follow(c) }
func (t plain[K, V]) begin()                 { t.Append(*new(V)) }
func (t plain[K, V]) freeze(from stored)     { *t.Table = from.(plain[K, V]).Freeze() }
func (t plain[K, V]) missing() bool          { return t.Len() == 0 }

func (t plain[K, V]) write(w io.Writer, section uint16) error {
	return writeTable(w, section, 0, t.Table)
}
func (t plain[K, V]) read(payload []byte) error { return readPage(payload, t.Table) }

// list is a table that begins with place 0.
type list[K pages.Key, V any] struct{ plain[K, V] }

func (t list[K, V]) begin()             {}
func (t list[K, V]) freeze(from stored) { t.plain.freeze(from.(list[K, V]).plain) }
func (t list[K, V]) missing() bool      { return false }

// packed is a table whose records are packed by hand. Pages of it may have been dropped.
type packed[K pages.Key, V any] struct {
	*pages.Table[K, V]
	pack   func([]byte, *V) []byte
	unpack func(*unpacker, *V)
	most   func() uint64 // records that there may be
}

func (t packed[K, V]) follow(c *pages.Copies) { t.Follow(c) }
func (t packed[K, V]) begin()                 {}
func (t packed[K, V]) freeze(from stored)     { *t.Table = from.(packed[K, V]).Freeze() }
func (t packed[K, V]) missing() bool          { return false }

func (t packed[K, V]) write(w io.Writer, section uint16) error {
	return writePacked(w, section, 0, t.Table, t.pack)
}

func (t packed[K, V]) read(payload []byte) error {
	return unpackPage(payload, t.Table, t.most(), t.unpack)
}

// Frozen is a State as it was when it was frozen. It may be written while the State goes on, by one goroutine at a
// time, and must be released.
type Frozen struct {
	state  State
	copies *pages.Copies
}

// Freeze takes a copy without copying: pages are shared until Apply changes them. It takes microseconds.
func (s *State) Freeze() *Frozen {
	s.copies.Begin()
	f := &Frozen{copies: &s.copies}
	f.state.cluster = s.cluster
	from := s.tables()
	for i, t := range f.state.tables() {
		t.freeze(from[i].stored)
	}
	f.state.Work.tasks = make([]*stageTables, len(s.Work.tasks))
	for i, t := range s.Work.tasks {
		if t != nil {
			f.state.Work.tasks[i] = t.freeze()
		}
	}
	return f
}

// Release lets Apply change pages in place again. It must be called once.
func (f *Frozen) Release() { f.copies.Release() }

// Write writes the snapshot and returns the state's digest.
func (f *Frozen) Write(w io.Writer) (task.Digest, error) {
	sum := sha256.New()
	out := io.MultiWriter(w, sum)
	if err := f.state.writeSections(out); err != nil {
		return task.Digest{}, err
	}
	digest := task.Digest(sum.Sum(nil))
	return digest, wire.WriteFrame(w, sectionEnd, wire.Marshal(endSection{digest}))
}

// Digest is the digest of the frozen state.
func (f *Frozen) Digest() task.Digest { return f.state.Digest() }

// Digest is the digest of the whole state: equal on all replicas that have applied the same entries.
func (s *State) Digest() task.Digest {
	sum := sha256.New()
	if err := s.writeSections(sum); err != nil {
		panic(fmt.Sprintf("state: a hash refused bytes: %v", err))
	}
	return task.Digest(sum.Sum(nil))
}

func (s *State) writeSections(w io.Writer) error {
	head := clusterSection{Format: snapshotFormat, Cluster: s.cluster}
	if err := wire.WriteFrame(w, sectionCluster, wire.Marshal(head)); err != nil {
		return err
	}
	for _, t := range s.tables() {
		var err error
		switch t.number { // tables of single stages lie between the others
		case sectionAttempts:
			err = s.writeTasks(w)
		case sectionChains:
			err = s.writeAudits(w)
		}
		if err == nil {
			err = t.write(w, t.number)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *State) writeTasks(w io.Writer) error {
	for id := task.StageID(1); id < s.Work.stages.Len(); id++ {
		of := s.Work.tasks[id]
		if err := errors.Join(writePacked(w, sectionTasks, id, &of.tasks, packTask), writeTable(w, sectionChunks, id, &of.chunks)); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) writeAudits(w io.Writer) error {
	for _, b := range s.Trust.bounds.From(1) {
		if err := writePacked(w, sectionAudits, b.Stage, &s.Work.tasks[b.Stage].audits, packAudit); err != nil {
			return err
		}
	}
	for _, b := range s.Trust.bounds.From(1) {
		if err := writeTable(w, sectionCases, b.Stage, &s.Work.tasks[b.Stage].cases); err != nil {
			return err
		}
	}
	return nil
}

func writeTable[K pages.Key, V any](w io.Writer, section uint16, stage task.StageID, t *pages.Table[K, V]) error {
	for first, records := range t.Pages() {
		page := pageSection[V]{Stage: stage, First: uint64(first), Records: records}
		if err := wire.WriteFrame(w, section, wire.Marshal(page)); err != nil {
			return err
		}
	}
	return nil
}

// writePacked writes a table whose records are packed by hand.
func writePacked[K pages.Key, V any](w io.Writer, section uint16, stage task.StageID, t *pages.Table[K, V], pack func([]byte, *V) []byte) error {
	var packed []byte
	for first, records := range t.Pages() {
		packed = packed[:0]
		for i := range records {
			packed = pack(packed, &records[i])
		}
		in := packedSection{Stage: stage, First: uint64(first), Count: uint64(len(records)), Bytes: packed}
		if err := wire.WriteFrame(w, section, wire.Marshal(in)); err != nil {
			return err
		}
	}
	return nil
}
