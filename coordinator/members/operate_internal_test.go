package members

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/protocol"
)

// A rolling restart that waits for good health must not stop the next node before the last one takes part again.
func TestStartingMemberIsNotHealthy(t *testing.T) {
	reasons := ill([]protocol.MemberView{
		{Node: "a", Role: protocol.RoleVoter, Reached: true, DiskFree: fewFree},
		{Node: "b", Role: protocol.RoleVoter, Reached: true, DiskFree: fewFree},
		{Node: "c", Role: protocol.RoleVoter, Reached: true, DiskFree: -1, Why: errStarting.Error()},
	}, consensus.Status{NodeView: protocol.NodeView{Node: "a", Leader: "a"}})
	if len(reasons) != 1 || !strings.HasPrefix(reasons[0], "c has just started") {
		t.Errorf("got %q, want only that c has just started", reasons)
	}
}
