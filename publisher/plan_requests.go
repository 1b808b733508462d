package publisher

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// A job's program can be a file of requests for a language model. Like a script, it stands for the runtime that reads it.
// The file is also what the job splits.

// llamaApp names that runtime in a project.
const llamaApp = "llama"

// FailedRequests returns an error with CodeTasksFailed if some requests to a model got an error instead of an answer.
// Their tasks still succeed, so that the other answers are gathered and reduced.
func FailedRequests(t table.Table) error {
	where := "answers.jsonl"
	if t.Labels() {
		where = "the last column of --csv"
	}
	if n := t.Refused(); n > 0 {
		return CodeTasksFailed.Errorf("%s failed; the error of each is in %s", terminal.Plural(n, "request"), where)
	}
	return nil
}

// requests returns the split of such a job.
func (r *yamlReader) requests(k map[string]*yaml.Node, f *JobFile) SplitFile {
	split := r.whole(k["program"], f)
	if split.Kind != task.SplitLines {
		r.Fail(k["program"], "program: %s is a directory; put the requests into one file", clip(f.Program))
	} else if k["split"] != nil && k["split"].Value != f.Program {
		r.Fail(k["split"], "split: the tasks come from the requests in %s, and from nothing else", clip(f.Program))
	}
	split.Lines.Path = table.RequestsPath
	return split
}

// The memory limit is what the loaded model takes, plus room for a batch, in whole steps.
const (
	batchMemory = 256 << 20
	memoryStep  = 64 << 20
)

// How many bytes of the first requests the runtime checks, without answering them.
const (
	checkedBytes  = 256 << 10
	searchedBytes = 32 << 20 // for a good request, if those have none
)

const noGoodRequest = "every request would fail" // the start of the runtime's message

// tryRequests has the runtime check the lines that start within size bytes. It also returns the runtime's message.
func (pl *planner) tryRequests(ctx context.Context, p *Plan, lines *list, size int64) (_ Trial, said string, _ error) {
	body := bufio.NewReader(pl.body(ctx, lines))
	first, err := io.ReadAll(io.LimitReader(body, size))
	if err != nil {
		return Trial{}, "", err
	}
	rest, _ := body.ReadBytes('\n') // the last line may lack its end
	roomy := *p
	roomy.Spec.Limits.Memory, roomy.Spec.Args = task.MaxMemory, []string{"--check"}
	roomy.WantsContents = true
	loaded, err := pl.trySample(ctx, &roomy, func(trial *Plan, _ uint64) (task.Input, error) {
		return trial.memoryInput(pl.Split.Lines.Path, append(first, rest...)), nil
	}, 0)
	_, said, _ = strings.Cut(strings.TrimSpace(loaded.Diagnostic), "llama.wasm: ")
	return loaded, said, err
}

// checkRequests refuses what no task could answer, warns of bad requests, and sets the default limits on memory. To learn all
// that, the runtime loads the model, or only its header if the model runs on tensors.
func (pl *planner) checkRequests(ctx context.Context, p *Plan, lines *list) error {
	verbose, err := pl.models.CheckRequests(pl.body(ctx, lines))
	if err != nil {
		return pl.Unreadable("program", pl.whole.name, err)
	}
	pl.tell("Loading the model")
	loaded, said, err := pl.tryRequests(ctx, p, lines, checkedBytes)
	if strings.HasPrefix(said, noGoodRequest) && lines.size() > checkedBytes {
		loaded, said, err = pl.tryRequests(ctx, p, lines, searchedBytes)
	}
	if said != "" && !loaded.Lost {
		p.Warnings = append(p.Warnings, said)
	}
	switch limit := &p.Spec.Limits.Memory; {
	case err != nil:
		return err
	case loaded.Lost && loaded.Memory == 0 && p.Spec.Limits.Tensors == 0 && p.Spec.InputBytes() > maxTaskInputs:
		return pl.Fail("models", "%s has over 2 GiB, and Sheaf cannot try it for this job; set limits.tensors, work and wall as in a job that uses it alone", clip(pl.Models[0]))
	case loaded.Lost && loaded.Memory == 0: // the trial did not run, which says nothing about the model
		return nil
	case strings.HasPrefix(said, noGoodRequest):
		return pl.Fail("program", "%s: %s", clip(pl.whole.name), terminal.Printable(said))
	case loaded.Lost && p.Spec.InputBytes() > maxTaskInputs:
		return pl.Fail("models", "%s cannot be used; a model of over 2 GiB needs an architecture and weights that run on tensors:\n%s", clip(pl.Models[0]), strings.TrimSpace(loaded.Diagnostic))
	case loaded.Lost:
		return pl.Fail("models", "%s cannot be used:\n%s", clip(pl.Models[0]), cmp.Or(strings.TrimSpace(loaded.Diagnostic), "loading it exceeded one of the job's limits"))
	case pl.limitIsDefault("limits", "memory") && pl.ChosenLimits.Memory == 0:
		*limit = min(divideUp(loaded.Memory+batchMemory, memoryStep)*memoryStep, task.MaxMemory)
	case *limit < loaded.Memory:
		return pl.Fail("limits.memory", "the model alone needs %s; raise the limit, or leave it to Sheaf", quantity.BytesText(loaded.Memory))
	}
	return pl.planTensors(&p.Spec.Limits, loaded, verbose)
}
