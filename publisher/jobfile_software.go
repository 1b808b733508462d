package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// job describes the job to the add-ons.
func (f *JobFile) job() *software.Job {
	j := &software.Job{
		Reporter: f, Path: f.Path, Dir: f.Dir, Gather: f.Gather, Invocation: f.invocation,
		Main: software.Program{Key: "program", Name: f.Program, Module: f.Module, Command: f.Command, Args: f.Args, Inputs: f.Inputs},
		Env:  f.Env, Mkdir: f.Mkdir, NoDirs: f.noDirs, Grid: f.Split.Grid, Values: f.values(), Tasks: f.taskWords, Calls: f.ChunkSize != 0,
		SplitInputs: slices.DeleteFunc(f.splitPaths(), func(path string) bool { return path == "" }), InheritsInputs: f.InheritsInputs, OtherInputs: f.OtherInputs,
		Image: f.Image, ImageVersion: f.ImageVersion, Models: f.Models, Packages: f.Packages, Runtime: f.Runtime, Python: f.Python,
		Requirements: f.Requirements, Environments: f.Environments, Fits: f.Fits,
	}
	if r := f.Reduce; r != nil {
		j.Reduce = software.Program{Key: "reduce.program", Name: r.Program, Command: r.Command, Args: r.Args, Inputs: r.Inputs}
	}
	if f.Proof != nil {
		j.Proof = software.Program{Key: "check.proof", Name: f.Proof.Program, Inputs: j.Main.Inputs}
	}
	if f.Compare != nil {
		j.Compare = software.Program{Key: "compare.program", Name: f.Compare.Program, Args: f.Compare.Args}
	}
	if f.Step != nil {
		for _, after := range f.Step.After {
			j.After = append(j.After, after.Name)
		}
	}
	return j
}

// job is like JobFile.job, and includes what has been built so far.
func (pl *planner) job() *software.Job {
	j := pl.JobFile.job()
	j.Environment, j.Memo = pl.environment, pl.memo
	if pl.try != nil {
		j.RunHere = pl.runHere
	}
	return j
}

func (pl *planner) runHere(ctx context.Context, jobFile string, inputs []InputFile) ([]byte, error) {
	f := &JobFile{Path: "tool", Dir: pl.Dir, Python: pl.Python, Environments: pl.Environments}
	if _, err := f.unless(f.parse([]byte(jobFile))); err != nil {
		return nil, err
	}
	f.Inputs = inputs
	p, err := f.planner(pl.memo, PlanOptions{}).plan(ctx)
	if err != nil {
		return nil, err
	}
	p.WantsContents = true
	t, err := pl.try(ctx, p)
	switch {
	case err != nil:
		return nil, err
	case t.Lost || len(t.Contents) != 1:
		return nil, errors.New(cmp.Or(strings.TrimSpace(t.Diagnostic), "it ran out of memory or time"))
	}
	return t.Contents[0], nil
}

// Has implements software.Reporter.
func (f *JobFile) Has(key string) bool { return f.line(key) > 0 }

// Doubt implements software.Reporter.
func (f *JobFile) Doubt(format string, args ...any) {
	f.doubts = append(f.doubts, yamlfile.Mistake{Text: fmt.Sprintf(format, args...)})
}

// Reject implements software.Reporter.
func (f *JobFile) Reject(key string, cause error, texts ...string) error {
	wrong := &JobFileError{Path: f.Path}
	for _, text := range texts {
		wrong.Mistakes = append(wrong.Mistakes, Mistake{Line: f.line(key), Text: text, err: cause})
	}
	return wrong
}
