package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
)

// outcome is a run with an output of its own for each text.
func outcome(e sandbox.Engine, exit task.Exit, work uint64, output string) trial.Run {
	return trial.Run{Engine: e, Outcome: sandbox.Outcome{
		Exit: exit, Work: work, Memory: 1 << 20, Diagnostic: "\n sorry\n", CPU: time.Minute,
		Outputs: task.OutputList{{Name: "stdout", Size: int64(len(output)), Digest: task.Sum([]byte(output))}},
	}}
}

func TestProblems(t *testing.T) {
	const a, b = sandbox.EngineCompiler, sandbox.EngineInterpreter
	bad := func(e sandbox.Engine, err error) trial.Run {
		return trial.Run{Engine: e, Err: fmt.Errorf("%w: so", err)}
	}
	restarted := outcome(a, 0, 6, "x")
	restarted.Restarted = true
	ok := []trial.Run{outcome(a, 0, 5, "x"), outcome(a, 0, 5, "x")}
	for name, c := range map[string]struct {
		runs [][]trial.Run
		want string // the problem; "" where there is none
	}{
		"fit":                    {[][]trial.Run{ok, ok}, ""},
		"other bytes":            {[][]trial.Run{ok, {outcome(a, 0, 5, "x"), outcome(b, 0, 5, "y")}}, "Task 1: ran on wazero and on interpreter, and left different bytes in stdout."},
		"other bytes at times":   {[][]trial.Run{{outcome(a, 0, 5, "x"), outcome(a, 0, 5, "y")}, ok}, "Task 0: ran two times on wazero, and left different"},
		"other work":             {[][]trial.Run{{outcome(a, 0, 5, "x"), outcome(b, 0, 6, "x")}}, "but 5 and 6 instructions"},
		"after a restart":        {[][]trial.Run{{ok[0], restarted}}, "Task 0: ran on wazero, and on wazero from a checkpoint with the same output, but 5 and 6"},
		"another end":            {[][]trial.Run{{outcome(a, 0, 5, "x"), outcome(b, 7, 5, "x")}}, "in different ways: done, and exit 7"},
		"output limit":           {[][]trial.Run{{outcome(a, task.ExitOutputLimit, 5, "")}}, "Raise limits.output"},
		"all give up":            {[][]trial.Run{{outcome(a, task.ExitUnreachable, 5, "")}, {outcome(a, task.ExitUnreachable, 5, "")}}, "All 2 tasks that were tried: gave up (abort, a failed assertion, a panic). It wrote: sorry."},
		"no such memory":         {[][]trial.Run{{outcome(a, task.ExitMemoryBounds, 5, "")}}, "give it more with -Wl,-z,stack-size="},
		"too slow":               {[][]trial.Run{{bad(a, sandbox.ErrWallLimit)}, ok}, "Task 0: ran longer than limits.wall allows, 1 min."},
		"crash":                  {[][]trial.Run{{bad(a, sandbox.ErrChildDied)}, ok}, "could not be run on wazero: the sandbox process died: so"},
		"one with an error":      {[][]trial.Run{ok, {outcome(a, 3, 5, "x")}}, ""},
		"all with an error":      {[][]trial.Run{{outcome(a, 3, 5, "x")}}, "ended with an error of its own, exit 3. It wrote: sorry."},
		"deep":                   {[][]trial.Run{{ok[0], bad(b, sandbox.ErrEngine)}}, ""},
		"deep, and nothing else": {[][]trial.Run{{bad(b, sandbox.ErrEngine)}}, "could not be run"},
	} {
		t.Run(name, func(t *testing.T) {
			var samples []*trial.Sample
			for i, runs := range c.runs {
				samples = append(samples, &trial.Sample{Index: uint64(i), Runs: runs})
			}
			plan := &publisher.Plan{Spec: task.JobSpec{
				Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 100, Step: 1}}, Check: task.Check{Replicate: 2},
				Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000},
			}}
			f := judge(plan, samples, nil)
			got := strings.Join(f.Problems, "\n")
			if f.Fit != (c.want == "") || f.OK != (f.Fit && f.Errors == 0) || len(f.Problems) > 1 || !strings.Contains(got, c.want) {
				t.Errorf("fit: %v, %q; want %q", f.Fit, got, c.want)
			}
		})
	}
}

