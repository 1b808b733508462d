package referee

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Check samples jobs or chains of the referee's account that have ended, or reuses the stored samples of the same
// results. It reports wrong final results to the cluster, and waits for their errata within the budget.
func (r *Referee) Check(ctx context.Context, views ...protocol.JobView) (report Report, _ error) {
	defer prune()
	b := &budget{}
	for k, v := range views {
		defer r.rowFiles.Delete(v.Job)
		if r.Stream && !v.HasWrongResults() && r.skips(loadRecord(v.Job)) {
			continue
		}
		jobs, err := r.jobsOf(ctx, v)
		if err != nil {
			return nil, err
		}
		for _, j := range jobs {
			f, err := r.heal(ctx, j, b, r.age(v))
			if err != nil {
				return nil, err
			}
			if k+1 < len(views) && len(f.Mismatches) > 0 && !hasLies(f.Mismatches) { // a later job of the sweep may retry them
				f.State, f.Mismatches, f.Why = protocol.SampleUncertified, nil, "some of its failed tasks succeed on this machine"
			}
			switch {
			case v.Chain == nil || !f.Errata:
			case j.Sample != nil:
				f.State, f.Why = protocol.SampleRefuted, "Some final results were wrong. Errata do not reach the jobs that have read those, so submit the chain again with --watch"
			case f.State == protocol.SampleCertified: // older errata rest on votes, so they refute nothing
				f.State, f.Why = protocol.SampleUncertified, "its errata do not reach the chain's later jobs"
			}
			report = append(report, f)
		}
		if publisher.Running.Is(v.State) && report.Certified() { // a chain between two of its jobs
			report = append(report, stillRunning(v.Job))
		}
	}
	return report, nil
}

