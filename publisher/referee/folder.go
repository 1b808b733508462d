package referee

import (
	"cmp"
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
)

// CheckFolder samples each job in a fetched directory. A sample of a chosen size is drawn anew, and the default sample
// continues the one that this machine has stored. Only the first kind runs native programs, so the caller must have asked
// the user about those.
func (r *Referee) CheckFolder(ctx context.Context, dir string) (report Report, _ error) {
	defer prune()
	report.owed = true
	dirs := []string{dir}
	if publisher.IsChainFolder(dir) {
		chain, err := publisher.ReadChainFolder(dir)
		if err != nil {
			return report, err
		}
		if err := checkSpec(chain.Manifest.Chain, r.currentView(ctx, chain.Manifest.Chain).Salt, protocol.EncodeChain(chain.Chain)); err != nil {
			return report, err
		}
		shared, err := chain.Inputs()
		if err != nil {
			return report, err
		}
		r.Offer(shared)
		dirs = chain.JobDirs()
		for _, step := range chain.Manifest.Steps {
			if slices.ContainsFunc(step.Rounds, func(r publisher.ManifestRound) bool { return r.Marked }) {
				report.State, report.Why = protocol.SampleRefuted, "some jobs have read a result that was corrected later"
			}
		}
	}
	var b budget
	for k, dir := range dirs {
		folder, err := publisher.ReadJobFolder(dir)
		if err != nil {
			return report, err
		}
		f, err := r.checkFetched(ctx, folder, &b)
		if err != nil {
			return report, err
		}
		f.Derived = k+1 < len(dirs)
		report.Statement, report.Findings = lineage.Sum(report.Statement, f.Statement), append(report.Findings, f)
		if f.Derived { // a later job of the chain may read its results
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
func (r *Referee) checkFetched(ctx context.Context, folder *publisher.JobFolder, b *budget) (f Finding, _ error) {
	m := folder.Manifest
	f = Finding{Job: m.Job, Spec: folder.Spec, Statement: protocol.Unsampled(folder.Spec)}
	if !m.Complete() {
		f.Why = "some of the results are not final, so no root covers them. Fetch them again when the job has finished"
		return f, nil
	}
	v := r.currentView(ctx, m.Job)
	if err := checkSpec(m.Job, v.Salt, protocol.EncodeSpec(folder.Spec)); err != nil {
		return f, err
	}
	inputs, err := folder.Inputs()
	if err != nil {
		return f, err
	}
	r.Offer(inputs)
	j := r.newJob(m.Job, folder.Spec, r.folderResults(folder))
	j.corrected, f.Errata = m.Errata != nil, m.Errata != nil
	if !r.asked() && j.hasNativeProgram() {
		f.Why = "the directory does not record a sample. Fetch the job again, or run sheaf verify DIR --sample N"
		return f, nil
	} else if !r.asked() {
		if err := j.takeRecord(ctx); err != nil {
			return f, err
		}
		defer j.close()
	}
	for level := range j.spec.Levels() {
		x, err := (&sampler{job: j, level: level}).sampleIfAble(ctx, b, 0)
		if err != nil {
			return f, err
		}
		f.add(level, x)
		if !x.matched() {
			break
		}
	}
	known := m.Refuted || v.Refuted() || v.Errata > 0 && (m.Errata == nil || m.Errata.Count < v.Errata)
	if known && len(f.Mismatches) == 0 { // a lucky sample cannot undo that
		f.refute(nil)
		f.Why = "a referee has found wrong results among them. Fetch them again to get any corrections"
	}
	return f, nil
}

// ConfirmFolder is Confirm for a fetched job with errata, since its root does not cover those.
func (r Report) ConfirmFolder(dir string) error {
	folder, err := publisher.ReadJobFolder(dir)
	if err != nil {
		return err
	}
	var tree task.Tree
	err = folder.EachResult(0, func(l *publisher.ResultLine, _ []publisher.Blob) { tree.Add(task.Leaf(l.Index, l.Exit, l.Output)) })
	return cmp.Or(err, r.Confirm(folder.Manifest.Job, func(f Finding) bool { return f.Root == tree.Root() }))
}
