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
	sectionClasses
	sectionClaims

	sectionMachines    uint16 = 70
	sectionConvictions uint16 = 71
	sectionJobStubs    uint16 = 72
	sectionChainStubs  uint16 = 73
	sectionArchive     uint16 = 74
	sectionUsage       uint16 = 75
	sectionFolded      uint16 = 76
	sectionOldTeams    uint16 = 77
	sectionOldHosts    uint16 = 78
	sectionUploads     uint16 = 79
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
	Removed []uint8      `msgpack:"x,omitempty"` // offsets in the page, which Records skips; since cluster version 4
}

type endSection struct {
	Digest task.Digest `msgpack:"d"`
}

// stored is a table that a snapshot holds.
type stored interface {
	Follow(*pages.Copies)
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
	return []section{
		{sectionMembers, "members", plain(&s.Members.table)},
		{sectionAccounts, "accounts", plain(&r.accounts)},
		{sectionHosts, "hosts", plain(&r.hosts)},
		{sectionProjects, "projects", plain(&r.projects)},
		{sectionApps, "apps", plain(&r.apps)},
		{sectionVersions, "versions", plain(&r.versions)},
		{sectionJobs, "jobs", plain(&w.jobs)},
		{sectionStages, "stages", plain(&w.stages)},
		{sectionAttempts, "attempts", packed(&w.attempts.Table, packAttempt, unpackAttempt, func() uint64 { return s.cluster.Attempts + 1 })},
		{sectionSessions, "sessions", plain(&s.Sessions.table)},
		{sectionOverflow, "overflow", plain(&w.overflow)},
		{sectionTrails, "trails", packed(&w.trails.Table, packTrail, unpackTrail, s.AttemptSlots)},
		{sectionKinds, "kinds", packed(&t.kinds.Table, packKind, unpackKind, s.AttemptSlots)},
		{sectionVotes, "votes", packed(&t.votes.Table, packVote, unpackVote, s.AttemptSlots)},
		{sectionLives, "lives", plain(&t.lives)},
		{sectionBounds, "bounds", plain(&t.bounds)},
		{sectionEpochs, "epochs", plain(&s.Epochs.table)},
		{sectionErrata, "errata", plain(&t.errata)},
		{sectionBundles, "bundles", list(&s.Log.bundles)},
		{sectionLog, "log", list(&s.Log.entries)},
		{sectionChains, "chains", list(&s.Chains.chains)},
		{sectionSteps, "steps", list(&s.Chains.steps)},
		{sectionRounds, "rounds", list(&s.Chains.rounds)},
		{sectionBoincAccounts, "BOINC accounts", list(&s.Boinc.accounts)},
		{sectionBoincHosts, "BOINC hosts", list(&s.Boinc.hosts)},
		{sectionClasses, "classes", packed(&t.classes.Table, packClassVote, unpackClassVote, s.AttemptSlots)},
		{sectionClaims, "claims", packed(&w.claims.Table, packClaim, unpackClaim, s.AttemptSlots)},
		{sectionGifts, "gifts", list(&s.Giving.accounts)},
		{sectionLenders, "lenders", list(&s.Giving.lenders)},
		{sectionLoans, "loans", list(&s.Giving.loans)},
		{sectionMachines, "machines", packed(&t.machines.Table, packMachine, unpackMachine, s.AttemptSlots)},
		{sectionConvictions, "convictions", list(&t.convictions.table)},
		{sectionJobStubs, "job stubs", list(&s.Archive.jobs.Table)},
		{sectionChainStubs, "chain stubs", list(&s.Archive.chains.Table)},
		{sectionArchive, "archive pages", list(&s.Archive.pages)},
		{sectionUsage, "archived usage", list(&s.Archive.usage)},
		{sectionFolded, "folded hosts", list(&r.folded)},
		{sectionOldTeams, "imported teams", list(&s.Boinc.oldTeams)},
		{sectionOldHosts, "imported hosts", list(&s.Boinc.oldHosts)},
		{sectionUploads, "uploads", packed(&w.uploads.Table, packUpload, unpackUpload, s.AttemptSlots)},
	}
}

