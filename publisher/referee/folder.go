package referee

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
)

// CheckFolder draws a new sample of each job in a fetched directory. The caller must have verified the directory, and
// decided that its programs may run. stored is the directory's own statement.
func (r *Referee) CheckFolder(ctx context.Context, dir string, stored protocol.Statement) (report Report, _ error) {
	defer prune()
	var total lineage.Total
	dirs := []string{dir}
	if publisher.IsChainFolder(dir) {
		chain, err := r.openChain(ctx, dir)
		if err != nil {
			return report, err
		}
		dirs = chain.JobDirs()
		for _, step := range chain.Manifest.Steps {
			if slices.ContainsFunc(step.Rounds, func(r publisher.ManifestRound) bool { return r.Marked }) {
				total.Add(protocol.Statement{State: protocol.SampleRefuted, Why: "some jobs have read a result that was corrected later"})
			}
		}
	}
	for k, dir := range dirs {
		folder, err := publisher.ReadJobFolder(dir)
		if err != nil {
			return report, err
		}
		f, err := r.checkFetched(ctx, folder)
		if err != nil {
			return report, err
		}
		f.Derived = k+1 < len(dirs)
		total.Add(f.Statement)
		report.Findings = append(report.Findings, f)
		if f.Derived { // a later job of the chain may read its results
			for _, in := range folder.Result().ResultFiles("") {
				r.Offer([]publisher.Blob{folder.Blob(in)})
			}
		}
	}
	report.Statement = total.Statement()
	report.open = stored.Derived && stored.Jobs > len(dirs) || len(dirs) > 0 && len(report.Findings[0].Spec.Results) > 0
	if report.open && report.Checked() {
		report.State = protocol.SampleSpotChecked
	}
	return report, nil
}

// openChain reads a chain's directory, and offers the files that its jobs share.
func (r *Referee) openChain(ctx context.Context, dir string) (*publisher.ChainFolder, error) {
	chain, err := publisher.ReadChainFolder(dir)
	if err != nil {
		return nil, err
	}
	shared, err := chain.Inputs()
	r.Offer(shared)
	id := chain.Manifest.Chain
	return chain, cmp.Or(err, checkSpec(id, r.currentView(ctx, id).Salt, protocol.EncodeChain(chain.Chain)))
}

// currentView returns what the cluster says about a fetched job, which is nothing if it is gone or has forgotten the job.
func (r *Referee) currentView(ctx context.Context, id task.JobID) (v protocol.JobView) {
	if r.account != nil {
		v, _ = r.jobView(ctx, id)
	}
	return v
}

// checkFetched samples one job's directory.
func (r *Referee) checkFetched(ctx context.Context, folder *publisher.JobFolder) (f Finding, _ error) {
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
	for level := range j.spec.Levels() {
		x, err := (&sampler{job: j, level: level}).sampleIfAble(ctx, &budget{}, 0)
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

// ConfirmFolder is Confirm for a job's directory.
func (r Report) ConfirmFolder(dir string) error {
	folder, err := publisher.ReadJobFolder(dir)
	if err != nil {
		return err
	}
	return r.Confirm(folder.Manifest.Job, func(f Finding) bool {
		same := reflect.DeepEqual(folder.Spec, f.Spec)
		for level := 0; same && !f.partial && level < len(f.Roots); level++ {
			var tree task.Tree
			err := folder.EachResult(uint8(level), func(l *publisher.ResultLine, _ []publisher.Blob) { tree.Add(task.Leaf(l.Index, l.Exit, l.Output)) })
			same = err == nil && tree.Root() == f.Roots[level]
		}
		return same
	})
}