// Who sets a limit on work wants to know which one would do.
func TestWorkThatIsMissing(t *testing.T) {
	s := &trial.Sample{Index: 7, Runs: []trial.Run{outcome(sandbox.EngineCompiler, task.ExitWorkLimit, 1001, "")}}
	for needs, want := range map[uint64]string{
		7_140_000_000: "Task 7: it ends after 7.14G instructions. Others may need more; try limits.work: 20G.",
		0:             "Task 7: it did not end with a much higher limit, either. Look for a loop without an end.",
	} {
		s.Needs = needs
		got := problems([]*trial.Sample{s}, task.Limits{Work: 1000}, "limits")
		if len(got) != 2 || got[0] != "Task 7: stopped at 1k instructions, by limits.work." || got[1] != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A job may be fit although tasks of it fail: who looks no further than at the
// first line, or at "ok", must hear of it.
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
		{ends(0, 0, 0), ends(1, 0), 0, "j is fit for volunteers."},
		{ends(0, 0, 3, 0, 0), ends(1, 0), 1, "j is fit for volunteers, but 1 of 4 tried tasks ended with an error of its own."},
		{ends(0, 0, 3, 4), ends(1, 9), 3, "j is fit for volunteers, but 2 of 3 tried tasks ended with errors of their own."},
		{ends(0, 0), ends(1, 9), 1, "j is fit for volunteers, but its reduction ended with an error of its own."},
		{ends(0, 3, 3), nil, 2, "j is not fit for volunteers yet."},
	} {
		f := judge(plan, c.samples, c.reductions)
		if got := f.verdict(); got != c.want || f.Errors != c.errors || f.OK != (c.errors == 0) {
			t.Errorf("got %q, %d errors, ok %v; want %q, %d", got, f.Errors, f.OK, c.want, c.errors)
		}
	}
}

// Why a program gave up is in the last lines that it wrote.
func TestErrorEnd(t *testing.T) {
	long := strings.Repeat("x", 150)
	for _, c := range []struct {
		text  string
		whole bool
		want  string
	}{
		{"", true, ""},
		{"\n \n", true, ""},
		{"reading\nstep 1\nstep 2\n\nAssertion failed: n > 0 (a.c: main: 7)\n", true, "step 1 / step 2 / Assertion failed: n > 0 (a.c: main: 7)"},
		{long + "\n" + long + "\n", true, long},
		{long + long, true, (long + long)[:maxErrorText] + "…"},
		{"reading\nstep 1\nstep", false, "reading"},
		{"panic: no genes\n\ngoroutine 1 [running]:\nmain.main()\n\t/main.go:5 +0x2\n", false, "panic: no genes"},
	} {
		if got := errorEnd(c.text, c.whole); got != c.want {
			t.Errorf("%q: got %q, want %q", c.text, got, c.want)
		}
	}
}

// Nobody sees how much memory a native program had that ended at once.
func TestMemoryThatWasNotMeasured(t *testing.T) {
	plan := &publisher.Plan{Spec: task.JobSpec{
		Meter: task.MeterLinuxAMD64, Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}}, Check: task.Check{Replicate: 2},
		Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000},
	}}
	for memory, want := range map[uint64]string{0: "not measured", 3 << 20: "3.0 MiB"} {
		run := outcome(sandbox.EngineCompiler, 0, 5, "x")
		run.Native, run.Memory = true, memory
		f := judge(plan, []*trial.Sample{{Runs: []trial.Run{run}}}, nil)
		row := f.memoryRow()
		if row[3] != want || row[4] != "64.0 MiB" || (f.Tried[0].MemoryMB == nil) != (memory == 0) {
			t.Errorf("%d bytes: got %q, %v", memory, row, f.Tried[0].MemoryMB)
		}
	}
}

