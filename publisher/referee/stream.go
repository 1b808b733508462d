package referee

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

const (
	ledgerName     = "checks.ndjson"
	ledgerFormat   = 1
	maxLedgerBytes = 4 << 30

	spareWork   = 24e9 // instructions that a stream's sample may take beyond its floor, or about 24 seconds
	maxLookBack = 2000 // jobs
)

// Stream spreads one sample over many small jobs, and keeps one statement for all results that were handed on. A job's
// units are drawn at the stream's current rate once its results are fixed, and before they are handed on.
type Stream struct {
	mu          sync.Mutex // guards everything
	ledger      *os.File
	total       lineage.Total
	liars       []string // the convicted accounts; the list only grows
	covered     map[task.JobID]bool
	open        map[task.JobID]int // how many samples were drawn for each job that is not covered yet
	recent      []task.JobID       // the stream's own jobs, oldest first
	units       uint64             // that have had their chance of being drawn
	work, spent float64            // of the volunteers, and expected of the sample
}

// entry is a line of the ledger; see docs/build/layouts.md.
type entry struct {
	Format    int                `json:"format"`
	Job       task.JobID         `json:"job"`
	Statement protocol.Statement `json:"statement,omitzero"`
	Drawn     int                `json:"drawn,omitempty"` // samples so far, in an entry without a statement
}

// OpenStream makes all further jobs part of the stream whose ledger is in dir. Close releases the ledger.
func (r *Referee) OpenStream(ctx context.Context, dir string) (*Stream, error) {
	path := filepath.Join(dir, ledgerName)
	text, err := fsutil.ReadSmall(ctx, path, maxLedgerBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	text = text[:bytes.LastIndexByte(text, '\n')+1] // a crash may have cut the last line short
	s, err := decodeLedger(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if s.ledger, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o666); err != nil {
		return nil, err
	}
	_, err = s.ledger.Seek(int64(len(text)), 0)
	if err := cmp.Or(err, s.ledger.Truncate(int64(len(text))), fsutil.SyncDir(dir)); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	r.Stream = s
	return s, nil
}

func decodeLedger(text []byte) (*Stream, error) {
	s := &Stream{covered: map[task.JobID]bool{}, open: map[task.JobID]int{}}
	for line := range bytes.Lines(text) {
		var e entry
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, err
		}
		if e.Format != ledgerFormat {
			return nil, fmt.Errorf("it uses format %d, but this version reads format %d; update sheaf", e.Format, ledgerFormat)
		}
		s.take(e)
	}
	s.units = new(s.total.Statement()).Size()
	return s, nil
}

// Close closes the ledger.
func (s *Stream) Close() error { return s.ledger.Close() }

// Statement returns what is known about all results so far. If it is refuted, wrong ones have been handed on.
func (s *Stream) Statement() protocol.Statement {
	s.mu.Lock()
	defer s.mu.Unlock()
	open := 0
	for _, drawn := range s.open {
		open += drawn
	}
	return s.total.SoFar(open)
}

func (s *Stream) take(e entry) {
	if e.Drawn > 0 {
		s.open[e.Job] = e.Drawn
		return
	}
	delete(s.open, e.Job)
	s.total.Add(e.Statement)
	s.covered[e.Job] = true
	if !e.Statement.Derived {
		s.recent = append(s.recent[max(0, len(s.recent)+1-maxLookBack):], e.Job)
	}
}

// Add includes a job's results in the statement, unless it covers them already.
func (s *Stream) Add(job task.JobID, of protocol.Statement) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if of.State == "" || s.covered[job] && !of.Is(protocol.SampleRefuted) {
		return nil
	}
	return s.write(entry{Format: ledgerFormat, Job: job, Statement: of})
}

// noteDraw records that a job's results are about to meet a sample. Jobs of which nothing is drawn overtake it, and one
// whose sample fails may never be added.
func (s *Stream) noteDraw(job task.JobID, round validation.Round) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.covered[job] {
		return nil
	}
	return s.write(entry{Format: ledgerFormat, Job: job, Drawn: int(round) + 1})
}

func (s *Stream) write(e entry) error {
	s.take(e)
	return cmp.Or(json.NewEncoder(s.ledger).Encode(e), s.ledger.Sync())
}

