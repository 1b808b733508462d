package consensus_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
)

// hearFrom delivers a heartbeat the way raft's network transport does, and reports whether m acknowledges it.
func (m *member) hearFrom(leader *member, term uint64) bool {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.name), Addr: []byte(leader.name)}
	response := make(chan raft.RPCResponse, 1)
	m.heartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: term}, RespChan: response})
	return (<-response).Response.(*raft.AppendEntriesResponse).Success
}

// A leader that wakes from a pause finds both its successor's heartbeats and its clients' requests waiting.
func TestDeposedLeaderWritesNothingInItsSuccessorsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(m *member) {
			if m.name == "node-1" { // like a paused process, it does not notice that its lease has run out
				m.timing = consensus.Timing{Heartbeat: 4 * time.Second, Lease: 4 * time.Second}
			}
		})
		defer c.stop()
		c.propose(project(1))
		c.equal()
		old, majority := c.members[0], &cluster{t, c.members[1:]}
		c.isolate(old)
		majority.propose(project(2))
		if !old.node.Serving() {
			t.Fatal("the old leader stepped down too early for this test")
		}

		successor := majority.leader()
		old.hearFrom(successor, successor.node.Status().Term)
		_, err := old.node.Propose(t.Context(), project(3))
		if err == nil {
			t.Error("the old leader committed a command")
		}
		c.connect(old)
		majority.propose(project(4))
		c.equal()
	})
}

func TestHeartbeatsDoNotWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk *hangingStore // of the last member
		c := newCluster(t, 3, func(m *member) {
			disk = &hangingStore{InmemStore: m.stores.Log.(*raft.InmemStore), gate: make(chan struct{})}
			m.stores.Log = disk
		})
		defer c.stop()
		defer close(disk.gate)
		c.equal()
		disk.hangs.Store(true)
		c.propose(project(1))
		synctest.Wait()

		leader, follower, began := c.leader(), c.members[2], time.Now()
		term := leader.node.Status().Term
		for range 10 {
			if !follower.hearFrom(leader, term) {
				t.Error("the leader's heartbeat was rejected")
			}
		}
		if follower.hearFrom(leader, term-1) {
			t.Error("a heartbeat of an earlier term was acknowledged")
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the heartbeats waited %s", waited)
		}
	})
}

func TestHeartbeatsAlonePreventAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		c.equal()
		leader, follower := c.leader(), c.members[2]
		c.isolate(follower)
		for range 50 {
			follower.hearFrom(leader, leader.node.Status().Term)
			time.Sleep(follower.timing.Heartbeat / 5)
			if got := follower.node.Leader(); got != leader.name {
				t.Fatalf("the follower's leader is %q, want %q", got, leader.name)
			}
		}
	})
}

// If a transfer never finishes, raft rejects every entry when the node next leads, but keeps sending heartbeats.
func TestLeaderExitsIfAnEarlierTransferIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		stuck := c.leader()
		stuck.transfers = make(chan struct{})
		defer close(stuck.transfers)
		for _, next := range []*member{c.members[1], stuck} {
			c.equal()
			err := c.leader().node.Transfer(next.name)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		err := stuck.stop()
		stuck.node = nil
		if err == nil || !strings.Contains(err.Error(), "leadership transfer") {
			t.Errorf("the node ended with %v, want an error about the transfer", err)
		}
		c.propose(project(1))
	})
}
