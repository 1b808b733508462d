package coordinator_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
)

func clusterKey(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), members.ClusterKeyFile)
	if _, err := members.EnsureClusterKey(path); err != nil {
		t.Fatal(err)
	}
	return path
}

func group(t *testing.T, keyFile string, urls ...string) *members.Group {
	t.Helper()
	g, err := members.NewGroup(urls, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// firstLine passes on a node's first log message.
type firstLine chan string

func (c firstLine) Write(b []byte) (int, error) {
	select {
	case c <- string(b):
	default:
	}
	return len(b), nil
}

// waiting starts a node, and returns once it has logged why it cannot join.
func waiting(t *testing.T, cfg coordinator.Config, why string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	logged, done := make(firstLine, 1), make(chan error, 1)
	cfg.Logger = slog.New(slog.NewTextHandler(logged, nil))
	go func() {
		c, err := coordinator.Open(ctx, cfg)
		if err == nil {
			err = c.Run(ctx)
		}
		done <- err
	}()
	select {
	case line := <-logged:
		if !strings.Contains(line, why) {
			t.Errorf("the node logged %q, want %q", line, why)
		}
	case err := <-done:
		t.Fatalf("the node exited: %v", err)
	}
	return func() { cancel(); <-done }
}

func TestGroupReplacesAFounderThatLostItsData(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := []coordinator.Config{config(t, "n1"), config(t, "n2"), config(t, "n3")}
	g := group(t, clusterKey(t), "https://"+nodes[0].Listen, "https://"+nodes[1].Listen, "https://"+nodes[2].Listen)
	for i := range nodes {
		nodes[i].Group, nodes[i].HTTPS.Encryption = g, coordinator.EncryptOwn
	}
	stopFounder := waiting(t, nodes[0], "sheaf operator init")
	founder, err := members.Init(t.Context(), nodes[0].Dir, task.Key{1})
	if err != nil {
		t.Fatal(err)
	}
	n2, n3 := start(t, nodes[1]), start(t, nodes[2])
	defer n2.stop(t)
	defer n3.stop(t)
	n2.members(t, "n1", "n2", "n3")
	n3.members(t, "n1", "n2", "n3")

	stopFounder()
	nodes[0].Dir, nodes[0].Name = t.TempDir(), "n4"
	n4 := start(t, nodes[0])
	defer n4.stop(t)
	n4.members(t, "n2", "n3", "n4")
	if got := n4.Info(); got.Cluster != founder.Cluster || got.URL != founder.URL {
		t.Errorf("the new node is %+v, want cluster %s at %s", got, founder.Cluster, founder.URL)
	}
	_, err = members.Init(t.Context(), nodes[0].Dir, task.Key{1})
	if err == nil || !strings.Contains(err.Error(), "already a member") {
		t.Errorf("init on the new node: %v", err)
	}
}

func TestGroupCreatesNoClusterBesideOneThatItCannotJoin(t *testing.T) {
	t.Parallel()
	n1 := startFirst(t) // not in a group, so even its own key admits nobody
	defer n1.stop(t)
	for keyFile, why := range map[string]string{
		clusterKey(t): "fingerprint",
		filepath.Join(n1.cfg.Dir, members.ClusterKeyFile): "start all coordinators with the same key",
	} {
		cfg := config(t, "n2")
		cfg.Group = group(t, keyFile, "https://"+n1.cfg.Listen)
		stop := waiting(t, cfg, why)
		_, err := members.Init(t.Context(), cfg.Dir, task.Key{1})
		if err == nil || !strings.Contains(err.Error(), "no cluster was created") {
			t.Errorf("%s: init returned %v", why, err)
		}
		stop()
	}
}

// onRemoval is a log that calls a function when a member is removed.
type onRemoval func()

func (f onRemoval) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "a member was removed") {
		f()
	}
	return len(b), nil
}

func TestGroupReplacesANodeThatWasLostWhileJoining(t *testing.T) {
	t.Parallel()
	nodes := []coordinator.Config{config(t, "n1"), config(t, "n2"), config(t, "n3")}
	g := group(t, clusterKey(t), "https://"+nodes[0].Listen)
	for i := range nodes {
		nodes[i].Group, nodes[i].HTTPS.Encryption = g, coordinator.EncryptOwn
	}
	stopFounder := waiting(t, nodes[0], "sheaf operator init")
	if _, err := members.Init(t.Context(), nodes[0].Dir, task.Key{1}); err != nil {
		t.Fatal(err)
	}
	stopFounder()
	paused, resume := make(chan struct{}), make(chan struct{}) // the leader, just before it gives n4 the vote of n3
	nodes[0].Logger = slog.New(slog.NewTextHandler(onRemoval(sync.OnceFunc(func() { close(paused); <-resume })), nil))
	leader, err := coordinator.Open(t.Context(), nodes[0])
	if err != nil {
		t.Fatal(err)
	}
	n1 := &running{Coordinator: leader, done: make(chan error, 1)}
	n1.run(t)
	defer n1.stop(t)
	n2, n3 := start(t, nodes[1]), start(t, nodes[2])
	defer n2.stop(t)
	n1.members(t, "n1", "n2", "n3")
	n3.stop(t)

	nodes[2].Dir, nodes[2].Name = t.TempDir(), "n4"
	n4 := start(t, nodes[2])
	<-paused
	n4.stop(t)
	close(resume)

	nodes[2].Dir, nodes[2].Name = t.TempDir(), "n5"
	n5 := start(t, nodes[2])
	defer n5.stop(t)
	n5.members(t, "n1", "n2", "n5")
}