// jobsOf returns a job itself, or the jobs of a chain after checking that each follows from the chain's specification.
func (r *Referee) jobsOf(ctx context.Context, v protocol.JobView) (jobs []protocol.JobView, _ error) {
	if v.Chain == nil {
		return []protocol.JobView{v}, nil
	}
	encoded, err := r.specOf(ctx, v)
	if err != nil {
		return nil, err
	}
	chain, err := protocol.DecodeChain(encoded)
	if err != nil || len(chain.Steps) != len(v.Chain.Steps) {
		return nil, fmt.Errorf("%w: the steps of chain %s do not match its specification", publisher.ErrAnswer, v.Job)
	}
	for k, step := range v.Chain.Steps {
		for n, round := range step.Rounds {
			j, err := r.jobView(ctx, round.Job)
			if err != nil {
				return nil, err
			}
			encoded, err := r.specOf(ctx, j)
			if err != nil {
				return nil, err
			}
			spec, err := protocol.DecodeSpec(encoded)
			if err != nil || !bytes.Equal(encoded, protocol.EncodeSpec(chain.Steps[k].Round(uint32(n+1), spec.Results))) {
				return nil, fmt.Errorf("%w: job %s does not follow from chain %s", publisher.ErrAnswer, j.Job, v.Job)
			}
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}

// heal samples a job, and samples it again for as long as that brings new errata.
func (r *Referee) heal(ctx context.Context, v protocol.JobView, b *budget, age time.Duration) (f Finding, err error) {
	for range validation.LastRound + 1 {
		f, err = r.checkJob(ctx, v, b, age)
		f.Errata, f.single = v.Errata > 0, v.Single
		if err != nil || !f.correctable {
			break
		}
		r.Say("In the sample of job %s, %s. The results are final, so this waits for other volunteers to compute errata.", v.Job, describe(f.Mismatches))
		b.renew()
		timed, stop := b.spend(ctx, age, r.asked())
		obstacle := r.serve(timed, protocol.Scope{Job: v.Job}, func(cases []protocol.Case) bool {
			return len(cases) > 0 && !slices.ContainsFunc(cases, func(c protocol.Case) bool { return c.Deserted > 5_000 })
		})
		stop()
		b.renew()
		before := v.Errata
		if v, err = r.jobView(ctx, v.Job); err != nil || v.Errata == before {
			switch {
			case obstacle == nil:
				f.Why = "Nobody has computed the errata. Run this command again when other volunteers have joined"
			case errors.Is(obstacle, context.DeadlineExceeded):
				f.Why = fmt.Sprintf("The errata are not ready yet. Run this command again, and add --sample %d to lift its time limit", validation.DefaultSample(f.Tasks))
			default:
				f.Why = "This machine could not confirm the errata: " + obstacle.Error()
			}
			break
		}
	}
	return f, err
}

// checkJob samples each level of a job, and tells the cluster what it does not know yet.
func (r *Referee) checkJob(ctx context.Context, v protocol.JobView, b *budget, age time.Duration) (Finding, error) {
	if publisher.Running.Is(v.State) {
		return stillRunning(v.Job), nil
	}
	timed, stop := new(budget).spend(ctx, age, false) // waiting must not shorten the sample
	j, err := r.openJob(ctx, timed, v)
	stop()
	if err != nil {
		return Finding{}, err
	}
	defer j.close()
	f := newFinding(v.Job, j.spec)
	if !publisher.Done.Is(v.State) {
		f.Why = "it did not finish"
		if v.Refuted() {
			x := j.state(uint8(len(v.Levels) - 1))
			f.State, f.Mismatches, f.Why = protocol.SampleRefuted, x.Wrong, cmp.Or(x.Why, "The job was stopped, because its wrong results could not be replaced")
		}
		return f, nil
	}
	if j.busy {
		v, err = r.jobView(ctx, v.Job)
		return j.foundSoFar(v), err
	}
	if len(v.Levels) != int(j.spec.Levels()) {
		return f, fmt.Errorf("%w: job %s lacks some levels", publisher.ErrAnswer, v.Job)
	}
	below, announced, told := task.Digest{}, true, cmp.Or(v.Sample, &protocol.Statement{})
	var news []protocol.EndSample
	j.corrected, f.Roots = v.Errata > 0, Roots(v)
	for level, l := range v.Levels {
		s := &sampler{job: j, level: uint8(level), failed: validation.Round(told.Round)}
		x := j.state(s.level)
		if v.Errata > 0 || x.Root != l.Root || x.Below != below || !s.ended(x) {
			if x, err = s.sampleIfAble(ctx, b, age); err != nil {
				return f, err
			}
			announced = false
		}
		if !x.Root.IsZero() && (v.Errata == 0 && x.Root != l.Root || x.Below != below) {
			return f, fmt.Errorf("%w: the results of job %s do not match its roots", publisher.ErrAnswer, v.Job)
		}
		f.add(s.level, x)
		switch below = x.Root; {
		case v.Sample == nil:
		case len(x.Wrong) > 0:
			f.correctable = !j.native(s.level) && j.spec.Compare == nil && (level > 0 || j.spec.Prove == nil) && hasLies(x.Wrong)
			if err := j.report(ctx, s.level, x); err != nil {
				f.correctable, f.Why = false, "Run this command again, since there was an error in "+err.Error()
			} else if !f.correctable {
				f.Why = "The results are final, and the cluster cannot correct these. Make sure that the program does not depend on the date or on chance, and submit the job again with --watch. To read these results anyway, add --sample off"
			}
		case x.Sample > 0 && (!announced || v.Sample.State != protocol.SampleCertified):
			certificate := protocol.Certificate{Sample: x.Sample, Round: uint8(x.Round)}
			news = append(news, protocol.EndSample{Job: j.id, Level: s.level, Certificate: certificate})
		}
		if x.Sample == 0 { // the levels above rest on this one
			break
		}
	}
	// A luckier sample cannot undo a refutation. That takes errata, and a reduction that has taken them in.
	if f.State == protocol.SampleCertified && (!v.Refuted() || v.Errata > 0 && f.Unchecked == 0) {
		for _, end := range news {
			_, _ = j.account.Call(ctx, protocol.PurposeEndSample, end) // the next command tries again
		}
		if v.Refuted() { // only the cluster knows whether every wrong result has its erratum
			v, err = r.jobView(ctx, v.Job)
		}
	}
	if v.Refuted() && len(f.Mismatches) == 0 {
		f.Statement, f.Why = *told, "A referee found wrong results. Run this command on that machine with --sample N, or submit the job again"
	} else {
		f.addRemedy("To try again, here or on another machine, run sheaf job fetch with --sample N")
	}
	return f, err
}

// addRemedy says what to do about a job that is not certified. Retrying is useless if its program is not deterministic.
func (f *Finding) addRemedy(retry string) {
	if f.Why == errUnstable.Error() {
		f.Why += ". Find the cause with sheaf app check, and submit the job again"
	} else if f.State == protocol.SampleUncertified {
		f.Why += ". " + retry
	}
}

// foundSoFar returns the finding for a busy job. It certifies nothing, but includes any wrong results that are known.
func (j *job) foundSoFar(v protocol.JobView) Finding {
	f := newFinding(j.id, j.spec)
	for level, l := range v.Levels {
		if x := j.state(uint8(level)); x.Root == l.Root || v.Errata > 0 {
			f.Mismatches = append(f.Mismatches, x.Wrong...)
		}
	}
	f.Why = "another command on this machine is still sampling it. To wait for that, add --sample N"
	if len(f.Mismatches) > 0 || v.Refuted() {
		f.State, f.Why = protocol.SampleRefuted, "Try again when the other command that is sampling it has ended"
	}
	return f
}

// Roots returns the roots of a job's first and last levels.
func Roots(v protocol.JobView) (roots task.RoundRoots) {
	if n := len(v.Levels); n > 0 {
		roots = task.RoundRoots{First: v.Levels[0].Root, Last: v.Levels[n-1].Root}
	}
	return roots
}

// sampleIfAble is timedSample for a finished level. If this machine cannot repeat the tasks, the outcome says why.
func (s *sampler) sampleIfAble(ctx context.Context, b *budget, age time.Duration) (levelRecord, error) {
	timed, stop := b.spend(ctx, age, s.patient())
	err := s.prepare(timed, s.level)
	if timed.Err() != nil {
		err = errOutOfTime
	}
	stop()
	switch {
	case ctx.Err() != nil || errors.Is(err, publisher.ErrAnswer):
		return levelRecord{}, cmp.Or(ctx.Err(), err)
	case err != nil:
		return levelRecord{Why: err.Error()}, nil
	}
	return s.timedSample(ctx, b, age)
}

// CheckFolder draws a new sample of each job in a fetched directory, which must have been verified.
func (r *Referee) CheckFolder(ctx context.Context, dir string) (report Report, _ error) {
	defer prune()
	dirs := []string{dir}
	if publisher.IsChainFolder(dir) {
		chain, err := publisher.ReadChainFolder(dir)
		if err != nil {
			return nil, err
		}
		if _, err := checkSpec(chain.Manifest.Chain, r.currentView(ctx, chain.Manifest.Chain).Salt, protocol.EncodeChain(chain.Chain)); err != nil {
			return nil, err
		}
		shared, err := chain.Inputs()
		if err != nil {
			return nil, err
		}
		r.Offer(shared)
		dirs = chain.JobDirs()
	}
	for k, dir := range dirs {
		folder, err := publisher.ReadJobFolder(dir)
		if err != nil {
			return nil, err
		}
		f, err := r.checkFetched(ctx, folder)
		if err != nil {
			return nil, err
		}
		report = append(report, f)
		if k+1 < len(dirs) { // a later job of the chain may read its results
			for _, in := range folder.Result().ResultFiles("") {
				r.Offer([]publisher.Blob{folder.Blob(in)})
			}
		}
	}
	return report, nil
}

// currentView returns what the cluster says about a fetched job, which is nothing if it is gone or has forgotten the job.
func (r *Referee) currentView(ctx context.Context, id task.JobID) (v protocol.JobView) {
	if r.account != nil {
		v, _ = r.jobView(ctx, id)
	}
	return v
}

// checkFetched samples one job's directory.
func (r *Referee) checkFetched(ctx context.Context, folder *publisher.JobFolder) (_ Finding, err error) {
	m := folder.Manifest
	f := newFinding(m.Job, folder.Spec)
	if !m.Complete() {
		f.Why = "some of its results are not final, so no root covers them. Fetch it again when it has finished"
		return f, nil
	}
	v := r.currentView(ctx, m.Job)
	if f.SpecChecked, err = checkSpec(m.Job, v.Salt, protocol.EncodeSpec(folder.Spec)); err != nil {
		return f, err
	}
	inputs, err := folder.Inputs()
	if err != nil {
		return f, err
	}
	r.Offer(inputs)
	j := r.newJob(m.Job, folder.Spec, r.folderResults(folder))
	for level := range j.spec.Levels() {
		x, err := (&sampler{job: j, level: level}).sampleIfAble(ctx, &budget{}, 0)
		if err != nil {
			return f, err
		}
		f.add(level, x)
		if x.Sample == 0 {
			break
		}
	}
	if m.Errata != nil || m.Refuted || v.HasWrongResults() { // a lucky sample cannot undo that
		f.State, f.Sample, f.WrongAtMost = protocol.SampleRefuted, 0, f.Tasks
		f.Why = "Some results under its root are known to be wrong. sheaf job show lists any corrections"
	} else {
		f.addRemedy("Run this command on a machine that can compute the tasks, with --server URL or --from JOBFILE for their files")
	}
	return f, nil
}
