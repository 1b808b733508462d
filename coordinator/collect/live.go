package collect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

const (
	// slotsAtOnce and chunksAtOnce bound what is looked at while the state stands still.
	slotsAtOnce  = 4096
	chunksAtOnce = 4096

	maxListBytes  = 1 << 20  // of a list of outputs: 1,026 names of 255 bytes
	maxIndexBytes = 8 << 20  // of the list of an index's pages
	maxPageBytes  = 8 << 20  // of a reduction's page, or a table's
	maxSplitPage  = 64 << 20 // of any page that can be dispatched

	// eachRead is what a read costs beside its bytes, in bytes.
	eachRead = 4 << 10
)

// emptyOutputs is the list of a program that left nothing behind.
var emptyOutputs = task.OutputList{}.Digest()

// live is what the state refers to and may stop to: it is gathered anew in each round. What sealed chunks refer to
// stays until their job is forgotten, and is gathered anew only then.
type live struct {
	public, outputs set
	reports         bool  // those of unsealed chunks are among outputs
	lost            error // why some unknown blobs are spared
}

// Spared is what a round reports if a lost blob has kept it from deleting others.
const Spared = "some unused files were kept, because a lost file may refer to them; run 'sheaf operator repair', or forget the damaged job"

// spare handles the error of reading a blob that names others in an area. If that blob is lost, all that is known about
// the others is the range of their sizes, so every blob in that range is kept for the repair.
func (l *live) spare(area *set, sizes sizeRange, err error) error {
	if !storage.IsMissingOrDamaged(err) {
		return err
	}
	if !slices.Contains(area.spared, sizes) {
		area.spared = append(area.spared, sizes)
	}
	l.lost = protocol.Refuse(protocol.CodeDamaged, Spared)
	return nil
}

// sealed is what sealed chunks refer to.
type sealed struct {
	live
	forgotten uint64             // jobs, when it was begun
	bundles   uint64             // of the public log, that were noted
	pages     uint32             // of the archive, likewise
	seen      map[wordKey]uint64 // two bits for each chunk: its pack was read, that of its late tasks too
}

// wordKey names the word of sealed.seen that covers 64 chunks of a stage, or the late tasks of those chunks.
type wordKey struct {
	stage task.StageID
	late  bool
	word  uint64
}

func (s *sealed) has(stage task.StageID, p state.Part) bool {
	return s.seen[wordKey{stage, p.Late, p.Chunk / 64}]&(1<<(p.Chunk%64)) != 0
}

func (s *sealed) note(stage task.StageID, p state.Part) {
	s.seen[wordKey{stage, p.Late, p.Chunk / 64}] |= 1 << (p.Chunk % 64)
}

// walk finds what the state refers to.
type walk struct {
	node   Node
	read   Read
	pacer  *pace.Pacer
	sealed sealed
	alarm  func() error // says why the state may lack references; may be nil

	// smallOnly says that only outputs are looked for which fit into a pack. Those of a sealed chunk are in there, so
	// no pack has to be read for what it refers to.
	smallOnly bool

	// onLarge is called for each large output of a sealed chunk, when its pack is read; it may be nil.
	onLarge func(context.Context, task.OutputFile) error
	lacking bool // set by onLarge: an output of the current pack should be fetched again later

	noRoomFor int64         // set by onLarge: outputs of this size or more do not fit, and the round does not fetch them
	fetchTime time.Duration // how long onLarge has fetched in this round
}

func newWalk(node Node, read Read, bytesPerSecond int64, alarm func() error) walk {
	return walk{node: node, read: read, alarm: alarm, pacer: pace.New(bytesPerSecond), sealed: sealed{seen: map[wordKey]uint64{}}}
}

// forgotten is how many jobs are.
func (c *walk) forgotten() (n uint64) {
	c.node.View(func(s *state.State) { n = s.ForgottenJobs() })
	return n
}

// gather finds what the state refers to. The lists of reports are read only where unknown says that there is something
// among the outputs that may be deleted, beside what sealed chunks refer to: mostly all of them are small, or in packs.
// Reports are looked at before packs: what an attempt's record refers to may pass to its chunk's pack meanwhile, never
// the other way.
func (c *walk) gather(ctx context.Context, since task.Millis, unknown func() (bool, error)) (*live, error) {
	if c.alarm != nil {
		if err := c.alarm(); err != nil {
			return nil, err
		}
	}
	if n := c.forgotten(); n != c.sealed.forgotten { // nothing can be taken out of a set
		c.sealed = sealed{forgotten: n, seen: map[wordKey]uint64{}}
	}
	l := &live{}
	if err := c.gatherSealed(ctx, l); err != nil {
		return nil, err
	}
	var err error
	l.reports, err = unknown()
	if err == nil && l.reports {
		err = c.gatherReports(ctx, l)
	}
	if err != nil {
		return nil, err
	}
	if err := c.gatherJobs(ctx, l, since); err != nil {
		return nil, err
	}
	return l, c.gatherSealed(ctx, l)
}

