package trial

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// outcome returns a run whose standard output is the given text.
func outcome(e sandbox.Engine, exit task.Exit, work uint64, output string) Run {
	return Run{Engine: e, Outcome: sandbox.Outcome{
		Exit: exit, Work: work, Memory: 1 << 20, Diagnostic: "\n sorry\n", CPU: time.Minute,
		Outputs: task.OutputList{{Name: "stdout", Size: int64(len(output)), Digest: task.Sum([]byte(output))}},
	}}
}

func TestProblems(t *testing.T) {
	const a, b = sandbox.EngineCompiler, sandbox.EngineInterpreter
	bad := func(e sandbox.Engine, err error) Run {
		return Run{Engine: e, Err: fmt.Errorf("%w: so", err)}
	}
	restarted := outcome(a, 0, 6, "x")
	restarted.Restarted = true
	ok := []Run{outcome(a, 0, 5, "x"), outcome(a, 0, 5, "x")}
	for name, c := range map[string]struct {
		runs [][]Run
		want string // the problem; "" where there is none
	}{
		"fit":                    {[][]Run{ok, ok}, ""},
		"other bytes":            {[][]Run{ok, {outcome(a, 0, 5, "x"), outcome(b, 0, 5, "y")}}, "Task 1: ran on wazero and on interpreter, and wrote different output to stdout."},
		"other bytes at times":   {[][]Run{{outcome(a, 0, 5, "x"), outcome(a, 0, 5, "y")}, ok}, "Task 0: ran twice on wazero, and wrote different"},
		"other work":             {[][]Run{{outcome(a, 0, 5, "x"), outcome(b, 0, 6, "x")}}, "but different instruction counts, 5 and 6"},
		"after a restart":        {[][]Run{{ok[0], restarted}}, "Task 0: ran on wazero, and on wazero from a checkpoint with the same output but different instruction counts, 5 and 6"},
		"another end":            {[][]Run{{outcome(a, 0, 5, "x"), outcome(b, 7, 5, "x")}}, "exited differently: done versus exit 7"},
		"output limit":           {[][]Run{{outcome(a, task.ExitOutputLimit, 5, "")}}, "Raise limits.output"},
		"all give up":            {[][]Run{{outcome(a, task.ExitUnreachable, 5, "")}, {outcome(a, task.ExitUnreachable, 5, "")}}, "All 2 sampled tasks: aborted (a call to abort, a failed assertion or a panic). It wrote: sorry."},
		"no such memory":         {[][]Run{{outcome(a, task.ExitMemoryBounds, 5, "")}}, "enlarge the stack with -Wl,-z,stack-size="},
		"too slow":               {[][]Run{{bad(a, sandbox.ErrWallLimit)}, ok}, "Task 0: exceeded limits.wall (1 min)."},
		"crash":                  {[][]Run{{bad(a, sandbox.ErrChildDied)}, ok}, "could not be run on wazero: the sandbox process died: so"},
		"one with an error":      {[][]Run{ok, {outcome(a, 3, 5, "x")}}, ""},
		"all with an error":      {[][]Run{{outcome(a, 3, 5, "x")}}, "exited with an error (exit 3). It wrote: sorry."},
		"deep":                   {[][]Run{{ok[0], bad(b, sandbox.ErrEngine)}}, ""},
		"deep, and nothing else": {[][]Run{{bad(b, sandbox.ErrEngine)}}, "could not be run"},
	} {
		t.Run(name, func(t *testing.T) {
			var samples []*Sample
			for i, runs := range c.runs {
				samples = append(samples, &Sample{Index: uint64(i), Runs: runs})
			}
			plan := &publisher.Plan{Spec: task.JobSpec{
				Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 100, Step: 1}}, Check: task.Check{Replicate: 2},
				Limits: task.Limits{Work: 1e9, Memory: 64 << 20, Output: 1 << 20, Wall: 60_000},
			}}
			f := Judge(plan, samples, nil)
			got := strings.Join(f.Problems, "\n")
			if f.Fit != (c.want == "") || f.OK != (f.Fit && f.Errors == 0) || len(f.Problems) > 1 || !strings.Contains(got, c.want) {
				t.Errorf("fit: %v, %q; want %q", f.Fit, got, c.want)
			}
		})
	}
}

