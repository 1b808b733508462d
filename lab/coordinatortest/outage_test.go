package coordinatortest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	weekend = 48 * time.Hour
	year    = 365 * 24 * time.Hour
)

// powerCut stops all nodes, and lets time pass.
func powerCut(c *coordinatortest.Cluster, d time.Duration) {
	c.WaitFor("version 2", func() (raised bool) {
		c.Leader().State(func(s *state.State) { raised = s.Version() >= 2 })
		return raised
	})
	c.Check()
	c.Stop()
	time.Sleep(d)
}

// behindWall is by how much the leader's cluster time is behind the right time.
func behindWall(c *coordinatortest.Cluster) time.Duration {
	now := c.Leader().Now()
	return time.Since(time.UnixMilli(int64(now))).Round(time.Millisecond)
}

// After a weekend without power dates are right at once, and nobody has lost the time that he was given.
func TestR5WeekendCostsNobodyAnything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p, unused := c.NewPublisher(1, program(t)), []byte("for a job that is submitted on Monday")
		if err := p.Upload(protocol.PathBlobs, unused); err != nil {
			t.Fatal(err)
		}
		s := spec(t, 4, 1)
		s.Limits.Deadline = 10 * 60_000
		id, host := p.Submit(s), c.NewHost(1, honest)
		if host.Contact(4); host.Holds() != 4 {
			t.Fatalf("the host has %d tasks", host.Holds())
		}

		powerCut(c, weekend)
		for _, n := range c.Nodes {
			c.Start(n)
		}
		first := behindWall(c)
		time.Sleep(time.Minute)
		then := behindWall(c)
		t.Logf("after an outage of %s cluster time is %s behind the wall when a leader begins, and %s a minute later", weekend, first, then)
		if first.Abs() > 2*time.Second || then.Abs() > 2*time.Second {
			t.Error("R5: want 2 s at most")
		}

		c.Leader().State(func(s *state.State) {
			open := 0
			s.Out(1, 1, func(task.AttemptID, *state.Attempt, task.Millis) { open++ })
			if open != 4 {
				t.Errorf("%d of 4 attempts are still open", open)
			}
		})
		if v := work(t, c, id, []*coordinatortest.Host{host}, nil); v.State != "done" || len(host.Acked) != 4 {
			t.Errorf("the job is %s, and %d of the host's 4 results count", v.State, len(host.Acked))
		}
		collectAfter := func(d time.Duration) {
			c.Skip(d)
			time.Sleep(time.Second) // the leader tells the log the time
			c.Check()
			c.CollectBlobs()
		}
		collectAfter(23 * time.Hour)
		wantCopies(t, c, "an upload of 23 hours and an outage ago", unused, 3, 0)
		collectAfter(2 * time.Hour)
		wantCopies(t, c, "an upload of 25 hours and an outage ago", unused, 0, 0)
	})
}

// Whichever node leads, one wrong clock draws cluster time neither ahead of the right ones nor behind them.
func TestR5OneWrongClockMovesNothing(t *testing.T) {
	for name, x := range map[string]struct {
		wrong time.Duration
		up    int
		want  time.Duration // behind
	}{
		"a year ahead":                  {year, 3, 0},
		"a year behind":                 {-year, 3, 0},
		"a year ahead, and one is down": {year, 2, 0},
		// Nothing says which of the two is right.
		"a year behind, and one is down": {-year, 2, weekend},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 3)
				defer c.Stop()
				powerCut(c, weekend)
				c.Nodes[0].JumpClock(x.wrong)
				for _, n := range c.Nodes[:x.up] {
					c.Start(n)
				}
				for _, n := range c.Nodes[:2] {
					c.WaitFor("its turn to lead", func() bool { return c.LeaderNode() == n || c.Leader().Transfer(n.Name) == nil && c.LeaderNode() == n })
					time.Sleep(30 * time.Second)
					if got := behindWall(c); (got - x.want).Abs() > time.Second+x.want/1000 {
						t.Errorf("R5: led by %s, cluster time is %s behind, want %s", n.Name, got, x.want)
					}
				}
				c.Nodes[0].JumpClock(-x.wrong) // a clock is set right
				time.Sleep(10 * time.Second)
				if got := behindWall(c); got.Abs() > 2*time.Second {
					t.Errorf("R5: all clocks are right, and cluster time is %s behind", got)
				}
				c.Check()
			})
		})
	}
}

// The only coordinator believes its clock for a week, and says when it does not.
func TestR5LoneClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		health := func() string {
			var v protocol.MembersView
			c.Operator().Read(protocol.PathMembers, &v)
			return strings.Join(v.Reasons, "\n")
		}
		powerCut(c, weekend)
		c.Start(c.Nodes[0])
		if got := behindWall(c); got.Abs() > 2*time.Second || strings.Contains(health(), "cluster time") {
			t.Errorf("after a weekend it is %s behind: %s", got, health())
		}
		powerCut(c, year)
		c.Start(c.Nodes[0])
		if got := behindWall(c); got < year-time.Minute || !strings.Contains(health(), "behind the coordinators' clocks") {
			t.Errorf("after a year it is %s behind: %s", got, health())
		}
		t.Log(health())
		c.Add("")
		time.Sleep(10 * time.Second)
		if got := behindWall(c); got.Abs() > 2*time.Second {
			t.Errorf("with a second clock it is %s behind", got)
		}
	})
}
