package trust

import (
	"cmp"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/task"
)

// machine is a volunteer's computer. Who it says it is may change.
type machine struct {
	takes    float32 // milliseconds that a result takes it on average
	group    int16   // honest where it is negative
	fishes   bool    // see Group.ReturnsOnlyMates
	restless bool    // see Scenario.Honest
	busy     bool    // it works on given
	given    assignment
	value    uint64 // its answer to given
	held     []held // in the order of their times
	pause    moment // the last one, if it found nothing to do
	network  uint32 // the first 24 bits of its address

	// Of its present identity.
	host    task.HostID
	results int32  // that it returned
	wake    int32  // results before the first wrong one
	until   int32  // results after which it is somebody else; 0: never
	number  uint64 // of its last request
}

// held is a task that a machine returns later.
type held struct {
	assignment
	due moment
}

// identity is a name under which a machine was known, as it was in truth.
type identity struct {
	group int16
	wrong uint32 // results
}

// honest is the group of those who are in none.
const honest = -1

// settle makes the machines. Those that are there from the beginning begin within
// the time that a result takes.
func (w *World) settle() {
	s := w.scenario
	w.machines = make([]machine, s.Hosts)
	w.queue = make(virtual.Queue, 0, s.Hosts+1)
	for k := range w.machines {
		w.machines[k] = machine{takes: w.pace(), group: honest, network: uint32(k), restless: w.random.chance(s.Honest.Share) && s.Honest.Results > 0}
	}
	w.recruit()
	for k := range w.machines {
		if g := w.machines[k].group; g == honest || s.Groups[g].Joins == 0 {
			w.appear(k)
		}
	}
}

// pace is how long a result takes a machine: about the same for all, or with
// speeds that have a heavy tail: the share of machines that are faster than x
// times the slowest falls with x to the power of the exponent. The mean speed is
// the same.
func (w *World) pace() float32 {
	speed := 0.8 + 0.4*w.random.unit()
	if e := w.scenario.HeavyTail; e > 0 {
		speed = math.Pow(1-w.random.unit(), -1/e) * (e - 1) / e
	}
	return float32(float64(meanResult) / speed)
}

// recruit gives each group its machines: first those that want the fastest.
func (w *World) recruit() {
	groups := w.scenario.Groups
	order := make([]int, len(w.machines))
	for k := range order {
		order[k] = k
	}
	w.random.shuffle(order)
	take := func(g int, from []int) []int {
		n := min(len(from), int(math.Round(groups[g].Share*float64(len(w.machines)))))
		for i, k := range from[:n] {
			m := &w.machines[k]
			m.group, m.restless, m.fishes = int16(g), false, groups[g].ReturnsOnlyMates && i%2 == 1
			if groups[g].Networks > 0 {
				m.network = uint32(len(w.machines) + g<<16 + i%groups[g].Networks)
			}
		}
		return from[n:]
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(w.machines[a].takes, w.machines[b].takes) })
	for g := range groups {
		if groups[g].Fastest {
			order = take(g, order)
		}
	}
	w.random.shuffle(order)
	for g := range groups {
		w.groups = append(w.groups, newGroup(w, g))
		if !groups[g].Fastest {
			order = take(g, order)
		}
	}
}

// appear lets a machine make its first contact.
func (w *World) appear(k int) {
	w.machines[k].until = -1 // it has no name yet
	w.queue.Push(w.now+moment(w.random.below(uint64(meanResult))), k)
}

// arrive lets the groups appear whose time has come.
func (w *World) arrive() {
	for g := range w.groups {
		x := &w.groups[g]
		if x.here || w.done() < x.Joins {
			continue
		}
		x.here = true
		for k := range w.machines {
			if int(w.machines[k].group) == g {
				w.appear(k)
			}
		}
	}
}

// done is the share of the tasks that have a result.
func (w *World) done() float64 { return float64(w.tally.begun) / float64(w.scenario.Tasks) }

// leaves reports whether a machine goes on under another name, or in other hands.
func (w *World) leaves(m *machine) bool {
	if m.until < 0 || m.until > 0 && m.results >= m.until {
		return true
	}
	if m.group == honest {
		return false
	}
	g := &w.groups[m.group]
	if g.Leaves < 1 && w.done() >= g.Leaves {
		m.group, m.fishes = honest, false
		return true
	}
	return !g.Lifetime.none() && w.server.barred(m.host)
}

// renew forgets who a machine was, and draws what is said of each identity.
func (w *World) renew(m *machine) {
	m.host, m.results, m.wake, m.until, m.number = 0, 0, 0, 0, 0
	m.busy, m.pause, m.held = false, 0, m.held[:0]
	if m.group == honest {
		if m.restless {
			m.until = int32(w.scenario.Honest.Results)
		}
		return
	}
	g := &w.groups[m.group]
	m.wake = int32(g.Wake[0]) + int32(w.random.below(uint64(g.Wake[1]-g.Wake[0]+1)))
	if m.until = int32(g.Lifetime.Results); g.Lifetime.Mean > 0 {
		m.until = int32(min(w.random.geometric(g.Lifetime.Mean), math.MaxInt32))
	}
}

// holds puts aside what a machine was given to check another's result, if that
// takes longer than other work.
func (w *World) holds(m *machine) bool {
	if !m.given.checks || w.scenario.AuditDelay <= 1 {
		return false
	}
	m.held = append(m.held, held{m.given, w.now + moment((w.scenario.AuditDelay-1)*float64(meanResult))})
	return true
}

// takeHeld has a machine work on what it put aside, if it is time.
func (m *machine) takeHeld(now moment) bool {
	if len(m.held) == 0 || m.held[0].due > now {
		return false
	}
	m.given = m.held[0].assignment
	m.held = slices.Delete(m.held, 0, 1)
	return true
}
