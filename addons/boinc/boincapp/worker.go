package boincapp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// worker computes the attempts of a job, one after the other.
type worker struct {
	slot     *slot
	link     *link
	runner   sandbox.Runner
	log      *slog.Logger
	files    []formats.File           // of the job
	verified map[task.InputRange]bool // inputs that many tasks read are hashed once
}

// compute leaves a record for each attempt. A task that fails has one too; the error is the slot's, or that of ctx.
func (w *worker) compute(ctx context.Context, job *formats.Job) error {
	w.files, w.verified = job.Files(), map[task.InputRange]bool{}
	w.link.progress.expect(len(job.Attempts))
	for i := range job.Attempts {
		a, record := &job.Attempts[i], w.slot.record(i)
		if !record.holds(a) {
			report, err := w.attempt(ctx, a, record)
			if err == nil {
				err = record.keep(&report)
			}
			if err != nil {
				return err
			}
		}
		w.link.progress.finished()
	}
	return nil
}

// lives is how often a task's process may die before the attempt has failed. A machine that shuts down kills it a moment
// before its parent hears of that.
const lives = 3

func (w *worker) attempt(ctx context.Context, a *protocol.Attempt, record record) (protocol.Report, error) {
	for life := 1; ; life++ {
		outputs := &spool{path: record.outputs}
		o, err := w.run(ctx, a, record, outputs)
		switch disk := outputs.close(); {
		case disk != nil:
			return protocol.Report{}, disk
		case err == nil:
			return client.ReportOutcome(a, &o, outputs.inline), nil
		case ctx.Err() != nil, fsutil.IsNoSpace(err):
			return protocol.Report{}, err
		case errors.Is(err, sandbox.ErrChildDied) && life < lives:
			continue
		}
		if file, is := errors.AsType[damaged](err); is { // the client keeps files for later jobs, and fetches what is missing
			_ = os.Remove(w.slot.resolve(formats.OpenName(file.name))) // or the next job tries
		}
		report := client.ReportError(a, err)
		w.log.Warn("a task produced no result", "attempt", a.ID, "failure", report.Failure, "note", report.Note)
		return report, nil
	}
}

func (w *worker) run(ctx context.Context, a *protocol.Attempt, record record, outputs *spool) (o sandbox.Outcome, err error) {
	if err := w.admit(a); err != nil {
		return o, err
	}
	t := &a.Task
	files := &openFiles{slot: w.slot, files: map[task.Digest]*os.File{}}
	defer files.close()
	q := sandbox.ForTask(t, nil)
	// The sandbox reads the module, and checks it, only where it has no machine code of it.
	if q.Stored, err = files.open(t.Program); err != nil {
		return o, fmt.Errorf("%w: program %s: %w", sandbox.ErrInput, t.Program.Short(), err)
	}
	for i, in := range t.Inputs {
		if err := w.input(ctx, files, in, &q.Inputs[i]); err != nil {
			return o, fmt.Errorf("%w: %q: %w", sandbox.ErrInput, in.Path, err)
		}
	}
	q.Hold, q.Output = &w.link.hold, outputs.next
	q.Checkpoint = &sandbox.Checkpoint{
		Path: record.state, Task: a.Sum, Every: w.slot.saveEvery, Kept: w.link.progress.saved,
		Room: func(size int64) bool { return size <= formats.StateRoom(t) },
		Tell: func(text string) { w.log.Info("checkpoint", "attempt", a.ID, "text", text) },
	}
	o, err = w.runner.Run(ctx, q, w.link.progress.running)
	w.link.progress.ended(o.CPU)
	return o, err
}

// admit refuses what Sheaf's client refuses, and native programs, for which BOINC has no way to ask the owner (V2).
func (w *worker) admit(a *protocol.Attempt) error {
	if err := client.Vet(a); err != nil {
		return err
	}
	if task.PlatformOf(a.Task.Meter).Native() {
		return fmt.Errorf("%w: native programs do not run under BOINC", sandbox.ErrBadProgram)
	}
	// The first key that signed for a project here stays: a coordinator cannot give it to another owner unseen.
	v := &a.Version
	path := filepath.Join(w.slot.project, "publisher-"+v.Project)
	known, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fsutil.WriteFileAtomic(path, []byte(v.Publisher.String()), 0o644)
	}
	if err == nil && string(known) != v.Publisher.String() {
		return fmt.Errorf("%w: project %s was previously published by %.50s, but this program is signed by %s", sandbox.ErrBadProgram, v.Project, known, v.Publisher)
	}
	return err
}

// damaged is the error of a download that is not what a task names.
type damaged struct{ name task.Digest }

func (damaged) Error() string { return "it does not match its digest" }

// input gives the sandbox a file, held against its digest: BOINC's client knows MD5 alone. Of a large one, only the
// pieces that the program reads are checked and take memory, as under Sheaf's client.
func (w *worker) input(ctx context.Context, files *openFiles, in task.InputRange, to *sandbox.InputFile) error {
	if in.Length == 0 && in.Digest == task.EmptyDigest {
		return nil
	}
	name, offset := formats.Locate(w.files, in)
	file, err := files.open(name)
	if err != nil {
		return err
	}
	if file.Size() < offset+in.Length {
		return fmt.Errorf("the file is %d bytes long, expected at least %d", file.Size(), offset+in.Length)
	}
	content := io.NewSectionReader(file, offset, in.Length)
	if in.Pieces.IsZero() {
		to.Content = content
		return w.verify(ctx, name, content, in)
	}
	list, err := fsutil.ReadSmall(ctx, w.slot.resolve(formats.OpenName(in.Pieces)), task.PieceListSize(in.Length))
	if err == nil && (task.Sum(list) != in.Pieces || task.PieceList(list).Check(in.Length) != nil) {
		err = damaged{in.Pieces}
	}
	if err != nil {
		return fmt.Errorf("piece list: %w", err)
	}
	to.Content, to.Piece = nil, func(_ context.Context, n int64, b []byte) error {
		if read, err := content.ReadAt(b, n*task.PieceSize); read < len(b) {
			return err
		}
		if task.Sum(b) != task.PieceList(list).At(n) {
			return damaged{name}
		}
		return nil
	}
	return nil
}

// verify stops reading when ctx ends, since BOINC's client kills what does not quit in time.
func (w *worker) verify(ctx context.Context, name task.Digest, content *io.SectionReader, in task.InputRange) error {
	if w.verified[in] {
		return nil
	}
	_, sum, err := hashing.Read(pace.Interruptible(ctx, io.NewSectionReader(content, 0, content.Size())))
	if err != nil {
		return err
	}
	if sum != in.Digest {
		return damaged{name}
	}
	w.verified[in] = true
	return nil
}

// openFiles are those of one task.
type openFiles struct {
	slot  *slot
	files map[task.Digest]*os.File
}

func (o *openFiles) open(d task.Digest) (*io.SectionReader, error) {
	if o.files[d] == nil {
		f, err := os.Open(o.slot.resolve(formats.OpenName(d)))
		if err != nil {
			return nil, err
		}
		o.files[d] = f
	}
	info, err := o.files[d].Stat()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(o.files[d], 0, info.Size()), nil
}

func (o *openFiles) close() {
	for _, f := range o.files {
		_ = f.Close() // it was only read
	}
}
