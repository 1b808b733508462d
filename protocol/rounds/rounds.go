// Package rounds decides whether a step of a chain can begin a round, and what follows when a round ends.
//
// Clusters and local runs share these rules, so a chain stops at the same point on both. Every function is pure, and
// returns the cause 0 if the chain can continue. The state machine applies the rules when it replays a log, so changing
// them needs a new cluster version.
package rounds

import (
	"cmp"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// SourceFailed returns why a step must stop if a job that it reads has failed tasks.
func SourceFailed(step *task.Step, failed bool) task.StopCause {
	if failed && !step.Partial {
		return task.StopSourceFailed
	}
	return 0
}

// Unreadable returns why a round cannot read a result. files holds everything that the round reads so far, including
// this result.
func Unreadable(step *task.Step, round uint32, result *task.JobResult, files []task.Input) (cause task.StopCause, detail string) {
	if err := cmp.Or(result.Check(), protocol.CheckRound(step, round, files)); err != nil {
		return task.StopTooLarge, err.Error()
	}
	if result.Empty() {
		return task.StopNothing, ""
	}
	return 0, ""
}

// Failed returns why a step must stop if its own job has failed tasks. It takes precedence over Next.
func Failed(step *task.Step, failed bool) task.StopCause {
	if failed && step.Rounds > 0 {
		return task.StopRoundFailed
	}
	return 0
}

// Next reports whether another round follows, given what task.JobResult says about the round that has ended. If none
// follows and the cause is 0, the step is done.
func Next(step *task.Step, round uint32, empty, enough bool) (more bool, cause task.StopCause) {
	switch {
	case empty && step.Rounds > 0:
		return false, task.StopNothing
	case enough:
		return false, 0
	case round >= step.Rounds && step.UntilEnough:
		return false, task.StopNeverEnough
	}
	return round < step.Rounds, 0
}
