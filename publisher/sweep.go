package publisher

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// A sweep goes on in new jobs that name its first, since a released root never changes. They have no reduction: it
// would see only their part of the sweep.

// continuing is the plan with the name and the seeds of the job that a row belongs to.
func (p *Plan) continuing(row *table.Row) *Plan {
	next, old := *p, row.Spec
	next.Blobs = slices.Clone(p.Blobs)
	s := &next.Spec
	s.Name, s.Seed, s.Reuse, s.Continues = old.Name, old.Seed, old.Reuse, cmp.Or(old.Continues, row.Job)
	s.Reduce, s.Only = nil, nil
	s.Part, s.Joins = old.Part, old.Joins
	return &next
}

// InPlaceOf is an old job with the plan's program, and with the script and modules that come with it.
func (p *Plan) InPlaceOf(old *task.JobSpec) *Plan {
	next, build := *p, &p.Spec
	next.Spec = *old
	s := &next.Spec
	replaced := len(build.Args)
	if words, oldWords := launchWords(build), launchWords(old); words+oldWords > 0 { // the old program may have taken more or fewer words
		replaced += oldWords - words
		if s.Prove = clone(old.Prove); s.Prove != nil {
			s.Prove.Skip = uint8(words)
		}
	}
	s.Program, s.Meter, s.Image = build.Program, build.Meter, build.Image
	s.Args = slices.Concat(build.Args, old.Args[min(replaced, len(old.Args)):])
	if p.Environment != nil && old.Image == nil { // the script moves from WebAssembly
		s.Limits.Work, s.Limits.Memory = nativeWork(old.Limits.Wall), max(old.Limits.Memory, build.Limits.Memory)
	}
	setup := old.Setup.OrZero()
	if merged := task.NewSetup(setup.Env, slices.Concat(setup.Dirs, build.Setup.OrZero().Dirs), setup.Archive); merged.Check() == nil {
		s.Setup = merged.WithWorkspace(setup.Workspace)
	}
	s.Inputs = slices.Clone(build.Inputs)
	for _, in := range old.Inputs {
		if !slices.ContainsFunc(build.Inputs, func(b task.Input) bool { return b.Path == in.Path }) {
			s.Inputs = append(s.Inputs, in)
		}
	}
	return &next
}

// Retry plans to compute some rows of one job again, with the parameters and seeds that they had. That takes several
// jobs if thousands of them are scattered. The calls of a packed task that ended early are packed into smaller tasks.
// Tasks without a result keep their size. Any other call gets a task of its own.
func (p *Plan) Retry(rows []table.Row) (plans []*Plan) {
	bySize := map[uint64]*Plan{}
	for _, row := range slices.SortedFunc(slices.Values(rows), func(a, b table.Row) int { return cmp.Compare(a.Point(), b.Point()) }) {
		size := uint64(1)
		if row.Lost {
			size = smallerTasks(row.Spec.PerTask())
		} else if row.State == table.Waiting {
			size = row.Spec.PerTask()
		}
		next, point := bySize[size], row.Point()/size
		if next != nil && next.Spec.Point(next.Spec.Only.Count()-1) == point {
			continue
		}
		if next == nil || len(next.Spec.Only) == task.MaxRuns {
			next = p.continuing(&row)
			next.Spec.Split = row.Spec.Split.Repacked(size)
			bySize[size], plans = next, append(plans, next)
		}
		next.Spec.Only.Add(point)
	}
	return plans
}

// Extension is what a split adds to a sweep.
type Extension struct {
	Plans []*Plan         // one job for the new points, or none
	Known map[uint64]bool // the Index of each row that the split asks for again
	Notes []string        // about numbers that took the sweep's spelling
}

