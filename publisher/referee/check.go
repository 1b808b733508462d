package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Check says what is known about the results of a job, a chain, or the jobs of a sweep from the oldest on. If they are the
// account's own, it samples them and all that they were computed from, or reuses the stored samples of the same results.
// It reports wrong results to the cluster, and waits for their errata. The reader finds the columns of the table.
func (r *Referee) Check(ctx context.Context, reader table.Reader, views ...protocol.JobView) (Report, error) {
	defer prune()
	c := &check{Referee: r, reader: reader, views: views}
	if r.Stream != nil {
		return r.Stream.check(ctx, c)
	}
	return c.run(ctx)
}

// Recall is like Check, but recomputes nothing. It takes the cluster's word, unless this machine knows better.
func (r *Referee) Recall(ctx context.Context, views ...protocol.JobView) (report Report, err error) {
	report.Statement, err = lineage.State(ctx, tracer{r}, r.recall, views...)
	return report, err
}

func (r *Referee) recall(ctx context.Context, l *lineage.Job) (protocol.Statement, error) {
	for level, x := range loadRecord(l.ID).Levels { // the cluster may not have heard what a sample has found
		if x == nil || !hasLies(x.Wrong) || !l.Readable() || l.Reported.Errata {
			continue
		}
		v, err := r.jobView(ctx, l.ID)
		if err != nil || int(level) < len(v.Levels) && v.Levels[level].Root == x.Root {
			f := Finding{Statement: l.Reported}
			f.add(level, *x)
			return f.Statement, err
		}
	}
	return l.Reported, nil
}

func (r *Referee) owns(v protocol.JobView) bool {
	return r.account.Key != nil && v.Publisher == protocol.PublicKey(r.account.Key)
}

// check is one call of Check.
type check struct {
	*Referee
	reader   table.Reader
	views    []protocol.JobView
	suspects []uint64 // the tasks of a stream's job that convicted accounts have returned
	budget   budget
	findings []Finding
	deserted bool // errata did not come, so it is no use waiting for those of further jobs
}

func (c *check) run(ctx context.Context) (Report, error) {
	if c.Off || !slices.ContainsFunc(c.views, c.owns) {
		return c.Recall(ctx, c.views...)
	}
	s, err := lineage.State(ctx, tracer{c.Referee}, c.judge, c.views...)
	report := Report{Statement: s, Findings: c.findings, byJob: map[task.JobID]Finding{}, owed: true}
	for _, f := range c.findings {
		report.byJob[f.Job] = f
	}
	return report, err
}

// judge samples a job, and samples it again for as long as that brings new errata.
func (c *check) judge(ctx context.Context, l *lineage.Job) (protocol.Statement, error) {
	defer c.rowFiles.Delete(l.ID)
	if !l.Readable() {
		s := l.Reported
		if s.Is(protocol.SampleUncertified) {
			s.Why = "no sample has confirmed its results, and the cluster no longer shows them"
		}
		c.findings = append(c.findings, Finding{Job: l.ID, Statement: s})
		return s, nil
	}
	v, err := c.view(ctx, l.ID)
	if err != nil {
		return protocol.Statement{}, err
	}
	on := focus{reader: c.reader, read: l.Read, superseded: l.Superseded}
	if l.Source {
		on.reader = table.Reader{}
	} else if c.Stream != nil {
		on.pooled, on.read = true, c.suspects
	}
	f, err := c.checkJob(ctx, v, on)
	for healed := validation.Round(0); err == nil && f.correctable && !c.deserted && healed < validation.LastRound; healed++ {
		before := v.Errata
		obstacle := c.awaitErrata(ctx, f)
		if v, err = c.jobView(ctx, v.Job); err != nil || v.Errata == before {
			f.Why += ". " + obstacle
			c.deserted = true
			break
		}
		f, err = c.checkJob(ctx, v, on)
	}
	if err == nil && f.Spec != nil && !l.Matches(f.Spec) {
		err = fmt.Errorf("%w: the specification of job %s is not the one that was submitted", publisher.ErrAnswer, l.ID)
	}
	c.findings = append(c.findings, f)
	return f.Statement, err
}

