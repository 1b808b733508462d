package coordinator_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// running is a node that runs until it is killed or ends by itself.
type running struct {
	*coordinator.Coordinator
	cfg  coordinator.Config
	kill context.CancelFunc
	done chan error
}

func start(t *testing.T, cfg coordinator.Config) *running {
	t.Helper()
	cfg.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	c, err := coordinator.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	r := &running{Coordinator: c, cfg: cfg, done: make(chan error, 1)}
	r.run(t)
	return r
}

func (r *running) run(t *testing.T) {
	ctx, kill := context.WithCancel(t.Context())
	r.kill = kill
	go func() { r.done <- r.Run(ctx) }()
}

func (r *running) stop(t *testing.T) {
	t.Helper()
	r.kill()
	if err := <-r.done; err != nil {
		t.Error(err)
	}
}

// members waits until a node has heard that these are the members.
func (r *running) members(t *testing.T, want ...task.NodeID) {
	t.Helper()
	err := changes(r.Coordinator, func(s *state.State) bool {
		var got []task.NodeID
		s.Members.All(func(m *state.Member) {
			if !m.Joining {
				got = append(got, m.Node)
			}
		})
		slices.Sort(got)
		return slices.Equal(got, want)
	}, r.done)
	if err != nil {
		t.Fatal(err)
	}
}

// config has the long lease of TimingWAN: these nodes run in real time, and a busy machine must not cause an election.
func config(t *testing.T, name task.NodeID) coordinator.Config {
	t.Helper()
	return coordinator.Config{Dir: t.TempDir(), Name: name, Listen: address(t), Raft: address(t), Addons: fullnode.Addons{}, Timing: consensus.TimingWAN()}
}

// A new node at the addresses of a lost one takes its place, and the lost one,
// found again, does not come back.
func TestReplacedByANodeAtTheSameAddress(t *testing.T) {
	t.Parallel()
	first := config(t, "n1")
	first.Bootstrap = &members.Bootstrap{Anyone: true}
	n1 := start(t, first)
	defer n1.stop(t)
	n1.members(t, "n1")
	join := func(cfg coordinator.Config) coordinator.Config { cfg.Join = n1.Info().URL; return cfg }
	n2 := start(t, join(config(t, "n2")))
	defer n2.stop(t)
	n1.members(t, "n1", "n2")
	n3 := start(t, join(config(t, "n3")))
	n1.members(t, "n1", "n2", "n3")
	n3.stop(t)

	again := join(coordinator.Config{Dir: t.TempDir(), Name: "n4", Listen: n3.cfg.Listen, Raft: n3.cfg.Raft, Timing: n3.cfg.Timing, Logger: n3.cfg.Logger})
	if _, err := coordinator.Open(t.Context(), again); err == nil || !strings.Contains(err.Error(), "--replace n3") {
		t.Fatalf("at the address of n3: got %v, want that --replace n3 is proposed", err)
	}
	again.Replace = "n3"
	n4 := start(t, again)
	defer n4.stop(t)
	for _, n := range []*running{n1, n2, n4} {
		n.members(t, "n1", "n2", "n4")
	}
	voters, err := n1.Voters()
	if err != nil || len(voters) != 3 || voters["n4"] != n3.cfg.Raft {
		t.Errorf("the voters are %v, %v; want n1, n2 and n4", voters, err)
	}

	found := n3.cfg
	found.Listen, found.Raft = address(t), address(t)
	if err := os.WriteFile(filepath.Join(found.Dir, "operator.key"), []byte("the only copy"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := <-start(t, found).done; err == nil || !strings.Contains(err.Error(), "was removed") || !strings.Contains(err.Error(), "copy the operator's key, operator.key") {
		t.Errorf("the lost node came back: got %v, want that it was removed, and that the operator's key is to be copied", err)
	}
}

// Two processes with the same name would both count as one node that has what
// only one of them has.
func TestCopiedFolderDoesNotRun(t *testing.T) {
	t.Parallel()
	cfg := config(t, "n1")
	cfg.Bootstrap = &members.Bootstrap{Anyone: true}
	original := start(t, cfg)
	original.members(t, "n1")
	original.stop(t)
	copied := cfg
	copied.Dir, copied.Listen, copied.Raft = t.TempDir(), address(t), address(t)
	if err := os.CopyFS(copied.Dir, os.DirFS(cfg.Dir)); err != nil {
		t.Fatal(err)
	}
	original = start(t, cfg)
	defer original.stop(t)
	want := "is still running at " + original.Info().URL
	if err := <-start(t, copied).done; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a copy ran: got %v, want %q", err, want)
	}
}

// Whoever wants the place of a node that runs is refused at once, and does not wait
// for a moment in which it restarts.
func TestRunningNodeIsNotReplaced(t *testing.T) {
	t.Parallel()
	first := config(t, "n1")
	first.Bootstrap = &members.Bootstrap{Anyone: true}
	n1 := start(t, first)
	defer n1.stop(t)
	n1.members(t, "n1")
	second := config(t, "n2")
	second.Join = n1.Info().URL
	n2 := start(t, second)
	defer n2.stop(t)
	n1.members(t, "n1", "n2")
	for lost, want := range map[task.NodeID]string{"n1": "is running as the cluster's leader", "n2": "is still running at " + n2.Info().URL} {
		third := config(t, "n3")
		third.Join, third.Replace, third.Logger = n1.Info().URL, lost, n1.cfg.Logger
		if _, err := coordinator.Open(t.Context(), third); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--replace %s: got %v, want %q", lost, err, want)
		}
	}
	n1.members(t, "n1", "n2")
}

