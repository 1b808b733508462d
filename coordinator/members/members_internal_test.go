package members

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// replayed is a node that has applied some of its log.
type replayed struct {
	Node
	state *state.State
}

func (r replayed) View(fn func(*state.State)) { fn(r.state) }
func (replayed) Changed() <-chan struct{}     { return nil }

func TestOldSnapshotDoesNotHideNewerAddresses(t *testing.T) {
	at := func(node task.NodeID, host string) Place { return Place{node, host + ":8710", "http://" + host} }
	two, moved, three := at("two", "b"), at("two", "c"), at("three", "d")
	log := []state.Command{&state.InitCluster{ID: task.ClusterID{1}}}
	for _, p := range []Place{at("one", "a"), two, moved, three} {
		log = append(log, &state.SetMember{Member: state.Member{Node: p.Node, Raft: p.Raft, URL: p.URL}})
	}
	dir := t.TempDir()
	id := Identity{Format: identityFormat, Node: "one", Cluster: task.ClusterID{1}, Secret: random(32), Authority: []byte{1}, Begun: true}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for _, run := range []struct {
		applied int
		want    []Place
	}{
		{3, []Place{two}},
		{4, []Place{moved}},
		{3, []Place{moved}},
		{2, []Place{moved}},
		{0, []Place{moved}},
		{5, []Place{three, moved}},
	} {
		node := replayed{state: state.New()}
		node.state.Apply(1, log[:run.applied])
		m := New(Config{Identity: id, Node: node, Dir: dir})
		err := m.keepIdentity(stopped)
		if err == nil {
			id, err = ReadIdentity(dir)
		}
		if err != nil || !slices.Equal(m.others(), run.want) || !slices.Equal(id.Others, run.want) {
			t.Fatalf("with %d entries, the node uses %v and saves %v, want %v; error: %v", run.applied, m.others(), id.Others, run.want, err)
		}
	}
}

// following is a node that has applied one entry.
type following struct {
	replayed
	commit uint64
}

func (f following) Status() consensus.Status {
	s := consensus.Status{Commit: f.commit}
	s.Applied = 1
	return s
}

func TestOnlyARunningProgramFromBeforeVersion4IsReported(t *testing.T) {
	for name, c := range map[string]struct {
		stored, sent uint16
		commit       uint64
		err          error
		reported     bool
	}{
		"version 1":                      {commit: 1, reported: true},
		"version 3":                      {stored: 3, commit: 1, reported: true},
		"version 4":                      {stored: 4, commit: 1},
		"upgraded, but not admitted yet": {stored: 3, sent: state.Newest, commit: 1},
		"stopped":                        {stored: 3, commit: 1, err: errUnreachable},
		"this node has just started":     {stored: 3},
		"this node is replaying its log": {stored: 3, commit: 2},
	} {
		peer := state.Member{Node: "two", Raft: "b:8710", URL: "http://b", Version: c.stored}
		node := following{replayed{state: state.New()}, c.commit}
		node.state.Apply(1, []state.Command{&state.InitCluster{ID: task.ClusterID{1}}, &state.SetMember{Member: peer}})
		var log strings.Builder
		m := New(Config{Node: node, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		m.reportTooOld(asked{peer, standing{Version: c.sent}, c.err})
		if strings.Contains(log.String(), "stop all nodes") != c.reported {
			t.Errorf("%s: logged %q, want an error: %t", name, &log, c.reported)
		}
	}
}

func TestOneFailedProbeDoesNotCondemnTheBucket(t *testing.T) {
	for failures, condemned := range map[int]bool{0: false, 1: false, 2: false, 1000: true} {
		synctest.Test(t, func(t *testing.T) {
			probes := 0
			m := New(Config{Node: replayed{state: state.New()}, CheckBucket: func(context.Context) error {
				if probes++; probes <= failures {
					return errors.New("timed out")
				}
				return nil
			}})
			go m.Monitor.watchBucket(t.Context())
			var seen bool
			for range 60 {
				time.Sleep(time.Second)
				text, _ := m.Monitor.bucketError.Load().(string)
				seen = seen || text != ""
			}
			if seen != condemned {
				t.Errorf("after %d failed probes, the bucket was reported: %t", failures, seen)
			}
		})
	}
}
