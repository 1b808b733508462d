package publisher

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// How the size of the parts is chosen, for split: PATH.
const (
	wantedTasks  = 32        // enough for several machines, where tasks can be that short
	leastStarts  = 8         // a task's items cost at least this many times its start, so that 11 % is lost
	mostStarts   = 19        // and at most this many, so that 5 % is
	longEnough   = 30e9      // or this much work, if that is more
	partMargin   = 4         // a task is expected to use at most this fraction of its limits
	mostOutput   = 128 << 20 // how far the default limit on output is raised
	maxTried     = 1 << 18   // items in a trial
	secondTrial  = 30e9      // the work that it may take if the first was spent on its item alone
	cheapTrial   = 4e9       // the work that a larger trial may take, only to measure memory more exactly
	workPerMilli = 1e6       // of wall-clock time
	timingNoise  = 1. / 8    // the share by which two measurements of the same CPU time may differ
)

// sampler adds n items to a trial, and returns the input that has them.
type sampler func(trial *Plan, n uint64) (task.Input, error)

// cost is what trials have shown about a program.
type cost struct {
	start, item   float64 // the work of starting a task, and of each item
	output, files float64 // the bytes and the files that each item writes
	room          float64 // how many items fit into a task's memory, or are known to stay within its limits
	batch, enough float64 // for a model: the fewest items that a task should get, and the work that replaces longEnough
}

// partSize returns how many items each task gets. fit is how many have room in one.
func (pl *planner) partSize(ctx context.Context, p *Plan, items, fit uint64, sample sampler) (uint64, error) {
	if pl.whole.perTask > 0 || items <= 1 {
		return max(1, pl.whole.perTask), nil
	}
	limits, least := &p.Spec.Limits, p.Spec.Limits.Output
	if pl.limitIsDefault("limits", "output") && pl.ChosenLimits.Output == 0 {
		limits.Output = max(least, mostOutput)
	}
	c, err := pl.measure(ctx, p, items, min(items, maxTried, max(2, fit)), sample)
	if err != nil {
		return 0, err
	}
	size := max(1, min(c.size(items, *limits), fit), divideUp(items, task.MaxTableFiles))
	limits.Output = min(limits.Output, max(least, 1<<bits.Len64(uint64(partMargin*float64(size)*c.output))))
	if c.item == 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("this machine cannot try the program on %s, so the size of tasks is a guess; consider setting chunksize", pl.whole.name))
	} else {
		share := c.start / (c.start + float64(size)*c.item)
		pl.job().Say("%s is split into %s of up to %s; about %.0f %% of their time goes into starting", pl.whole.name,
			terminal.Plural(divideUp(items, size), "task"), terminal.Plural(size, pl.whole.unit), 100*share)
	}
	return size, nil
}

// size returns how many items each task should get, so that all tasks are about equal.
func (c cost) size(items uint64, limits task.Limits) uint64 {
	if c.item == 0 {
		return divideUp(items, wantedTasks)
	}
	size := min(max(float64(items)/wantedTasks, leastStarts*c.start/c.item, c.batch), max(mostStarts*c.start, longEnough, c.enough)/c.item)
	work := min(float64(limits.Work), float64(limits.Wall)*workPerMilli)
	most := min((work-c.start)/c.item, float64(limits.Output)/c.output, task.MaxOutputFiles/c.files) / partMargin
	most = min(most, c.room)
	tasks := max(uint64(float64(items)/max(1, size)), divideUp(items, uint64(max(1, most))))
	return divideUp(items, tasks)
}