// replaces is whose place a folder's node will ask for when it starts again.
func replaces(t *testing.T, cfg coordinator.Config) task.NodeID {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(cfg.Dir, "node.json"))
	if err != nil {
		t.Fatal(err)
	}
	var id members.Identity
	if err := json.Unmarshal(b, &id); err != nil {
		t.Fatal(err)
	}
	return id.Replaces
}

// A wish for the place of a node that runs must not be kept: it would be granted
// while that node restarts. A member's is none at all.
func TestRefusedReplaceIsForgotten(t *testing.T) {
	t.Parallel()
	first := config(t, "n1")
	first.Bootstrap = &members.Bootstrap{Anyone: true}
	n1 := start(t, first)
	defer n1.stop(t)
	n1.members(t, "n1")
	join := func(name task.NodeID) coordinator.Config {
		cfg := config(t, name)
		cfg.Join, cfg.Logger = n1.Info().URL, n1.cfg.Logger
		return cfg
	}
	n2 := start(t, join("n2"))
	n1.members(t, "n1", "n2")
	n3 := start(t, join("n3"))
	n1.members(t, "n1", "n2", "n3")

	n3.stop(t)
	member := n3.cfg
	member.Replace = "n2"
	n3 = start(t, member)
	defer n3.stop(t)
	if got := replaces(t, member); got != "" {
		t.Errorf("n3, a member, was started with --replace %s, and will ask for that place", got)
	}

	n2.stop(t)
	fourth := join("n4")
	fourth.Replace = "n2"
	n4, err := coordinator.Open(t.Context(), fourth) // it is let in while n2 is away
	if err != nil {
		t.Fatal(err)
	}
	n2 = start(t, n2.cfg)
	defer n2.stop(t)
	if err := n4.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "is still running") {
		t.Fatalf("n4 in the place of n2, which is back: got %v, want a refusal", err)
	}
	if got := replaces(t, fourth); got != "" {
		t.Errorf("n4 was refused the place of %s, and will ask for it again", got)
	}
	again := start(t, fourth)
	defer again.stop(t)
	n1.members(t, "n1", "n2", "n3", "n4")
}