func (s *Stream) covers(job task.JobID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.covered[job]
}

// rate returns the chance with which each unit of another job is drawn. It returns 0 for the first job, which gets a
// sample of its own, so that even a short stream has one.
func (s *Stream) rate(units, work uint64) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.units, s.work = s.units+units, s.work+float64(work)
	floor, rate := lineage.StreamRates(s.units)
	if s.spent > max(spareWork, s.work/25) {
		rate = floor
	}
	s.spent += rate * float64(work)
	if s.units == units {
		return 0
	}
	return rate
}

// check is Check for one of the stream's jobs. If that may be handed on, the report has the whole stream's statement.
func (s *Stream) check(ctx context.Context, c *check) (Report, error) {
	own := c.views[0].Job
	known, _ := s.convict(nil)
	c.suspects = c.tasksOf(ctx, known, own)
	report, err := c.run(ctx)
	if err == nil && !report.owed && report.Err() == nil {
		err = s.Add(own, report.Statement)
	}
	for _, f := range report.Findings {
		if err == nil && report.Checked() {
			f.Derived = f.Job != own
			err = s.Add(f.Job, f.Statement)
		}
	}
	if err != nil || len(report.Findings) == 0 {
		return report, err
	}
	before, _ := s.convict(nil)
	liars, recent := s.convict(c.liarsOf(ctx, report.Findings[len(report.Findings)-1]))
	if len(before) > len(known) && report.Checked() { // another job's check has convicted somebody meanwhile
		err = s.lookBack(ctx, c, before[len(known):], []task.JobID{own})
	}
	if err == nil && len(liars) > len(before) {
		err = s.lookBack(ctx, c, liars[len(before):], recent)
	}
	if all := s.Statement(); report.Checked() && all.Checked() {
		report.Statement = all
	}
	return report, err
}

// convict adds to the stream's liars. It returns them all, and the stream's latest jobs.
func (s *Stream) convict(accounts []string) (liars []string, recent []task.JobID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range accounts {
		if !slices.Contains(s.liars, name) {
			s.liars = append(s.liars, name)
		}
	}
	return s.liars, s.recent // later additions leave these elements unchanged
}

// liarsOf returns the accounts that were convicted over a job.
func (r *Referee) liarsOf(ctx context.Context, f Finding) []string {
	liars := slices.Clone(f.liars)
	if !f.excluded {
		return liars
	}
	for _, a := range r.attempts(ctx, f.Job, 0, 0, protocol.MaxPage) {
		if a.State == "wrong" {
			liars = append(liars, a.Account)
		}
	}
	return liars
}

// tasksOf returns the tasks of a job whose results have come from some accounts.
func (r *Referee) tasksOf(ctx context.Context, accounts []string, job task.JobID) (tasks []uint64) {
	if len(accounts) == 0 {
		return nil
	}
	for _, a := range r.attempts(ctx, job, 0, 0, protocol.MaxPage) {
		if a.State == "valid" && slices.Contains(accounts, a.Account) {
			tasks = append(tasks, a.Index)
		}
	}
	return slices.Compact(tasks)
}

// lookBack recomputes the latest results that convicted accounts have given to the stream, as far as the allowance for
// targeted checks goes. If one is wrong, so is the stream.
func (s *Stream) lookBack(ctx context.Context, c *check, liars []string, jobs []task.JobID) error {
	left := int(validation.Targeted(s.Statement().Sample))
	for _, id := range slices.Backward(jobs) {
		tasks := c.tasksOf(ctx, liars, id)
		if len(tasks) == 0 {
			continue
		}
		v, err := c.jobView(ctx, id)
		if err != nil {
			return err
		}
		f, err := c.checkJob(ctx, v, focus{read: tasks, pooled: true})
		if len(f.Mismatches) > 0 {
			f.Why = fmt.Sprintf("the stream has already used results of job %s (%s), and %s. Start it again in a new directory", id, v.Name, f.Why)
			return s.Add(id, f.Statement)
		}
		if left -= len(tasks); err != nil || left <= 0 {
			return err
		}
	}
	return nil
}
