package cluster

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Failure describes the tasks of one level that failed in the same way. The details are those of the first such task.
type Failure struct {
	Level  uint8     `json:"level"`
	Ended  string    `json:"ended"` // how the tasks ended, in words
	Exit   task.Exit `json:"exit"`
	Tasks  uint64    `json:"tasks"`
	First  uint64    `json:"first"`            // the index of the first task
	Stderr string    `json:"stderr,omitempty"` // a one-line summary of Traceback
	Again  string    `json:"again,omitempty"`  // a command that runs the task on this machine

	Provisional bool         `json:"provisional,omitempty"` // the result is not final
	Parameters  table.Fields `json:"parameters,omitempty"`
	Traceback   string       `json:"traceback,omitempty"` // the end of the task's standard error
	Advice      string       `json:"advice,omitempty"`    // what can be done about it

	// A task that the sandbox stopped has no standard error among its outputs. It has one of these instead.
	Log   *protocol.TaskLog `json:"unchecked_log,omitempty"`
	NoLog string            `json:"no_log,omitempty"` // why there is no log
}

// message returns all text that may name the cause.
func (e *Failure) message() string {
	return e.Ended + "\n" + e.Traceback + cmp.Or(e.Log, &protocol.TaskLog{}).Stderr
}

// Limits on how much of a large job Failures reads.
const (
	maxErrorPages = 8 // pages of results for each level
	maxErrorKinds = 10
	maxTraceback  = 16 << 10 // bytes
)

// Failures groups a job's failed tasks by how they ended, in the order of first occurrence. For the job's publisher, it
// includes results that are not final. In a large job, it may not count every task.
func (c *Client) Failures(ctx context.Context, j protocol.JobView) ([]Failure, error) {
	var all []Failure
	for _, l := range j.Levels {
		if j.Forgotten() || l.Errors+l.Failed == 0 && !c.seesProvisional(j, l) {
			continue
		}
		kinds, err := c.levelErrors(ctx, j, l)
		if err != nil {
			return nil, err
		}
		all = append(all, kinds...)
	}
	if len(all) > 0 {
		c.addAgain(ctx, j.Job, all)
	}
	return all, nil
}

func (c *Client) seesProvisional(j protocol.JobView, l protocol.LevelView) bool {
	return l.Released < l.Begun && c.Owns(j)
}

// levelErrors reads the results of a level until it has found all failures.
func (c *Client) levelErrors(ctx context.Context, j protocol.JobView, l protocol.LevelView) (kinds []Failure, err error) {
	var found, from uint64
	if l.Errors+l.Failed == 0 { // no final result failed, so look at the latest results
		from = l.Begun - min(l.Begun, maxErrorPages*protocol.MaxPage)
	}
	for range maxErrorPages {
		page, err := c.account.ResultPage(ctx, j.Job, l.Level, protocol.ResultsQuery{From: from, Limit: protocol.MaxPage})
		if err != nil {
			return nil, err
		}
		for _, r := range page.Results {
			if r.Exit == 0 {
				continue
			}
			found++
			kinds = c.addError(ctx, j, l.Level, r, kinds)
		}
		if page.Done || found >= l.Errors+l.Failed && !c.seesProvisional(j, l) || page.Next <= from {
			break
		}
		from = page.Next
	}
	return kinds, nil
}

// addError counts a failed task, and keeps its standard error if it is the first of its kind.
func (c *Client) addError(ctx context.Context, j protocol.JobView, level uint8, r protocol.ResultView, kinds []Failure) []Failure {
	ended := terminal.Printable(r.Ended)
	if r.Why != "" {
		ended += ": " + terminal.Printable(r.Why)
	}
	if i := slices.IndexFunc(kinds, func(e Failure) bool { return e.Ended == ended }); i >= 0 {
		kinds[i].Tasks++
		return kinds
	}
	if len(kinds) == maxErrorKinds {
		return kinds // the level's total still counts this task
	}
	e := Failure{Level: level, Ended: ended, Exit: r.Exit, Tasks: 1, First: r.Index, Provisional: r.Provisional}
	for i, f := range r.Files {
		if f.Name == task.OutputStderr {
			e.Traceback = c.stderrEnd(ctx, protocol.AcceptedOutputPath(j.Job, level, r.Index, i), f.Size)
			e.Stderr = terminal.ErrorSummary(e.Traceback, true)
		}
	}
	if r.Exit.Trap() || r.Exit == task.ExitFailed || e.Traceback == "" && c.dropsStderr(ctx, j.Job, level) {
		log, err := c.TaskLog(ctx, j.Job, level, r.Index)
		if err == nil {
			e.Log = &log
		} else {
			e.NoLog = terminal.Printable(err.Error())
		}
	}
	return append(kinds, e)
}

// dropsStderr reports whether a level's results leave out standard error.
func (c *Client) dropsStderr(ctx context.Context, job task.JobID, level uint8) bool {
	spec, err := c.Spec(ctx, job)
	return err == nil && !spec.SetupOf(level).Space().Counts(task.OutputStderr)
}

// TaskLog returns the end of what a task printed, as one volunteer reported it, if the sandbox stopped the task or its
// results leave out a stream. Only the job's publisher may read it, and a cluster does not keep it for certain.
func (c *Client) TaskLog(ctx context.Context, job task.JobID, level uint8, index uint64) (protocol.TaskLog, error) {
	log, err := account.Get[protocol.TaskLog](ctx, c.account, protocol.TaskLogPath(job, level, index))
	log.Log = *log.Clean()
	return log, err
}

// stderrEnd returns the end of an output, or "" if the output cannot be read; the failure is reported either way.
func (c *Client) stderrEnd(ctx context.Context, path string, size int64) string {
	r, err := c.account.Open(ctx, path, max(0, size-maxTraceback), c.account.Key)
	if err != nil {
		return ""
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, maxTraceback))
	if err != nil {
		return ""
	}
	if size > maxTraceback {
		return "…" + string(b)
	}
	return string(b)
}

// addAgain adds the parameters of the failed tasks of level 0, and commands that run them on this machine. Tasks that
// read a part of a file get no command.
func (c *Client) addAgain(ctx context.Context, id task.JobID, kinds []Failure) {
	spec, err := c.Spec(ctx, id)
	if err != nil {
		return
	}
	for i := range kinds {
		e := &kinds[i]
		e.Advice = publisher.ImageAdvice(spec, e.Level, e.Traceback)
		if spec.Image == nil {
			e.Advice = publisher.ResubmitAdvice(e.Traceback)
		}
		e.Advice = cmp.Or(e.Advice, publisher.LimitAdvice(spec, e.Level, e.Exit, e.message()))
		if e.Advice == "" && e.Level == 0 {
			e.Advice = publisher.InputAdvice(spec, ".", e.Traceback)
		}
		if spec.Packed() {
			e.Traceback, e.Stderr = "", "" // they belong to several calls
			e.Advice = "The task made several calls; sheaf job table shows which of them failed."
		}
		if e.Level > 0 || spec.Packed() || spec.HasIndex(0) && spec.Split.Kind != task.SplitTable || e.First >= spec.Count(0) {
			continue
		}
		page, err := c.Blobs(ctx).Page(spec, e.First)
		if err != nil {
			continue
		}
		if values, err := spec.Values(e.First, page); err == nil {
			e.Parameters = table.Parameters(spec, values)
		}
		if t, err := spec.Task(id, 0, e.First, page); err == nil && !t.Setup.HasWorkspace() { // task run has no flags for one
			e.Again = runAgain(&t)
		}
	}
}