func (c *check) view(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	if k := slices.IndexFunc(c.views, func(v protocol.JobView) bool { return v.Job == id }); k >= 0 {
		return c.views[k], nil
	}
	return c.jobView(ctx, id)
}

// awaitErrata is the referee of the errata that a finding has called for, for as long as volunteers make progress with
// them. It returns what to tell the user if none have come.
func (c *check) awaitErrata(ctx context.Context, f Finding) (obstacle string) {
	c.Say("In the sample of job %s, %s. The results are final, so this waits for other volunteers to compute errata.", f.Job, describe(f.Mismatches))
	defer c.budget.renew()
	patience := max(leastBudget, 10*time.Duration(f.Mismatches[0].Ruling.Work))
	var last publisher.Status
	moved, said := time.Now(), time.Now()
	err := c.serve(ctx, protocol.Scope{Job: f.Job}, func(cases []protocol.Case) bool {
		deserted := slices.ContainsFunc(cases, func(c protocol.Case) bool { return c.Deserted > 0 })
		if len(cases) == 0 || deserted && time.Since(moved) > grace {
			return false
		}
		v, err := c.jobView(ctx, cases[0].Job)
		if now := publisher.StatusOf(v); err == nil && now.Done != last.Done || len(cases[0].Disputes) > 0 {
			last, moved = now, time.Now()
		}
		if time.Since(said) > progressEvery {
			said = time.Now()
			c.Say("Volunteers have repeated %s of %s suspect tasks of job %s.", quantity.Grouped(last.Done), quantity.Grouped(last.Total), f.Job)
		}
		return c.asked() || time.Since(moved) < patience
	})
	if err != nil {
		return "This machine could not confirm the errata: " + err.Error()
	}
	return "Nobody has computed the errata yet. Run this command again when other volunteers have joined"
}

// checkJob samples each level of a job, and tells the cluster what it does not know yet.
func (c *check) checkJob(ctx context.Context, v protocol.JobView, on focus) (f Finding, _ error) {
	f = Finding{Job: v.Job, single: v.Single, excluded: v.Progress != nil && v.Progress.Excluded > 0}
	status := publisher.StatusOf(v)
	if status.Done == 0 && status.State != publisher.Running && !v.Refuted() {
		return f, nil
	}
	j, err := c.openJob(ctx, v)
	if err != nil {
		return f, err
	}
	f.Statement, f.Spec = protocol.Unsampled(j.spec), j.spec
	f.Errata, f.partial = j.corrected, j.cancelled
	told := lineage.Reported(v.Sample, j.corrected)
	switch {
	case status.State == publisher.Running && !v.Refuted():
		f.State, f.Why = protocol.SamplePending, "the job is still running. sheaf job watch waits for it, and checks it"
		return f, nil
	case status.State != publisher.Done && v.Refuted():
		x := loadRecord(v.Job).level(uint8(max(1, len(v.Levels)) - 1))
		f.refute(x.Wrong)
		f.Why, f.liars = cmp.Or(x.Why, f.Why), loadRecord(v.Job).level(0).Liars
		return f, nil
	case status.State == publisher.Done && len(v.Levels) != int(j.spec.Levels()):
		return f, fmt.Errorf("%w: job %s lacks some levels", publisher.ErrAnswer, v.Job)
	case !c.owns(v) && j.hasNativeProgram():
		f.Statement = told // running another account's program takes the user's consent
		return f, nil
	}
	busy := j.takeRecord(ctx)
	defer j.close()
	sampled, err := c.sampleLevels(ctx, j, v, on, busy)
	if err != nil {
		return f, err
	}
	for level, x := range sampled {
		f.add(uint8(level), x)
	}
	if c.owns(v) && v.Sample != nil && busy == nil {
		v = c.announce(ctx, j, v, &f, sampled)
	}
	switch {
	case v.Refuted() && len(f.Mismatches) == 0:
		f.Statement = lineage.Reported(v.Sample, j.corrected)
		f.Why = "a referee found wrong results that were not replaced. Run this command on that machine, or submit the job again"
	case f.Is(protocol.SampleUncertified) && f.Why != errUnstable.Error() && suffices(told):
		f.Statement = told
	}
	return f, nil
}