// Extension plans to compute the points of a split that the rows of a sweep lack. The new job's table begins with the
// old points, of which it computes none, so that no index and no seed occurs twice.
//
// A number that the sweep already has takes the sweep's spelling, unless the plan's job file quotes it.
func (p *Plan) Extension(rows []table.Row, more task.Split, blobs table.Blobs) (x Extension, _ error) {
	next, names := p.continuing(&rows[0]), rows[0].Spec.Parameters()
	if len(names) == 0 || next.Spec.Part > 0 || p.Spec.Part > 0 {
		return x, errors.New("a job that is split by lines or files has no parameters to extend; submit the new ones as a separate job")
	}
	if rows[0].Spec.Split.Kind == task.SplitRange && more.Kind == task.SplitGrid {
		return x, errors.New("the job is split by a range; raise split.range.to in its job file, and pass that file instead")
	}
	given, err := rowsOf(more, rows[0].Spec, blobs)
	if err != nil {
		return x, err
	}
	x.Known, x.Notes = map[uint64]bool{}, p.respell(rows, given)
	points, err := cross(rows, given)
	if err != nil {
		return x, err
	}
	all, have := params.NewTable(names), map[string][]uint64{}
	all.MarkInputs(p.Spec.Split.InputColumns())
	packing := slices.MaxFunc(rows, func(a, b table.Row) int { return cmp.Compare(a.Spec.PerTask(), b.Spec.PerTask()) }).Spec
	if p.Spec.Continues.IsZero() || !slices.Equal(p.Spec.Args, packing.Args) { // only a retry has smaller tasks than it could
		packing = &p.Spec
	}
	size := packing.PerTask()
	if packing.Packed() {
		all.PerTask, all.PerPage = packing.Split.Table.PerTask, packing.Split.Table.PerPage
	}
	unused := divideUp(max(firstUnusedPoint(rows), uint64(len(rows))), size) * size
	for k, point := range slices.Concat(pointsOf(rows), points) {
		values, err := cellsOf(point, &all, k >= len(rows))
		if err != nil {
			return x, err
		}
		switch key := point.Key(); {
		case k < len(rows):
			have[key] = append(have[key], rows[k].Index)
		case len(have[key]) > 0: // a table may repeat a row, to run it with another seed
			x.Known[have[key][0]], have[key] = true, have[key][1:]
			continue
		default:
			for all.Rows < unused { // fill the places of forgotten jobs, and the last old task, with rows that are not computed
				all.Add(values)
			}
			if all.Rows%size == 0 {
				next.Spec.Only.Add(all.Rows / size)
			}
		}
		all.Add(values)
	}
	if all.Rows > table.MaxRows {
		return x, errLargeSweep
	}
	if len(next.Spec.Only) > 0 {
		if err := all.SealFiles(); err != nil {
			return x, err
		}
		next.Spec.Split = task.Split{Kind: task.SplitTable, Table: &all.Table}
		next.addPages("of the sweep", &all)
		x.Plans = []*Plan{next}
	}
	return x, nil
}

// respell writes the numbers of the given rows as the sweep's rows do, and returns a note if that changed any.
func (p *Plan) respell(rows, given []table.Row) (notes []string) {
	spelling, first := map[parameter]string{}, map[parameter]string{}
	for _, point := range pointsOf(rows) {
		for _, f := range point {
			number := parameter{f.Name, table.Canonical(f.Text)}
			spelling[parameter{f.Name, f.Text}], first[number] = f.Text, cmp.Or(first[number], f.Text)
		}
	}
	var merged []string
	for _, point := range pointsOf(given) {
		for i, f := range point {
			typed := parameter{f.Name, f.Text}
			if spelling[typed] == "" && !p.quoted[typed] {
				if spelling[typed] = first[parameter{f.Name, table.Canonical(f.Text)}]; spelling[typed] != "" {
					merged = append(merged, f.Name+"="+f.Text+" as "+spelling[typed])
				}
			}
			point[i].Text = cmp.Or(spelling[typed], f.Text)
		}
	}
	if merged == nil {
		return nil
	}
	return []string{params.MergeNote(merged)}
}

// parameter is one value of a sweep's parameter.
type parameter struct{ name, value string }

var errLargeSweep = fmt.Errorf("a sweep is limited to %s tasks; submit the additional tasks as a separate job", quantity.Grouped(table.MaxRows))

// firstUnusedPoint returns the position in a split from which on no row has taken its seed.
func firstUnusedPoint(rows []table.Row) (point uint64) {
	for i := range rows {
		point = max(point, rows[i].Point()+1)
	}
	return min(point, table.MaxRows)
}

func pointsOf(rows []table.Row) []table.Fields {
	points := make([]table.Fields, len(rows))
	for i := range rows {
		points[i] = rows[i].Parameters
	}
	return points
}

// rowsOf lists the points of a split, after checking it with the settings of an earlier job.
func rowsOf(more task.Split, old *task.JobSpec, blobs table.Blobs) ([]table.Row, error) {
	split := &task.JobSpec{Program: task.EmptyDigest, Split: more, Check: old.Check, Limits: old.Limits}
	if err := split.Validate(); err != nil {
		return nil, err
	}
	if split.Count(0) > table.MaxRows {
		return nil, errLargeSweep
	}
	return table.Rows(task.JobID{}, split, blobs)
}

// cross combines each given point with all that a sweep has had of the parameters that those points lack.
func cross(rows, given []table.Row) (points []table.Fields, err error) {
	names, seen := given[0].Spec.Parameters(), map[string]bool{}
	for _, r := range rows {
		others := slices.DeleteFunc(slices.Clone(r.Parameters), func(f table.Field) bool { return slices.Contains(names, f.Name) })
		key := others.Key()
		if seen[key] {
			continue
		}
		if seen[key] = true; len(points)+len(given) > table.MaxRows {
			return nil, errLargeSweep
		}
		for k := range given {
			points = append(points, slices.Concat(others, given[k].Parameters))
		}
	}
	return points, nil
}
