package referee

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// job is a job whose tasks this machine can repeat.
type job struct {
	*Referee
	id        task.JobID
	spec      *task.JobSpec
	strict    bool // the sample must show the job's bound
	corrected bool // it has errata
	cancelled bool // some tasks may have no result
	repeated  bool // it is one of a chain's rounds
	results   results
	unlock    func() // nil if the record is not saved

	programs sync.Map // of task.Digest to []byte

	mu     sync.Mutex // guards the record
	record *record
	saved  time.Time
	dirty  bool // it has changed since
}

// newJob returns a job with a new secret, and nothing stored.
func (r *Referee) newJob(id task.JobID, spec *task.JobSpec, from results) *job {
	j := &job{Referee: r, id: id, spec: spec, results: from, record: &record{}}
	crand.Read(j.record.Seed[:])
	return j
}

// openJob prepares a cluster's job. The caller must take its record.
func (r *Referee) openJob(ctx context.Context, v protocol.JobView) (*job, error) {
	encoded, err := r.specOf(ctx, v)
	if err != nil {
		return nil, err
	}
	spec, err := protocol.DecodeSpec(encoded)
	if err != nil {
		return nil, err
	}
	j := r.newJob(v.Job, spec, r.clusterResults(v.Job, spec))
	j.strict = spec.Check.Bound > 0 && (v.Strict || spec.Check.Bound != publisher.DefaultBound)
	j.corrected = v.Errata > 0
	j.cancelled = publisher.Cancelled.Is(v.State)
	j.repeated = v.PartOf != nil && v.PartOf.Round > 0
	return j, nil
}

// errBusy means that another command holds a job's record, and has shown no sign of life for a while.
var errBusy = errors.New("another command on this machine is sampling the job, but seems to be suspended. Resume or end that command")

// takeRecord loads the job's record, and keeps other commands from changing it until close. It waits for a command that
// is sampling the job. After errBusy, the record may only be read.
func (j *job) takeRecord(ctx context.Context) error {
	err := j.lock(ctx)
	if err != nil && err != errBusy && ctx.Err() == nil {
		j.unsaved(err)
		err = nil
	}
	rec := loadRecord(j.id)
	rec.Seed = cmp.Or(rec.Seed, j.record.Seed)
	j.record, j.strict = rec, j.strict || j.spec.Check.Bound > 0 && rec.Strict
	return err
}

func (j *job) lock(ctx context.Context) error {
	if err := os.MkdirAll(recordDir(), 0o700); err != nil {
		return err
	}
	const pause, silence = pollEvery / 10, 4 * grace
	path := recordPath(j.id) + ".lock"
	unlock, err := fsutil.Lock(path)
	for waited := pause; errors.Is(err, fsutil.ErrLocked) && pace.Sleep(ctx, pause); waited += pause {
		if waited == grace {
			j.Say("Waiting for another command on this machine, which is sampling job %s.", j.id)
		}
		if info, missing := os.Stat(path); waited > silence && (missing != nil || time.Since(info.ModTime()) > silence) {
			return errBusy
		}
		unlock, err = fsutil.Lock(path)
	}
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	stop := inBackground(ctx, func(ctx context.Context) {
		for pace.Sleep(ctx, grace) {
			userdir.Touch(path)
		}
	})
	j.unlock = func() {
		stop()
		_ = unlock() // the lock ends with the process at the latest
	}
	return nil
}

// edit changes a level's record, and saves it at once if that is important, and otherwise now and then.
func (j *job) edit(level uint8, important bool, change func(*levelRecord)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(j.record.level(level))
	j.dirty = true
	if j.unlock == nil || !important && time.Since(j.saved) < 5*time.Second {
		return
	}
	j.saved, j.dirty = time.Now(), false
	if err := j.record.save(j.id); err != nil {
		j.unsaved(err)
	}
}

// unsaved warns once that records cannot be stored. A sample without a record is still better than none.
func (r *Referee) unsaved(err error) {
	r.warned.Do(func() { r.Say("The sample cannot be stored, so each command will draw a new one: %v", err) })
}

// state returns a copy of a level's record. Its maps must not be used.
func (j *job) state(level uint8) levelRecord {
	j.mu.Lock()
	defer j.mu.Unlock()
	return *j.record.level(level)
}

// close saves what has been computed, so that the next command can go on from there.
func (j *job) close() {
	if j.dirty {
		j.edit(0, true, func(*levelRecord) {})
	}
	if j.unlock != nil {
		j.unlock()
		j.unlock = nil
	}
}

// patient reports whether the user has asked for a sample of a certain size, which no budget may cut short.
func (j *job) patient() bool { return j.strict || j.asked() || j.record.Sample > 0 }

// maxForeignInputs returns how much a standing referee downloads for the job, in bytes. That always covers a model, whose
// files have at most four bytes for each byte of its tensors.
func (j *job) maxForeignInputs() uint64 { return 8<<30 + 4*j.spec.Limits.Tensors }

// prepare checks that this machine can repeat the level's tasks, and finds its units.
func (s *sampler) prepare(ctx context.Context) error {
	runner, err := s.runner()
	if err != nil {
		return err
	}
	if err := local.CheckMeter(ctx, runner, s.spec.MeterOf(s.level)); err != nil {
		return err
	}
	return s.survey(ctx)
}

// prefetch gets all pages of the index, and all files in input columns. Until the results are fixed, asking for only
// some of them would give the draw away. All tasks read the same other files.
func (j *job) prefetch(ctx context.Context) error {
	if !j.spec.HasIndex(0) {
		return nil
	}
	index, err := j.read(ctx, j.spec.Split.Index())
	for page := uint64(0); err == nil && page <= j.spec.PageOf(0, j.spec.Count(0)-1); page++ {
		var digest task.Digest
		if digest, err = task.PageDigest(index, page); err == nil {
			err = j.fetchPage(ctx, digest)
		}
	}
	return err
}

func (j *job) fetchPage(ctx context.Context, d task.Digest) error {
	page, err := j.read(ctx, d)
	if err != nil || j.spec.Split.Kind != task.SplitTable {
		return err
	}
	files, _, err := j.spec.Split.Table.Files(page)
	for _, f := range files {
		file, err := j.openFile(ctx, f.Blob, f.Size)
		if err != nil {
			return err
		}
		_ = file.Close() // it was not read
	}
	return err
}

// openFile returns a program or an input from the store.
func (j *job) openFile(ctx context.Context, d task.Digest, limit int64) (*os.File, error) {
	stored, _ := j.rowFiles.Load(j.id)
	blobs, _ := stored.([]publisher.Blob)
	if k := slices.IndexFunc(blobs, func(b publisher.Blob) bool { return b.Digest == d }); k >= 0 {
		j.Offer(blobs[k : k+1])
	}
	return j.files.open(ctx, d, limit)
}

// read returns a program or a page of an index.
func (j *job) read(ctx context.Context, d task.Digest) ([]byte, error) {
	file, err := j.openFile(ctx, d, wasm.MaxLargeBytes)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}
