package fleet

import (
	"bytes"
	"context"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// seal drops the records of released results, as a leader does once their sheaf is on a
// majority of disks.
func (w *World) seal(ctx context.Context, stage task.StageID, chunk uint64) error {
	s := w.cluster.State
	sheaf, late := s.Collect(stage, chunk, &w.room)
	k := &w.scenario.Projects[w.projects[w.jobs[s.Stage(stage).Job].project].kind]
	body := sheaf.Append(nil)
	digest := task.Sum(body)
	if k.Check.Bound {
		if err := w.cluster.Disk.Put(ctx, digest, int64(len(body)), bytes.NewReader(body)); err != nil {
			return err
		}
	}
	_, err := w.cluster.Apply(&state.Seal{Stage: stage, Chunk: chunk, Sheaf: digest, Late: late})
	return err
}