// measure tries a task with one item, and then larger ones, until their difference shows what an item costs. The cost is
// zero if the first trial cannot run. WebAssembly's work is counted in instructions, so all machines arrive at the same cost.
func (pl *planner) measure(ctx context.Context, p *Plan, items, most uint64, sample sampler) (cost, error) {
	if pl.needs != nil { // a trial could take an hour
		return pl.modelCost(), nil
	}
	pl.tell("Measuring the program on samples of " + pl.whole.name)
	one, err := pl.trySample(ctx, p, sample, 1)
	if err != nil || one.Lost {
		return cost{}, cmp.Or(err, pl.failure(ctx, p, one, 1))
	}
	first, noise := float64(one.Work+1), 0.
	if task.PlatformOf(p.Spec.Meter).Native() {
		noise = first * timingNoise
	}
	c := cost{start: first / 2, item: first / 2, output: float64(one.Outputs.Size())} // in case the next trial fails
	for passed, n := uint64(1), min(most, 16, max(2, uint64(secondTrial/first))); n > passed; {
		many, err := pl.trySample(ctx, p, sample, n)
		if err == nil && LimitAdvice(&p.Spec, 0, many.Exit, many.Diagnostic) == "" {
			err = pl.failure(ctx, p, many, n)
		}
		if err != nil || many.Lost {
			c.room = float64(passed)
			return c, err
		}
		extra, more := float64(many.Work)-first, float64(n-1)
		c.item, c.output = max(extra, noise, 1)/more, float64(many.Outputs.Size())/float64(n)
		c.start = max(0, first-c.item) + sandboxStart
		c.files = float64(max(0, len(many.Outputs)-len(one.Outputs))) / more
		c.room = math.Inf(1)
		passed = n
		if pl.models.Engine == "" { // its memory does not depend on the number of requests
			free, each := float64(p.Spec.Limits.Memory)-float64(one.Memory), (float64(many.Memory)-float64(one.Memory))/more
			c.room = max(float64(n), free/max(1, each)/2)
			n = c.nextTrial(n, min(most, c.size(items, p.Spec.Limits)))
		}
		if extra < 3*noise {
			n = min(most, max(2*passed, uint64(first/c.item)))
		}
	}
	return c, nil
}

// nextTrial returns how many items to try after n, which is n if that was enough. A few items say little about the memory
// of a much larger task, so it is measured again if that is cheap, or if memory keeps the tasks small.
func (c cost) nextTrial(n, size uint64) uint64 {
	next := min(size, 16*n)
	if next > 2*n && (float64(next)*c.item < cheapTrial || 2*float64(size) > c.room) {
		return next
	}
	return n
}

func (pl *planner) tell(step string) {
	if tell := pl.Environments.Progress; tell != nil {
		tell(step, 0, 0)
	}
}

// failure returns the error for a trial with n items, or nil unless the program failed in it.
func (pl *planner) failure(ctx context.Context, p *Plan, t Trial, n uint64) error {
	if t.Exit == 0 {
		return nil
	}
	advice := cmp.Or(
		LimitAdvice(&p.Spec, 0, t.Exit, t.Diagnostic),
		strings.Join(pl.FailureAdvice(ctx, &p.Spec, 0, t.Diagnostic), "\n"),
		"If it works on the whole input, check how that is divided:"+pl.remedies(),
	)
	text := strings.TrimSpace(strings.TrimSpace(t.Diagnostic) + "\n" + advice)
	return pl.Fail("split", "the program failed on %s of %s (%s):\n%s", terminal.Plural(n, pl.whole.unit), pl.whole.name, t.Exit, text)
}

// trySample runs a task with n items.
func (pl *planner) trySample(ctx context.Context, p *Plan, sample sampler, n uint64) (Trial, error) {
	trial := *p
	trial.Blobs = slices.Clip(p.Blobs)
	in, err := sample(&trial, n)
	spec := &trial.Spec
	spec.Inputs, spec.Split = append(slices.Clip(spec.Inputs), in), task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}
	incomplete := pl.readsResults() || pl.InheritsInputs
	if err != nil || pl.try == nil || incomplete || spec.Validate() != nil { // the job's own validation reports a bad specification
		return Trial{Lost: true}, err
	}
	return pl.try(ctx, &trial)
}
