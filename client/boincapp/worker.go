package boincapp

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/sandbox"
	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// worker computes the attempts of a job, one after the other.
type worker struct {
	slot     *slot
	link     *link
	runner   sandbox.Runner
	log      *slog.Logger
	verified map[task.Digest]bool // files that many tasks read are hashed once
}

// compute leaves a record for each attempt. A task that fails has one too; the error is the slot's, or that of ctx.
func (w *worker) compute(ctx context.Context, job *boinc.Job) error {
	w.verified = map[task.Digest]bool{}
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
		report := client.ReportError(a, err)
		w.log.Warn("a task brought no result", "attempt", a.ID, "failure", report.Failure, "note", report.Note)
		return report, nil
	}
}

func (w *worker) run(ctx context.Context, a *protocol.Attempt, record record, outputs *spool) (o sandbox.Outcome, err error) {
	if err := w.admit(a); err != nil {
		return o, err
	}
	t := &a.Task
	files := openFiles{}
	defer files.close()
	q := sandbox.ForTask(t, nil)
	if q.Stored, err = w.open(files, t.Program); err != nil {
		return o, fmt.Errorf("%w: program %s: %w", sandbox.ErrInput, t.Program.Short(), err)
	}
	for i, in := range t.Inputs {
		if q.Inputs[i].Content, err = w.input(files, in); err != nil {
			return o, fmt.Errorf("%w: %q: %w", sandbox.ErrInput, in.Path, err)
		}
	}
	q.Hold, q.Output = &w.link.hold, outputs.next
	q.Checkpoint = &sandbox.Checkpoint{
		Path: record.state, Task: a.Sum, Every: w.slot.saveEvery, Kept: w.link.progress.saved,
		Room: func(size int64) bool { return size <= boinc.StateRoom(t) },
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
		return fmt.Errorf("%w: project %s was published by %.50s so far, this program is by %s", sandbox.ErrBadProgram, v.Project, known, v.Publisher)
	}
	return err
}

var errMismatch = errors.New("it does not match its digest")

func (w *worker) input(files openFiles, in task.InputRange) (*io.SectionReader, error) {
	if in.Length == 0 && in.Digest == task.EmptyDigest {
		return io.NewSectionReader(nil, 0, 0), nil
	}
	content, err := w.open(files, in.Digest)
	if err == nil && content.Size() != in.Length {
		err = fmt.Errorf("it has %d bytes, %d were announced", content.Size(), in.Length)
	}
	return content, err
}

// openFiles are those of one task.
type openFiles map[task.Digest]*os.File

func (files openFiles) close() {
	for _, f := range files {
		_ = f.Close() // it was only read
	}
}

// open returns a file of the job's, which it has held against its digest: BOINC's client knows MD5 alone.
func (w *worker) open(files openFiles, d task.Digest) (*io.SectionReader, error) {
	if files[d] == nil {
		f, err := os.Open(w.slot.resolve(boinc.OpenName(d)))
		if err != nil {
			return nil, err
		}
		files[d] = f
	}
	info, err := files[d].Stat()
	if err != nil {
		return nil, err
	}
	if !w.verified[d] {
		sum := sha256.New()
		if _, err := io.Copy(sum, io.NewSectionReader(files[d], 0, info.Size())); err != nil {
			return nil, err
		}
		if task.Digest(sum.Sum(nil)) != d {
			return nil, errMismatch
		}
		w.verified[d] = true
	}
	return io.NewSectionReader(files[d], 0, info.Size()), nil
}
