package schedule

import (
	"github.com/sheafgrid/sheaf/task"
)

// TimeLimit describes a host that will stop computing at a known time.
type TimeLimit struct {
	Left  task.Millis
	Cores int
	// Measured returns how long a stage's tasks take on such hosts, or 0 if that is unknown.
	Measured func(task.StageID) task.Millis
	// Skipped is told of each stage whose tasks take too long.
	Skipped func(stage task.StageID, takes task.Millis)
}

// Without a measurement, a task's duration is estimated from its work. These speeds, in credits per millisecond, are
// optimistic: a task that turns out too long gets measured, whereas a task that is never assigned does not.
const (
	fastWasm   = 5
	fastNative = 2
)

// duration estimates how long a job's tasks take, or returns 0. The wall-clock timeout is no estimate, because it is
// usually far too long.
func (j *job) duration(h *Host) task.Millis {
	if measured := h.Limit.Measured(j.Stage); measured > 0 {
		return min(measured, j.Wall)
	}
	if j.Model.Work > 0 {
		return j.Model.Takes(h.Hardware)
	}
	if j.Results == 0 || j.Reduces { // the job's results so far are those of another program
		return 0
	}
	speed := uint64(fastWasm)
	if task.PlatformOf(j.Meter).Native() {
		speed = fastNative
	}
	return task.Millis(min(j.Used/j.Results/speed+1, uint64(j.Wall)))
}

// pickInTime is pickFrom, unless the host would not finish the task after those that it already has. A task of unknown
// length is worth trying on a free core: returning it unfinished costs the job nothing, and yields a measurement.
// When it is such a task's turn, the host gets nothing further in reserve, or else no core might ever be free.
func (c *contact) pickInTime(j *job, picked int) (Pick, task.Reason) {
	limit := c.host.Limit
	if limit == nil {
		return c.pickFrom(j)
	}
	takes, ahead := j.duration(&c.host), task.Millis((c.host.Open+picked)/max(limit.Cores, 1))
	switch {
	case takes > limit.Left:
		limit.Skipped(j.Stage, takes)
		return Pick{}, task.ReasonTime
	case ahead > 0 && (c.freesCore || (ahead+1)*takes > limit.Left):
		return Pick{}, task.ReasonHostFull
	case ahead > 0 && takes == 0:
		_, why := c.pickFrom(j)
		c.freesCore = why == task.ReasonNone
		return Pick{}, task.ReasonHostFull
	}
	return c.pickFrom(j)
}
