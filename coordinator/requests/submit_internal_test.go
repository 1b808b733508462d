package requests

import (
	"context"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// oldCluster stays at the first cluster version.
type oldCluster struct {
	Node
	Members
}

func (oldCluster) View(fn func(*state.State))         { fn(state.New()) }
func (oldCluster) RaiseVersion(context.Context) error { return nil }

func TestJoinersWaitForAllMembers(t *testing.T) {
	c := &checker{ctx: t.Context(), Config: &Config{Node: oldCluster{}, Members: oldCluster{}}}
	if err := c.checkJoiners([]byte("👩🔬\n")); err != nil {
		t.Error(err)
	}
	if err := c.checkJoiners([]byte("👩\u200d🔬\n")); !protocol.HasCode(err, protocol.CodeInvalid) {
		t.Errorf("got %v, want a refusal", err)
	}
}
