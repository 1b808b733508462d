package coordinator_test

import (
	"os"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// TestAllHaveMoved: the machines of a cluster come back with other addresses, each with one that
// another had. Told where one of them is, they find each other, and tell clients.
func TestAllHaveMoved(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, "n1", "n2", "n3")
	for _, n := range nodes {
		n.stop(t)
	}
	var moved []*running
	for i, n := range nodes {
		cfg := n.cfg
		cfg.Listen, cfg.Raft, cfg.Advertise, cfg.Join = nodes[(i+1)%3].cfg.Listen, nodes[(i+1)%3].cfg.Raft, "", ""
		if i > 0 {
			cfg.Join = moved[0].Info().URL
		}
		moved = append(moved, start(t, cfg))
	}
	for _, n := range moved {
		if err := changes(n.Coordinator, func(s *state.State) bool {
			right := 0
			s.Members.All(func(m *state.Member) {
				for _, o := range moved {
					if m.Node == o.Info().Node && m.URL == o.Info().URL && m.Raft == o.Info().Raft {
						right++
					}
				}
			})
			return right == 3
		}, n.done); err != nil {
			t.Fatal(err)
		}
		defer n.stop(t)
	}
}

// TestCopyWithoutALeader: a copy of a data folder is no node that has moved. It ends, although nobody
// leads who could tell it: two nodes of one name would have two votes.
func TestCopyWithoutALeader(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, "n1", "n2", "n3", "n4")
	for _, n := range nodes[1:] {
		n.stop(t)
	}
	n2 := start(t, nodes[1].cfg)
	defer nodes[0].stop(t)
	defer n2.stop(t)
	copied := n2.cfg
	copied.Dir, copied.Listen, copied.Raft = t.TempDir(), address(t), address(t)
	if err := os.CopyFS(copied.Dir, os.DirFS(n2.cfg.Dir)); err != nil {
		t.Fatal(err)
	}
	if err := <-start(t, copied).done; err == nil || !strings.Contains(err.Error(), "this copy of its data directory must not be used") {
		t.Errorf("the copy ended with %v", err)
	}
}

// cluster runs nodes that are members of one.
func cluster(t *testing.T, names ...task.NodeID) (nodes []*running) {
	t.Helper()
	for i, name := range names {
		cfg := config(t, name)
		if i == 0 {
			cfg.Bootstrap = &members.Bootstrap{Anyone: true}
		} else {
			cfg.Join = nodes[0].Info().URL
		}
		nodes = append(nodes, start(t, cfg))
		for _, n := range nodes {
			n.members(t, names[:i+1]...)
		}
	}
	return nodes
}
