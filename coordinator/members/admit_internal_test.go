package members

import (
	"context"
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// firstLeader leads a new cluster, and has not written its first entry yet.
type firstLeader struct{ Node }

func (firstLeader) View(fn func(*state.State)) { fn(state.New()) }

func (firstLeader) Propose(_ context.Context, c state.Command) (state.Result, error) {
	return state.New().Apply(1, []state.Command{c})[0], nil
}

func TestJoinBeforeTheFirstEntryIsNotRefusedForGood(t *testing.T) {
	err := New(Config{Node: firstLeader{}}).set(t.Context(), state.Member{Node: "n2", Joining: true})
	var refused *refusal
	if err == nil || errors.As(err, &refused) {
		t.Errorf("got %v, want an error after which the node asks again", err)
	}
}
