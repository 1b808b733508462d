package tables

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// StreamCommand is sheaf job stream, which runs the jobs of the Python package's Cluster.stream. It reads a batch from
// each line of standard input, and prints an outcome when that batch's job has ended. It keeps only the stream's statement,
// and ends with its input, so it does not outlive a stream that is killed.
type StreamCommand struct {
	File    string   `arg:"" help:"A job file without a split."`
	Dir     string   `arg:"" help:"The directory that gets each job's results."`
	Columns []string `arg:"" help:"The names of the parameters."`
	Cores   int      `help:"Run the jobs on this many cores of this machine, instead of on a cluster."`
	cli.ResultFlags
}

// batch is the rows of one job.
type batch struct {
	Number uint32     `json:"number"`
	Name   string     `json:"name"` // of the job; no other job of the account has it
	Rows   [][]string `json:"rows"`
	Again  bool       `json:"again"` // an earlier command may have submitted it
	Check  bool       `json:"check"` // only find out whether the rows are invalid
}

type outcome struct {
	Number  uint32      `json:"number"`
	Rows    []table.Row `json:"rows"`
	Failure string      `json:"failure,omitempty"` // why the job has no results that may be used
	Invalid bool        `json:"invalid,omitempty"` // the rows cannot form a job, so nothing was submitted

	Statement cli.Statement `json:"statement,omitzero"` // for all results so far
}

// invalidRows is an error in a batch's own values, which would recur if the batch were sent again.
type invalidRows struct{ error }

const (
	maxStreamJobs  = 4096
	maxSubmissions = 32          // at a time
	earlierEnds    = time.Minute // the command of a stream that was killed needs a moment to end
)

// stream is a running StreamCommand.
type stream struct {
	*StreamCommand
	a       *app
	plan    *publisher.Plan
	cells   publisher.CellReader
	session *cli.Session    // nil if the jobs run on this machine
	checks  *referee.Stream // likewise
	runner  sandbox.Runner  // if they do
	turns   chan struct{}   // has a token for each submission that is under way, or for each local task
	noting  sync.Mutex      // is held by the one job that says why it is waiting
}

func (c *StreamCommand) Run(a *app) error {
	s := &stream{StreamCommand: c, a: a, turns: make(chan struct{}, maxSubmissions)}
	unlock, err := fsutil.Lock(filepath.Join(c.Dir, "lock"))
	for began := time.Now(); errors.Is(err, fsutil.ErrLocked) && time.Since(began) < earlierEnds && pace.Sleep(a.Context, time.Second/10); {
		unlock, err = fsutil.Lock(filepath.Join(c.Dir, "lock"))
	}
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.prepare(); err != nil {
		return err
	}
	if s.checks != nil {
		defer s.checks.Close()
	}

	ctx, stop := context.WithCancelCause(a.Context)
	defer stop(nil)
	batches := make(chan batch)
	go func() { stop(readBatches(ctx, a, batches)) }()
	var printing sync.Mutex // the reader may be busy sending, so the loop below must not wait for it
	var jobs errgroup.Group
	jobs.SetLimit(maxStreamJobs)
	for {
		select {
		case <-ctx.Done():
			return cmp.Or(jobs.Wait(), context.Cause(ctx))
		case b := <-batches:
			jobs.Go(func() error {
				o, err := s.run(ctx, b)
				printing.Lock()
				defer printing.Unlock()
				var spoiled error
				o.Statement, spoiled = s.statement() // under the lock, so that it covers all earlier outcomes
				if err := cmp.Or(spoiled, err); err != nil {
					stop(fmt.Errorf("job %s: %w", b.Name, err))
					return nil
				}
				a.Print(o)
				return nil
			})
		}
	}
}

func readBatches(ctx context.Context, a *app, to chan<- batch) error {
	lines := bufio.NewScanner(a.Stdin)
	lines.Buffer(nil, task.MaxTableBytes)
	for lines.Scan() {
		var b batch
		if err := json.Unmarshal(lines.Bytes(), &b); err != nil {
			return err
		}
		select {
		case to <- b:
		case <-ctx.Done():
		}
	}
	return lines.Err()
}

// prepare plans what all jobs share, and gives it to the cluster.
func (s *stream) prepare() error {
	file, err := publisher.LoadForRows(s.File, s.Columns)
	if err != nil {
		return err
	}
	plan := s.Plan
	if s.Cores > 0 {
		plan = s.PlanHere
	}
	chain, err := plan(s.a, file.Chain(), nil)
	if err != nil {
		return err
	}
	s.plan, s.cells = chain.Job(), publisher.CellReader{Dir: file.Dir, Results: s.Results(s.a, s.Cores > 0)}
	if s.Cores > 0 {
		s.turns = make(chan struct{}, max(1, s.Cores/s.plan.Spec.Setup.Cores()))
		s.runner, err = local.NewRunner(s.a.Warn)
		return err
	}
	if s.session, err = s.Connect(s.a); err != nil {
		return err
	}
	s.session.Config.Sample = int(s.Sample)
	if s.checks, err = s.session.WillStream(s.a.Context, s.Dir, s.plan.Blobs); err != nil {
		return err
	}
	if _, err := s.statement(); err != nil {
		return err
	}
	err = s.session.Provide(s.a.Context, s.plan, s.a.Say)
	s.plan.Blobs = nil
	return err
}

