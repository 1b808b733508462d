package publisher

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/task"
)

// neighbourBudget is the work for one run of checkNeighbours, apart from starting the program.
const neighbourBudget = testBudget / 10

// checkNeighbours looks for results that depend on the item before, as when a program fills empty cells from above or
// drops repeated lines. Only a few of the possible cuts change such results, so the parts seldom show it. Here a single
// run gives every block of items another neighbour, and must still write the same lines.
func (t *splitTest[T]) checkNeighbours(ctx context.Context, some []T, printed bool) error {
	size := t.blockSize()
	for blocks := len(some) / size; blocks >= 3; blocks /= 4 { // together, they may exceed a task's limits
		items, _ := t.movable(some[:blocks*size])
		ordered, err := t.run(ctx, items)
		if err != nil || ordered.Exit == task.ExitWorkLimit { // another try could take as long
			return err
		} else if !ordered.Lost {
			return t.compareOrders(ctx, items, ordered.files(printed), printed)
		}
	}
	return nil
}

// blockSize returns the most items that neither the job's tasks nor the tested parts ever separate.
func (t *splitTest[T]) blockSize() int {
	size, other := uint64(t.firstSize()), t.whole.perTask
	for other > 0 {
		size, other = other, size%other
	}
	return int(size)
}

func (t *splitTest[T]) compareOrders(ctx context.Context, items []T, ordered join.Outputs, printed bool) error {
	var halves [2][]T
	size := t.blockSize()
	for i, item := range items {
		halves[i/size%2] = append(halves[i/size%2], item)
	}
	shuffled, err := t.run(ctx, slices.Concat(halves[:]...))
	if err != nil || shuffled.Lost { // a program may insist on sorted input
		return err
	}
	d := join.CompareUnordered(ordered, shuffled.files(printed))
	if d == nil {
		return nil
	}
	again, err := t.run(ctx, items)
	if err != nil || join.CompareUnordered(ordered, again.files(printed)) != nil { // the difference is random
		return err
	}
	return t.Fail("split", "the parts of %s would not give the result of the whole, because the result for one %s depends on those before it. "+
		"With %s in another order, %s\nFill gaps and drop repeats before you split the file, or after gathering.",
		t.whole.name, t.whole.unit, terminal.Plural(len(items), t.whole.unit), d.Text)
}
