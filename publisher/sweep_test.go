package publisher_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// gridOf reads a grid such as "x=1,2 y=3", and keeps all its values.
func gridOf(text string) task.Split {
	split := task.Split{Kind: task.SplitGrid}
	for word := range strings.FieldsSeq(text) {
		name, values, _ := strings.Cut(word, "=")
		split.Grid = append(split.Grid, task.Axis{Name: name, Values: strings.Split(values, ",")})
	}
	return split
}

func sweepOf(t *testing.T, grid string) (*publisher.Plan, []table.Row) {
	t.Helper()
	plan := &publisher.Plan{Spec: task.JobSpec{
		Program: task.EmptyDigest, Split: gridOf(grid), Check: task.Check{Replicate: 1, MaxAttempts: 1},
		Limits: task.Limits{Work: 1e9, Memory: 1 << 24, Output: 1 << 20, Wall: 60_000, Deadline: 600_000},
	}}
	rows, err := table.Rows(task.JobID{1}, &plan.Spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	return plan, rows
}

func TestExtensionSkipsEqualNumbers(t *testing.T) {
	for _, c := range []struct{ old, more, added, note string }{
		{"x=0.5,1.0", "x=0.5,1,1.5", "x=1.5;", "reads x=1 as 1.0;"},
		{"x=0.10,0", "x=0.1,-0", "", "reads x=0.1 as 0.10, x=-0 as 0;"},
		{"x=1.0 seed=1", "seed=2,3 x=1", "x=1.0 seed=2;x=1.0 seed=3;", "reads x=1 as 1.0;"},
		{"x=1,1.0 seed=1", "seed=2", "x=1 seed=2;x=1.0 seed=2;", ""},
		{"x=007", "x=7", "x=7;", ""},
		{"x=1.1,1.10,0.7", "x=1.10,0.70", "", "reads x=0.70 as 0.7;"},
		{"x=1.1,1.10 seed=1", "seed=2", "x=1.1 seed=2;x=1.10 seed=2;", ""},
		{"x=9007199254740992", "x=9007199254740993", "x=9007199254740993;", ""},
	} {
		plan, rows := sweepOf(t, c.old)
		x, err := plan.Extension(rows, gridOf(c.more), nil)
		if err != nil {
			t.Fatal(err)
		}
		added := ""
		for _, next := range x.Plans {
			blobs := checkBlobs(t, next)
			rows, err := table.Rows(task.JobID{2}, &next.Spec, func(d task.Digest) ([]byte, error) { return blobs[d], nil })
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range rows {
				var pairs []string
				for _, f := range r.Parameters {
					pairs = append(pairs, f.Name+"="+f.Text)
				}
				added += strings.Join(pairs, " ") + ";"
			}
		}
		note := strings.Join(x.Notes, "\n")
		if added != c.added || (note == "") != (c.note == "") || !strings.Contains(note, c.note) {
			t.Errorf("%s extended by %s: got %q and the note %q, want %q and %q", c.old, c.more, added, note, c.added, c.note)
		}
	}
}

func TestExtensionKeepsQuotedNumbersApart(t *testing.T) {
	_, rows := sweepOf(t, "v=3.1,3.2")
	plan := mustPlan(t, jobFolder(t, map[string]string{
		"job.yaml": `{project: p, program: a.wasm, split: {grid: {v: ["3.1", "3.10", 3.20]}}}`, "a.wasm": string(program),
	}))
	x, err := plan.Extension(rows, plan.Spec.Split, nil)
	if err != nil || len(x.Plans) != 1 || x.Plans[0].Spec.Count(0) != 1 || len(x.Known) != 2 {
		t.Errorf("got %+v, %v; want a task for 3.10 only", x, err)
	}
}

// A task's seed follows from its position in the split, so a gap in the rows must not move new tasks onto old positions.
func TestExtendRepeatsNoSeedAfterJobIsForgotten(t *testing.T) {
	plan, rows := sweepOf(t, "x=1,2,3")
	next, err := plan.Extension([]table.Row{rows[0], rows[2]}, gridOf("x=4"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if s := &next.Plans[0].Spec; s.Count(0) != 1 || s.Point(0) != 3 {
		t.Errorf("got %d tasks from position %d, want 1 from position 3", s.Count(0), s.Point(0))
	}
}
