package table

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Blobs reads the index of a split, or one of its pages.
type Blobs func(task.Digest) ([]byte, error)

// Page is the one that spec.Task and spec.Values need for task i; nil where the split has no index.
func (read Blobs) Page(spec *task.JobSpec, i uint64) ([]byte, error) {
	if !spec.HasIndex(0) {
		return nil, nil
	}
	index, err := read(spec.Split.Index())
	if err != nil {
		return nil, err
	}
	digest, err := task.PageDigest(index, spec.PageOf(0, i))
	if err != nil {
		return nil, err
	}
	return read(digest)
}

// Rows are the tasks of a job, or the calls of a packed job, with their parameters, all waiting.
func Rows(job task.JobID, spec *task.JobSpec, blobs Blobs) (rows []Row, err error) {
	n, names := spec.Rows(), spec.Parameters()
	if n > MaxRows {
		return nil, fmt.Errorf("job %s has %d tasks, but a table is limited to %d; use sheaf job fetch to download the outputs", job, n, MaxRows)
	}
	rows = make([]Row, 0, n)
	var page []byte
	for i := range spec.Count(0) {
		if len(names) == 0 { // the index of lines is not kept for long after its job
			rows = append(rows, Row{Index: i, Job: job, Task: i, Spec: spec})
			continue
		}
		if i == 0 || spec.PageOf(0, i) != spec.PageOf(0, i-1) {
			if page, err = blobs.Page(spec, i); err != nil {
				return nil, fmt.Errorf("parameters of job %s: %w", job, err)
			}
		}
		calls, err := spec.Calls(i, page)
		if err != nil {
			return nil, fmt.Errorf("parameters of job %s: %w", job, err)
		}
		for k, values := range calls {
			rows = append(rows, Row{Index: uint64(len(rows)), Job: job, Task: i, Call: uint32(k), Spec: spec, Parameters: Parameters(spec, values)})
		}
	}
	return rows, nil
}

// Sweep is a job and those that continue it, as one table with a row for each point. The zero Sweep is empty.
type Sweep struct {
	jobs   [][]Row
	points [][]*Row // the tasks that compute each, the oldest first
}

// Add takes the Rows of the next job, and sets their Index. They stay the caller's, who reads results into them.
//
// A task belongs to the earlier point that has its place in an equal split, or else the same parameters.
// Tasks of one job never share a point: a table may repeat a line, to run it with other seeds.
func (s *Sweep) Add(rows []Row) {
	places, free := s.match(&rows[0].Spec.Split)
	for i := range rows {
		r := &rows[i]
		index, known := places[r.Point()]
		if !known && len(free) > 0 {
			key := r.Parameters.Key()
			if same := free[key]; len(same) > 0 {
				index, known, free[key] = same[0], true, same[1:]
			}
		}
		if !known {
			index, s.points = uint64(len(s.points)), append(s.points, nil)
		}
		r.Index, s.points[index] = index, append(s.points[index], r)
	}
	s.jobs = append(s.jobs, rows)
}

// match finds the points that a split has had, by their place in it, and all others by their parameters.
func (s *Sweep) match(split *task.Split) (places map[uint64]uint64, others map[string][]uint64) {
	places, others = map[uint64]uint64{}, map[string][]uint64{}
	placed := make([]bool, len(s.points))
	for _, rows := range s.jobs {
		if reflect.DeepEqual(rows[0].Spec.Split.Repacked(1), split.Repacked(1)) {
			for _, r := range rows {
				places[r.Point()], placed[r.Index] = r.Index, true
			}
		}
	}
	for i, tasks := range s.points {
		if !placed[i] && len(tasks[0].Parameters) > 0 {
			key := tasks[0].Parameters.Key()
			others[key] = append(others[key], uint64(i))
		}
	}
	return places, others
}

// Row is the latest task of a point that is decided, or else its latest.
func (s *Sweep) Row(index uint64) *Row {
	tasks := s.points[index]
	for _, r := range slices.Backward(tasks) {
		if r.State != Waiting {
			return r
		}
	}
	return tasks[len(tasks)-1]
}

// Table is the sweep as it stands.
func (s *Sweep) Table() Table {
	rows := make([]Row, len(s.points))
	for i := range rows {
		rows[i] = *s.Row(uint64(i))
	}
	return Table{Rows: rows}
}