// storedTable implements stored.
type storedTable[K pages.Key, V any] struct {
	*pages.Table[K, V]
	reserved bool // index 0 holds an empty record that nothing refers to
	// These are set if the records are packed by hand.
	pack   func([]byte, *V) []byte
	unpack func(*unpacker, *V)
	most   func() uint64 // how many records there may be
}

// plain describes a table whose records are numbered from 1.
func plain[K pages.Key, V any](t *pages.Table[K, V]) stored {
	return storedTable[K, V]{Table: t, reserved: true}
}

// list describes a table whose records are numbered from 0.
func list[K pages.Key, V any](t *pages.Table[K, V]) stored { return storedTable[K, V]{Table: t} }

// packed describes a table whose records are packed by hand. Some of its pages may have been dropped.
func packed[V any](t *pages.Table[uint32, V], pack func([]byte, *V) []byte, unpack func(*unpacker, *V), most func() uint64) stored {
	return storedTable[uint32, V]{Table: t, pack: pack, unpack: unpack, most: most}
}

func (t storedTable[K, V]) freeze(from stored) {
	*t.Table = pages.Freeze(from.(storedTable[K, V]).Table)
}
func (t storedTable[K, V]) missing() bool { return t.reserved && !t.Has(0) }

func (t storedTable[K, V]) begin() {
	if t.reserved {
		pages.Append(t.Table, *new(V))
	}
}

func (t storedTable[K, V]) write(w io.Writer, section uint16) error {
	if t.pack != nil {
		return writePacked(w, section, 0, t.Table, t.pack)
	}
	return writeTable(w, section, 0, t.Table)
}

func (t storedTable[K, V]) read(payload []byte) error {
	if t.unpack != nil {
		return unpackPage(payload, t.Table, t.most(), t.unpack)
	}
	return readPage(payload, t.Table)
}

// Frozen is a State as it was when it was frozen. It may be written while the State goes on, by one goroutine at a
// time, and must be released.
type Frozen struct {
	state  State // only its tables: its parts are not connected, and have no indexes
	copies *pages.Copies
}

// Freeze takes a copy without copying: pages are shared until Apply changes them. It takes microseconds.
func (s *State) Freeze() *Frozen {
	s.copies.Begin()
	f := &Frozen{copies: &s.copies}
	f.state.shareTables(s)
	f.state.Work.tasks = make([]*stageTables, len(s.Work.tasks))
	for id := range s.Work.stages.From(1) {
		f.state.Work.tasks[id] = s.Work.tasks[id].freeze()
	}
	return f
}

// shareTables gives s another state's cluster record and frozen copies of its tables, except those of single stages.
func (s *State) shareTables(other *State) {
	s.cluster = other.cluster
	from := other.tables()
	for i, t := range s.tables() {
		t.freeze(from[i].stored)
	}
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
		panic(fmt.Sprintf("state: writing to a hash failed: %v", err))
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
			err = s.Work.writeTasks(w)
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

func (s *taskTable) writeTasks(w io.Writer) error {
	for id := range s.stages.From(1) {
		of := s.tasks[id]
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
	for first, records := range pages.Pages(t) {
		page := pageSection[V]{Stage: stage, First: uint64(first), Records: records, Removed: pages.Removed(t, first)}
		if err := wire.WriteFrame(w, section, wire.Marshal(page)); err != nil {
			return err
		}
	}
	return nil
}

// writePacked writes a table whose records are packed by hand.
func writePacked[K pages.Key, V any](w io.Writer, section uint16, stage task.StageID, t *pages.Table[K, V], pack func([]byte, *V) []byte) error {
	var packed []byte
	for first, records := range pages.Pages(t) {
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