// run gets a batch's final results into its directory, unless they are there already.
func (s *stream) run(ctx context.Context, b batch) (o outcome, _ error) {
	o.Number = b.Number
	dir, reader := filepath.Join(s.Dir, fmt.Sprint(b.Number)), table.Reader{Stdout: true}
	t, m, err := publisher.ReadTable(dir, reader)
	stored := err == nil && m.Complete() && publisher.Verdict(t.Statement, s.Sample >= 0) == nil
	switch {
	case b.Check:
		_, err = s.planOf(ctx, b)
	case stored && s.checks != nil: // it was left out if the command ended because nobody could check it
		err = s.checks.Add(m.Job, t.Statement)
	case stored:
	case s.Cores > 0:
		err = s.runHere(ctx, b, dir)
	default:
		err = s.runOnCluster(ctx, b, dir)
	}
	if errors.Is(err, publisher.ErrWrongResults) {
		return o, fmt.Errorf("%w. None of them was handed on. Start the stream again when other volunteers have joined", err)
	}
	o.Invalid = errors.As(err, new(invalidRows))
	if code := publisher.CodeOf(err); o.Invalid || code == publisher.CodeCancelled || code == publisher.CodeForgotten {
		o.Failure = err.Error()
		return o, nil
	}
	if err == nil && !b.Check && !stored {
		t, _, err = publisher.ReadTable(dir, reader)
	}
	o.Rows = t.Rows
	return o, err
}

// statement returns what is known about all results so far, and an error if wrong ones have been handed on.
func (s *stream) statement() (cli.Statement, error) {
	if s.checks == nil {
		return cli.Worded(protocol.Statement{State: protocol.SampleLocal}), nil
	}
	all := s.checks.Statement()
	return cli.Worded(all), publisher.Verdict(all, false)
}

func (s *stream) planOf(ctx context.Context, b batch) (*publisher.Plan, error) {
	plan, err := s.plan.WithRows(ctx, b.Rows, s.cells)
	if err == nil {
		plan.Spec.Name = b.Name
		plan.Spec.Seed ^= uint64(b.Number) << 32 // or the first tasks of all jobs would draw the same random numbers
		err = plan.Spec.Validate()
	}
	switch publisher.CodeOf(err) {
	case publisher.CodeFailed, publisher.CodeNotFound, publisher.CodeForgotten: // the other codes are about the cluster
		if ctx.Err() == nil && !errors.Is(err, remote.ErrMalformed) {
			err = invalidRows{err}
		}
	}
	return plan, err
}

func (s *stream) runHere(ctx context.Context, b batch, dir string) error {
	s.turns <- struct{}{}
	defer func() { <-s.turns }()
	plan, err := s.planOf(ctx, b)
	if err != nil {
		return err
	}
	return local.RunInto(ctx, plan, dir, s.runner)
}

func (s *stream) runOnCluster(ctx context.Context, b batch, dir string) error {
	id, err := s.submit(ctx, b, dir)
	if err != nil {
		return err
	}
	var progress func(publisher.Status)
	if s.noting.TryLock() {
		defer s.noting.Unlock()
		notes := cli.WaitNotes(s.a, s.session)
		progress = func(status publisher.Status) { notes(status.View) }
	}
	status, err := s.session.Await(ctx, id, progress)
	if err != nil {
		return err
	}
	if status.State != publisher.Done {
		_, err = s.session.Watch(ctx, id, nil)
		return err
	}
	j, err := s.session.KeptJob(ctx, id)
	if err != nil {
		return err
	}
	return s.session.Download(ctx, j, dir, publisher.FetchOptions{WithoutInputs: true})
}

// submit returns the batch's job, which it submits unless that has happened before. If an earlier job had wrong results, it
// is replaced by one with a longer name.
func (s *stream) submit(ctx context.Context, b batch, dir string) (id task.JobID, err error) {
	s.turns <- struct{}{} // the others end with ctx
	defer func() { <-s.turns }()
	for ; b.Again; b.Name += "r" {
		j, err := s.find(ctx, b.Name)
		if publisher.CodeOf(err) == publisher.CodeUnknownName {
			break
		}
		if err != nil || !j.Refuted() {
			return j.Job, err
		}
		if err := fsutil.RemoveAll(dir); err != nil {
			return id, err
		}
	}
	plan, err := s.planOf(ctx, b)
	if err == nil {
		id, err = s.session.SubmitOnce(ctx, plan, s.a.Say)
	}
	if protocol.HasCode(err, protocol.CodeReusedNumber) { // the request of a killed command has just arrived
		j, err := s.find(ctx, b.Name)
		return j.Job, err
	}
	return id, err
}

func (s *stream) find(ctx context.Context, name string) (none protocol.JobView, _ error) {
	jobs, err := s.session.Find(ctx, name)
	if err != nil {
		return none, err
	}
	if !s.session.Owns(jobs[0]) {
		return none, publisher.CodeUnknownName.Errorf("only another account has a job of this name; start the stream again")
	}
	return s.session.Job(ctx, jobs[0].Job) // a list has no samples
}
