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
		return v.Meter, a.checkLarge(ctx)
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

func (a *Account) checkLarge(ctx context.Context) error {
	cluster, err := a.View(ctx)
	if err != nil || cluster.NewestMeter >= wasm.FolderLargeMeter {
		return err
	}
	return errors.New("the cluster does not support programs over 32 MiB yet, such as Python with pandas; ask its operator to upgrade it, or use sheaf job run")
}

// checkKnown refuses a job that the cluster is too old for, before its files are uploaded.
func (a *Account) checkKnown(ctx context.Context, plan *publisher.Plan) error {
	if plan.Spec.Stdin == "" && plan.Spec.Image == nil && plan.Keep == 0 {
		return nil
	}
	if cluster, err := a.View(ctx); err != nil || cluster.NewestMeter >= wasm.FolderMeter {
		return err
	}
	return errors.New("the cluster does not support the stdin, image and keep settings yet; ask its operator to upgrade it, or use sheaf job run")
}

// checkSites refuses jobs that ask for trusted sites if the cluster is too old for them.
func (a *Account) checkSites(ctx context.Context, jobs ...*task.JobSpec) error {
	if !slices.ContainsFunc(jobs, func(job *task.JobSpec) bool { return job.Check.TrustedSites }) {
		return nil
	}
	cluster, err := a.View(ctx)
	if err != nil || cluster.Sites {
		return err
	}
	return errors.New("the cluster does not support trusted sites yet; ask its operator to upgrade it, or submit without --trusted-sites and check.trusted_sites")
}

// fitSetup handles a cluster that is too old for the jobs' task.Setup. Unless the jobs need it, they are submitted without
// it, as an older Sheaf would have submitted them.
func (a *Account) fitSetup(ctx context.Context, needed bool, say sayFunc, jobs ...*task.JobSpec) error {
	if !slices.ContainsFunc(jobs, func(job *task.JobSpec) bool { return job.Setup != nil }) {
		return nil
	}
	cluster, err := a.View(ctx)
	switch {
	case err != nil || cluster.Setup:
		return err
	case needed:
		return fmt.Errorf("the cluster does not support env, mkdir or more than %d input files yet; ask its operator to upgrade it, or use sheaf job run", task.MaxInputs)
	}
	say("This cluster cannot prepare output directories yet, so the script must create them itself.")
	for _, job := range jobs {
		job.Setup = nil
	}
	return nil
}

// fitImages handles a cluster that is too old for version 2 of images. It updates a plan in place, or refuses it.
func (a *Account) fitImages(ctx context.Context, blobs *[]publisher.Blob, versions []publisher.Version, say sayFunc, jobs ...*task.JobSpec) error {
	for i := range versions {
		if !task.IsImage2(versions[i].Meter) {
			continue
		}
		if cluster, err := a.View(ctx); err != nil || cluster.Image2 {
			return err
		}
		manifest, warning, err := versions[i].FitOldCluster(jobs)
		if err != nil {
			return err
		}
		say("%s", warning)
		*blobs = append(*blobs, manifest)
	}
	return nil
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
