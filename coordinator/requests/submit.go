package requests

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/task/indexing"
)

const maxIndexBytes = 8 << 20 // limits an index's list of pages, and each page

// submit and submitChain must reject an invalid specification themselves. Apply would store the error in the session,
// and its wording differs between releases (R3).
func (c *checker) submit(p *protocol.Submit) (state.Command, error) {
	spec, err := protocol.DecodeSpec(p.Spec)
	if err != nil {
		return nil, err
	}
	if spec.Split.Kind == task.SplitExams {
		return nil, protocol.Refuse(protocol.CodeInvalid, "split: expected a range, a grid, a table or lines; only coordinators can create verification jobs")
	}
	if len(spec.Results) > 0 {
		return nil, protocol.Refuse(protocol.CodeInvalid, "results: only a step in a chain can read the results of other jobs")
	}
	if err := c.admit(p.Project, spec); err != nil {
		return nil, err
	}
	forecast, err := c.forecast(p)
	return &state.SubmitJob{Request: c.q, Project: p.Project, Spec: p.Spec, Within: p.Within, Half: forecast.Half, Most: forecast.Most, Keep: p.Keep, Refereeing: p.Refereeing}, err
}

func (c *checker) submitChain(p *protocol.SubmitChain) (state.Command, error) {
	chain, err := protocol.DecodeChain(p.Chain)
	if err != nil {
		return nil, err
	}
	specs := make([]*task.JobSpec, len(chain.Steps))
	for i := range specs {
		specs[i] = &chain.Steps[i].Job
		if err := c.checkLinks(&chain.Steps[i]); err != nil {
			return nil, err
		}
	}
	return &state.SubmitChain{Request: c.q, Project: p.Project, Chain: p.Chain, Keep: p.Keep, Refereeing: p.Refereeing}, c.admit(p.Project, specs...)
}

// checkLinks rejects a step that would reveal a private job's results.
func (c *checker) checkLinks(step *task.Step) (err error) {
	c.Node.View(func(v *state.State) {
		for _, l := range step.After {
			if !v.MayFollow(c.q.Key, step, l) {
				err = protocol.Refuse(protocol.CodeInvalid, "job %s is private, so only its readers' private jobs can come after it; its owner can share or publish it", l.Job)
			}
		}
	})
	return err
}

// forecast estimates how long a job will wait for its first result, and rejects a deadline that is shorter than that.
func (c *checker) forecast(p *protocol.Submit) (f charter.Forecast, err error) {
	now := c.Node.Now()
	c.Node.View(func(v *state.State) {
		account, _ := v.AccountByKey(c.q.Key)
		class := v.Shares.ClassFor(p.Project, account)
		f = v.Shares.Forecast(class, now)
		if p.Within > 0 && uint64(p.Within) < f.Most {
			err = protocol.Refuse(protocol.CodeInvalid, "the job must finish within %s, but 1 in 10 jobs in class %s waits longer than %s for its first result; allow more time, or remove the time limit",
				views.DurationText(p.Within), class, views.DurationText(task.Millis(f.Most)))
		}
	})
	return f, err
}

// admit checks the programs and inputs of jobs, and makes a majority of nodes keep them.
func (c *checker) admit(project string, specs ...*task.JobSpec) error {
	var refused error
	c.Node.View(func(v *state.State) { refused = v.Registry.MaySubmit(c.q.Key, project) })
	if refused != nil { // before anything large is read for an unauthorized sender
		return refused
	}
	if slices.ContainsFunc(specs, func(s *task.JobSpec) bool { return s.Private != nil && s.Private.Salt.IsZero() }) {
		return protocol.Refuse(protocol.CodeInvalid, "private: the job needs a random salt")
	}
	job := &submission{checker: c, done: func() {}}
	if specs[0].Private != nil {
		c.blobs = bothAreas{job, specs, c.Private.Of(c.q.Key)}
	}
	for _, job.spec = range specs { // programs have their own queues
		if err := job.checkBOINC(project); err != nil {
			return err
		}
		if err := job.checkPrograms(); err != nil {
			return err
		}
	}
	defer job.endTurn()
	if err := job.takeTurn(); err != nil {
		return err
	}
	for _, job.spec = range specs {
		for _, check := range []func() error{job.checkImage, job.checkInputs, job.checkLines, job.checkTable} {
			if err := check(); err != nil {
				return err
			}
		}
	}
	slices.SortFunc(job.named, func(a, b task.Digest) int { return bytes.Compare(a[:], b[:]) })
	return c.keep(slices.Compact(job.named)...)
}