// suffices reports whether another referee's sample can stand in for this machine's.
func suffices(s protocol.Statement) bool {
	return s.Checked() && s.Unchecked == 0 && s.Sample >= validation.FloorSample(s.Size())
}

// sampleLevels returns the samples of a job's levels, up to the first that has not matched.
func (c *check) sampleLevels(ctx context.Context, j *job, v protocol.JobView, on focus, busy error) (sampled []levelRecord, err error) {
	var below task.Digest
	age := max(c.age(v), c.age(c.views[len(c.views)-1]))
	for level, l := range v.Levels {
		s := &sampler{job: j, focus: on, level: uint8(level), failed: validation.Round(lineage.Reported(v.Sample, false).Failed)}
		if level > 0 {
			s.focus = focus{}
		}
		released := !j.corrected && !j.cancelled // the level's root covers the results as they are read
		x := j.state(s.level)
		stands := x.Root == l.Root && x.Below == below && released && s.ended(x)
		if !stands && busy != nil {
			x = levelRecord{Why: busy.Error()}
		} else if !stands {
			x, err = s.sampleIfAble(ctx, &c.budget, age)
		}
		if err == nil && !x.Root.IsZero() && (released && x.Root != l.Root || x.Below != below) {
			err = fmt.Errorf("%w: the results of job %s do not match its roots", publisher.ErrAnswer, v.Job)
		}
		x.fresh = !stands
		below, sampled = x.Root, append(sampled, x)
		if err != nil || !x.matched() || j.cancelled {
			break
		}
	}
	return sampled, cmp.Or(ctx.Err(), err)
}

// announce tells the cluster what the samples have found, and returns what the cluster then says of the job.
func (c *check) announce(ctx context.Context, j *job, v protocol.JobView, f *Finding, sampled []levelRecord) protocol.JobView {
	level := uint8(len(sampled) - 1)
	switch x := sampled[level]; {
	case len(x.Wrong) > 0 && !j.cancelled:
		f.correctable = !j.native(level) && j.spec.Compare == nil && (level > 0 || j.spec.Prove == nil) && hasLies(x.Wrong)
		if err := j.report(ctx, level, x); err != nil {
			f.correctable = false
			f.Why += ". Run this command again, since there was an error in " + err.Error()
		} else if !f.correctable {
			f.Why += ". The cluster cannot correct these results. Make sure that the program does not depend on the date or on chance, and submit the job again with --watch"
		}
		return v
	case j.cancelled && hasLies(x.Wrong):
		f.Why += ". A cancelled job gets no errata, so submit it again"
	case j.cancelled, !f.Checked():
		return v
	case v.Refuted() && (!j.corrected || f.Unchecked > 0): // a luckier sample cannot undo that
		return v
	}
	for level, x := range sampled {
		end := protocol.EndSample{Job: j.id, Level: uint8(level), Certificate: x.certificate(c.account.Remote.Contact().View.Version)}
		if (x.fresh || !v.Sample.Checked()) && (end.Certificate.Sample > 0 || end.Certificate.Refuted) {
			_, _ = c.account.Call(ctx, protocol.PurposeEndSample, end) // the next command tries again
		}
	}
	if v.Refuted() { // only the cluster knows whether every wrong result has its erratum
		if now, err := c.jobView(ctx, v.Job); err == nil {
			return now
		}
	}
	return v
}

// sampleIfAble is sample for a finished level. If this machine cannot repeat the tasks, the outcome says why.
func (s *sampler) sampleIfAble(ctx context.Context, b *budget, age task.Millis) (x levelRecord, _ error) {
	err := s.prepare(ctx)
	if err == nil {
		x, err = s.sample(ctx, b, age)
	}
	if err == nil || ctx.Err() != nil || errors.Is(err, publisher.ErrAnswer) || publisher.CodeOf(err) == publisher.CodeUnavailable {
		return x, cmp.Or(ctx.Err(), err)
	}
	return levelRecord{Why: err.Error()}, nil
}
