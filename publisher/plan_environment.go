package publisher

import (
	"context"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// environmentApp names all environments of a project.
const environmentApp = "environment"

// chooseSoftware fetches the job's models, builds its environment if it needs one, selects the runtime for the scripts that
// run in WebAssembly, and adapts the default limits to both.
func (pl *planner) chooseSoftware(ctx context.Context) (err error) {
	if pl.models, err = scriptsOf(pl.job()).FetchModels(ctx); err != nil {
		return err
	}
	pl.Inputs = slices.Concat(pl.Inputs, pl.models.Inputs)
	if pl.models.Env != nil {
		pl.Env = MergeEnv(pl.models.Env, pl.Env)
	}
	if pl.models.Engine != "" {
		pl.stockEngine = pl.Runtime == ""
		pl.Program, pl.Runtime = pl.models.Engine, ""
		pl.allowForLibraries(&pl.Limits, "limits", pl.ChosenLimits)
	}
	pl.environment, err = scriptsOf(pl.job()).BuildEnvironment(ctx, pl.tryWebAssembly)
	if err != nil {
		return err
	}
	if pl.environment != nil {
		if pl.lines["app"] == 0 {
			pl.App = environmentApp
		}
		pl.useNativeLimits()
	}
	return pl.chooseStack(ctx)
}

// useNativeLimits replaces the defaults for WebAssembly.
func (pl *planner) useNativeLimits() {
	adjust := func(l *task.Limits, key, program string, fixed task.Limits) {
		pl.allowForLibraries(l, key, fixed)
		if pl.limitIsDefault(key, "work") && fixed.Work == 0 && (l.Work == DefaultWork(program) || l.Work == DefaultWork(pl.Program)) {
			l.Work = nativeWork(l.Wall)
		}
	}
	adjust(&pl.Limits, "limits", pl.Program, pl.ChosenLimits)
	if pl.reducesInImage() {
		adjust(&pl.Reduce.Limits, "reduce.limits", pl.Reduce.Program, task.Limits{})
	}
}

func (pl *planner) limitIsDefault(key, name string) bool {
	return pl.lines["limits."+name]+pl.lines[key+"."+name] == 0
}

// allowForLibraries raises the memory limit, unless the user chose it.
func (pl *planner) allowForLibraries(l *task.Limits, key string, fixed task.Limits) {
	if pl.limitIsDefault(key, "memory") && fixed.Memory == 0 && l.Memory == DefaultMemory {
		l.Memory = imageMemory
	}
}

// nativeWork returns the work limit for a given time. Native work is CPU time in nanoseconds.
func nativeWork(wall task.Millis) uint64 {
	return min(uint64(time.Duration(wall)*time.Millisecond), task.MaxWork)
}

func (pl *planner) reducesInImage() bool {
	return pl.Reduce != nil && (len(pl.Reduce.Command) > 0 || pl.environment != nil && software.Interpreter(pl.Reduce.Program) != "")
}

// PlanEnvironment is like Plan for a job that needs an environment, and returns nil for any other job.
func (f *JobFile) PlanEnvironment(ctx context.Context) (*Plan, error) {
	pl := f.planner(software.Memo{}, PlanOptions{})
	if err := pl.chooseSoftware(ctx); err != nil {
		return nil, err
	}
	if pl.environment != nil {
		return pl.assemble(ctx)
	}
	for _, doubt := range pl.doubts[len(f.doubts):] {
		pl.job().Say("%s", doubt.Text)
	}
	return nil, nil
}

// planEnvironment makes the environment the job's program, and adds the lock and the scripts as inputs.
func (pl *planner) planEnvironment(ctx context.Context, p *Plan) error {
	e, job := pl.environment, pl.job()
	manifest := p.addImage(&e.Image, "the environment", "")
	e.Warnings = nil // other steps need not repeat them
	p.Spec.Inputs = append(p.Spec.Inputs, p.memoryInput(task.LockInput, e.Lock))
	p.Environment = e
	err := pl.attach(ctx, p, job.Main, nil, &p.Spec.Args, &p.Spec.Inputs)
	if to := p.Spec.Reduce; err == nil && pl.reducesInImage() {
		err = pl.attach(ctx, p, job.Reduce, nil, &to.Args, &to.Inputs)
	}
	pl.addVersion(p, pl.App, manifest, e.Meter)
	return err
}
