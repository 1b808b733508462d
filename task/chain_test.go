package task_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func twoSteps() *task.Chain {
	job := task.JobSpec{
		Program: task.Sum([]byte("program")), Meter: 1, Seed: 42, Check: task.Check{Replicate: 2, MaxAttempts: 4},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 2, Step: 1}},
		Limits: task.Limits{Work: 1e9, Memory: 1 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	}
	train := task.Step{Name: "train", Job: job, Rounds: 3, After: []task.Link{{Name: "prepare"}}}
	train.Job.Args = []string{"{round}-{from}", "{{round}}"}
	train.Job.Reduce = &task.Reduce{Program: job.Program, Meter: 1, Args: []string{"{round}"}, FanIn: 2, Limits: job.Limits}
	return &task.Chain{Steps: []task.Step{{Name: "prepare", Job: job}, train}}
}

func TestChainsThatAreRefused(t *testing.T) {
	for want, spoil := range map[string]func(c *task.Chain, train *task.Step){
		"":                          func(*task.Chain, *task.Step) {},
		"has 0 steps":               func(c *task.Chain, _ *task.Step) { c.Steps = nil },
		`no earlier step is`:        func(c *task.Chain, _ *task.Step) { slices.Reverse(c.Steps) },
		`is called "train"`:         func(_ *task.Chain, s *task.Step) { s.After[0].Name = "train" },
		"two steps have this name":  func(_ *task.Chain, s *task.Step) { s.Name = "Prepare" },
		`"../x" is not a valid`:     func(_ *task.Chain, s *task.Step) { s.Name = "../x" },
		`"previous" is not a valid`: func(_ *task.Chain, s *task.Step) { s.After[0].Name = "previous" },
		"is named twice":            func(_ *task.Chain, s *task.Step) { s.After = append(s.After, s.After[0]) },
		"{round} is not known":      func(_ *task.Chain, s *task.Step) { s.Rounds = 0 },
		"10001 rounds in total":     func(_ *task.Chain, s *task.Step) { s.Rounds = task.MaxRounds },
		"/in/results is reserved": func(_ *task.Chain, s *task.Step) {
			s.Job.Inputs = []task.Input{{Path: "Results/a", Blob: s.Job.Program}}
		},
		"cannot list its own results": func(_ *task.Chain, s *task.Step) { s.Job.Results = []task.Input{{}} },
	} {
		c := twoSteps()
		spoil(c, &c.Steps[1])
		if err := c.Validate(); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestRoundsSeeTheirNumberAndEarlierResults(t *testing.T) {
	outputs := task.OutputList{{Name: "out/enough"}, {Name: task.OutputStderr, Size: 3}, {Name: task.OutputStdout, Size: 5}}
	one := task.JobResult{Tasks: 1, Outputs: []task.ReduceInput{{Outputs: outputs}}}
	several := task.JobResult{Tasks: 9, Outputs: []task.ReduceInput{{Index: 7, Outputs: outputs[2:]}}}
	job := twoSteps().Steps[1].Round(2, append(several.ResultFiles("prepare"), one.ResultFiles(task.PreviousRound)...))
	for level, args := range []string{"[2-0 {round}]", "[2]"} {
		k, err := job.Task(task.JobID{}, uint8(level), 0, task.ReducePage{}.Encode())
		var paths []string
		for _, in := range k.Inputs {
			paths = append(paths, in.Path)
		}
		if err != nil || fmt.Sprint(k.Args) != args || fmt.Sprint(paths) != "[results/prepare/0000000007/stdout results/previous/out/enough results/previous/stdout]" {
			t.Errorf("level %d has %q and %q, %v", level, k.Args, paths, err)
		}
	}
	remarks := task.JobResult{Tasks: 1, Outputs: []task.ReduceInput{{Outputs: outputs[1:2]}}}
	if !one.Enough() || several.Enough() || several.Empty() || !remarks.Empty() {
		t.Error("enough is said by its file alone, and standard error is no result")
	}
}

// These are part of roots and checksums, so they never change.
func TestGoldenValuesOfChains(t *testing.T) {
	got := fmt.Sprint(twoSteps().Steps[1].Round(2, nil).Seed, " ", task.RoundID(task.JobID{1}, 1, 2), " ",
		task.ChainRoot([][]task.RoundRoots{{{First: task.Digest{1}, Last: task.Digest{2}}}, {}}).Short())
	if want := "6634063447678752033 3xlfi43ozdv5are3 75ee7f231b52"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
