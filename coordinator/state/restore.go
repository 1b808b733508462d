package state

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Restore reads what Frozen.Write wrote. The new state is built aside: on an error nothing of it is used, and the node
// must stop (R4). Bytes that are cut short, changed or of another version are refused.
func Restore(r io.Reader) (*State, error) {
	in := restorer{r: r, sum: sha256.New(), state: connected(), tables: map[uint16]stored{}}
	s := in.state
	for _, t := range s.tables() {
		in.tables[t.number] = t.stored
	}
	for in.section != sectionEnd {
		if err := in.next(); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, fmt.Errorf("%w: frame %d: %w", ErrSnapshot, in.frames, err)
		}
	}
	if n, err := r.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: unexpected trailing data", ErrSnapshot)
	}
	skipSealed(&s.Work)
	s.Log.restored()
	err := s.fits()
	if err == nil {
		err = s.rebuild()
	}
	if err == nil {
		err = errors.Join(s.Trust.classesFit(), s.sitesFit()) // they read the specifications, which rebuild decodes
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	return s, nil
}

// skipSealed extends the tables of each stage to its cursor: a snapshot has no pages for sealed tasks at their end.
func skipSealed(w *Work) {
	w.addStageTables()
	for i, st := range w.stages.From(1) {
		skipTo(&w.tasks[i].tasks, st.Cursor)
		if st.Bound != 0 {
			skipTo(&w.tasks[i].audits, st.Cursor)
		}
	}
}

func skipTo[V any](t *pages.Table[uint64, V], cursor uint64) {
	if t.Len() < cursor && cursor <= task.MaxTasks && t.Len()%pages.Size == 0 {
		pages.Skip(t, cursor)
	}
}

type restorer struct {
	r       io.Reader
	sum     hash.Hash
	state   *State
	tables  map[uint16]stored // by section
	section uint16
	frames  int
}

// next reads one frame into its table.
func (in *restorer) next() error {
	var raw bytes.Buffer
	section, payload, err := wire.ReadFrame(io.TeeReader(in.r, &raw), maxSection)
	if err != nil {
		return err
	}
	in.frames++
	if section < in.section && section != sectionEnd {
		return fmt.Errorf("section %d follows section %d: %w", section, in.section, wire.ErrMalformed)
	}
	if (in.frames == 1) != (section == sectionCluster) {
		return fmt.Errorf("it does not begin with the cluster section: %w", wire.ErrMalformed)
	}
	if section != sectionEnd {
		in.sum.Write(raw.Bytes())
	}
	// Tasks and chunks of one stage follow each other, stage by stage.
	if section != sectionChunks {
		in.section = section
	}
	return in.read(section, payload)
}

func (in *restorer) read(section uint16, payload []byte) error {
	s := in.state
	switch section {
	case sectionCluster:
		var head clusterSection
		if err := wire.Unmarshal(payload, &head); err != nil {
			return err
		}
		if head.Format != snapshotFormat {
			return fmt.Errorf("it has format %d, but this program reads format %d; it was written by another version", head.Format, snapshotFormat)
		}
		if head.Cluster.Version > Newest {
			return fmt.Errorf("the cluster has version %d, but this program supports only version %d: %w", head.Cluster.Version, Newest, ErrNewer)
		}
		s.cluster = head.Cluster
		return nil
	case sectionTasks, sectionChunks, sectionAudits, sectionCases:
		return in.readStage(section, payload)
	case sectionLog:
		s.Log.restored()
	case sectionEnd:
		return in.readEnd(payload)
	}
	if t, ok := in.tables[section]; ok {
		return t.read(payload)
	}
	return fmt.Errorf("unknown section %d: %w", section, wire.ErrMalformed)
}

func (in *restorer) readStage(section uint16, payload []byte) error {
	s := in.state
	var head struct {
		Stage task.StageID `msgpack:"s"`
	}
	if err := wire.UnmarshalLax(payload, &head); err != nil {
		return err
	}
	if !s.Work.stages.Names(head.Stage) || s.Stage(head.Stage).Cursor > task.MaxTasks {
		return fmt.Errorf("found tasks of stage %d, but there are only %d stages: %w", head.Stage, s.Work.stages.Len()-1, wire.ErrMalformed)
	}
	s.Work.addStageTables()
	t, cursor := s.Work.tasks[head.Stage], s.Stage(head.Stage).Cursor
	switch section {
	case sectionTasks:
		return unpackPage(payload, &t.tasks, cursor, unpackTask)
	case sectionAudits:
		return unpackPage(payload, &t.audits, cursor, unpackAudit)
	case sectionCases:
		return readPage(payload, &t.cases)
	}
	return readPage(payload, &t.chunks)
}

