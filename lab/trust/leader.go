package trust

import (
	"bytes"
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// tickEvery is how often the leader looks at the clock.
const tickEvery = meanResult / 10

// noteRelease tells the tally which of the job's results have become final.
func (c *cluster) noteRelease(sheaf *sheaves.Sheaf) {
	t := &c.world.tally
	for k := range sheaf.Tasks {
		if slices.ContainsFunc(sheaf.Tasks[k].Attempts, func(a sheaves.Attempt) bool { return a.End == sheaves.Wrong }) {
			t.voted = append(t.voted, sheaf.First+uint64(k))
		}
		switch one := &sheaf.Tasks[k]; {
		case one.Missing, !c.State.TaskReleased(c.stage(), sheaf.First+uint64(k)): // a stopped job keeps provisional results
		case one.Fail != 0:
			t.release(sheaf.First+uint64(k), endFailed)
		case valueOf(&one.Result.Output) != 0:
			t.release(sheaf.First+uint64(k), endWrong)
		default:
			t.release(sheaf.First+uint64(k), endRight)
		}
	}
}

// noteErrata applies the new errata to the tally.
func (c *cluster) noteErrata() {
	c.State.Trust.Corrections(c.stage(), c.corrected, func(e *state.Correction) bool {
		c.world.tally.correct(e.Index, valueOf(&e.Now.Output) == 0)
		c.corrected++
		return true
	})
}

// seal drops the records of released results, as a leader does once the sheaf is on a majority of disks.
func (c *cluster) seal(ctx context.Context, stage task.StageID, chunk uint64) error {
	sheaf, late := c.State.Collect(stage, chunk, &c.room)
	if sheaf == nil { // the job was stopped before the chunk had a result
		_, err := c.Apply(&state.Seal{Stage: stage, Chunk: chunk, Late: late})
		return err
	}
	if stage == c.stage() {
		c.noteRelease(sheaf)
	}
	c.encoded = sheaf.Append(c.encoded[:0])
	digest := task.Sum(c.encoded)
	if c.spotChecked() || c.publisher.Absent { // otherwise nothing looks at it again
		if err := c.Disk.Put(ctx, digest, int64(len(c.encoded)), bytes.NewReader(c.encoded)); err != nil {
			return err
		}
	}
	_, err := c.Apply(&state.Seal{Stage: stage, Chunk: chunk, Sheaf: digest, Late: late})
	return err
}