func TestHints(t *testing.T) {
	spec := func(split task.Split) *task.JobSpec {
		return &task.JobSpec{Split: split, Check: task.Check{Replicate: 2}, Args: []string{"{from}", "{to}"}}
	}
	numbers := spec(task.Split{Kind: task.SplitRange, Range: task.Range{To: 1e9, Step: 1000}})
	lines := spec(task.Split{Kind: task.SplitLines, Lines: task.Lines{PerTask: 100, Tasks: 1e5}})
	limit := func(f fitness) fitness {
		if f.MemoryMB == nil {
			f.MemoryMB = &spread{1, 1, 1, 10}
		}
		for _, s := range []*spread{&f.Work, &f.Seconds, &f.Output} {
			if s.Limit == 0 {
				*s = spread{1, 1, 1, 10}
			}
		}
		f.Fit = true
		return f
	}
	for name, c := range map[string]struct {
		f    fitness
		spec *task.JobSpec
		want string
	}{
		"nothing to say": {limit(fitness{Seconds: spread{200, 200, 200, 3600}, Whole: whole{CoreSeconds: 1e7}}), numbers, ""},
		"short range":    {limit(fitness{Seconds: spread{1, 1, 1, 3600}, Whole: whole{CoreSeconds: 1e6}}), numbers, "split.range.step: 300000"},
		"short lines":    {limit(fitness{Seconds: spread{1, 1, 1, 3600}, Whole: whole{CoreSeconds: 1e6}}), lines, "split.lines.per_task: 30000"},
		"long":           {limit(fitness{Seconds: spread{3e4, 3e4, 3e4, 1e6}, Whole: whole{CoreSeconds: 1e9}}), numbers, "split.range.step: 10."},
		"small job":      {limit(fitness{Seconds: spread{1, 1, 1, 60}, Whole: whole{CoreSeconds: 60}}), numbers, "takes 30 s on one core"},
		"close":          {limit(fitness{Work: spread{8, 8, 8, 10}}), numbers, "close to limits.work: 8 of 10"},
		"hangs":          {limit(fitness{Work: spread{1e9, 1e9, 1e9, 1e15}, Seconds: spread{1, 1, 1, 7200}}), numbers, "busy for 2 h. Try limits.work: 5G"},
		"slow machines":  {limit(fitness{Seconds: spread{50, 50, 50, 60}}), numbers, "5 times slower"},
		"much memory":    {limit(fitness{MemoryMB: &spread{1, 1, 2, 1024}}), numbers, "Lower limits.memory"},
		"little output":  {limit(fitness{Output: spread{0, 0, 0, 10}}), numbers, "No task had any output"},
	} {
		got := strings.Join(hints(&c.f, c.spec, nil, nil), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// With a bound the whole job is a forecast, and its reduction is computed twice.
func TestForecastWithABound(t *testing.T) {
	plan := &publisher.Plan{Spec: task.JobSpec{
		Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 100_000, Step: 1}}, Check: task.Check{Replicate: 1, MaxAttempts: 16, Bound: 1_000_000},
		Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000}, Reduce: &task.Reduce{FanIn: 1000},
	}}
	runs := []trial.Run{outcome(sandbox.EngineCompiler, 0, 5, "x")}
	f := judge(plan, []*trial.Sample{{Runs: runs}}, []*trial.Sample{{Level: 1, Runs: runs}})
	if want := uint64(120_000 + 2*100 + 2*1); f.Whole.Attempts != want {
		t.Errorf("%d attempts, want %d", f.Whole.Attempts, want)
	}
	var b bytes.Buffer
	f.showCosts(&app{Stdout: &b})
	if got := strings.Join(strings.Fields(b.String()), " "); !strings.Contains(got, "with all checks about 120000 attempts where all volunteers are honest") {
		t.Errorf("got %s", got)
	}
}

func TestWorkText(t *testing.T) {
	for n, want := range map[uint64]string{
		0: "0", 999: "999", 1000: "1k", 1234: "1.23k", 9994: "9.99k", 9996: "10k", 12345: "12.3k", 999_499: "999k", 999_500: "1M", 20e9: "20G", 1 << 63: "9223P",
	} {
		if got := quantity.WorkText(n); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
}

func TestFold(t *testing.T) {
	word := strings.Repeat("x", 30)
	got := terminal.Fold("  * ", word+" "+word+" "+word+"\n"+word)
	if want := "  * " + word + " " + word + "\n    " + word + " " + word; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Where no line moves, a trial gives a word now and then, and says once that a
// task may hang.
func TestTrialMeter(t *testing.T) {
	var out, errs bytes.Buffer
	began := time.Now()
	m := newTrialMeter(&app{Stdout: &out, Stderr: &errs, JSON: true}, &task.JobSpec{Limits: task.Limits{Work: 1e12}}, began)
	for s := range 61 {
		after := time.Duration(s) * time.Second
		m.show(began.Add(after), trial.Progress{Done: 1, All: 16, Running: after, Task: 7})
	}
	lines := strings.Split(strings.TrimSpace(errs.String()), "\n")
	want := []string{
		"sheaf: task 7 has run for 20 s. It may run until limits.work stops it, at 1T instructions. If it hangs, lower limits.work. Ctrl-C stops the trial.",
		"sheaf: 1 of 16 runs are done after 50 s",
	}
	if len(lines) != len(want) || lines[0] != want[0] || lines[1] != want[1] || out.Len() > 0 {
		t.Errorf("got %q and %q, want %q", lines, out.String(), want)
	}
}