func (in *restorer) readEnd(payload []byte) error {
	var end endSection
	if err := wire.Unmarshal(payload, &end); err != nil {
		return err
	}
	if got := task.Digest(in.sum.Sum(nil)); got != end.Digest {
		return fmt.Errorf("digest mismatch: stored %s, computed %s: %w", end.Digest.Short(), got.Short(), wire.ErrMalformed)
	}
	return nil
}

// readPage reads the next page of a table that has all its pages.
func readPage[K pages.Key, V any](payload []byte, t *pages.Table[K, V]) error {
	var in pageSection[V]
	if err := wire.Unmarshal(payload, &in); err != nil {
		return err
	}
	records, err := pages.NextPage(t, in.First, uint64(len(in.Records)+len(in.Removed)), uint64(t.Len())+pages.Size)
	if err != nil {
		return fmt.Errorf("%w: %w", err, wire.ErrMalformed)
	}
	var removed []K
	for k := range records {
		switch {
		case len(in.Removed) > 0 && int(in.Removed[0]) == k && in.Stage == 0:
			removed, in.Removed = append(removed, K(in.First)+K(k)), in.Removed[1:]
		case len(in.Records) > 0:
			records[k], in.Records = in.Records[0], in.Records[1:]
		default:
			return fmt.Errorf("invalid list of removed records: %w", wire.ErrMalformed)
		}
	}
	pages.Remove(t, removed...)
	return nil
}

// fits checks that every number in a record names a record that is there, so that a snapshot with an intact digest and
// wrong content cannot make Apply run out of bounds.
func (s *State) fits() error {
	r := &s.Registry
	for _, t := range s.tables() {
		if t.missing() {
			return fmt.Errorf("there are no %s", t.name)
		}
	}
	if s.Work.attempts.Len()%pages.Size != 0 || !s.Work.attempts.Has(0) {
		return errors.New("the attempts table is not page-aligned")
	}
	for i, h := range r.hosts.From(1) {
		if !r.accounts.Names(h.Account) || h.Referee >= r.projects.Len() || h.Struck >= r.versions.Len() {
			return dangling("host", i)
		}
	}
	for i, f := range r.folded.From(0) {
		if !r.hosts.Names(f.Into) || !r.hosts.At(f.Into).Folded {
			return dangling("folded host", i)
		}
	}
	for i, p := range r.projects.From(1) {
		absent := func(h task.HostID) bool { return h >= r.hosts.Len() }
		if !r.accounts.Names(p.Owner) || slices.ContainsFunc(p.Referees, absent) {
			return dangling("project", i)
		}
	}
	for i, a := range r.apps.From(1) {
		if !r.projects.Names(a.Project) {
			return dangling("app", i)
		}
	}
	for i, v := range r.versions.From(1) {
		if !r.apps.Names(v.App) {
			return dangling("app version", i)
		}
	}
	if err := errors.Join(s.Log.fits(), s.Sessions.fits(), s.Boinc.fits(), s.Giving.fits()); err != nil {
		return err
	}
	for i, c := range s.Trust.convictions.table.From(0) {
		if !r.accounts.Names(c.Publisher) || !r.accounts.Names(c.Account) || !r.versions.Names(c.Version) {
			return dangling("conviction", i)
		}
	}
	return s.Work.jobsFit()
}

// dangling returns the error for a record that refers to a missing record.
func dangling(what string, i any) error {
	return fmt.Errorf("%s %v refers to a missing record", what, i)
}

// fitsResults checks that a sparse table has values only for attempts with a result.
func fitsResults[V comparable](t *pages.Sparse[uint32, V], of *Attempts) error {
	return pages.SparseFits(t, &of.Table, (*Attempt).hasResult)
}

