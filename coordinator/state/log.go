package state

import (
	"errors"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Log is what the cluster has told everybody, for good: entries that are only ever added, and a Merkle tree over them
// (package ledgerlog serves it). Full bundles of entries lie among the public blobs, and the state keeps two digests of
// each.
type Log struct {
	cluster *Cluster
	entries pages.Table[uint64, []byte]  // place i is entry i; those in bundles are dropped
	bundles pages.Table[uint64, Bundled] // place b holds the entries from b·BundleEntries on
	tree    task.Tree                    // over all entries
}

// Bundled is a bundle of protocol.BundleEntries entries that left the state.
type Bundled struct {
	Digest task.Digest `msgpack:"d"` // of the blob
	Root   task.Digest `msgpack:"r"` // of the entries' part of the tree
}

// add adds an entry to the public log. It cannot be taken back.
func (s *Log) add(a protocol.Announcement) {
	text := protocol.EncodeAnnouncement(s.cluster.Now, a)
	pages.Append(&s.entries, text)
	s.tree.Add(text)
}

// programsOf are the programs that a job's tasks run, each once.
func (s *Work) programsOf(j *Job, spec *task.JobSpec) (all []task.Digest) {
	for _, version := range []task.VersionID{j.Map, j.Reduce, j.Examiner} {
		if version == 0 {
			continue
		}
		if program := s.registry.versions.At(version).announcedFor(spec); !slices.Contains(all, program) {
			all = append(all, program)
		}
	}
	return all
}

// programOf returns the record of the app version that computes a stage.
func (s *Work) programOf(stage task.StageID) *Version {
	return s.registry.versions.At(s.versionOf(stage))
}

// announceRelease says what is final of a chunk.
func (s *Work) announceRelease(stage task.StageID, c uint64) {
	st, chunk := s.stages.At(stage), s.chunkAt(stage, c)
	a := protocol.AnnouncedRelease{
		Job: s.jobs.At(st.Job).ID, Level: st.Level, First: c * ChunkTasks, Tasks: s.sizeOf(stage, c),
		Failed: chunk.Failed, Errors: chunk.Errors, Root: chunk.Root, LevelRoot: st.Root,
	}
	if of := s.jobs.At(st.Job).Of; of != 0 {
		a.Of = s.jobOf(of).ID
	}
	if o := s.overflowed(stage, c); o != nil && !chunk.Released {
		a.Late = uint64(len(o.Late))
		a.Tasks -= a.Late
		var others []byte
		for _, h := range o.Hashes {
			others = append(others, h[:]...)
		}
		a.Others = task.Sum(others)
	}
	if privacy := s.specs[st.Job].Private; privacy != nil {
		s.concealRelease(stage, &a, privacy)
	}
	s.log.add(&a)
	s.waited(st.Job)
}

// Bundle drops the oldest entries of the public log: as a blob, they are on a majority of nodes.
type Bundle struct {
	Number uint64      `msgpack:"n"` // of the bundle, from 0
	Digest task.Digest `msgpack:"d"`
}

func (c *Bundle) apply(s *State) (_ Answer) {
	s.Log.bundle(c)
	return
}

// bundle drops the oldest entries. They are on a majority of disks, as the blob that the command names.
func (s *Log) bundle(c *Bundle) {
	number, body, ok := s.FullBundle()
	if !ok || c.Number != number || c.Digest != task.Sum(body) {
		return
	}
	from, to := s.bundled(), s.bundled()+protocol.BundleEntries
	var tree task.Tree
	s.Entries(from, to, tree.Add)
	pages.Append(&s.bundles, Bundled{Digest: c.Digest, Root: tree.Root()})
	pages.Drop(&s.entries, from, to)
}

// FullBundle is the next bundle that may leave the state, and its number.
func (s *Log) FullBundle() (number uint64, body []byte, ok bool) {
	end := s.bundled() + protocol.BundleEntries
	if s.entries.Len() < end {
		return 0, nil, false
	}
	s.Entries(0, end, func(entry []byte) {
		body = protocol.AppendBundled(body, entry)
	})
	return s.bundles.Len(), body, true
}

// Tree is the size and the root of the public log.
func (s *Log) Tree() (size uint64, root task.Digest) {
	return s.tree.Size(), s.tree.Root()
}

// bundled returns how many entries are in bundles.
func (s *Log) bundled() uint64 { return s.bundles.Len() * protocol.BundleEntries }

// Entries calls fn for the entries from ≤ i < to that are in no bundle. Nobody may change one.
func (s *Log) Entries(from, to uint64, fn func(entry []byte)) {
	for i := max(from, s.bundled()); i < min(to, s.entries.Len()); i++ {
		fn(*s.entries.At(i))
	}
}

// Bundles calls fn for the bundles from ≤ b < to, and says how many there are.
func (s *Log) Bundles(from, to uint64, fn func(*Bundled)) uint64 {
	for b := from; b < min(to, s.bundles.Len()); b++ {
		fn(s.bundles.At(b))
	}
	return s.bundles.Len()
}

// restored puts the entries behind those in bundles: a snapshot has the bundles first, and perhaps no entry.
func (l *Log) restored() {
	if l.entries.Len() == 0 {
		pages.Skip(&l.entries, l.bundled())
	}
}

func (l *Log) rebuild() { l.tree = l.wholeTree() }

// fits: what is in no bundle is there, and can be put into one.
func (l *Log) fits() error {
	first := l.bundled()
	if l.entries.Len() < first || l.entries.First() != first {
		return errors.New("the public log has a gap")
	}
	for i := first; i < l.entries.Len(); i++ {
		if n := len(*l.entries.At(i)); n == 0 || n > protocol.MaxLogEntry {
			return errors.New("the public log has an empty or oversized entry")
		}
	}
	return nil
}

// wholeTree is that over all entries. Subtrees of one size are followed by leaves, which is as good as all leaves,
// since whole bundles come before.
func (l *Log) wholeTree() (t task.Tree) {
	for _, b := range l.bundles.From(0) {
		t.AddSubtree(b.Root, protocol.BundleEntries)
	}
	l.Entries(0, l.entries.Len(), t.Add)
	return t
}

// publicLog: the entries and bundles are there, and the tree is theirs.
func (c *checker) publicLog() {
	l := &c.s.Log
	err := l.fits()
	c.expect(err == nil, "%v", err)
	if err != nil {
		return
	}
	tree := l.wholeTree()
	size, root := l.Tree()
	c.expect(size == l.entries.Len() && size == tree.Size() && root == tree.Root(), "the tree of the public log has %d entries and root %s, but its entries add up to %d and %s", size, root.Short(), tree.Size(), tree.Root().Short())
	for b := range l.bundles.Len() {
		c.expect(!l.bundles.At(b).Digest.IsZero(), "bundle %d of the public log has no digest", b)
	}
	for i := max(c.entry, l.bundled()); i < l.entries.Len(); i++ {
		e, err := protocol.DecodeLogEntry(*l.entries.At(i))
		c.expect(err == nil && e.What != nil && e.Time <= c.s.cluster.Now, "entry %d of the public log is invalid: %v", i, err)
	}
}
