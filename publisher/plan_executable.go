package publisher

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// planProgram adds the file that the job names as its program.
func (pl *planner) planProgram(ctx context.Context, p *Plan, runtime shipped) error {
	main, err := pl.program("program", pl.Program, pl.Limits, runtime)
	switch {
	case err != nil:
		return err
	case main.Platform().Native():
		return pl.planExecutable(ctx, p, main, runtime)
	case pl.ImageVersion != 0 && !software.IsScript(pl.Program): // a script gets an environment only if it needs one
		return pl.Fail("image_version", "this key applies only to images, environments and native programs; remove it")
	}
	pl.addVersion(p, pl.App, main.blob, main.Meter)
	return nil
}

// planExecutable puts a static executable into an image, along with the reduction's program if that is one too.
func (pl *planner) planExecutable(ctx context.Context, p *Plan, main, runtime shipped) error {
	spec := &p.Spec
	files := map[string][]byte{software.ExecutablePath: main.Module}
	if r := pl.Reduce; r != nil {
		reducer, err := pl.program("reduce.program", r.Program, r.Limits, runtime)
		if err != nil {
			return err
		}
		if reducer.Meter == main.Meter {
			files[software.ReducerPath] = reducer.Module
			r.Command = []string{software.ReducerPath}
			spec.Reduce.Args = slices.Concat(r.Command, spec.Reduce.Args)
		}
	}
	image, err := executableImage(ctx, pl.job(), files)
	if err != nil {
		return err
	}
	pl.addVersion(p, pl.App, p.addImage(image, main.blob.What, main.blob.File), image.Meter)
	spec.Args = slices.Concat([]string{software.ExecutablePath}, spec.Args)
	if spec.Prove != nil {
		spec.Prove.Skip = 1
	}
	return nil
}

// launchWords returns how many of a job's arguments only start its script or its static executable.
func launchWords(spec *task.JobSpec) int {
	if software.RunsExecutable(spec.Args) {
		return 1
	}
	words, _ := software.ScriptCommand(spec.Args, spec.Image != nil)
	return words
}