func (s *Work) jobsFit() error {
	r := s.registry
	for i, j := range s.jobs.From(1) {
		ok := r.accounts.Names(j.Account) && r.projects.Names(j.Project) && j.State >= JobRunning && j.State <= JobCancelled &&
			r.versions.Names(j.Map) && j.Reduce < r.versions.Len() && len(j.Stages) > 0 &&
			j.Examiner < r.versions.Len() && s.stages.Has(j.Of) && j.Exam < s.jobs.Len() && (j.Exam == 0 || s.jobs.At(j.Exam).Of != 0 && len(s.jobs.At(j.Exam).Exams) > 0) &&
			!slices.ContainsFunc(j.Exams, func(e Exam) bool { return max(e.Host, e.Other) >= r.hosts.Len() })
		for _, id := range j.Stages {
			ok = ok && s.stages.Names(id) && s.stages.At(id).Job == i
		}
		if !ok {
			return dangling("job", i)
		}
	}
	for i, st := range s.stages.From(1) {
		if !s.jobs.Names(st.Job) || st.Unsearched > st.Count || st.Cursor != s.tasks[i].tasks.Len() || chunksOf(st.Cursor) != s.tasks[i].chunks.Len() {
			return dangling("stage", i)
		}
		for c := range s.tasks[i].chunks.Len() {
			if !s.overflowFits(i, c) || !s.reusedFits(i, c) {
				return dangling("chunk", c)
			}
		}
		if err := s.tasksFit(i); err != nil {
			return err
		}
	}
	for i, c := range s.trust.errata.From(1) {
		if !s.stages.Names(c.Stage) || !s.jobs.Names(c.Exam) {
			return dangling("erratum", i)
		}
	}
	for i, a := range s.attempts.all {
		if !r.hosts.Names(a.Host) || !s.stages.Names(a.Stage) ||
			!s.hasRecord(a.task()) || !s.attempts.Has(a.Previous) {
			return dangling("attempt", i)
		}
	}
	return errors.Join(fitsResults(&s.trails, &s.attempts), fitsResults(&s.claims, &s.attempts), fitsResults(&s.trust.kinds, &s.attempts), s.trust.kindsFit(), s.trust.boundsFit(), s.uploadsFit())
}

// tasksFit: a task has a record unless it is sealed, and its attempts are a chain that ends.
func (s *taskTable) tasksFit(id task.StageID) error {
	tables := s.tasks[id]
	for i := range tables.tasks.Len() {
		there, record := s.kept(id, i)
		if tables.tasks.Has(i) != there || there && !record && *tables.tasks.At(i) != (Task{State: TaskGone}) {
			return dangling("chunk", i/ChunkTasks)
		}
		if !record {
			continue
		}
		t := tables.tasks.At(i)
		if t.State == TaskGone || !s.attempts.Has(t.Accepted) {
			return dangling("task", i)
		}
		tries := 0
		for slot := t.Last; slot != 0; slot = s.attempts.At(slot).Previous {
			tries++
			if !s.attempts.Has(slot) || tries > math.MaxUint8 {
				return dangling("task", i)
			}
			if a := s.attempts.At(slot); a.Stage != id || uint64(a.Index) != i || a.State == AttemptNone {
				return dangling("task", i)
			}
		}
	}
	return nil
}

// Renewal is what becomes different when a backup of a cluster is put back.
type Renewal struct {
	Cluster task.ClusterID // zero: it stays the same cluster
	Secret  []byte         // of 32 bytes: the old coordinators must not take part
	Now     task.Millis    // cluster time, if it is later than the backup's (R5)
}

// serialLeap is how far the serial numbers of attempts leap at a renewal. Between the backup and the end of the old
// cluster attempts were given away that the backup does not know. Their hosts still hold them, and must not be taken
// for the holders of attempts that are given away now.
const serialLeap = 1 << 31

// Renew turns a state read from a backup into the first one of the cluster that goes on from it. It is the one change
// that no entry of the log makes: a log begins behind it.
//
// The members are all gone, so the cluster moves to the newest version. Accounts, hosts, jobs, attempts and sessions stay: hosts go on
// with the attempts that the backup knows, under their numbers, and are told that the others are gone.
func (s *State) Renew(r Renewal) error {
	if len(r.Secret) != 32 {
		return fmt.Errorf("a cluster's secret has 32 bytes, not %d", len(r.Secret))
	}
	if s.cluster.ID.IsZero() {
		return errors.New("the state belongs to no cluster: it was never initialised")
	}
	formerID := s.cluster.ID
	if !r.Cluster.IsZero() {
		s.cluster.ID = r.Cluster
	}
	s.cluster.Serials += serialLeap
	s.Members.removeAll()
	s.leap(r.Now, func() {
		s.Log.add(&protocol.AnnouncedRestore{Cluster: s.cluster.ID})
		s.Epochs.renew(r.Secret)
		s.Giving.renew()
	})
	s.renewPartners(formerID)
	s.awaitConfirmation()
	s.raiseTo(Newest)
	return nil
}
