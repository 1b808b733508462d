package referee

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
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
	busy      bool // another command holds the record, so no sample may be drawn
	results   results
	unlock    func() error // nil if the record is not saved

	programs sync.Map // of task.Digest to []byte

	mu     sync.Mutex // guards the record
	record *record
	saved  time.Time
}

// newJob returns a job with a new secret, and nothing stored.
func (r *Referee) newJob(id task.JobID, spec *task.JobSpec, from results) *job {
	j := &job{Referee: r, id: id, spec: spec, results: from, record: &record{}}
	crand.Read(j.record.Seed[:])
	return j
}

// openJob prepares a cluster's job, and takes over its record. It waits while another command on this machine is
// sampling the job. If timed ends first, and the user is not patient, the job is marked as busy. The caller must close it.
func (r *Referee) openJob(ctx, timed context.Context, v protocol.JobView) (*job, error) {
	encoded, err := r.specOf(ctx, v)
	if err != nil {
		return nil, err
	}
	spec, err := protocol.DecodeSpec(encoded)
	if err != nil {
		return nil, err
	}
	j := r.newJob(v.Job, spec, r.clusterResults(v.Job, spec))
	j.unlock, err = r.lockRecord(timed, v.Job)
	j.busy = errors.Is(err, fsutil.ErrLocked)
	if ctx.Err() != nil {
		j.close()
		return nil, ctx.Err()
	} else if err != nil && !j.busy {
		r.unsaved(err)
	}
	rec := loadRecord(v.Job)
	rec.Spec, rec.Seed = task.Sum(encoded), cmp.Or(rec.Seed, j.record.Seed)
	j.record, j.strict = rec, spec.Check.Bound > 0 && (v.Strict || rec.Strict || !publisher.HasDefaultBound(spec))
	if j.busy && j.patient() {
		return r.openJob(ctx, ctx, v)
	}
	return j, nil
}

// lockRecord waits for the lock on a job's record, and says so if that takes a while.
func (r *Referee) lockRecord(ctx context.Context, id task.JobID) (unlock func() error, err error) {
	if err := os.MkdirAll(recordDir(), 0o700); err != nil {
		return nil, err
	}
	const pause = pollEvery / 10
	for waited := pause; ; waited += pause {
		if unlock, err = fsutil.Lock(recordPath(id) + ".lock"); !errors.Is(err, fsutil.ErrLocked) || !pace.Sleep(ctx, pause) {
			return unlock, err
		}
		if waited == grace {
			r.Say("Waiting for another command on this machine, which is sampling job %s. If that command is suspended, resume or end it.", id)
		}
	}
}

// edit changes a level's record, and saves it at once if that is important, and otherwise now and then.
func (j *job) edit(level uint8, important bool, change func(*levelRecord)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(j.record.level(level))
	if j.unlock == nil || !important && time.Since(j.saved) < 5*time.Second {
		return
	}
	j.saved = time.Now()
	if err := j.record.save(j.id); err != nil {
		j.unsaved(err)
	}
}

// unsaved warns once that records cannot be stored. A sample without a record is still better than none.
func (r *Referee) unsaved(err error) {
	r.warned.Do(func() { r.Say("The sample cannot be stored, so each command will draw a new one: %v", err) })
}

// state returns a copy of a level's record. Its map must not be used.
func (j *job) state(level uint8) levelRecord {
	j.mu.Lock()
	defer j.mu.Unlock()
	return *j.record.level(level)
}

func (j *job) close() {
	if j.unlock != nil {
		_ = j.unlock() // the lock ends with the process at the latest
		j.unlock = nil
	}
}

// patient reports whether the user has asked for a sample of a certain size, which no budget may cut short.
func (j *job) patient() bool { return j.strict || j.asked() || j.record.Sample > 0 }

// maxDefaultInputs is how much a sample that nobody asked for may copy or download, in bytes.
const maxDefaultInputs = 8 << 30

