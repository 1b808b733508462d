package inventory

import (
	"context"
	"errors"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// WalkRunning tells a library of the blobs that a running job needs to get past its current level.
func WalkRunning(ctx context.Context, node Node, n task.JobNumber, lib Library) error {
	w := &walker{Node: node, lib: lib, files: Public}
	j, spec, indexes := w.copyJob(n)
	if spec == nil {
		return nil
	}
	w = w.forJob(spec)
	of, released := Origin{Job: j.ID, Level: uint8(len(j.Stages) - 1)}, false
	w.View(func(s *state.State) { released = !s.Forgotten(n) && s.StageReleased(j.Stages[of.Level]) })
	program := func(digest task.Digest) error {
		return lib.Take(ctx, []Needed{{Area: w.areaOf(digest), Digest: digest, Size: UnknownSize, For: "its program " + digest.Short(), Spent: digest.IsZero()}})
	}
	switch {
	case released: // the next level is made from the results
		return errors.Join(w.live(ctx, n), w.sealed(ctx, n, j.Stages[of.Level], of))
	case of.Level > 0:
		reduction := &task.JobSpec{Program: spec.Reduce.Program, Inputs: spec.Reduce.Inputs, Private: spec.Private}
		return errors.Join(program(spec.Reduce.Program), w.inputs(ctx, reduction, "", false), w.index(ctx, indexes[of.Level], of, "", false))
	}
	examiner, _ := spec.Examiner()
	return errors.Join(program(spec.Program), program(examiner), w.inputs(ctx, spec, "", false))
}
