package jobs

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/task"
)

// recomputeFlags make sheaf verify recompute a sample.
type recomputeFlags struct {
	Sample *uint64  `help:"Also recompute this many random tasks on this machine, and any reduction, to check that the results are right." placeholder:"N"`
	Bound  *float64 `help:"Like --sample, with as many tasks as it takes to show that at most this fraction of the results is wrong, such as 0.01." placeholder:"RATE"`
	From   string   `help:"The job file, script or file of requests, if neither the directory nor the cluster has the programs and inputs." placeholder:"FILE"`
	Model  []string `help:"With --from: the model, as it was given to sheaf job submit. Can be repeated." sep:"none" placeholder:"NAME[@REVISION]"`

	AllowNative bool `help:"Agree to run the job's program even if it is native. Do so only if you would install its author's software yourself."`
	GPU         bool `name:"gpu" help:"Insist on a GPU for the tasks of models, even an emulated one."`
	cli.ServerFlags
}

func (f *recomputeFlags) check() error {
	if f.Bound != nil && !(*f.Bound*task.BoundScale >= 1 && *f.Bound < 1) {
		return terminal.Usagef("--bound %v: expected a fraction from 1e-9 to below 1, such as 0.01; to recompute every task, give their number with --sample", *f.Bound)
	}
	if f.Sample != nil && *f.Sample == 0 {
		return terminal.Usagef("--sample 0 would recompute nothing; give a number of tasks, such as 300")
	}
	if f.From != "" && !f.wanted() {
		return terminal.Usagef("--from supplies the files for a sample; add --sample N or --bound RATE")
	}
	if f.GPU && !f.wanted() {
		return terminal.Usagef("--gpu recomputes a sample; add --sample N or --bound RATE")
	}
	if f.From == "" && len(f.Model) > 0 {
		return terminal.Usagef("--model belongs to the job that --from names; add --from FILE")
	}
	return nil
}

// agreeToNative asks before a native program runs. It cannot exempt the user's own jobs, because anyone can put the user's
// key into a manifest.
func (f *recomputeFlags) agreeToNative(a *app) error {
	const risk = "this job has a native program, whose sandbox is weaker than WebAssembly's. Run it only if you would install its author's software yourself"
	refusal := terminal.Usagef("nothing was recomputed: %s; to agree, add --allow-native", risk)
	if !a.CanAsk() {
		return refusal
	}
	return a.Ask("Careful: "+risk+".\nRun it?", refusal)
}

func (f *recomputeFlags) wanted() bool { return f.Sample != nil || f.Bound != nil }

// recompute samples the results in a directory, which came from a cluster unless its ID is zero.
func (f *recomputeFlags) recompute(a *app, cluster task.ClusterID, dir string, verified *publisher.Report) (referee.Report, error) {
	if verified.Native && !f.AllowNative {
		if err := f.agreeToNative(a); err != nil {
			return referee.Report{}, err
		}
	}
	a.Say("Recomputing a random sample on this machine.")
	sample, bound := *cmp.Or(f.Sample, new(uint64)), *cmp.Or(f.Bound, new(float64))
	config := referee.Config{Sample: sample, Bound: uint32(bound*task.BoundScale + 0.5), Say: a.Warn, FindCard: true}
	if f.GPU {
		card, err := local.OpenCard(a.Context, a.Warn)
		if err != nil {
			return referee.Report{}, fmt.Errorf("--gpu: %w", err)
		}
		defer card.Close()
		config.Card = card
	}
	r := referee.New(f.cluster(a, cluster), config)
	if f.From != "" {
		file, err := (&tables.JobFlags{File: f.From, Model: f.Model}).Load(a, f.Python(a))
		if err != nil {
			return referee.Report{}, err
		}
		plan, err := f.PlanHere(a, file, func(string) (task.JobID, error) { return task.JobID{1}, nil }) // only its files matter
		if err != nil {
			return referee.Report{}, err
		}
		r.Offer(plan.Blobs)
		r.Offer(plan.EarlierPrograms())
	}
	report, err := r.CheckFolder(a.Context, dir, verified.Statement)
	if publisher.CodeOf(err) == publisher.CodeCheckFailed {
		err = terminal.WithExit(err, terminal.ExitInvalid)
	}
	return report, err
}

// cluster connects to the cluster that a directory came from. It returns nil if that fails, since the files may be here.
func (f *recomputeFlags) cluster(a *app, id task.ClusterID) *account.Account {
	if len(f.Server) == 0 {
		f.Server, f.Timeout = account.KnownServers(id), min(f.Timeout, 10*time.Second)
	}
	if len(f.Server) == 0 || id.IsZero() {
		return nil
	}
	s, err := f.Reader(a)
	if err != nil {
		a.Warn("going on without the cluster: %v", err)
		return nil
	}
	return s.Account
}
