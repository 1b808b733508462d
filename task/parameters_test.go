package task_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func tableJob() task.JobSpec {
	s := rangeJob(0, 1, 1)
	s.Args = []string{"--beta={beta}", "{name}"}
	s.Split = task.Split{Kind: task.SplitTable, Table: &task.Table{
		Columns: []task.Column{{Name: "beta", Width: 4}, {Name: "name", Width: 8}}, Rows: 2, Index: task.EmptyDigest,
	}}
	return s
}

func made(t *testing.T, s *task.JobSpec, i uint64, page string) *task.Task {
	t.Helper()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	k, err := s.Task(task.JobID{}, 0, i, []byte(page))
	if err != nil {
		t.Fatal(err)
	}
	return &k
}

func TestSelectedTasksAreThoseOfTheWholeJob(t *testing.T) {
	all := rangeJob(0, 1000, 10)
	all.Args = []string{"{index}", "{from}"}
	some, points := all, []uint64{0, 1, 5, 6, 7, 42, 99}
	for _, p := range points {
		some.Only.Add(p)
	}
	if len(some.Only) != 4 || some.Count(0) != 7 {
		t.Fatalf("%d tasks in the runs %v", some.Count(0), some.Only)
	}
	for i, p := range points {
		if got, want := made(t, &some, uint64(i), ""), made(t, &all, p, ""); got.Key() != want.Key() {
			t.Errorf("task %d is %+v, want %+v", i, got, want)
		}
	}
}

func TestWithReuseAPointIsOneTaskInAnySplit(t *testing.T) {
	const page = "0.10\tNew York\n0.2\tOslo\n"
	table, grid := tableJob(), tableJob()
	grid.Split = task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "name", Values: []string{"Oslo", "New York"}}, {Name: "beta", Values: []string{"0.10"}}}}
	if got := made(t, &table, 0, page); !slices.Equal(got.Args, []string{"--beta=0.10", "New York"}) || got.Key() == made(t, &grid, 1, "").Key() {
		t.Errorf("without reuse: %+v", got)
	}
	table.Reuse, grid.Reuse = true, true
	first := made(t, &table, 0, page)
	if first.Key() != made(t, &grid, 1, "").Key() || first.Seed == made(t, &table, 1, page).Seed {
		t.Error("seeds do not follow from the parameters")
	}
	table.Seed = 42
	if got := made(t, &table, 0, page).Seed; got != 6544523662463666300 {
		t.Errorf("the seed is %d; its encoding is frozen", got)
	}
}

func TestAnAxisOfManyIntegers(t *testing.T) {
	s := rangeJob(0, 1, 1)
	s.Args, s.Split = []string{"{seed}", "{x}"}, task.Split{Kind: task.SplitGrid, Grid: []task.Axis{
		{Name: "seed", Range: &task.Range{From: 1, To: 1_000_001, Step: 1}}, {Name: "x", Values: []string{"a", "b"}},
	}}
	values, _ := s.Values(s.Count(0)-1, nil)
	if got := made(t, &s, 1_999_999, "").Args; !slices.Equal(got, []string{"1000000", "b"}) || !slices.Equal(got, values) {
		t.Errorf("the last task has the arguments %q and the values %q", got, values)
	}
}

func TestAVerifierRunsItsOwnScript(t *testing.T) {
	s, own := tableJob(), task.Sum([]byte("own"))
	s.Check.Replicate, s.Args = 1, []string{"/in/model.py", "{beta}"}
	s.Inputs = []task.Input{{Path: "packages.zip", Blob: task.EmptyDigest}}
	s.Prove = &task.Prove{Program: own, Meter: 1, Limits: limits(), Args: []string{"/in/verify.py"}, Skip: 1, Inputs: []task.Input{{Path: "packages.zip", Blob: own}}}
	k := made(t, &s, 0, "1\ta\n2\tb\n")
	want := task.Exam{Args: []string{"/in/verify.py", "1"}, Inputs: []task.InputRange{{Path: "packages.zip", Blob: own, Digest: own}}, Seed: k.Seed}
	if got := s.Prove.Proof(k, nil); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSweepsThatAreRefused(t *testing.T) {
	input := func(path string) []task.Input { return []task.Input{{Path: path, Blob: task.EmptyDigest}} }
	for want, spoil := range map[string]func(*task.JobSpec){
		"no digest":       func(s *task.JobSpec) { s.Split.Table = nil },
		"0 rows":          func(s *task.JobSpec) { s.Split.Table.Rows = 0 },
		"used twice":      func(s *task.JobSpec) { s.Split.Table.Columns[1].Name = "beta" },
		"a row can reach": func(s *task.JobSpec) { s.Split.Table.Columns[1].Width = task.MaxRowBytes },
		"range 0":         func(s *task.JobSpec) { s.Only.Add(2) },
		"range 1":         func(s *task.JobSpec) { s.Only = task.Selection{{End: 1, Skipped: 1}, {End: 2}} },
		"grid.x.step": func(s *task.JobSpec) {
			s.Split = task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "x", Range: &task.Range{To: 5}}}}
		},
		"ten-digit": func(s *task.JobSpec) {
			s.Reduce = &task.Reduce{Program: s.Program, FanIn: 2, Limits: limits(), Inputs: input("0000000001/stdout")}
		},
		"conflicts with": func(s *task.JobSpec) {
			s.Compare = &task.Compare{Program: s.Program, Meter: 1, Limits: limits(), Inputs: input("result/stdout")}
		},
		"skips more": func(s *task.JobSpec) {
			s.Check.Replicate, s.Prove = 1, &task.Prove{Program: s.Program, Meter: 1, Limits: limits(), Skip: 3}
		},
	} {
		s := tableJob()
		spoil(&s)
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A page that passes is the one encoding of its rows.
func FuzzTablePage(f *testing.F) {
	for _, page := range []string{"1\ta\n2\t\n", "1\ta\n", "1\ta\n2\tb", "1\ta\tc\n2\tb\n", "12345\ta\n2\tb\n", "1\t\x00\n2\tb\n", "1\ta\n2\tb\n3\tc\n"} {
		f.Add([]byte(page))
	}
	f.Fuzz(func(t *testing.T, page []byte) {
		s := tableJob()
		first, err1 := s.Values(0, page)
		second, err2 := s.Values(1, page)
		whole := err1 == nil && err2 == nil && slices.Equal(task.AppendRow(task.AppendRow(nil, first), second), page)
		if err := s.Split.Table.CheckPage(0, page); (err == nil) != whole {
			t.Errorf("the rows are %q and %q, and the check says %v", first, second, err)
		}
	})
}