// submission checks the jobs of one request in turn, and collects the blobs that they refer to.
type submission struct {
	*checker
	spec  *task.JobSpec // the job being checked
	named []task.Digest
	bytes int64  // read so far, or about to be read
	done  func() // ends the submission's turn in its queue
}

func (j *submission) endTurn() {
	j.done()
	j.done = func() {}
}

// takeTurn ends the submission's turn, and waits in the queue for its current size.
func (j *submission) takeTurn() error {
	j.endTurn()
	done, err := j.files.take(j.ctx, j.by, j.bytes)
	if err == nil {
		j.done = done
	}
	return err
}

// reads counts bytes that the submission reads, and moves it to the queue for large submissions when necessary.
func (j *submission) reads(bytes int64) error {
	before := j.bytes
	j.bytes += bytes
	if before <= small && j.bytes > small {
		return j.takeTurn()
	}
	return nil
}

// read reads a list, a page or a manifest.
func (j *submission) read(what string, digest task.Digest, limit int64) ([]byte, error) {
	if slices.Contains(j.spec.PublicFiles, digest) { // coordinators would not look for it there
		return nil, protocol.Refuse(protocol.CodeInvalid, "the %s of a private job cannot be a public file; upload it as a private one", what)
	}
	b, err := j.readPublic(what, digest, limit)
	if err != nil {
		return nil, err
	}
	return b, j.reads(int64(len(b)))
}

func (j *submission) checkBOINC(project string) error {
	switch {
	case j.spec.BOINC == nil:
		return nil
	case j.Checks.BOINCJob == nil:
		return unsupported("BOINC")
	}
	return j.Checks.BOINCJob(project, j.spec)
}

func (j *submission) checkPrograms() error {
	check := func(what string, program task.Digest, meter uint16, limits task.Limits) error {
		j.named = append(j.named, program)
		return j.checkProgram(what, program, meter, limits.Memory)
	}
	err := check("program", j.spec.Program, j.spec.Meter, j.spec.Limits)
	if r := j.spec.Reduce; err == nil && r != nil {
		err = check("reduction program", r.Program, r.Meter, r.Limits)
	}
	if p := j.spec.Prove; err == nil && p != nil {
		err = check("program that checks the results", p.Program, p.Meter, p.Limits)
	}
	if c := j.spec.Compare; err == nil && c != nil {
		err = check("program that compares the results", c.Program, c.Meter, c.Limits)
	}
	return err
}

// checkImage compares the layers that a job names with those that volunteers will ask for.
func (j *submission) checkImage() error {
	if j.spec.Image == nil {
		return nil
	}
	text, err := j.read("image", j.spec.Program, wasm.MaxBytes)
	if err != nil {
		return err
	}
	if j.Checks.Image == nil {
		return unsupported("container images")
	}
	if m, err := j.Checks.Image(text); err != nil || !reflect.DeepEqual(m.Needs(), j.spec.Image) {
		return protocol.Refuse(protocol.CodeInvalid, "image %s: the job's layers do not match the image manifest", j.spec.Program.Short())
	}
	return nil
}

