package dispatch

import (
	"maps"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The leader tells each host when to call again, and so knows when each is due. The interval follows from the number of
// hosts that are polling: they have called more than once, and are not overdue. That number does not depend on the
// interval, so there is no feedback that could oscillate.

const (
	leastInterval task.Millis = 2_000 // between the routine calls of a host
	// callsPerSecond is the rate of routine calls that a large fleet is spread out to.
	callsPerSecond = 1_000
	// Below quietRate calls a second there is capacity to spare, however many hosts were polling a moment ago.
	quietRate = callsPerSecond / 10

	// silence is how long a host may be overdue before others take over its tasks.
	silence task.Millis = 30_000
	// longTask is how long a host must have held a task before it may rest. Until then its loss is noticed quickly.
	longTask task.Millis = 30_000
)

// caller is what the leader knows of a host's calls and conduct.
type caller struct {
	conduct
	last    task.Millis // its latest call; 0: none since this node leads
	due     task.Millis // its next routine call
	counted int64       // the key under which polling.expiring counts it; 0: it has called only once
}

// polling counts the hosts that are polling.
type polling struct {
	hosts    int
	expiring map[int64]int // how many of them stop counting at each second of cluster time

	second        int64 // of the latest call
	calls, before int   // in that second, and in the one before
}

// advance drops the hosts that are overdue.
func (p *polling) advance(now task.Millis) {
	second := int64(now / 1000)
	if second <= p.second {
		return
	}
	if second > p.second+1 {
		p.calls = 0
	}
	p.second, p.calls, p.before = second, 0, p.calls
	maps.DeleteFunc(p.expiring, func(at int64, hosts int) bool {
		if at <= second {
			p.hosts -= hosts
		}
		return at <= second
	})
}

// expect counts a host until it is overdue.
func (p *polling) expect(c *caller) {
	if c.counted > p.second {
		p.expiring[c.counted]--
		p.hosts--
	}
	if p.expiring == nil {
		p.expiring = map[int64]int{}
	}
	c.counted = int64((c.due + lately) / 1000)
	p.expiring[c.counted]++
	p.hosts++
}

// interval is the longest pause between two routine calls of a host. With jitter the mean pause is three quarters of it.
func (p *polling) interval() task.Millis {
	if max(p.calls, p.before) < quietRate {
		return leastInterval
	}
	return max(leastInterval, task.Millis(p.hosts)*1000/callsPerSecond*4/3)
}

// restAllowed returns how long a host may go without calling, if it has asked to.
func restAllowed(s *state.State, host task.HostID, now task.Millis) task.Millis {
	long := s.OpenCount(host) == 0
	s.OpenOf(host, func(_ task.AttemptID, a *state.Attempt) { long = long || now-s.Given(a) >= longTask })
	if !long {
		return 0
	}
	return protocol.MaxRest
}

// schedule tells a host when to call again: routinely, and at the end of a rest of at most the given length.
func (d *Dispatcher) schedule(host task.HostID, rest task.Millis, r *protocol.ExchangeReply) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.callers
	f.polling.advance(r.Time)
	f.polling.calls++
	interval := f.polling.interval()
	r.Soon = r.Soon && interval == leastInterval
	if r.Soon {
		r.AfterMillis = afterSoon
	}
	pause := d.jitter(interval/2, interval)
	r.NextMillis = uint32(pause)
	if rest > interval {
		pause = max(pause, d.jitter(rest*3/4, rest))
		r.RestMillis = uint32(pause)
		f.rests(host, r.Time+pause)
	}
	c := f.callerOf(host)
	first := c.due == 0
	c.due = r.Time + pause
	if !first {
		f.polling.expect(c)
	}
}

func (d *Dispatcher) jitter(least, most task.Millis) task.Millis {
	return least + task.Millis(d.rnd.Uint64N(uint64(most-least)+1))
}

// Silent reports whether a machine's call is long overdue, and when it last called: 0 if that was before this node led.
func (d *Dispatcher) Silent(host task.HostID) (since task.Millis, silent bool) {
	now := d.node.Now()
	d.mu.Lock()
	c, began := *d.callers.callerOf(host), d.callers.since
	d.callers.polling.advance(now)
	interval := d.callers.polling.interval()
	d.mu.Unlock()
	if due := max(c.last, c.due); due != 0 {
		return c.last, now > due+silence
	}
	// What the last leader told it is not known. In a large fleet the interval grows faster than time passes, until all
	// hosts have called.
	pause := 2 * (interval - leastInterval)
	d.node.View(func(s *state.State) {
		if int(host) <= s.HostCount() && s.OpenCount(host) > 0 {
			pause = max(pause, restAllowed(s, host, began))
		}
	})
	return 0, now > began+pause+silence
}

// Deserted reports whether all the hosts that could move a stalled stage have stopped calling, or decline its tasks.
func (d *Dispatcher) Deserted(s *state.Stall) bool {
	for _, host := range s.Takers {
		if _, gone := d.Silent(host); !gone && !d.Fleet().Declines(host, s) {
			return false
		}
	}
	return !s.Many
}
