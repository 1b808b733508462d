package publisher

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// Whatever a program's costs are, a long job spends little of its time on starting, and stays within its limits.
func TestPartsAreWorthStarting(t *testing.T) {
	const seed, second = 85, 1e9
	t.Log("seed", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for _, start := range []float64{0.3 * second, 3 * second, 15 * second} {
		for _, item := range []float64{1e5, 1e6, 1e7, 0.2 * second, 5 * second, 100 * second} {
			var tried, spent float64
			pl := &planner{JobFile: JobFile{Split: SplitFile{Kind: task.SplitRange}, Check: task.Check{Replicate: 1, MaxAttempts: 1}, Name: "job", whole: &whole{}}}
			pl.Limits = task.Limits{Work: 3600 * second, Memory: DefaultMemory, Output: 1 << 20, Wall: 3600_000, Deadline: 7200_000}
			pl.try = func(_ context.Context, p *Plan) (Trial, error) {
				work := min((start+tried*item)*(0.95+rnd.Float64()/10), float64(p.Spec.Limits.Work))
				spent += work
				return Trial{Work: uint64(work), Outputs: task.OutputList{{Size: int64(tried * min(2000, item/4000))}}, Lost: uint64(work) == p.Spec.Limits.Work}, nil
			}
			p := &Plan{Spec: pl.spec()}
			p.Spec.Program, p.Spec.Meter = task.EmptyDigest, task.MeterLinuxAMD64
			items := uint64(4 * 600 * second / item) // ten minutes for each of four volunteers
			size, err := pl.partSize(t.Context(), p, items, items, func(trial *Plan, n uint64) (task.Input, error) {
				tried = float64(n)
				return trial.memoryInput("in", []byte("x")), nil
			})
			tasks := float64(divideUp(items, max(size, 1)))
			share := tasks * start / (tasks*start + float64(items)*item)
			if err != nil || p.Warnings != nil || share > 0.15 || float64(size)*min(2000, item/4000) > float64(p.Spec.Limits.Output)/2 || tasks < 4 || spent > 10*(start+item)+30*second {
				t.Errorf("start %g, item %g: %.0f tasks spend %.2f on starting, after %.0f s of trials (%v, %v)", start, item, tasks, share, spent/second, err, p.Warnings)
			}
		}
	}
}
