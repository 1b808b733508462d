package publisher

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Backend runs jobs. It is implemented by cluster.Client for a cluster of volunteers, and by local.Machine for this
// machine; both give the same results and the same roots. Every method accepts ordinary jobs and chains alike, and may
// be called from several goroutines. CodeOf classifies the errors.
type Backend interface {
	// Submit reads the files that the job names, and starts the job. The job keeps running after ctx has ended.
	Submit(ctx context.Context, job *ChainFile) (task.JobID, error)
	// Watch waits until the job has ended, and returns its final status. If progress is not nil, it is called about twice
	// a second, and once with the final status. An unsuccessful job gives an error with CodeTasksFailed, CodeCancelled
	// or CodeChainStopped; the results that it has can still be read. The errors of Verdict come before those.
	Watch(ctx context.Context, job task.JobID, progress func(Status)) (Status, error)
	// Table returns the results so far, with a row for each task. A chain with rounds has a row for each round instead;
	// any other chain gives the table of its latest step. It returns the table together with the errors of Verdict.
	Table(ctx context.Context, job task.JobID, reader table.Reader) (table.Table, error)
	// Fetch writes the results and output files so far into dir, which must be new, empty, or from an earlier Fetch of
	// the same job. Verify and VerifyChain check that directory. It returns the errors of Verdict after writing it.
	Fetch(ctx context.Context, job task.JobID, dir string) error
	// Cancel stops the job. It does nothing if the job has already ended.
	Cancel(ctx context.Context, job task.JobID) error
	// Close releases connections and temporary files. Jobs on a cluster continue; jobs on this machine are cancelled.
	Close() error
}

// State is the state of a job or a chain.
type State string

// The states. Every state except Running is final.
const (
	Running   State = "running"
	Done      State = "done" // every task has a result, though some tasks may have failed
	Cancelled State = "cancelled"
	Stopped   State = "stopped" // a chain could not start its next job
)

// Is reports whether the State field of a view or a manifest names this state.
func (s State) Is(field string) bool { return field == string(s) }

// Status describes how far a job has come.
type Status struct {
	State       State
	Done, Total uint64             // tasks of a job, or jobs of a chain
	Root        task.Digest        // identifies all results; zero until they are final
	Statement   protocol.Statement // what is known about them; set when Watch returns
	View        protocol.JobView   // the details, of which a cluster knows more than this machine
}

// StatusOf summarizes the view of a job.
func StatusOf(j protocol.JobView) Status {
	s := Status{State: State(j.State), Root: j.ResultRoot, View: j}
	if j.Chain != nil {
		s.Done, s.Total = uint64(j.Chain.Rounds), uint64(j.Chain.MaxRounds)
	} else if len(j.Levels) > 0 {
		s.Done, s.Total = j.Levels[0].Released, j.Levels[0].Tasks
		if p := j.Progress; p != nil && p.Level == 0 {
			s.Done = max(s.Done, p.Accepted+p.Failed)
		}
	}
	return s
}

// Err returns an error if the job was cancelled, has stopped or has failed tasks. It does not examine the tasks of a
// chain; see FinalSteps.
func (s Status) Err() error {
	j := &s.View
	var failed, all uint64
	for _, l := range j.Levels {
		failed, all = failed+l.Errors+l.Failed, all+l.Tasks
	}
	switch {
	case s.State == Cancelled && j.Sample.Is(protocol.SampleRefuted):
		return Verdict(*j.Sample, false)
	case j.Reason != "":
		return CodeCancelled.Errorf("job %s was cancelled by an operator. Reason: %s", j.Job, terminal.Printable(j.Reason))
	case s.State == Cancelled:
		return CodeCancelled.Errorf("job %s was cancelled", j.Job)
	case s.State == Stopped:
		return CodeChainStopped.Errorf("the chain has stopped. %s %s", j.WaitsFor, j.Helps)
	case failed > 0:
		return CodeTasksFailed.Errorf("job %s is %s, but %d of %s ended with an error", j.Job, s.State, failed, terminal.Plural(all, "task"))
	}
	return nil
}

// FinalSteps returns the names of the steps that no other step depends on. Failed tasks in these steps do not stop
// the chain, so they have to be reported separately.
func FinalSteps(c *task.Chain) (names []string) {
	for i := range c.Steps {
		names = append(slices.DeleteFunc(names, func(name string) bool { return slices.Contains(c.Steps[i].After, task.Link{Name: name}) }), c.Steps[i].Name)
	}
	return names
}

// roundFailed is the reason in the row of a round that has failed tasks.
const roundFailed = "some of its tasks failed"

// RoundsTable returns a row for each round of a chain. The table's Rounds is false if no step of the chain has rounds.
func RoundsTable(c *protocol.ChainView, reader table.Reader) table.Table {
	var rounds []table.Round
	steps := slices.DeleteFunc(slices.Clone(c.Steps), func(s protocol.StepView) bool { return s.MaxRounds == 0 })
	for _, s := range steps {
		for k, r := range s.Rounds {
			round := table.Round{Step: s.Name, Number: uint32(k + 1), Job: r.Job, Done: Done.Is(r.State), Marked: r.Marked, Printed: r.Printed}
			if r.Failed {
				round.Why = roundFailed
			}
			rounds = append(rounds, round)
		}
	}
	t := reader.Rounds(rounds)
	t.Rounds = len(steps) > 0
	return t
}