func (j *submission) checkInputs() error {
	for _, in := range j.spec.AllInputs() {
		file, err := j.openInput(cmp.Or(in.Path, "(a layer of the image)"), in.Blob, in.Size)
		if err != nil {
			return err
		}
		if !in.Pieces.IsZero() {
			err = j.checkPieces(in, file)
		}
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (j *submission) openInput(path string, digest task.Digest, size int64) (storage.Blob, error) {
	j.named = append(j.named, digest)
	b, err := j.blobs.Open(j.ctx, digest)
	if err == nil && b.Size() != size {
		err = protocol.Refuse(protocol.CodeInvalid, "input %s: the job declares %d bytes, but the blob has %d", path, size, b.Size())
		return nil, errors.Join(err, b.Close())
	}
	return b, blobRefusal("input "+path, digest, err)
}

// checkPieces compares an input with the list of its pieces. A wrong list would make each task fail.
func (j *submission) checkPieces(in task.Input, file storage.Blob) error {
	j.named = append(j.named, in.Pieces)
	return j.compareOnce([2]task.Digest{in.Blob, in.Pieces}, in.Path, file, func(content io.Reader) error {
		list, err := j.read("piece list of input "+in.Path, in.Pieces, maxIndexBytes)
		if err != nil {
			return err
		}
		return unfit(in.Path, "its piece list", indexing.CheckPieces(j.ctx, list, content, in.Size))
	})
}

// checkLines compares the file with its index, which must cover each line once.
func (j *submission) checkLines() error {
	if j.spec.Split.Kind != task.SplitLines {
		return nil
	}
	l := &j.spec.Split.Lines
	file, err := j.openInput(l.Path, l.Blob, l.Size)
	if err != nil {
		return err
	}
	defer file.Close()
	page, err := j.openIndex()
	if err != nil {
		return err
	}
	return j.compareOnce(*l, l.Path, file, func(content io.Reader) error {
		return unfit(l.Path, "its index", indexing.CheckLines(j.ctx, l, content, page))
	})
}

// checkTable reads all rows, to make sure that every task can be created.
func (j *submission) checkTable() error {
	if j.spec.Split.Kind != task.SplitTable {
		return nil
	}
	page, err := j.openIndex()
	if err != nil {
		return err
	}
	var pages []task.Digest
	var contents [][]byte
	size := 0
	for k := range j.spec.Pages(0) {
		b, err := page(k)
		if err != nil {
			return err
		}
		size += len(b)
		if size > task.MaxTableBytes {
			return protocol.Refuse(protocol.CodeTooLarge, "split.table: the table exceeds %d bytes; for larger files, use split.lines", task.MaxTableBytes)
		}
		if err := j.spec.CheckPage(k, b); err != nil {
			return protocol.Refuse(protocol.CodeInvalid, "split.table: %v", err)
		}
		pages, contents = append(pages, task.Sum(b)), append(contents, b)
	}
	if task.Sum(task.EncodeIndex(pages)) != j.spec.Split.Index() {
		return protocol.Refuse(protocol.CodeInvalid, "split.table: its index lists more than the expected %d pages", len(pages))
	}
	return j.checkCells(contents)
}

// openIndex returns a function that reads the pages of the split's index.
func (j *submission) openIndex() (page func(k uint64) ([]byte, error), err error) {
	list := j.spec.Split.Index()
	j.named = append(j.named, list)
	index, err := j.read("index", list, maxIndexBytes)
	if err != nil {
		return nil, err
	}
	first := uint64(len(j.named))
	for k := range j.spec.Pages(0) {
		digest, err := task.PageDigest(index, k)
		if err != nil {
			return nil, protocol.Refuse(protocol.CodeInvalid, "index %s: %v", list.Short(), err)
		}
		j.named = append(j.named, digest)
	}
	return func(k uint64) ([]byte, error) { return j.read("index page", j.named[first+k], maxIndexBytes) }, nil
}

func unfit(path, description string, err error) error {
	if err == nil {
		return nil
	}
	if e := protocol.AsError(err); e.Code != protocol.CodeInternal || errors.Is(err, storage.ErrUnavailable) {
		return e
	}
	return protocol.Refuse(protocol.CodeInvalid, "input %s does not match %s: %v", path, description, err)
}