// gatherReports finds the outputs, and the trails, of results whose records are in memory.
func (c *walk) gatherReports(ctx context.Context, l *live) error {
	type report struct {
		slot uint64
		list task.Digest
	}
	for from, slots := uint64(0), uint64(1); from < slots; from += slotsAtOnce {
		var reports []report
		c.node.View(func(s *state.State) {
			slots = s.AttemptSlots()
			s.Work.ReportedOutputs(from, from+slotsAtOnce, func(slot uint64, list task.Digest) {
				reports = append(reports, report{slot, list})
			})
			s.Work.ReportedTrails(from, from+slotsAtOnce, l.outputs.add)
			s.Work.UploadedFiles(from, from+slotsAtOnce, l.outputs.add)
		})
		read := map[task.Digest]bool{}
		for _, r := range reports {
			if read[r.list] {
				continue
			}
			read[r.list] = true
			err := c.addList(ctx, l, r.list)
			if errors.Is(err, storage.ErrNotFound) && !c.stillReported(r.slot, r.list) {
				continue // its chunk was sealed meanwhile
			}
			if err := l.spare(&l.outputs, anySize, err); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *walk) stillReported(slot uint64, list task.Digest) (still bool) {
	c.node.View(func(s *state.State) {
		s.Work.ReportedOutputs(slot, slot+1, func(_ uint64, now task.Digest) { still = now == list })
	})
	return still
}

// addList adds a list of outputs and the files that it names.
func (c *walk) addList(ctx context.Context, l *live, digest task.Digest) error {
	l.outputs.add(digest)
	if digest == emptyOutputs {
		return nil
	}
	b, err := c.readAll(ctx, c.read.Outputs.Look, "list of outputs", digest, maxListBytes)
	if err != nil {
		return err
	}
	list, err := task.DecodeOutputList(b)
	if err != nil {
		return fmt.Errorf("list of outputs %s: %w", digest, err)
	}
	for _, f := range list {
		l.outputs.add(f.Digest)
	}
	return nil
}

func (c *walk) readAll(ctx context.Context, read func(context.Context, task.Digest, int64) ([]byte, error), what string, digest task.Digest, limit int64) ([]byte, error) {
	b, err := read(ctx, digest, limit)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", what, digest, err)
	}
	return b, c.pacer.Wait(ctx, len(b)+eachRead)
}

// index is the list of pages of one level of a job that may still be read.
type index struct {
	level uint8
	list  task.Digest
	files *task.Table // if the files in its input columns are needed too

	private  bool // all of these are stored with the outputs
	optional bool // an earlier release may have deleted the list
}

// withInputs returns the index of a level, for a job whose inputs are needed.
func withInputs(spec *task.JobSpec, level uint8, list task.Digest) index {
	x := index{level: level, list: list, private: spec.Private != nil}
	if level == 0 && len(spec.Split.InputColumns()) > 0 {
		x.files = spec.Split.Table
	}
	return x
}

// files returns the set for a job's programs, inputs, indexes and sheaves.
func (l *live) files(private bool) *set {
	if private {
		return &l.outputs
	}
	return &l.public
}

// addSoftware adds a private job's programs, and those of its files that are public.
func (l *live) addSoftware(spec *task.JobSpec) {
	state.JobPrograms(spec, l.outputs.add)
	for _, d := range spec.PublicFiles {
		l.public.add(d)
	}
}

// gatherJobs finds programs, inputs, and indexes with what their pages name.
func (c *walk) gatherJobs(ctx context.Context, l *live, since task.Millis) error {
	var indexes []index
	var jobs []task.JobNumber
	c.node.View(func(s *state.State) {
		for spec := range s.Chains.Unfinished() {
			private := spec.Private != nil
			if private {
				l.addSoftware(spec)
			} else if c.smallOnly {
				continue
			}
			state.InputDigests(spec, l.files(private).add)
			if list := spec.Split.Index(); !list.IsZero() {
				indexes = append(indexes, withInputs(spec, 0, list))
			}
		}
		if c.smallOnly { // no other job has files among the outputs
			jobs = slices.Collect(s.Work.PrivateJobs())
			return
		}
		s.ProgramDigests(l.public.add)
		for n := range s.Work.Resident(1) {
			jobs = append(jobs, n)
		}
	})
	for _, n := range jobs {
		c.node.View(func(s *state.State) {
			j, spec := s.Job(n)
			private := spec.Private != nil
			add := l.files(private).add
			if private && !s.Forgotten(n) {
				l.addSoftware(spec)
			}
			switch {
			case s.NeedsInputs(n, since):
				state.InputDigests(spec, add)
				for _, id := range j.Stages {
					if st := s.Stage(id); !st.Index.IsZero() {
						indexes = append(indexes, withInputs(spec, st.Level, st.Index))
					}
				}
			case j.Of == 0 && !s.Forgotten(n): // readers may want to recompute its results
				state.InputDigests(spec, add)
				if spec.HasIndex(0) {
					x := withInputs(spec, 0, spec.Split.Index())
					x.optional = state.MayLackInputs(j, spec) && !state.KeepsIndex(spec)
					indexes = append(indexes, x)
				}
			}
		})
	}
	for _, x := range indexes {
		sizes := anySize
		if x.level == 0 && x.files == nil {
			sizes.most = maxSplitPage
		}
		if err := l.spare(l.files(x.private), sizes, c.addIndex(ctx, l, x)); err != nil {
			return err
		}
	}
	return nil
}

func (c *walk) addIndex(ctx context.Context, l *live, x index) error {
	to, read := l.files(x.private), c.read.Public.ReadAll
	if x.private {
		read = c.read.Outputs.Look
	} else if x.optional {
		read = c.read.Public.Look // unlike ReadAll, this starts no audit if the blob is missing
	}
	to.add(x.list)
	list, err := c.readAll(ctx, read, "index", x.list, maxIndexBytes)
	if x.optional && errors.Is(err, storage.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	for k := range uint64(len(list) / len(task.Digest{})) {
		digest, err := task.PageDigest(list, k)
		if err != nil {
			return fmt.Errorf("index %s: %w", x.list, err)
		}
		to.add(digest)
		if x.level == 0 && x.files == nil {
			continue // the page names no blob
		}
		b, err := c.readAll(ctx, read, "index page", digest, maxPageBytes)
		if err != nil {
			return err
		}
		if err := x.addNamed(to, b); err != nil {
			return fmt.Errorf("index page %s: %w", digest, err)
		}
	}
	return nil
}

// addNamed adds the blobs that one of the index's pages names.
func (x index) addNamed(to *set, b []byte) error {
	if x.files != nil {
		files, _, err := x.files.Files(b)
		for _, f := range files {
			to.add(f.Blob)
		}
		return err
	}
	page, err := task.DecodeReducePage(b)
	for _, in := range page.Inputs {
		for _, f := range in.Outputs {
			to.add(f.Digest)
		}
	}
	return err
}

// gatherSealed adds what was sealed since the last round.
func (c *walk) gatherSealed(ctx context.Context, l *live) error {
	var stages []task.StageID
	c.node.View(func(s *state.State) {
		for _, j := range s.Work.Resident(1) {
			stages = append(stages, j.Stages...)
		}
		for n, page := range s.Archive.Pages(c.sealed.pages) {
			c.sealed.outputs.add(*page)
			c.sealed.pages = n + 1
		}
		c.sealed.bundles = s.Log.Bundles(c.sealed.bundles, math.MaxUint64, func(b *state.Bundled) { c.sealed.public.add(b.Digest) })
	})
	for _, stage := range stages {
		for from, more := uint64(0), true; more; from += chunksAtOnce {
			var fresh []state.Part
			var limit uint64
			c.node.View(func(s *state.State) {
				more = s.KeptParts(stage, from, from+chunksAtOnce, func(p state.Part) {
					if !c.sealed.has(stage, p) {
						fresh = append(fresh, p)
					}
				})
				if len(fresh) > 0 {
					_, spec := s.Job(s.JobOf(stage))
					limit = spec.LimitsOf(s.Stage(stage).Level).Output
				}
			})
			for _, p := range fresh {
				c.sealed.files(p.Private).add(p.Sheaf)
				c.lacking = false
				err := c.addPack(ctx, p.Pack)
				if l.spare(&l.outputs, sizeRange{sheaves.MaxPacked + 1, int64(limit)}, err) != nil {
					return fmt.Errorf("pack %s: %w", p.Pack, err)
				}
				if err == nil && !c.lacking { // otherwise the pack is read again
					c.sealed.note(stage, p)
				}
			}
		}
	}
	return nil
}

// addPack adds a pack and the large outputs that its lists name.
func (c *walk) addPack(ctx context.Context, digest task.Digest) error {
	if digest.IsZero() {
		return nil
	}
	c.sealed.outputs.add(digest)
	if c.smallOnly {
		return nil
	}
	b, err := c.read.Outputs.Open(ctx, digest)
	if err != nil {
		return err
	}
	defer b.Close()
	x, err := sheaves.ReadPackIndex(b, b.Size())
	if err != nil {
		return err
	}
	for k := range x.Tasks() {
		if err := c.addPart(ctx, b, x, k); err != nil {
			return err
		}
	}
	return c.pacer.Wait(ctx, eachRead)
}

// addPart adds what the k-th task of a pack left that is not in the pack.
func (c *walk) addPart(ctx context.Context, pack storage.Blob, x *sheaves.PackIndex, k uint64) error {
	at, part := x.Part(k)
	if part.List == 0 {
		return nil
	}
	if part.List > maxListBytes {
		return fmt.Errorf("%w: a list of %d bytes", sheaves.ErrBadPack, part.List)
	}
	b := make([]byte, part.List)
	if _, err := pack.ReadAt(b, at); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	list, err := task.DecodeOutputList(b)
	if err != nil {
		return err
	}
	for _, f := range list {
		if f.Size <= sheaves.MaxPacked {
			continue
		}
		c.sealed.outputs.add(f.Digest)
		if c.onLarge != nil {
			if err := c.onLarge(ctx, f); err != nil {
				return err
			}
		}
	}
	return c.pacer.Wait(ctx, len(b))
}
