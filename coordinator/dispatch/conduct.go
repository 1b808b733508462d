package dispatch

import (
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Accounts cost nothing, and results do. So each host has a balance: the results that it returned, less the tasks that
// it took and did not compute. A new host gets all that it asks for. One in debt is not believed how many cores it has,
// and leaves to others for a while what was lost before. That strikes nobody (T5), and each result pays some back.
//
// It is one leader's memory: the next one begins with the results that are final. No verdict moves a balance (T3).

const (
	mostBalance  = protocol.MaxHeld // a host may lose all that it holds, and no more, for what it did before
	leastBalance = -32              // so that a debt is soon paid
	smallDebt    = -8               // has no effect: a machine is switched off, a browser's tab is closed

	// longestLeft is for how long a host leaves a task to others, at most; and all tasks, if it is in debt for keeping
	// some too long and has returned nothing since.
	longestLeft task.Millis = 5 * 60_000
)

// conduct is what became of the tasks of a host.
type conduct struct {
	met     bool
	hoards  bool // the last thing that it did was to keep tasks for too long
	balance int32
	holds   int32       // after its last call, late ones included
	lost    task.Millis // when it last lost a task
}

// merits are what the state says of a host.
type merits struct {
	valid   uint64 // results that are final
	paid    bool   // a result of it was accepted
	vouched bool   // for its account
}

func meritsOf(s *state.State, h *state.Host) merits {
	return merits{valid: h.Valid, paid: h.Paid(), vouched: !s.Registry.Guest(s.Account(h.Account).Key)}
}

func (k *conduct) inDebt() bool { return k.balance < smallDebt }

// backed reports whether the host has returned as many results as it holds tasks.
func (k *conduct) backed() bool { return k.holds <= max(k.balance, 0) }

// greedy reports whether it holds far more than that, or any while it is in debt.
func (k *conduct) greedy() bool {
	return int(k.holds-max(k.balance, 0)) > protocol.MayHold(0) || k.inDebt() && k.holds > 0
}

func (k *conduct) add(results, losses int, now task.Millis) {
	k.balance = int32(min(max(int(k.balance)+results-losses, leastBalance), mostBalance))
	if results > 0 {
		k.hoards = false
	}
	if losses > 0 {
		k.lost = now
	}
}

// weigh books what an exchange brings, and says what its word is worth where it brings tasks without results.
func (f *callers) weigh(c *contact, now task.Millis) state.Word {
	k := f.callerOf(c.host.ID)
	if !k.met {
		k.met, k.balance = true, int32(min(c.merits.valid, mostBalance))
	}
	results, failures := 0, 0
	for i := range c.reports {
		switch r := &c.reports[i]; {
		case !c.returned[i].known:
		case r.Refused || r.Failure != protocol.FailureNone:
			failures++
		default:
			results++
		}
	}
	k.add(results, len(c.dropped), now)
	k.add(0, min(failures, max(0, int(k.balance)-smallDebt)), now) // the publisher may be the cause: they lead into no debt
	if c.merits.vouched {
		k.balance = mostBalance
	}
	switch {
	case failures+len(c.dropped) == 0 || c.host.Referee != 0:
		return state.WordUnweighed
	case c.merits.vouched || c.merits.paid && k.balance >= 0:
		return state.WordBelieved
	}
	return state.WordDoubted
}

// restrain narrows what a host may be given, and reports whether that is nothing for now. A host that is alone leaves
// nothing to others.
func (f *callers) restrain(h *schedule.Host, now task.Millis) (waits bool) {
	k, others := f.callerOf(h.ID), f.sound.other(h.ID, now)
	k.holds = int32(h.Open + len(h.Late))
	switch {
	case h.Referee != 0:
	case k.inDebt():
		if h.MayHold = protocol.MayHold(0); others {
			h.Rank = schedule.Second
			return k.hoards && now-k.lost < longestLeft
		}
	case others && !k.backed(), k.balance <= 0 && f.proven.other(h.ID, now):
		h.Rank = schedule.Second
	case others && k.balance <= 0:
		h.Rank = schedule.Untried
	}
	return false
}

// leftToOthers reports whether a task is not for hosts of the second rank yet. That takes half a minute after its first
// loss, and twice as long after each further one.
func leftToOthers(l state.Losses, now task.Millis) bool {
	return l.Count > 0 && now-l.Last < min(lately<<min(l.Count, 8), longestLeft)
}

// served notes how many tasks a host was given, and whether it wanted more.
func (f *callers) served(c *contact, now task.Millis, picks int, idle bool) {
	k := f.callerOf(c.host.ID)
	if k.holds += int32(picks); k.greedy() {
		f.greedy.note(c.host.ID, now)
	}
	if !k.inDebt() && !c.exchange.Aside && c.host.Referee == 0 {
		f.sound.note(c.host.ID, now)
	}
	if idle && k.balance > 0 && c.reason != task.ReasonAllGiven { // else it is others that are needed
		f.proven.note(c.host.ID, now)
	}
	cardWants := c.exchange.CardWant == nil || *c.exchange.CardWant > 0
	mayRelieve := k.backed() && !k.inDebt() && (k.balance > 0 || !f.proven.other(c.host.ID, now)) // see restrain
	if idle && picks == 0 && c.host.CardMemory > 0 && cardWants && mayRelieve {
		f.idleCard = c.host
	}
}

// IdleCard returns the latest host whose card found nothing to do, once for each such call, or else the zero Host.
func (d *Dispatcher) IdleCard() schedule.Host {
	d.mu.Lock()
	defer d.mu.Unlock()
	card := d.callers.idleCard
	d.callers.idleCard = schedule.Host{}
	return card
}

// Holding reports whether a machine has returned as many results as it holds tasks, and whether it holds far more.
func (d *Dispatcher) Holding(host task.HostID) (backed, greedy bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	k := d.callers.callerOf(host)
	return k.backed(), k.greedy()
}

// Relieved reports whether others are there to take over from a machine; with 0, from any. They must be idle, unless it
// holds far more than it has returned: in a cluster that is never idle it could keep a job for a deadline.
func (d *Dispatcher) Relieved(host task.HostID) bool {
	if d.Idle(host) {
		return true
	}
	now := d.node.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.callers
	return f.greedy.other(0, now) && (host == 0 || f.callerOf(host).greedy() && f.works.other(host, now))
}

// Overdue books that others take over a task which a machine has kept for too long, though it calls.
func (d *Dispatcher) Overdue(host task.HostID) {
	now := d.node.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	k := d.callers.callerOf(host)
	k.add(0, 1, now)
	k.hoards = true
}