// If the work limit is too low, the report suggests a limit that is high enough.
func TestWorkThatIsMissing(t *testing.T) {
	s := &Sample{Index: 7, Runs: []Run{outcome(sandbox.EngineCompiler, task.ExitWorkLimit, 1001, "")}}
	for needs, want := range map[uint64]string{
		7_140_000_000: "Task 7: needs 7.14G instructions to finish. Other tasks may need more; try limits.work: 20G.",
		0:             "Task 7: did not finish even with a much higher limit. Look for an infinite loop.",
	} {
		s.Needs = needs
		got := limits{task.Limits{Work: 1000}, "limits"}.problems([]*Sample{s})
		if len(got) != 2 || got[0] != "Task 7: stopped after 1k instructions, the limit set by limits.work." || got[1] != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHints(t *testing.T) {
	spec := func(split task.Split) *task.JobSpec {
		return &task.JobSpec{Split: split, Check: task.Check{Replicate: 2}, Args: []string{"{from}", "{to}"}}
	}
	numbers := spec(task.Split{Kind: task.SplitRange, Range: task.Range{To: 1e9, Step: 1000}})
	lines := spec(task.Split{Kind: task.SplitLines, Lines: task.Lines{PerTask: 100, Tasks: 1e5}})
	limit := func(f Report) Report {
		if f.MemoryMB == nil {
			f.MemoryMB = &Spread[MiB]{1, 1, 1, 10}
		}
		f.Work = cmp.Or(f.Work, Spread[Work]{1, 1, 1, 10})
		f.Seconds = cmp.Or(f.Seconds, Spread[Seconds]{1, 1, 1, 10})
		f.Output = cmp.Or(f.Output, Spread[Bytes]{1, 1, 1, 10})
		f.Plan = &publisher.Plan{}
		return f
	}
	for name, c := range map[string]struct {
		f    Report
		spec *task.JobSpec
		want string
	}{
		"nothing to say": {limit(Report{Seconds: Spread[Seconds]{200, 200, 200, 3600}, Whole: Estimate{CoreSeconds: 1e7}}), numbers, ""},
		"short range":    {limit(Report{Seconds: Spread[Seconds]{1, 1, 1, 3600}, Whole: Estimate{CoreSeconds: 1e6}}), numbers, "split.range.step: 300000"},
		"short lines":    {limit(Report{Seconds: Spread[Seconds]{1, 1, 1, 3600}, Whole: Estimate{CoreSeconds: 1e6}}), lines, "split.lines.per_task: 30000"},
		"long":           {limit(Report{Seconds: Spread[Seconds]{3e4, 3e4, 3e4, 1e6}, Whole: Estimate{CoreSeconds: 1e9}}), numbers, "split.range.step: 10."},
		"small job":      {limit(Report{Seconds: Spread[Seconds]{1, 1, 1, 60}, Whole: Estimate{CoreSeconds: 60}}), numbers, "takes 30 s on one core"},
		"close":          {limit(Report{Work: Spread[Work]{8, 8, 8, 10}}), numbers, "close to limits.work: 8 of 10"},
		"hangs":          {limit(Report{Work: Spread[Work]{1e9, 1e9, 1e9, 1e15}, Seconds: Spread[Seconds]{1, 1, 1, 7200}}), numbers, "busy for 2 h. Try limits.work: 5G"},
		"slow machines":  {limit(Report{Seconds: Spread[Seconds]{50, 50, 50, 60}}), numbers, "5 times slower"},
		"much memory":    {limit(Report{MemoryMB: &Spread[MiB]{1, 1, 2, 1024}}), numbers, "Lower limits.memory"},
		"little output":  {limit(Report{Output: Spread[Bytes]{0, 0, 0, 10}}), numbers, "No task produced any output"},
	} {
		c.f.adviseOnLength(c.spec)
		c.f.adviseOnLimits()
		got := strings.Join(c.f.Advice, "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
