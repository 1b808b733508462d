package publisher

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// A job's program can be a file of requests for a language model. Like a script, it stands for the runtime that reads it.
// The file is also what the job splits.

// llamaApp names that runtime in a project.
const llamaApp = "llama"

// requestsPath is where a task finds its requests, so that the results do not depend on the file's name.
const requestsPath = "requests.jsonl"

// AnswersRequests reports whether a job's tasks answer a file of requests with a model.
func AnswersRequests(s *task.JobSpec) bool {
	isModel := func(in task.Input) bool { return strings.HasSuffix(in.Path, ".gguf") }
	return s.Split.Kind == task.SplitLines && s.Split.Lines.Path == requestsPath && len(s.Args) == 0 && slices.ContainsFunc(s.Inputs, isModel)
}

// requests returns the split of such a job.
func (r *yamlReader) requests(k map[string]*yaml.Node, f *JobFile) SplitFile {
	split := r.whole(k["program"], f)
	if split.Kind != task.SplitLines {
		r.Fail(k["program"], "program: %s is a directory; put the requests into one file", clip(f.Program))
	} else if k["split"] != nil && k["split"].Value != f.Program {
		r.Fail(k["split"], "split: the tasks come from the requests in %s, and from nothing else", clip(f.Program))
	}
	split.Lines.Path = requestsPath
	return split
}

// The memory limit is what the loaded model takes, plus room for a batch, in whole steps.
const (
	batchMemory = 256 << 20
	memoryStep  = 64 << 20
)

const checkedBytes = 256 << 10 // of the first requests, which the runtime checks without answering them

// checkRequests refuses what no task could answer, warns of bad requests, and sets the default memory limit. To learn all that, it
// loads the model.
func (pl *planner) checkRequests(ctx context.Context, p *Plan, lines *list) error {
	if err := pl.models.CheckRequests(lines.body(ctx)); err != nil {
		return pl.fileError("program", pl.whole.name, err)
	}
	if tell := pl.Environments.Progress; tell != nil {
		tell("Loading the model", 0, 0)
	}
	first, err := io.ReadAll(io.LimitReader(lines.body(ctx), checkedBytes))
	if err != nil {
		return err
	}
	roomy := *p
	roomy.Spec.Limits.Memory, roomy.Spec.Args = task.MaxMemory, []string{"--check"}
	loaded, err := pl.trySample(ctx, &roomy, func(trial *Plan, _ uint64) (task.Input, error) {
		return trial.memoryInput(pl.Split.Lines.Path, first[:bytes.LastIndexByte(first, '\n')+1]), nil
	}, 0)
	if _, warning, ok := strings.Cut(loaded.Diagnostic, "llama.wasm: "); ok && !loaded.Lost {
		p.Warnings = append(p.Warnings, strings.TrimSpace(warning))
	}
	switch limit := &p.Spec.Limits.Memory; {
	case err != nil:
		return err
	case loaded.Lost && loaded.Memory == 0: // the trial did not run, which says nothing about the model
	case loaded.Lost:
		return pl.fail("models", "%s cannot be used:\n%s", clip(pl.Models[0]), cmp.Or(strings.TrimSpace(loaded.Diagnostic), "loading it exceeded one of the job's limits"))
	case pl.limitIsDefault("limits", "memory") && pl.ChosenLimits.Memory == 0:
		*limit = min(divideUp(loaded.Memory+batchMemory, memoryStep)*memoryStep, task.MaxMemory)
	case *limit < loaded.Memory:
		return pl.fail("limits.memory", "the model alone needs %s; raise the limit, or leave it to Sheaf", quantity.BytesText(loaded.Memory))
	}
	return nil
}
