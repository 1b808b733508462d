package rounds_test

import (
	"cmp"
	"testing"

	"github.com/sheafgrid/sheaf/protocol/rounds"
	"github.com/sheafgrid/sheaf/task"
)

func TestWhatFollowsARound(t *testing.T) {
	plain, fixed, open := &task.Step{}, &task.Step{Rounds: 2}, &task.Step{Rounds: 2, UntilEnough: true}
	for name, c := range map[string]struct {
		step                        *task.Step
		round                       uint32
		failed, empty, enough, more bool
		cause                       task.StopCause
	}{
		"a plain job may fail": {step: plain, round: 1, failed: true, empty: true},
		"first round":          {step: fixed, round: 1, more: true},
		"last round":           {step: fixed, round: 2},
		"enough early":         {step: fixed, round: 1, enough: true},
		"enough just in time":  {step: open, round: 2, enough: true},
		"never enough":         {step: open, round: 2, cause: task.StopNeverEnough},
		"empty":                {step: open, round: 2, empty: true, cause: task.StopNothing},
		"failed":               {step: fixed, round: 2, failed: true, cause: task.StopRoundFailed},
	} {
		more, cause := rounds.Next(c.step, c.round, c.empty, c.enough)
		if cause = cmp.Or(rounds.Failed(c.step, c.failed), cause); more != c.more || cause != c.cause {
			t.Errorf("%s: got %v and cause %d, want %v and %d", name, more, cause, c.more, c.cause)
		}
	}
}