// prepare checks that this machine can repeat a level's tasks. It then gets all pages of the index, and all files in
// input columns, since asking for only some would give the draw away. All tasks read the same other files.
func (j *job) prepare(ctx context.Context, level uint8) error {
	runner, err := j.runner()
	if err != nil {
		return err
	}
	if err := local.CheckMeter(ctx, runner, j.spec.MeterOf(level)); err != nil {
		return err
	}
	if size := protocol.Counted(j.spec).Inputs; size > maxDefaultInputs && !j.patient() {
		return fmt.Errorf("its inputs have %s, too much for the default sample", quantity.BytesText(int64(size)))
	}
	if level > 0 || !j.spec.HasIndex(0) {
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
		if j.skips(j.record) && j.hasLocally(ctx, f.Blob) { // a sampled job makes no request for it either (T4)
			continue
		}
		file, err := j.openFile(ctx, f.Blob, f.Size)
		if err != nil {
			return err
		}
		_ = file.Close() // it was not read
	}
	return err
}

// rowFile returns a blob that was submitted with a job of a stream.
func (j *job) rowFile(d task.Digest) (publisher.Blob, bool) {
	stored, _ := j.rowFiles.Load(j.id)
	files, _ := stored.(map[task.Digest]publisher.Blob)
	b, ok := files[d]
	return b, ok
}

// hasLocally reports whether a file of the job's rows is unchanged on this machine.
func (j *job) hasLocally(ctx context.Context, d task.Digest) bool {
	b, _ := j.rowFile(d)
	if b.File == "" {
		return false
	}
	file, err := b.Open(ctx)
	return err == nil && file.Close() == nil
}

