package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// Now is cluster time by the leader's clock. On a node that does not lead it is that of the last applied entry.
func (n *Node) Now() task.Millis {
	now, _ := n.times()
	return now
}

// ServiceTime is Now without the outages that it has leapt over (state.State.ServiceTime).
func (n *Node) ServiceTime() task.Millis {
	_, service := n.times()
	return service
}

func (n *Node) times() (now, service task.Millis) {
	if n.Serving() { // before the state, which knows of a leap first
		now = n.clock.now(n.cfg.Now())
	}
	applied := n.fsm.latest.Load()
	now = max(now, applied.now)
	return now, now - applied.leapt
}

// Behind is by how much cluster time was behind the wall clocks of a majority when they were read last; negative where
// it was ahead. It is 0 on a node that does not lead.
func (n *Node) Behind() time.Duration {
	if !n.Serving() {
		return 0
	}
	n.clock.mu.Lock()
	defer n.clock.mu.Unlock()
	return time.Duration(n.clock.behind) * time.Millisecond
}

// clock is cluster time as a leader runs it: on from the last logged value, by this machine's monotonic clock (R5). It
// goes a little faster, or slower, until it has the wall's time. That is less than the tenth of a deadline that clients
// keep in reserve.
type clock struct {
	mu     sync.Mutex
	base   task.Millis
	from   int64
	behind task.Millis // the wall's time, as it was at base
}

// slew is by what part of the time that passes the clock may be set right.
const slew = 16

func (c *clock) set(base, wall task.Millis, from int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base, c.from = max(base, c.base), from
	c.behind = wall - c.base
}

// steer has the clock go on from where it is, towards the nearest time within the bounds.
func (c *clock) steer(wall bounds, monotonic int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base, c.from = c.at(monotonic), monotonic
	earliest, latest := wall.at(monotonic)
	c.behind = min(max(c.base, earliest), latest) - c.base
}

func (c *clock) now(monotonic int64) task.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at(monotonic)
}

func (c *clock) at(monotonic int64) task.Millis {
	passed := task.Millis(max(0, monotonic-c.from))
	return c.base + passed + min(max(c.behind, -passed/slew), passed/slew)
}

// bounds say by how much a wall clock is ahead of this node's monotonic one, at least and at most, in milliseconds.
// They differ by the time that it took to ask.
type bounds struct{ least, most int64 }

func (b bounds) at(monotonic int64) (earliest, latest task.Millis) {
	return task.Millis(monotonic + b.least), task.Millis(monotonic + b.most)
}

// ofMajority is from the time that a majority of all voters' clocks have reached to the time that a majority have not
// passed. So no minority can draw cluster time beyond what a right clock says, in either direction. Where all answer,
// it is the clock in the middle.
func ofMajority(clocks []bounds, voters int) (b bounds, ok bool) {
	need := voters/2 + 1
	if len(clocks) < need {
		return b, false
	}
	var least, most []int64
	for _, c := range clocks {
		least, most = append(least, c.least), append(most, c.most)
	}
	slices.Sort(least)
	slices.Sort(most)
	return bounds{least[len(least)-need], most[need-1]}, true
}

const (
	// compareEvery is how often a leader reads the voters' clocks.
	compareEvery = 5 * time.Second
	// leastLeap is how far behind cluster time must be to leap. Less is made up within half a minute.
	leastLeap task.Millis = 2000
	// loneLeap is how far the only voter leaps. Nobody can tell it that its clock is wrong, and there is no way back.
	loneLeap task.Millis = 7 * 24 * 60 * 60 * 1000
)

// keepTime keeps cluster time with the wall while this node leads. Clocks may be set right long after a power cut.
func (n *Node) keepTime(ctx context.Context) {
	for pace.Sleep(ctx, compareEvery) {
		n.followWall(ctx, true)
	}
}

// followWall compares cluster time with the voters' clocks, and has it leap, or go faster or slower. Unless it is to
// wait for all of them, the first majority will do.
func (n *Node) followWall(ctx context.Context, all bool) {
	voters, err := n.Voters()
	if err != nil {
		return // the node ends
	}
	wall, ok := ofMajority(n.readClocks(ctx, voters, all), len(voters))
	if !ok {
		return
	}
	monotonic := n.cfg.Now()
	to, _ := wall.at(monotonic)
	if by := to - n.clock.now(monotonic); by >= leastLeap && (len(voters) > 1 || by <= loneLeap) && n.leap(to) {
		n.clock.set(to, to, monotonic)
		n.cfg.Logger.Info("advancing cluster time to match the wall clocks; deadlines move by the same amount", "by", time.Duration(by)*time.Millisecond)
	}
	n.clock.steer(wall, n.cfg.Now())
}

// readClocks reads this node's wall clock, and those of the other voters that answer in time.
func (n *Node) readClocks(ctx context.Context, voters map[task.NodeID]string, all bool) (clocks []bounds) {
	ctx, cancel := context.WithTimeout(ctx, 2*n.cfg.Timing.Heartbeat)
	defer cancel()
	read := make(chan *bounds, len(voters))
	for node, address := range voters {
		go func() {
			asked := n.cfg.Now()
			s, err := n.ask(ctx, node, address)
			if answered := n.cfg.Now(); err == nil && s.Wall > 0 && answered >= asked {
				read <- &bounds{s.Wall - answered, s.Wall - asked}
			} else {
				read <- nil
			}
		}()
	}
	for range voters {
		if b := <-read; b != nil {
			clocks = append(clocks, *b)
		}
		if !all && len(clocks) > len(voters)/2 {
			break
		}
	}
	return clocks
}

// leap reports whether a leap is in the log, and applied here. It goes past the queue, which is closed until this node
// serves.
func (n *Node) leap(to task.Millis) bool {
	c, begun := &state.Leap{To: to}, false
	n.View(func(s *state.State) { begun = !s.Cluster().ID.IsZero() })
	if !begun || n.allowed(c) != nil {
		return false
	}
	f := n.raft.Apply(state.EncodeEntry(state.Entry{Now: n.clock.now(n.cfg.Now()), Commands: [][]byte{state.EncodeCommand(c)}}), 5*time.Second)
	if f.Error() != nil {
		return false
	}
	_, applied := f.Response().([]state.Result)
	return applied
}
