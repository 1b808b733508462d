package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// TableOptions control ReadTable. Any of the functions may be nil.
type TableOptions struct {
	Reader   table.Reader
	Follow   bool                             // keep reading until the job has ended
	Changed  func(*table.Row)                 // is called when a row gets a result, loses it, or gets a different result
	Releases bool                             // also call Changed when a result becomes final
	Progress func(done, all uint64)           // is called before each page of results
	Note     func(format string, args ...any) // receives remarks for the user, such as why the job is waiting
	Status   func(protocol.JobView)           // is called with each view of the job that is read

	exitsOnly bool // the tasks' outputs are not read
}

// JobTable is a table together with the job that it belongs to.
type JobTable struct {
	Table table.Table
	Job   protocol.JobView // the sweep's current job, or a chain that has rounds or has not started a job
	Jobs  []*SweepJob      // oldest first, without those that were forgotten

	Verdict error          // see publisher.Verdict
	Checked referee.Report // for DownloadChecked
}

// Table returns a job's results so far; see publisher.Backend. It includes the jobs that extend or retry the job, and
// corrections of wrong results. The table's Warnings say whether results are missing or mixed.
func (c *Client) Table(ctx context.Context, id task.JobID, reader table.Reader) (_ table.Table, err error) {
	defer markInterrupted(ctx, &err)
	t, err := c.ReadTable(ctx, id, TableOptions{Reader: reader})
	for _, warning := range t.Table.Warnings() {
		c.logf("%s", warning)
	}
	return t.Table, cmp.Or(err, t.Verdict)
}

// ReadTable is like Table, and can report rows as they arrive.
func (c *Client) ReadTable(ctx context.Context, id task.JobID, o TableOptions) (t JobTable, err error) {
	if o.Note == nil {
		o.Note = c.logf
	}
	attendance, status := c.attendance(), o.Status
	defer attendance.end()
	o.Status = func(j protocol.JobView) {
		if o.Follow {
			attendance.see(ctx, j)
		}
		if status != nil {
			status(j)
		}
	}
	if o.Follow {
		if t, err = c.readTable(ctx, id, o); err != nil {
			return t, err
		}
		attendance.end()
	}
	report, err := c.CheckSweep(ctx, id, o.Reader)
	if err == nil && (!o.Follow || t.confirm(report) != nil) { // the sample may have brought errata
		t, err = c.readTable(ctx, id, o)
	}
	t.Table.Statement, t.Verdict = report.Statement, report.Err()
	t.Checked = report
	return t, cmp.Or(err, t.confirm(report))
}

func (c *Client) readTable(ctx context.Context, id task.JobID, o TableOptions) (t JobTable, err error) {
	reported := map[task.JobID]bool{}
	err = c.poll(ctx, id, func() (_ bool, err error) {
		if t.Job, err = c.KeptJob(ctx, id); err != nil || t.Job.Chain == nil {
			return false, err
		}
		o.Status(t.Job)
		t.Table = publisher.RoundsTable(t.Job.Chain, o.Reader)
		for _, row := range t.Table.Rows {
			if row.State != table.Waiting && !reported[row.Job] && o.Changed != nil {
				reported[row.Job] = true
				o.Changed(&row)
			}
		}
		step, _ := LatestJob(t.Job.Chain)
		return o.Follow && publisher.Running.Is(t.Job.State) && (t.Table.Rounds || step < len(t.Job.Chain.Steps)-1), nil
	})
	caveat := cpuCaveat(t.Job)
	t.Table.Caveat = caveat
	if err != nil || t.Table.Rounds {
		return t, err
	}
	if chain := t.Job.Chain; chain != nil {
		step, job := LatestJob(chain)
		if step < 0 {
			return t, nil
		}
		o.Note("The chain %s is %s. Showing the table for step %s.", t.Job.Name, t.Job.State, chain.Steps[step].Name)
		id = job
	}
	t, err = c.readSweep(ctx, id, o)
	t.Table.Caveat = cmp.Or(t.Table.Caveat, caveat) // an earlier step of a chain may have differed
	return t, err
}

// ReadExits reads how the tasks of a job's sweep have ended. It skips their outputs, and draws no sample.
func (c *Client) ReadExits(ctx context.Context, id task.JobID) (JobTable, error) {
	return c.readSweep(ctx, id, TableOptions{exitsOnly: true})
}

func (c *Client) readSweep(ctx context.Context, id task.JobID, o TableOptions) (JobTable, error) {
	sw, reason := &sweep{client: c, named: id, options: o}, ""
	err := c.poll(ctx, id, func() (bool, error) {
		if err := sw.update(ctx); err != nil {
			return false, err
		}
		j := sw.current()
		if o.Status != nil {
			o.Status(j)
		}
		more := o.Follow && publisher.Running.Is(j.State)
		if more && j.Helps != "" && j.WaitsFor != reason {
			reason = j.WaitsFor
			o.Note("%s", terminal.Printable(reason))
		}
		return more, nil
	})
	if err != nil {
		return JobTable{}, err
	}
	t := sw.Table()
	t.Forgotten = sw.forgotten
	for _, j := range sw.jobs {
		t.Caveat = cmp.Or(t.Caveat, cpuCaveat(j.View))
	}
	return JobTable{Table: t, Job: sw.current(), Jobs: sw.jobs}, nil
}

// cpuCaveat returns the warning for a job whose results differed between CPU classes, or "".
func cpuCaveat(j protocol.JobView) string {
	if d := j.CPUDifference; d != nil {
		return terminal.Printable(d.Summary + " " + d.Advice)
	}
	return ""
}

// LatestJob returns the index of the last step that has started, and that step's latest job. The index is -1 if no step
// has started.
func LatestJob(c *protocol.ChainView) (step int, job task.JobID) {
	for i, s := range slices.Backward(c.Steps) {
		if n := len(s.Rounds); n > 0 {
			return i, s.Rounds[n-1].Job
		}
	}
	return -1, job
}
