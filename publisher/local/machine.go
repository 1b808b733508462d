package local

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// initialized records that Init has been called. Without Init, every task would run the caller's main function again.
var initialized bool

// Init must be called at the start of main (or TestMain) in a program that uses a Machine or submits Python scripts.
// Each task runs in a new, sandboxed process of the same executable. In such a process, Init runs the task and exits;
// otherwise it returns at once.
func Init() {
	if child := extensions().Child(os.Args[1:]); child != nil {
		// A service manager signals every process of a service. Only the parent may stop a task, or the task would seem
		// to have crashed and lose its checkpoint. Unlike Ignore, Notify is not inherited by native programs.
		signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
		os.Exit(child(os.Stdin, os.Stdout))
	}
	initialized = true
}

// Config configures a Machine. The zero value is ready to use.
type Config struct {
	Cores  int          // how many tasks run at the same time; the default is one for each CPU
	Logger *slog.Logger // is told about slow steps and warnings; nil discards them
}

// Machine runs jobs on this machine, one job at a time. Until it is closed, it keeps their results in the user's
// cache directory.
type Machine struct {
	cores  int
	logf   func(format string, args ...any)
	runner sandbox.Runner
	turn   chan struct{} // is full while a job is computing

	mu     sync.Mutex
	runs   []*run // oldest first
	closed bool
}

var _ publisher.Backend = (*Machine)(nil)

// New returns a Machine, which the caller must close.
func New(config Config) (_ *Machine, err error) {
	if config.Cores < 0 {
		return nil, publisher.CodeUsage.Errorf("the number of cores is %d; it must not be negative", config.Cores)
	}
	logger := cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	m := &Machine{cores: cmp.Or(config.Cores, runtime.GOMAXPROCS(0)), turn: make(chan struct{}, 1)}
	m.logf = func(format string, args ...any) { logger.Info(fmt.Sprintf(format, args...)) }
	m.runner, err = NewRunner(m.logf)
	return m, err
}

// Submit starts a job; see publisher.Backend. The job's files must not change until the job has ended.
func (m *Machine) Submit(ctx context.Context, job *publisher.ChainFile) (id task.JobID, err error) {
	plan, err := job.PlanWith(ctx, publisher.PlanOptions{
		Python: PythonTools(m.logf), Try: TryTask(m.logf), Warn: m.logf,
		Environments: software.EnvironmentTools{Check: CheckEnvironments, CanRun: CanRunEnvironments, Say: m.logf},
	})
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return id, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return id, publisher.CodeUsage.Errorf("the machine is closed")
	}
	crand.Read(id[:]) // as on a cluster, every submission is a new job
	w, err := Open(plan, Options{id: id})
	if err != nil {
		return task.JobID{}, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r := &run{Work: w, id: id, cancel: cancel, ended: make(chan struct{})}
	m.runs = append(m.runs, r)
	go func() {
		defer close(r.ended)
		select {
		case m.turn <- struct{}{}:
			defer func() { <-m.turn }()
		case <-ctx.Done(): // Run then returns at once
		}
		err := w.retire(w.Run(ctx, m.runner, m.cores, Watcher{}))
		if !errors.Is(err, context.Canceled) {
			r.err = err
		}
	}()
	return id, nil
}

// run is a job that was submitted to a Machine.
type run struct {
	Work
	id     task.JobID
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // a failure that the status does not show; valid once ended is closed
}

// find returns a job, unless ctx has ended.
func (m *Machine) find(ctx context.Context, id task.JobID) (*run, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.IndexFunc(m.runs, func(r *run) bool { return r.id == id })
	if i < 0 {
		return nil, publisher.CodeNotFound.Errorf("job %s was not submitted to this machine, or the machine is closed", id)
	}
	return m.runs[i], nil
}

// Watch waits until a job has ended; see publisher.Backend. If the machine itself fails, for example because its disk
// is full, the job is cancelled and Watch returns the cause.
func (m *Machine) Watch(ctx context.Context, id task.JobID, progress func(publisher.Status)) (publisher.Status, error) {
	r, err := m.find(ctx, id)
	if err != nil {
		return publisher.Status{}, err
	}
	for {
		status := r.Status()
		if progress != nil {
			progress(status)
		}
		if status.State != publisher.Running {
			<-r.ended // the job is being retired
			status.Statement = protocol.Statement{State: protocol.SampleLocal, Tasks: status.Total}
			return status, cmp.Or(r.err, status.Err(), r.FailedRequests(ctx))
		}
		select {
		case <-ctx.Done():
			return status, ctx.Err()
		case <-r.ended:
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// Table returns a job's results so far; see publisher.Backend.
func (m *Machine) Table(ctx context.Context, id task.JobID, reader table.Reader) (table.Table, error) {
	r, err := m.find(ctx, id)
	if err != nil {
		return table.Table{}, err
	}
	t, err := r.Table(ctx, reader)
	t.Statement.State = protocol.SampleLocal // also while a chain has no directory to say so
	return t, err
}

// Fetch copies a job's results into dir; see publisher.Backend.
func (m *Machine) Fetch(ctx context.Context, id task.JobID, dir string) error {
	r, err := m.find(ctx, id)
	if err != nil {
		return err
	}
	return r.Save(ctx, dir)
}

// Cancel stops a job, and waits until its tasks have exited.
func (m *Machine) Cancel(ctx context.Context, id task.JobID) error {
	r, err := m.find(ctx, id)
	if err != nil {
		return err
	}
	r.cancel()
	select {
	case <-r.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close cancels all jobs, and deletes the results that the machine has kept. Fetched directories stay.
func (m *Machine) Close() (err error) {
	m.mu.Lock()
	runs := m.runs
	m.runs, m.closed = nil, true
	m.mu.Unlock()
	for _, r := range slices.Backward(runs) { // so that waiting jobs do not start
		r.cancel()
		<-r.ended
		err = errors.Join(err, r.Close(false))
	}
	return err
}
