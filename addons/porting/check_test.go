package porting

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// outcome returns a run whose standard output is the given text.
func outcome(e sandbox.Engine, exit task.Exit, work uint64, output string) trial.Run {
	return trial.Run{Engine: e, Outcome: sandbox.Outcome{
		Exit: exit, Work: work, Memory: 1 << 20, Diagnostic: "\n sorry\n", CPU: time.Minute,
		Outputs: task.OutputList{{Name: "stdout", Size: int64(len(output)), Digest: task.Sum([]byte(output))}},
	}}
}

// A job may be fit even though some tasks fail. Both the first line and "ok" must reveal the failures.
func TestFirstLine(t *testing.T) {
	ends := func(level uint8, exits ...task.Exit) (samples []*trial.Sample) {
		for i, exit := range exits {
			samples = append(samples, &trial.Sample{Level: level, Index: uint64(i), Runs: []trial.Run{outcome(sandbox.EngineCompiler, exit, 5, "x")}})
		}
		return samples
	}
	plan := &publisher.Plan{Spec: task.JobSpec{
		Name: "j", Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 100, Step: 1}}, Check: task.Check{Replicate: 2},
		Reduce: &task.Reduce{FanIn: 2, Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000}},
		Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000},
	}}
	for _, c := range []struct {
		samples, reductions []*trial.Sample
		errors              int
		want                string
	}{
		{ends(0, 0, 0), ends(1, 0), 0, "j is ready for volunteers."},
		{ends(0, 0, 3, 0, 0), ends(1, 0), 1, "j is ready for volunteers, but 1 of the 4 tasks tried exited with an error."},
		{ends(0, 0, 3, 4), ends(1, 9), 3, "j is ready for volunteers, but 2 of the 3 tasks tried exited with an error."},
		{ends(0, 0), ends(1, 9), 1, "j is ready for volunteers, but its reduction exited with an error."},
		{ends(0, 3, 3), nil, 2, "j is not ready for volunteers yet."},
	} {
		f := trial.Judge(plan, c.samples, c.reductions)
		if got := verdict(f); got != c.want || f.Errors != c.errors || f.OK != (c.errors == 0) {
			t.Errorf("got %q, %d errors, ok %v; want %q, %d", got, f.Errors, f.OK, c.want, c.errors)
		}
	}
}

// The memory of a native program that exits immediately cannot be measured.
func TestMemoryThatWasNotMeasured(t *testing.T) {
	plan := &publisher.Plan{Spec: task.JobSpec{
		Meter: task.MeterLinuxAMD64, Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}, Check: task.Check{Replicate: 2},
		Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000},
	}}
	for memory, want := range map[uint64]string{0: "not measured", 3 << 20: "3.0 MiB"} {
		run := outcome(sandbox.EngineCompiler, 0, 5, "x")
		run.Native, run.Memory = true, memory
		f := trial.Judge(plan, []*trial.Sample{{Runs: []trial.Run{run}}}, nil)
		row := memoryRow(f)
		if row[3] != want || row[4] != "64.0 MiB" || (f.Tried[0].MemoryMB == nil) != (memory == 0) {
			t.Errorf("%d bytes: got %q, %v", memory, row, f.Tried[0].MemoryMB)
		}
	}
}

// With an error-rate bound, the number of attempts is a forecast, and the reduction is computed twice.
func TestForecastWithABound(t *testing.T) {
	plan := &publisher.Plan{Spec: task.JobSpec{
		Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 100_000, Step: 1}}, Check: task.Check{Replicate: 1, MaxAttempts: 16, Bound: 1_000_000},
		Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000}, Reduce: &task.Reduce{FanIn: 1000},
	}}
	runs := []trial.Run{outcome(sandbox.EngineCompiler, 0, 5, "x")}
	f := trial.Judge(plan, []*trial.Sample{{Runs: runs}}, []*trial.Sample{{Level: 1, Runs: runs}})
	if want := uint64(105_410 + 2*100 + 2*1); f.Whole.Attempts != want {
		t.Errorf("%d attempts, want %d", f.Whole.Attempts, want)
	}
	var b bytes.Buffer
	showCosts(&app{Stdout: &b}, f)
	if got := strings.Join(strings.Fields(b.String()), " "); !strings.Contains(got, "including checks, that is about 110000 attempts if all volunteers are honest") {
		t.Errorf("got %s", got)
	}
}

// Without a progress bar, a trial prints an occasional line, and warns once that a task may be hanging.
func TestTrialMeter(t *testing.T) {
	var out, errs bytes.Buffer
	began := time.Now()
	var after time.Duration
	show, _ := trialProgress(&app{Stdout: &out, Stderr: &errs, JSON: true}, &task.JobSpec{Limits: task.Limits{Work: 1e12}}, func() time.Time { return began.Add(after) })
	for s := range 61 {
		after = time.Duration(s) * time.Second
		show(trial.Progress{Done: 1, All: 16, Running: after, Task: 7})
	}
	lines := strings.Split(strings.TrimSpace(errs.String()), "\n")
	want := []string{
		"sheaf: task 7 has been running for 20 s. It can run until it reaches limits.work (1T instructions). If it hangs, lower limits.work. Press Ctrl-C to stop the trial.",
		"sheaf: 1 of 16 runs are done after 50 s",
	}
	if len(lines) != len(want) || lines[0] != want[0] || lines[1] != want[1] || out.Len() > 0 {
		t.Errorf("got %q and %q, want %q", lines, out.String(), want)
	}
}
