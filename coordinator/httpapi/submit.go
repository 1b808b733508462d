package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/native"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

const maxIndexBytes = 8 << 20 // bounds the list of pages of a lines index, and each page

// submission is jobs that are being checked, one after the other, with the blobs that they name.
type submission struct {
	*Server
	ctx     context.Context
	spec    *task.JobSpec
	named   []task.Digest
	checked map[any]bool

	by    sender
	bytes int64  // that were read for it, or are about to be
	done  func() // ends its turn
}

func (s *Server) prepareSubmit(ctx context.Context, q state.Request, p *protocol.Submit) (state.Command, error) {
	spec, err := protocol.DecodeSpec(p.Spec)
	if err != nil {
		return nil, err
	}
	if spec.Split.Kind == task.SplitExams {
		return nil, protocol.Refuse(protocol.CodeInvalid, "split: a job is split by a range, a grid, a table or lines; exams are for coordinators alone")
	}
	if len(spec.Results) > 0 {
		return nil, protocol.Refuse(protocol.CodeInvalid, "results: a job gets those of others as a step of a chain")
	}
	if err := s.admit(ctx, q.Key, p.Project, spec); err != nil {
		return nil, err
	}
	forecast, err := s.forecast(p, q.Key)
	if err != nil {
		return nil, err
	}
	return &state.SubmitJob{Request: q, Project: p.Project, Spec: p.Spec, Within: p.Within, Half: forecast.Half, Most: forecast.Most, Keep: p.Keep}, nil
}

func (s *Server) prepareChain(ctx context.Context, q state.Request, p *protocol.SubmitChain) (state.Command, error) {
	chain, err := protocol.DecodeChain(p.Chain)
	if err != nil {
		return nil, err
	}
	specs := make([]*task.JobSpec, len(chain.Steps))
	for i := range specs {
		specs[i] = &chain.Steps[i].Job
	}
	return &state.SubmitChain{Request: q, Project: p.Project, Chain: p.Chain, Keep: p.Keep}, s.admit(ctx, q.Key, p.Project, specs...)
}

// admit checks what jobs name, and sees to it that a majority keeps it.
func (s *Server) admit(ctx context.Context, by task.Key, project string, specs ...*task.JobSpec) error {
	var refused error
	s.view(func(v view) { refused = v.Registry.MaySubmit(by, project) })
	if refused != nil { // before anything large is read for a stranger
		return refused
	}
	job := &submission{Server: s, ctx: ctx, checked: map[any]bool{}, by: s.senderOf(by), done: func() {}}
	for _, job.spec = range specs { // programs have lanes of their own
		if err := job.checkPrograms(); err != nil {
			return err
		}
	}
	defer func() { job.done() }()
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
	if err := s.keep(ctx, slices.Compact(job.named)...); err != nil {
		return err
	}
	// A job keeps the rules of the cluster's version, and scripts submit within a new cluster's first second.
	return s.cfg.Members.RaiseVersion(ctx)
}

// takeTurn ends the submission's turn, and waits for one that fits its bytes.
func (j *submission) takeTurn() error {
	j.done()
	j.done = func() {}
	done, err := j.reading.take(j.ctx, j.by, j.bytes)
	if err == nil {
		j.done = done
	}
	return err
}

// reads counts bytes that are read for the submission. With those that make it much, it goes to the other lane.
func (j *submission) reads(bytes int64) error {
	before := j.bytes
	if j.bytes += bytes; before <= little && j.bytes > little {
		return j.takeTurn()
	}
	return nil
}

// read reads a list, a page or a manifest.
func (j *submission) read(what string, digest task.Digest, limit int64) ([]byte, error) {
	b, err := j.readPublic(j.ctx, what, digest, limit)
	if err != nil {
		return nil, err
	}
	return b, j.reads(int64(len(b)))
}

// isNew reports whether something is met for the first time: the steps of a chain often name the same large files.
func (j *submission) isNew(what any) bool {
	met := j.checked[what]
	j.checked[what] = true
	return !met
}

