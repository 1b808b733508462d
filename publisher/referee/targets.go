package referee

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// A random sample is likely to miss a single lie. Targeted checks look where one is most likely, or would matter most:
// at tasks that a vote decided, at results that other jobs have read, and at the extremes of the table.

// Limits of the search for extremes.
const (
	maxPrinted      = 1 << 20 // bytes of a task's standard output, beside protocol.MaxInlineOutput for each of its calls
	maxColumns      = 1000
	outputsAtOnce   = 8
	maxVotedTargets = 1 << 16
)

// choose returns the first candidates that the allowance has room for. A whole task may exceed what is left of it.
func (s *sampler) choose(candidates, drawn []place, allowance uint64) (targets []place) {
	taken := map[place]bool{}
	for _, p := range drawn {
		taken[p] = true
	}
	for _, p := range candidates {
		size := s.units.size(p)
		if size == 0 || s.unanswered(p) || taken[p] || taken[place{p.task, whole}] || allowance == 0 && !s.known(p) {
			continue
		}
		taken[p], targets = true, append(targets, p)
		allowance -= min(size, allowance)
	}
	return targets
}

// column accumulates the numbers in one column of a table.
type column struct {
	n, mean, squares float64 // of the finite ones, by Welford's method
	least, most      extreme
}

type extreme struct {
	value float64
	place
}

func (c *column) add(x float64, at place) {
	next := extreme{x, at}
	if c.least.compare(next) > 0 {
		c.least = next
	}
	if c.most.compare(next) < 0 {
		c.most = next
	}
	if !math.IsInf(x, 0) {
		before := c.mean
		c.n++
		c.mean += (x - before) / c.n
		c.squares += (x - before) * (x - c.mean)
	}
}

// compare breaks ties by place, since the rows arrive in any order.
func (e extreme) compare(other extreme) int {
	return cmp.Or(cmp.Compare(e.value, other.value), cmp.Compare(e.task, other.task), cmp.Compare(e.part, other.part))
}

// deviation returns by how many standard deviations a value stands out.
func (c *column) deviation(x float64) float64 {
	if math.IsInf(x, 0) || math.IsInf(c.squares, 0) || math.IsNaN(c.squares) {
		return math.Inf(1)
	}
	return math.Abs(x-c.mean) / math.Sqrt(c.squares/c.n)
}

// extremes returns the rows with the smallest and the largest number of each column, the most outlying first.
func (s *sampler) extremes(ctx context.Context) (places []place, _ error) {
	floor, _ := s.size(s.nextRound())
	if s.level > 0 || s.pooled || s.units.name == unitRequest || s.units.count > table.MaxRows || floor == s.units.count {
		return nil, nil
	}
	columns, err := s.columns(ctx)
	if protocol.HasCode(err, protocol.CodeDamaged) { // whoever reads the lost outputs hears of that
		err = nil
	}
	var all []extreme
	for _, c := range columns {
		if c.least.value < c.most.value {
			all = append(all, extreme{c.deviation(c.least.value), c.least.place}, extreme{c.deviation(c.most.value), c.most.place})
		}
	}
	slices.SortFunc(all, extreme.compare)
	for _, e := range slices.Backward(all) {
		places = append(places, e.place)
	}
	if s.repeated { // the least allowance is for a chain, not for each of its rounds
		places = places[:min(len(places), int(floor+1)/2)]
	}
	return places, err
}

// columns reads what all tasks have printed.
func (s *sampler) columns(ctx context.Context) (map[string]*column, error) {
	var mu sync.Mutex
	columns := map[string]*column{}
	add := func(fields table.Fields, at place) {
		mu.Lock()
		defer mu.Unlock()
		for _, f := range fields {
			x, isNumber := table.Number(f.Text)
			if !isNumber || math.IsNaN(x) || columns[f.Name] == nil && len(columns) == maxColumns {
				continue
			}
			if columns[f.Name] == nil {
				columns[f.Name] = &column{least: extreme{x, at}, most: extreme{x, at}}
			}
			columns[f.Name].add(x, at)
		}
	}
	g, reading := errgroup.WithContext(ctx)
	g.SetLimit(outputsAtOnce)
	err := s.results(reading, 0, true, func(i uint64, r result) {
		parts := s.partsOf(i)
		tooLong := func(f task.OutputFile) bool {
			return f.Name == task.OutputStdout && f.Size > maxPrinted+int64(len(parts))*protocol.MaxInlineOutput
		}
		if len(parts) == 0 || slices.ContainsFunc(r.Files, tooLong) {
			return
		}
		g.Go(func() error {
			rows := s.rowsAt(parts)
			err := r.readRows(reading, s.reader, rows)
			for k, row := range rows {
				for _, fields := range append(row.Lines, row.Values) {
					if row.State != table.Failed {
						add(fields, parts[k])
					}
				}
			}
			return err
		})
	})
	return columns, cmp.Or(g.Wait(), err)
}
