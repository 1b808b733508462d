package admin

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Divergence is the point after which the checkpoints of two attempts differ.
type Divergence struct {
	Attempts [2]task.AttemptID `json:"attempts"`
	Agreed   task.Digest       `json:"agreed,omitzero"` // the last checkpoint that both attempts share
	After    [2]int            `json:"after"`           // that checkpoint's number in each attempt
}

// Divergences compares the checkpoints of each attempt with those of the oldest attempt that has checkpoints.
func Divergences(attempts []protocol.TrailAttempt) []Divergence {
	found := []Divergence{}
	first := -1
	for i, a := range slices.Backward(attempts) { // the newest attempt is listed first
		switch {
		case len(a.States) == 0:
		case first < 0:
			first = i
		case a.Trail != attempts[first].Trail:
			one, other := task.Trail{States: attempts[first].States}, task.Trail{States: a.States}
			k, n := one.Agreed(&other)
			p := Divergence{Attempts: [2]task.AttemptID{attempts[first].Attempt, a.Attempt}, After: [2]int{k + 1, n + 1}}
			if k >= 0 {
				p.Agreed = one.States[k]
			}
			found = append(found, p)
		}
	}
	return found
}

// FindState returns the only checkpoint whose digest begins with prefix, and the attempts that reached it.
func FindState(v *protocol.TaskView, prefix string) (state task.Digest, from []task.AttemptID, err error) {
	for _, t := range v.Attempts {
		for _, d := range t.States {
			if !strings.HasPrefix(d.String(), strings.ToLower(prefix)) {
				continue
			}
			if !state.IsZero() && d != state {
				return state, nil, publisher.CodeUsage.Errorf("--state %s: more than one checkpoint has this prefix; give more of the digest", prefix)
			}
			state, from = d, append(from, t.Attempt)
		}
	}
	if len(from) == 0 {
		return state, nil, publisher.CodeUsage.Errorf("--state %s: no result of task %d has such a checkpoint; list checkpoints with --json", prefix, v.Index)
	}
	return state, from, nil
}
