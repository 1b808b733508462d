package consensus_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/task"
)

// R1: what was acknowledged survives the loss of the leader, again and again.
func TestR1LeaderIsLostAndReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		n := 0
		for range 5 {
			for range 20 {
				if r := c.propose(project(n)); r.Answer.Error != nil {
					t.Fatal(r.Answer.Error)
				}
				n++
			}
			lost := c.leader()
			c.kill(lost)
			c.propose(project(n))
			n++
			c.start(lost)
		}
		c.equal()
		for _, m := range c.members {
			if got := m.projects(); got != n {
				t.Errorf("%s has %d projects, %d were acknowledged", m.name, got, n)
			}
		}
	})
}

// R2: a command whose outcome was unknown is carried out once, however often
// it is proposed.
func TestR2RepeatedAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		first := c.propose(project(7))
		c.kill(c.leader())
		again := c.propose(project(7))
		if first.Answer.Error != nil || !again.Repeated || again.Answer.Error != nil {
			t.Errorf("first %+v, then %+v", first, again)
		}
	})
}

// Nobody else can lead, so there is nobody to wait for.
func TestTheOnlyVoterLeadsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		only := c.members[0]
		c.kill(only)
		began := time.Now()
		c.start(only)
		c.leader()
		if took := time.Since(began); took >= consensus.TimingLAN().Heartbeat {
			t.Errorf("it led after %v", took)
		}
	})
}

func TestManyProposersShareEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		lead := c.leader().node
		before := lead.Status().Last
		done := make(chan error)
		for i := range 500 {
			go func() {
				_, err := lead.Propose(t.Context(), project(i))
				done <- err
			}()
		}
		for range 500 {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		if entries := lead.Status().Last - before; entries > 100 {
			t.Errorf("500 commands took %d entries", entries)
		}
		c.equal()
	})
}

// All members die at once and come back from their disks; one comes back from
// a snapshot.
func TestWholeClusterRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range 30 {
			c.propose(project(i))
			if i == 20 {
				if err := c.members[1].node.Snapshot(); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.stop()
		for _, m := range c.members {
			c.start(m)
		}
		defer c.stop()
		c.propose(project(30))
		c.equal()
		if got := c.leader().projects(); got != 31 {
			t.Errorf("%d projects after the restart, want 31", got)
		}
	})
}

// A node that joins late gets the state by a snapshot.
func TestLateNodeGetsASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		for i := range 3000 { // beyond the entries kept behind a snapshot
			c.propose(project(i))
		}
		if err := c.leader().node.Snapshot(); err != nil {
			t.Fatal(err)
		}
		late := newMember("late")
		c.members = append(c.members, late)
		c.start(late)
		if err := c.leader().node.AddVoter(t.Context(), late.name, string(late.name)); err != nil {
			t.Fatal(err)
		}
		c.equal()
	})
}

// R5: a new leader goes on from the last logged time.
func TestR5TimeGoesOnAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		var last task.Millis
		for i := range 6 {
			time.Sleep(3 * time.Second)
			c.propose(project(i))
			now := c.leader().node.Now()
			if now < last {
				t.Fatalf("R5: %d after %d", now, last)
			}
			if i > 0 && now-last < 2000 {
				t.Errorf("R5: 3 s passed, and cluster time moved by %d ms", now-last)
			}
			if i > 0 && now-last > 60_000 {
				t.Errorf("R5: 3 s passed and a leader was lost, and cluster time moved by %d ms", now-last)
			}
			last = now
			if i%2 == 0 {
				lost := c.leader()
				c.kill(lost)
				c.leader()
				c.start(lost)
			}
		}
	})
}

// brokenStore fails every write after a number of them.
type brokenStore struct {
	*raft.InmemStore
	left int
}

func (b *brokenStore) StoreLogs(l []*raft.Log) error {
	if b.left--; b.left < 0 {
		return errors.New("input/output error")
	}
	return b.InmemStore.StoreLogs(l)
}

func TestDiskErrorEndsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := raft.NewInmemStore()
		broken := &brokenStore{InmemStore: inner, left: 20}
		c := &cluster{t: t}
		m := newMember("node-1")
		m.stores.Log, m.stores.Stable = broken, broken
		c.members = []*member{m}
		c.start(m)
		if err := m.node.Bootstrap("node-1"); err != nil {
			t.Fatal(err)
		}
		var failed error
		for i := 0; failed == nil && i < 100; i++ {
			_, failed = c.leader().node.Propose(t.Context(), project(i))
			broken.left = max(broken.left, -1)
		}
		err := m.stop()
		if err == nil || failed == nil {
			t.Fatalf("propose: %v, run: %v; both must fail", failed, err)
		}
		t.Log(err)
		broken.left = 1 << 30 // the next write would work: it must not be tried
		if _, err := m.node.Propose(t.Context(), project(200)); err == nil {
			t.Error("the node took a command after a failed write")
		}
	})
}

// R4: an entry that this program cannot read ends the node by name.
func TestR4UnreadableEntryEndsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.members[0]
		log := m.stores.Log.(*raft.InmemStore)
		c.propose(project(1))
		last, _ := log.LastIndex()
		c.kill(m)
		var term raft.Log
		if err := log.GetLog(last, &term); err != nil {
			t.Fatal(err)
		}
		if err := log.StoreLog(&raft.Log{Index: last + 1, Term: term.Term, Type: raft.LogCommand, Data: []byte("from the future")}); err != nil {
			t.Fatal(err)
		}
		c.start(m)
		time.Sleep(10 * time.Second)
		err := m.stop()
		if err == nil {
			t.Fatal("R4: the node went on")
		}
		t.Log(err)
	})
}

// A vote that nobody can give must not count: in a cluster that has just lost
// a node, it would be the end.
func TestUnreachableNodeGetsNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		lead := c.leader()
		for _, m := range c.members {
			if m != lead {
				c.kill(m)
				break
			}
		}
		if err := lead.node.AddVoter(t.Context(), "node-4", "nowhere"); !errors.Is(err, consensus.ErrUnreachable) {
			t.Errorf("got %v, want ErrUnreachable", err)
		}
		c.propose(project(9))
	})
}

func TestRemovedServerHasNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		defer c.stop()
		lead := c.leader()
		for _, m := range c.members {
			err := lead.node.RemoveServer(t.Context(), m.name)
			if m == lead && err == nil {
				t.Errorf("the leader %s removed itself", m.name)
			}
			if m == lead || err == nil {
				continue
			}
			t.Errorf("removing %s: %v", m.name, err)
		}
		if voters, err := lead.node.Voters(); err != nil || len(voters) != 1 {
			t.Errorf("the voters are %v, %v; want the leader alone", voters, err)
		}
		c.propose(project(9))
	})
}

// A third member's promotion is committed without the second member, and then the leader is lost.
func TestLeaderIsLostWhileAThirdMemberIsPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		defer c.stop()
		first := c.members[0]
		second := c.members[1]
		third := newMember("node-3")
		c.members = append(c.members, third)
		c.start(third)
		c.must(first.node.AddNonvoter(t.Context(), third.name, string(third.name)))
		c.propose(project(0))
		c.equal()

		c.isolate(second)
		promoted := make(chan error, 1)
		go func() { promoted <- first.node.AddVoter(t.Context(), third.name, string(third.name)) }()
		synctest.Wait()
		c.propose(project(1)) // if the third member has answered very fast, raft counts only its next answer
		c.must(<-promoted)
		c.kill(first)
		c.connect(second)

		c.propose(project(2))
		c.equal()
		if got := second.projects(); got != 3 {
			t.Errorf("%s has %d projects, 3 were acknowledged", second.name, got)
		}
	})
}

// A fourth member joins while the third is away, and alone has the lost leader's last entry.
func TestLeaderIsLostAfterAMemberJoinedUnseen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		lead := c.leader()
		others := slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m == lead })
		c.isolate(others[0])
		fourth := newMember("node-4")
		c.members = append(c.members, fourth)
		c.start(fourth)
		c.must(lead.node.AddVoter(t.Context(), fourth.name, string(fourth.name)))
		c.propose(project(0))

		c.isolate(others[1])
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := lead.node.Propose(ctx, project(1)); err == nil {
			t.Fatal("two of four members committed an entry")
		}
		c.kill(lead)
		c.connect(others[0])
		c.connect(others[1])

		c.propose(project(2))
		c.equal()
	})
}
