package cluster

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
)

// newReferee returns the referee of the account's jobs, or nil if the user has turned the sample off.
func (c *Client) newReferee() *referee.Referee {
	size := c.account.Config.Sample
	if size < 0 {
		return nil
	}
	return referee.New(c.account, referee.Config{Sample: uint64(size), Say: c.logf, Progress: func(done, all uint64) {
		if c.SampleProgress != nil {
			c.SampleProgress(done, all)
		}
	}})
}

// WillWait says that the caller is going to wait for the jobs that it submits, so that even the quickest job is sampled
// before its results become final.
func (c *Client) WillWait() { c.account.Attends = c.referee() != nil && c.referee().Ready() }

// WillStream is WillWait for a caller that submits many small jobs, which are sampled as a whole; see
// referee.Config.Stream. They all read the shared blobs.
func (c *Client) WillStream(shared []publisher.Blob) {
	c.WillWait()
	if r := c.referee(); r != nil {
		r.Stream = true
		r.Offer(shared)
	}
}

func (c *Client) submitted(id task.JobID, spec []byte, strict bool, blobs []publisher.Blob) {
	if r := c.referee(); r != nil {
		r.Submitted(id, spec, strict, blobs)
	}
}

// attendance makes the client the referee of the running jobs that it waits for.
type attendance struct {
	client *Client
	stops  map[task.JobID]func()
}

func (c *Client) attendance() *attendance { return &attendance{c, map[task.JobID]func(){}} }

// see attends a job if it is the account's own, and neither it nor its chain is attended yet.
func (a *attendance) see(ctx context.Context, j protocol.JobView) {
	r := a.client.referee()
	attended := a.stops[j.Job] != nil || j.PartOf != nil && a.stops[j.PartOf.Chain] != nil
	if !attended && r != nil && r.Ready() && a.client.Owns(j) && publisher.Running.Is(j.State) {
		a.stops[j.Job] = r.Follow(ctx, j)
	}
}

func (a *attendance) end() {
	for _, stop := range a.stops {
		stop()
	}
	clear(a.stops)
}

// certify samples those of the jobs that are the account's own, and logs what that shows. It returns an error with
// publisher.CodeCheckFailed if wrong results remain. For other jobs, it warns of wrong results that the cluster knows.
func (c *Client) certify(ctx context.Context, jobs ...protocol.JobView) (referee.Report, error) {
	skipped := func(j protocol.JobView) bool { return c.referee() == nil || !c.Owns(j) || j.Forgotten() }
	if c.account.Config.Sample > 0 && len(jobs) > 0 && !slices.ContainsFunc(jobs, c.Owns) {
		c.logf("No sample is drawn, because job %s belongs to another account. To check its fetched results, run: sheaf verify DIR --sample %d", jobs[0].Job, c.account.Config.Sample)
	}
	for _, j := range jobs {
		if skipped(j) && j.HasWrongResults() {
			c.logf("Job %s has results that are known to be wrong, and not all may be corrected here. See: sheaf job show %[1]s", j.Job)
		} else if c.referee() != nil && !c.Owns(j) && lacksCertificate(j) {
			c.logf("Job %s is %s.", j.Job, protocol.Statement{State: protocol.SampleUncertified})
		}
	}
	jobs = slices.DeleteFunc(jobs, skipped)
	if len(jobs) == 0 {
		return nil, nil
	}
	last := c.checked.Load()
	if last == nil || last.what != outcomes(jobs) { // a command may ask several times
		report, err := c.referee().Check(ctx, jobs...)
		if err != nil {
			return nil, err
		}
		last = &checked{outcomes(jobs), report}
		if len(report) > 0 && report.Err() == nil {
			c.checked.Store(last)
			c.logf("%s", report)
		}
	}
	return last.report, last.report.Err()
}

// lacksCertificate reports whether some of a job's or a chain's results have become final without a sample.
func lacksCertificate(j protocol.JobView) bool {
	return j.Sample.Is(protocol.SampleUncertified) || j.Chain != nil && j.Chain.Certified < j.Chain.Rounds
}

// checked is the latest report, and the outcomes that it is about.
type checked struct {
	what   string
	report referee.Report
}

func outcomes(jobs []protocol.JobView) (text string) {
	for _, j := range jobs {
		text += fmt.Sprintln(j.Job, j.State, j.ResultRoot, j.Errata, j.Refuted(), cmp.Or(j.Chain, &protocol.ChainView{}).Rounds)
	}
	return text
}

// certifySweep is certify for all jobs that a table shows.
func (c *Client) certifySweep(ctx context.Context, id task.JobID) (referee.Report, error) {
	jobs, err := c.jobsOfSweep(ctx, id)
	if err != nil {
		return nil, err
	}
	return c.certify(ctx, jobs...)
}

// confirm checks that the table shows the results that were sampled.
func (t JobTable) confirm(report referee.Report) (err error) {
	certified := report.Certified()
	for _, j := range t.Jobs {
		if certified && !slices.ContainsFunc(report, func(f referee.Finding) bool { return f.Job == j.View.Job }) {
			return fmt.Errorf("%w: job %s has joined the sweep since it was sampled; try again", publisher.ErrAnswer, j.View.Job)
		}
		err = cmp.Or(err, report.Confirm(j.View.Job, func(f referee.Finding) bool {
			var tree task.Tree
			for _, r := range j.held {
				tree.Add(task.Leaf(tree.Size(), r.Exit, r.Output))
			}
			return tree.Root() == f.Root && reflect.DeepEqual(j.Spec, f.Spec)
		}))
	}
	return err
}

// sampledSource makes sure that a fetch gets the jobs that were sampled. The fetch checks the results against the roots.
type sampledSource struct {
	ownSource
	report referee.Report
}

func (s sampledSource) Job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	v, err := s.ownSource.Job(ctx, id)
	for _, f := range s.report {
		if f.Job == id && len(f.Mismatches) > 0 { // an older cluster cannot record that, but the directory should
			v.Sample = &f.Statement
		}
	}
	return v, cmp.Or(err, s.report.Confirm(id, func(f referee.Finding) bool { return f.Roots == referee.Roots(v) }))
}

func (s sampledSource) Spec(ctx context.Context, id task.JobID) ([]byte, error) {
	encoded, err := s.ownSource.Spec(ctx, id)
	spec, _ := protocol.DecodeSpec(encoded) // the fetch reports any error
	return encoded, cmp.Or(err, s.report.Confirm(id, func(f referee.Finding) bool { return reflect.DeepEqual(spec, f.Spec) }))
}

// refuseErrata returns an error if a job has errata, since they do not change the fetched files. The errata of older
// jobs rest on votes, and have never been an error, so those get a warning.
func refuseErrata(j protocol.JobView, report referee.Report, warn func(format string, args ...any)) error {
	switch {
	case !slices.ContainsFunc(report, func(f referee.Finding) bool { return f.Job == j.Job && f.Errata }):
	case j.Sample == nil:
		warn("The fetched files of job %s are NOT certified, because its errata are not applied to them. sheaf job table applies the errata.", j.Job)
	default:
		return fmt.Errorf("without their errata, the fetched files of job %s are %w: a sample found wrong results, which were already final. "+
			"The corrections are in the errata directory, by level and task, with any reduction's result at the highest level. sheaf job table applies those of level 0", j.Job, publisher.ErrWrongResults)
	}
	return nil
}
