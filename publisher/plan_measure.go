package publisher

import (
	"context"
	"fmt"
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// How the size of the parts is chosen, for split: PATH.
const (
	wantedTasks = 32        // enough for several machines, where tasks can be that short
	leastStarts = 8         // a task's items cost at least this many times its start, so that 11 % is lost
	mostStarts  = 19        // and at most this many, so that 5 % is
	longEnough  = 30e9      // or this much work, if that is more
	partMargin  = 4         // a task is expected to use at most this fraction of its limits
	mostOutput  = 128 << 20 // how far the default limit on output is raised
	maxTried    = 1 << 18   // items in a trial
	secondTrial = 30e9      // the work that it may take if the first was spent on its item alone
	timingNoise = 1. / 8    // the share by which two measurements of the same CPU time may differ
)

// sampler adds n items to a trial, and returns the input that has them.
type sampler func(trial *Plan, n uint64) (task.Input, error)

// cost is the work of starting a task, and the work and the output of each item.
type cost struct{ start, item, output float64 }

// partSize returns how many items each task gets. fit is how many have room in one.
func (pl *planner) partSize(ctx context.Context, p *Plan, items, fit uint64, sample sampler) (uint64, error) {
	if pl.whole.perTask > 0 || items <= 1 {
		return max(1, pl.whole.perTask), nil
	}
	limits, least := &p.Spec.Limits, p.Spec.Limits.Output
	if pl.limitIsDefault("limits", "output") && pl.ChosenLimits.Output == 0 {
		limits.Output = max(least, mostOutput)
	}
	c, err := pl.measure(ctx, p, min(items, maxTried, max(2, fit)), sample)
	if err != nil {
		return 0, err
	}
	size := max(1, min(c.size(items, *limits), fit), divideUp(items, task.MaxTableFiles))
	limits.Output = min(limits.Output, max(least, 1<<bits.Len64(uint64(partMargin*float64(size)*c.output))))
	if c.item == 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the program failed on a single item of %s, or cannot run on this machine, so the size of tasks is a guess; if the tasks succeed, consider setting chunksize", pl.whole.name))
	} else {
		share := c.start / (c.start + float64(size)*c.item)
		unit := "file"
		if pl.whole.files == nil {
			unit = "line"
		}
		pl.job().Say("%s is split into %s of up to %s; about %.0f %% of their time goes into starting", pl.whole.name,
			terminal.Plural(divideUp(items, size), "task"), terminal.Plural(size, unit), 100*share)
	}
	return size, nil
}

// size returns how many items each task should get, so that all tasks are about equal.
func (c cost) size(items uint64, limits task.Limits) uint64 {
	if c.item == 0 {
		return divideUp(items, wantedTasks)
	}
	size := min(max(float64(items)/wantedTasks, leastStarts*c.start/c.item), max(mostStarts*c.start, longEnough)/c.item)
	most := min((float64(limits.Work)-c.start)/c.item, float64(limits.Output)/c.output) / partMargin
	tasks := max(uint64(float64(items)/max(1, size)), divideUp(items, uint64(max(1, most))))
	return divideUp(items, tasks)
}

// measure tries a task with one item, and then larger ones, until their difference shows what an item costs. The cost is
// zero if the first trial fails. WebAssembly's work is counted in instructions, so all machines arrive at the same cost.
func (pl *planner) measure(ctx context.Context, p *Plan, most uint64, sample sampler) (cost, error) {
	if tell := pl.Environments.Progress; tell != nil {
		tell("Measuring the program on samples of "+pl.whole.name, 0, 0)
	}
	one, err := pl.trySample(ctx, p, sample, 1)
	if err != nil || one.Lost {
		return cost{}, err
	}
	first, noise := float64(one.Work+1), 0.
	if task.PlatformOf(p.Spec.Meter).Native() {
		noise = first * timingNoise
	}
	c := cost{start: first / 2, item: first / 2, output: float64(one.Outputs.Size())} // in case the next trial fails
	for n := min(most, 16, max(2, uint64(secondTrial/first))); ; n = min(most, max(2*n, uint64(first/c.item))) {
		many, err := pl.trySample(ctx, p, sample, n)
		if err != nil || many.Lost {
			return c, err
		}
		extra := float64(many.Work) - first
		c.item, c.output = max(extra, noise, 1)/float64(n-1), float64(many.Outputs.Size())/float64(n)
		if c.start = max(0, first-c.item) + sandboxStart; extra >= 3*noise || n == most {
			return c, nil
		}
	}
}

// trySample runs a task with n items.
func (pl *planner) trySample(ctx context.Context, p *Plan, sample sampler, n uint64) (Trial, error) {
	trial := *p
	trial.Blobs = slices.Clip(p.Blobs)
	in, err := sample(&trial, n)
	spec := &trial.Spec
	spec.Inputs, spec.Split = append(slices.Clip(spec.Inputs), in), task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}
	if err != nil || pl.try == nil || spec.Validate() != nil { // the job's own validation reports a bad specification
		return Trial{Lost: true}, err
	}
	return pl.try(ctx, &trial)
}
