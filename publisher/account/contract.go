package account

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// MeterFor is the meter to publish a version with. Where w2 is only Sheaf's own choice, it gives way to w1 if the
// program is published under that alone, or the cluster knows nothing else: so jobs that ran before run as they did, on
// the same volunteers. It tells say when it does.
func (a *Account) MeterFor(ctx context.Context, project string, v publisher.Version, say sayFunc) (uint16, error) {
	if wasm.Large(v.Meter) {
		return v.Meter, a.requireMeter(ctx, wasm.FolderLargeMeter, "programs over 32 MiB yet, such as Python with pandas")
	}
	if v.Asked || wasm.ContractOf(v.Meter) != wasm.W2 {
		return v.Meter, nil
	}
	const lacks = "Under w1 there is no working directory, and freopen and realpath fail."
	older := wasm.MeterUnder(wasm.W1, v.Meter)
	cluster, err := a.View(ctx)
	if err != nil {
		return 0, err
	}
	if cluster.NewestMeter < v.Meter {
		say("App %s uses contract w1, the only one this cluster supports. %s If the program needs these features, ask the operator to upgrade the cluster.", v.App, lacks)
		return older, nil
	}
	var there protocol.ProgramView
	if err := a.Remote.GetSmallJSON(ctx, protocol.ProgramPath(project, v.Program), &there); err != nil {
		return 0, err
	}
	if slices.Contains(there.Meters, older) && !slices.Contains(there.Meters, v.Meter) {
		say("App %s keeps contract w1, under which it was published. %s If the program needs these features, set contract: w2 in the job file.", v.App, lacks)
		return older, nil
	}
	return v.Meter, nil
}

// requireMeter refuses a cluster that is too old for a meter. lacks completes "the cluster does not support".
func (a *Account) requireMeter(ctx context.Context, meter uint16, lacks string) error {
	if cluster, err := a.View(ctx); err != nil || cluster.NewestMeter >= meter {
		return err
	}
	return fmt.Errorf("the cluster does not support %s; ask its operator to upgrade it, or use sheaf job run", lacks)
}

// fit handles a cluster that is too old for input columns, names of columns, trusted sites, an image's version, or task.Setup. If the jobs can do without
// these, it changes them to what an older Sheaf would have submitted. Otherwise it refuses them.
func (a *Account) fit(ctx context.Context, needsSetup bool, say sayFunc, jobs []*task.JobSpec) error {
	var images, sites, setup, columns, names, workspace bool
	for _, job := range jobs {
		images = images || job.Image != nil
		sites = sites || job.Check.TrustedSites
		setup, workspace = setup || job.Setup != nil, workspace || job.Setup.HasWorkspace()
		columns = columns || len(job.Split.InputColumns()) > 0
		names = names || len(job.Columns) > 0
	}
	if !sites && !images && !setup && !columns && !names {
		return nil
	}
	cluster, err := a.View(ctx)
	if err != nil {
		return err
	}
	if columns && !cluster.Samples { // both came with cluster version 4
		return errors.New("the cluster does not support input columns yet; ask its operator to upgrade it, or use sheaf job run")
	}
	if workspace && !cluster.Samples { // likewise
		return errors.New("the cluster does not support results, checkpoint, progress, limits.cores, limits.scratch, or more than 4 GiB of memory " +
			"or 2 GiB of inputs yet; ask its operator to upgrade it, or use sheaf job run")
	}
	if names && !cluster.Samples { // likewise
		say("This cluster cannot store the names of columns yet. To name them in a table, use --columns.")
		for _, job := range jobs {
			job.Columns = nil
		}
	}
	if sites && !cluster.Sites {
		return errors.New("the cluster does not support trusted sites yet; ask its operator to upgrade it, or submit without --trusted-sites and check.trusted_sites")
	}
	for _, job := range jobs {
		if task.IsImage2(job.Meter) && !cluster.Image2 || job.Image != nil && job.Image.Strict && !cluster.StrictImages {
			return errors.New("the cluster does not support this job's image version yet; ask its operator to upgrade it, or use sheaf job run")
		}
	}
	switch {
	case !setup || cluster.Setup:
		return nil
	case needsSetup:
		return fmt.Errorf("the cluster does not support env, mkdir or more than %d input files yet; ask its operator to upgrade it, or use sheaf job run", task.MaxInputs)
	}
	say("This cluster cannot prepare output directories yet, so the script must create them itself.")
	for _, job := range jobs {
		job.Setup = nil
	}
	return nil
}

// requireJoins refuses a cluster that could not keep a job's rules for joining, without which gathering might be wrong.
func (a *Account) requireJoins(ctx context.Context, jobs []*task.JobSpec) error {
	if !slices.ContainsFunc(jobs, func(job *task.JobSpec) bool { return job.Joins != nil }) {
		return nil
	}
	if cluster, err := a.View(ctx); err != nil || cluster.Joins {
		return err
	}
	return errors.New("the cluster does not support joining the files of a split job safely yet; ask its operator to upgrade it, or use sheaf job run")
}

// fitPacking unpacks a job if the cluster is too old for packed tasks. The calls have the same results either way.
func (a *Account) fitPacking(ctx context.Context, plan *publisher.ChainPlan, say sayFunc) error {
	if job := plan.Job(); job == nil || !job.Spec.Packed() {
		return nil
	}
	cluster, err := a.View(ctx)
	if err == nil && !cluster.Setup {
		say("This cluster cannot pack calls yet, so each call is a task of its own.")
		plan.Unpack()
	}
	return err
}

func replaceMeter(job *task.JobSpec, v publisher.Version, meter uint16) {
	replace := func(program task.Digest, its *uint16) {
		if program == v.Program && *its == v.Meter {
			*its = meter
		}
	}
	replace(job.Program, &job.Meter)
	if r := job.Reduce; r != nil {
		replace(r.Program, &r.Meter)
	}
	if p := job.Prove; p != nil {
		replace(p.Program, &p.Meter)
	}
	if c := job.Compare; c != nil {
		replace(c.Program, &c.Meter)
	}
}