func (j *submission) checkPrograms() error {
	check := func(what string, program task.Digest, meter uint16, limits task.Limits) error {
		j.named = append(j.named, program)
		return j.checkProgram(j.ctx, j.by, what, program, meter, limits.Memory)
	}
	err := check("program", j.spec.Program, j.spec.Meter, j.spec.Limits)
	if r := j.spec.Reduce; err == nil && r != nil {
		err = check("program of the reduction", r.Program, r.Meter, r.Limits)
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
	text, err := j.read("image", j.spec.Program, maxProgram)
	if err != nil {
		return err
	}
	if m, err := image.Decode(text); err != nil || !reflect.DeepEqual(m.Needs(), j.spec.Image) {
		return protocol.Refuse(protocol.CodeInvalid, "image %s: the job names other layers than its manifest", j.spec.Program.Short())
	}
	return nil
}

func (j *submission) checkInputs() error {
	type listed struct{ blob, pieces task.Digest }
	for _, in := range j.spec.AllInputs() {
		file, err := j.openInput(cmp.Or(in.Path, "(a layer of the image)"), in.Blob, in.Size)
		if err != nil {
			return err
		}
		if !in.Pieces.IsZero() && j.isNew(listed{in.Blob, in.Pieces}) {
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
	b, err := j.openPublic(j.ctx, "input "+path, digest)
	if err == nil && b.Size() != size {
		err = protocol.Refuse(protocol.CodeInvalid, "input %s: the job says %d bytes, the blob has %d", path, size, b.Size())
		return nil, errors.Join(err, b.Close())
	}
	return b, err
}

// checkPieces compares an input with the list of its pieces. A wrong list would make each task fail.
func (j *submission) checkPieces(in task.Input, file storage.Blob) error {
	j.named = append(j.named, in.Pieces)
	if err := j.reads(in.Size); err != nil {
		return err
	}
	list, err := j.read("list of the pieces of input "+in.Path, in.Pieces, maxIndexBytes)
	if err != nil {
		return err
	}
	return unfit(in.Path, "the list of its pieces", publisher.CheckPieces(j.ctx, list, io.NewSectionReader(file, 0, file.Size()), in.Size))
}

// checkLines compares the file with its index, which must cover each line once.
func (j *submission) checkLines() error {
	if j.spec.Split.Kind != task.SplitLines || !j.isNew(j.spec.Split.Lines) {
		return nil
	}
	l := &j.spec.Split.Lines
	file, err := j.openInput(l.Path, l.Blob, l.Size)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := j.reads(l.Size); err != nil {
		return err
	}
	page, err := j.openIndex()
	if err != nil {
		return err
	}
	return unfit(l.Path, "its index", publisher.CheckLineIndex(j.ctx, l, io.NewSectionReader(file, 0, file.Size()), page))
}

// checkTable reads all rows, so that no task fails to be made.
func (j *submission) checkTable() error {
	if j.spec.Split.Kind != task.SplitTable {
		return nil
	}
	page, err := j.openIndex()
	if err != nil {
		return err
	}
	var pages []task.Digest
	size := 0
	for k := range j.spec.Pages(0) {
		b, err := page(k)
		if err != nil {
			return err
		}
		if size += len(b); size > task.MaxTableBytes {
			return protocol.Refuse(protocol.CodeTooLarge, "split.table: more than %d bytes; split a larger file by lines", task.MaxTableBytes)
		}
		if err := j.spec.Split.Table.CheckPage(k, b); err != nil {
			return protocol.Refuse(protocol.CodeInvalid, "split.table: %v", err)
		}
		pages = append(pages, task.Sum(b))
	}
	if task.Sum(task.EncodeIndex(pages)) != j.spec.Split.Index() {
		return protocol.Refuse(protocol.CodeInvalid, "split.table: its index lists more than its %d pages", len(pages))
	}
	return nil
}

// openIndex returns what reads the pages of the split's index.
func (j *submission) openIndex() (page func(k uint64) ([]byte, error), err error) {
	list := j.spec.Split.Index()
	j.named = append(j.named, list)
	index, err := j.read("index", list, maxIndexBytes)
	return func(k uint64) ([]byte, error) {
		digest, err := task.PageDigest(index, k)
		if err != nil {
			return nil, protocol.Refuse(protocol.CodeInvalid, "index %s: %v", list.Short(), err)
		}
		j.named = append(j.named, digest)
		return j.read("index page", digest, maxIndexBytes)
	}, err
}

func unfit(path, description string, err error) error {
	if err == nil {
		return nil
	}
	if e := protocol.AsError(err); e.Code != protocol.CodeInternal {
		return e
	}
	return protocol.Refuse(protocol.CodeInvalid, "input %s does not fit %s: %v", path, description, err)
}

func (s *Server) openPublic(ctx context.Context, what string, digest task.Digest) (storage.Blob, error) {
	b, err := s.cfg.Public.Open(ctx, digest)
	if err != nil {
		return nil, blobRefusal(what, digest, err)
	}
	return b, nil
}

func (s *Server) readPublic(ctx context.Context, what string, digest task.Digest, limit int64) ([]byte, error) {
	b, err := s.cfg.Public.ReadAll(ctx, digest, limit)
	if err != nil {
		return nil, blobRefusal(what, digest, err)
	}
	return b, nil
}

const maxProgram = 32 << 20 // bounds a program, in bytes

const maxChecked = 4096 // bounds the programs that are remembered; when there are more, all are forgotten

// programs remembers checked programs: reading one of 32 MB takes a second of a processor, and many jobs name the same.
type programs struct {
	lanes lanes // of those that are to be looked through

	mu    sync.Mutex
	needs map[checkedProgram]uint32 // pages of memory at its beginning
}

type checkedProgram struct {
	digest task.Digest
	meter  uint16
}

func newPrograms() *programs {
	return &programs{lanes: lanesForPrograms(), needs: map[checkedProgram]uint32{}}
}

func (p *programs) fits(c checkedProgram, pages uint32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, ok := p.needs[c]
	return ok && n <= pages
}

func (p *programs) remember(c checkedProgram, pages uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.needs) >= maxChecked {
		clear(p.needs)
	}
	p.needs[c] = pages
}

// checkProgram makes sure that volunteers can start a program: a module within its memory, or an executable of its
// platform.
func (s *Server) checkProgram(ctx context.Context, by sender, what string, digest task.Digest, meter uint16, memory uint64) error {
	c, most := checkedProgram{digest, meter}, uint32(memory/task.WasmPage)
	if s.programs.fits(c, most) {
		return nil
	}
	done, err := s.turnOfProgram(ctx, by, what, digest)
	if err != nil {
		return err
	}
	defer done()
	if s.programs.fits(c, most) { // whoever had the turn before looked through it
		return nil
	}
	program, err := s.readPublic(ctx, what, digest, maxProgram)
	if err != nil {
		return err
	}
	pages, err := uint32(0), error(nil)
	if platform := task.PlatformOf(meter); platform.Native() {
		err = checkNative(program, meter)
	} else {
		pages, err = s.cfg.Inspect(ctx, program, meter, memory)
	}
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return protocol.Refuse(protocol.CodeInvalid, "%s %s: %v", what, digest.Short(), err)
	}
	s.programs.remember(c, pages)
	return nil
}

func (s *Server) turnOfProgram(ctx context.Context, by sender, what string, digest task.Digest) (done func(), err error) {
	b, err := s.openPublic(ctx, what, digest)
	if err != nil {
		return nil, err
	}
	size := b.Size()
	if err := b.Close(); err != nil {
		return nil, err
	}
	return s.programs.lanes.take(ctx, by, size)
}

// InspectHere does it in this process, as a server does that was given no Inspect.
func InspectHere(_ context.Context, module []byte, meter uint16, memory uint64) (pages uint32, err error) {
	info, err := wasm.Check(module, wasm.ProgramRules(uint32(memory/task.WasmPage)))
	if err == nil {
		_, err = wasm.Rewrite(module, meter) // which may make it too large
	}
	return info.Memory.Min, err
}

func checkNative(program []byte, meter uint16) error {
	meterOf := native.Meter
	if task.IsImage(meter) {
		meterOf = image.Meter
	}
	is, err := meterOf(program)
	if err != nil || is == meter {
		return err
	}
	found, want := task.PlatformOf(is), task.PlatformOf(meter)
	return fmt.Errorf("it is for %s on %s, and was published for %s on %s", found.OS, found.Arch, want.OS, want.Arch)
}