// openFile returns a program or an input from the store.
func (j *job) openFile(ctx context.Context, d task.Digest, limit int64) (io.ReadCloser, error) {
	if b, ok := j.rowFile(d); ok {
		j.Offer([]publisher.Blob{b})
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

// filesFor returns the files for one task, which may read some results. The caller must close them.
func (j *job) filesFor(reads ...result) *local.Files {
	sources := map[task.Digest]opener{}
	for _, r := range reads {
		for k, f := range r.Files {
			sources[f.Digest] = func(ctx context.Context) (io.ReadCloser, error) { return openOutput(ctx, f, r.output(k)) }
		}
	}
	limit := int64(max(protocol.Counted(j.spec).Inputs, wasm.MaxLargeBytes))
	if j.spec.Split.Kind == task.SplitExams { // its tasks name their own inputs
		limit = maxDefaultInputs
	}
	files := local.NewFiles(&publisher.Plan{Spec: *j.spec})
	files.Elsewhere = func(ctx context.Context, d task.Digest) (io.ReadCloser, error) {
		if open := sources[d]; open != nil {
			return open(ctx)
		}
		return j.openFile(ctx, d, limit)
	}
	files.Share(&j.programs)
	return files
}

// run runs one program when a core is free.
func (j *job) run(ctx context.Context, request func() (sandbox.Request, error)) (sandbox.Outcome, error) {
	select {
	case j.cores <- struct{}{}:
		defer func() { <-j.cores }()
	case <-ctx.Done():
	}
	runner, err := j.runner()
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return sandbox.Outcome{}, err
	}
	q, err := request()
	if err != nil {
		return sandbox.Outcome{}, err
	}
	for _, in := range q.Inputs {
		if in.File != "" { // it is in the store, and must look as it does to volunteers
			err = errors.Join(err, sandbox.ShareFile(in.File))
		}
	}
	if err != nil {
		return sandbox.Outcome{}, err
	}
	return runner.Run(ctx, q, nil)
}

// Rerun runs one task of a cluster's job on this machine. A reduction reads its inputs without errata, as the cluster's
// did, so that it gives the stored bytes.
func (r *Referee) Rerun(ctx context.Context, id task.JobID, level uint8, i uint64) (o sandbox.Outcome, err error) {
	encoded, err := r.specOf(ctx, protocol.JobView{Job: id})
	if err != nil {
		return o, err
	}
	spec, err := protocol.DecodeSpec(encoded)
	if err != nil {
		return o, err
	}
	if level >= spec.Levels() || i >= spec.Count(level) {
		return o, fmt.Errorf("%w: job %s has no such task", publisher.ErrAnswer, id)
	}
	j := r.newJob(id, spec, nil)
	below := map[uint64]result{}
	if level > 0 { // a rerun is no secret, so it need not read the whole level
		from, to := spec.ReduceGroup(level, i)
		err := r.readRange(ctx, id, level-1, from, to, true, nil, func(k uint64, got result) { below[k] = got })
		if err != nil || uint64(len(below)) != to-from {
			return o, cmp.Or(err, errIncomplete)
		}
	}
	return j.runTask(ctx, level, i, below)
}

// runTask runs a task. A task of a reduction reads the results in below.
func (j *job) runTask(ctx context.Context, level uint8, i uint64, below map[uint64]result) (sandbox.Outcome, error) {
	var reads []result
	var page task.ReducePage
	if level > 0 {
		for k, to := j.spec.ReduceGroup(level, i); k < to; k++ {
			if r := below[k]; r.Exit == 0 {
				reads, page.Inputs = append(reads, r), append(page.Inputs, task.ReduceInput{Index: k, Outputs: r.Files})
			}
		}
	}
	files := j.filesFor(reads...)
	defer files.Close()
	return j.run(ctx, func() (sandbox.Request, error) {
		t, err := files.Task(ctx, level, i, page.Encode())
		if err != nil {
			return sandbox.Request{}, err
		}
		return files.Request(ctx, &t)
	})
}

// compute returns this machine's result for a task.
func (j *job) compute(ctx context.Context, level uint8, i uint64, below map[uint64]result) (own, error) {
	o, err := j.runTask(ctx, level, i, below)
	if j.gaveUp(level, o.Exit) || errors.Is(err, sandbox.ErrWallLimit) || errors.Is(err, sandbox.ErrOutgrown) || len(o.Outputs) > j.spec.MaxOutputs(level) {
		return own{Outcome: protocol.Outcome{Exit: task.ExitFailed}}, nil
	}
	got := own{Outcome: protocol.Outcome{Exit: o.Exit, Output: o.Outputs.Digest()}, Work: o.Work}
	if examiner, _ := j.spec.Examiner(); !examiner.IsZero() || level > 0 { // another program will read the outputs
		got.Files = o.Outputs
		for k := 0; k < len(o.Outputs) && err == nil; k++ {
			err = keep(ctx, o.Outputs[k].Digest, o.Outputs[k].Size, fromMemory(o.Contents[k]))
		}
	}
	return got, err
}

// examine reports whether the job's proof program accepts a result, or its compare program finds two results equal.
func (j *job) examine(ctx context.Context, i uint64, results ...result) (bool, error) {
	files := j.filesFor(results...)
	defer files.Close()
	o, err := j.run(ctx, func() (sandbox.Request, error) {
		if j.spec.Compare != nil {
			return files.Exam(ctx, j.spec.Compare.Comparison(results[0].Files, results[1].Files))
		}
		t, err := files.Task(ctx, 0, i, nil)
		if err != nil {
			return sandbox.Request{}, err
		}
		return files.Exam(ctx, j.spec.Prove.Proof(&t, results[0].Files))
	})
	return o.Exit == 0, err
}

// equal reports whether two results of a task count as the same.
func (j *job) equal(ctx context.Context, i uint64, a, b result) (bool, error) {
	if a.Outcome == b.Outcome || a.Exit != b.Exit || j.spec.Compare == nil {
		return a.Outcome == b.Outcome, nil
	}
	return j.examine(ctx, i, a, b)
}

// gaveUp reports whether a task ended without an answer. A native program's work is CPU time, which varies by machine.
func (j *job) gaveUp(level uint8, exit task.Exit) bool {
	return exit == task.ExitFailed || exit == task.ExitWorkLimit && j.native(level)
}

func (j *job) native(level uint8) bool { return task.PlatformOf(j.spec.MeterOf(level)).Native() }
