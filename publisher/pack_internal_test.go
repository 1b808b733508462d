package publisher

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

func gridSpec(rows int64) task.JobSpec {
	return task.JobSpec{
		Program: task.EmptyDigest, Args: []string{"x={x}"}, Check: task.Check{Replicate: 1, MaxAttempts: 1},
		Split:  task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "x", Range: &task.Range{To: rows, Step: 1}}}},
		Limits: task.Limits{Work: 20e12, Memory: task.WasmPage, Output: 16 << 20, Wall: 1000, Deadline: 1000},
	}
}

func TestChunkSize(t *testing.T) {
	for _, c := range []struct {
		name        string
		rows        int64
		call        uint64
		output      task.OutputFile
		change      func(*task.JobSpec)
		least, most uint64
	}{
		{name: "tiny calls", rows: 20_000, call: 1e5, least: 2000, most: 10_000},
		{name: "few calls", rows: 16, call: 1e5, least: 8, most: 8},
		{name: "long calls", rows: 20_000, call: 1e10, least: 1, most: 1},
		{name: "large results", rows: 20_000, call: 1e5, output: task.OutputFile{Size: 3 << 20}, least: 1, most: 2},
		{name: "files", rows: 20_000, call: 1e5, output: task.OutputFile{Name: "out/a"}, least: 1, most: 1},
		{name: "little work allowed", rows: 20_000, call: 1e7, change: func(s *task.JobSpec) { s.Limits.Work = 1e9 }, least: 2, most: 12},
		{name: "a small sweep with reuse", rows: 100, call: 1e5, change: func(s *task.JobSpec) { s.Reuse = true }, least: 1, most: 1},
		{name: "a large sweep with reuse", rows: 9000, call: 1e5, change: func(s *task.JobSpec) { s.Reuse = true }, least: 256, most: 256},
	} {
		spec := gridSpec(c.rows)
		if c.change != nil {
			c.change(&spec)
		}
		if c.output.Name == "" {
			c.output.Name = task.OutputStdout
		}
		once := Trial{Work: 1e8 + sampleCalls*c.call, Outputs: task.OutputList{c.output}}
		if got := chunkSize(&spec, once, Trial{Work: once.Work + sampleCalls*c.call}); got < c.least || got > c.most {
			t.Errorf("%s: %d calls in a task, want %d to %d", c.name, got, c.least, c.most)
		}
	}
}

// Whatever the packing, each row reaches exactly one task, and retries isolate a call that ends its task.
func TestPackedRowsAreRetriedUntilAlone(t *testing.T) {
	const rows, culprit = 1000, 997
	for _, size := range []uint64{2, 7, 100, 256, 257, 900, 1 << 40} {
		first, err := (&JobFile{Checked: true, ChunkSize: size, Split: SplitFile{Kind: task.SplitGrid}}).planner(nil, PlanOptions{}).pack(t.Context(), &Plan{Spec: gridSpec(rows)})
		if err != nil {
			t.Fatal(err)
		}
		var sweep table.Sweep
		for queue := []*Plan{first}; len(queue) > 0; queue = queue[1:] {
			got := echoRows(t, queue[0], fmt.Sprint(culprit))
			sweep.Add(got)
			queue = append(queue, first.Retry(table.Table{Rows: got}.Lost())...)
		}
		all := sweep.Table().Rows
		if len(all) != rows {
			t.Fatalf("size %d: %d rows", size, len(all))
		}
		for i, r := range all {
			right := r.State == table.Final && r.Values[0].Text == fmt.Sprint(i)
			if r.Lost || right == (i == culprit) || r.Parameters[0].Text != fmt.Sprint(i) {
				t.Fatalf("size %d: row %d is %+v", size, i, r)
			}
		}
	}
}

func TestUnfinishedCallsStayPacked(t *testing.T) {
	first, err := (&JobFile{Checked: true, ChunkSize: 100, Split: SplitFile{Kind: task.SplitGrid}}).planner(nil, PlanOptions{}).pack(t.Context(), &Plan{Spec: gridSpec(950)})
	if err != nil {
		t.Fatal(err)
	}
	unfinished := echoRows(t, first, "")[700:]
	for i := range unfinished {
		unfinished[i].State = table.Waiting
	}
	plans := first.Retry(unfinished)
	if s := &plans[0].Spec; len(plans) != 1 || s.Count(0) != 3 || s.Rows() != 250 || s.Point(0) != 7 {
		t.Errorf("got %d jobs; the first has %d calls in %d tasks from %d", len(plans), s.Rows(), s.Count(0), s.Point(0))
	}
}

// echoRows returns the rows of a program that prints its parameter, and reaches the work limit at the fatal value.
func echoRows(t *testing.T, p *Plan, fatal string) []table.Row {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	contents := map[task.Digest][]byte{}
	for _, b := range p.Blobs {
		r, err := b.Open(t.Context())
		must(err)
		contents[b.Digest], err = io.ReadAll(r)
		must(err)
	}
	blobs := table.Blobs(func(d task.Digest) ([]byte, error) { return contents[d], nil })
	must(p.Spec.Validate())
	rows, err := table.Rows(task.JobID{1}, &p.Spec, blobs)
	must(err)
	for i := range p.Spec.Count(0) {
		page, err := blobs.Page(&p.Spec, i)
		must(err)
		must(p.Spec.Split.Table.CheckPage(p.Spec.PageOf(0, i), page))
		made, err := p.Spec.Task(task.JobID{}, 0, i, page)
		must(err)
		values, row := made.Args[0][len("x="):], 0
		if p.Spec.Packed() {
			in := made.Inputs[0]
			values = string(contents[in.Blob][in.Offset:][:in.Length])
			_, err = fmt.Sscanf(made.Args[1], "--calls=%d,x", &row)
			must(err)
		}
		var stdout strings.Builder
		var result table.Result
		for k, x := range strings.Fields(values) {
			if x == fatal {
				result.Exit = task.ExitWorkLimit
				break
			}
			fmt.Fprintf(&stdout, "%s\n# call %d: exit 0\n", x, row+k)
		}
		open := func(int) (io.Reader, error) { return strings.NewReader(stdout.String()), nil }
		must(table.Reader{}.ReadTask(table.OfTask(rows, i), result, task.OutputList{{Name: task.OutputStdout}}, open))
	}
	return rows
}

func TestExtendKeepsThePacking(t *testing.T) {
	first, err := (&JobFile{Checked: true, ChunkSize: 7, Split: SplitFile{Kind: task.SplitGrid}}).planner(nil, PlanOptions{}).pack(t.Context(), &Plan{Spec: gridSpec(10)})
	if err != nil {
		t.Fatal(err)
	}
	more, err := first.Extension(echoRows(t, first, ""), gridSpec(30).Split, nil)
	if err != nil {
		t.Fatal(err)
	}
	rows := echoRows(t, more.Plans[0], "")
	if len(rows) != 20 || rows[0].Values[0].Text != "10" || rows[19].Values[0].Text != "29" || rows[19].Task != 2 {
		t.Errorf("the new rows are %+v", rows)
	}
}

func TestChunkSizeToleratesNoisyCPUTimes(t *testing.T) {
	spec := gridSpec(20_000)
	spec.Meter = task.MeterPinnedAMD64
	for _, twice := range []uint64{0.9e9, 1e9, 1.01e9} {
		if got := chunkSize(&spec, Trial{Work: 1e9}, Trial{Work: twice}); got < 1000 || got > 5000 {
			t.Errorf("1 s, then %d ns: %d calls in a task, want 1000 to 5000", twice, got)
		}
	}
}
