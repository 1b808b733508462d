package fleet

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// machine is a volunteer's computer.
type machine struct {
	kind    int32
	first   int32 // of its cores
	speed   int64 // in thousandths
	region  int   // in Scenario.Regions; -1: nothing is known of it
	fits    int   // how many of the projects' sizes of memory it has room for (meter.levels)
	from    task.Millis
	stays   task.Millis // each day, from then on
	present bool
	running int            // cores that have a task
	reserve []assignment   // tasks that wait for a core, in the order in which they came
	back    []state.Report // results that are to be returned
	asks    task.Millis    // when it calls next though it has nothing to return; 0: it does not
	pause   task.Millis    // the last one, if it was given nothing

	host    task.HostID
	account task.AccountID
	key     task.Key
	number  uint64 // of its last request
}

// assignment is a task that a machine has.
type assignment struct {
	id    task.AttemptID
	job   task.JobNumber
	index uint64
}

// core is what computes one task at a time.
type core struct {
	machine int32
	busy    bool
	task    assignment
}

// until says whether a machine is there at a time, and when that changes.
func (m *machine) until(now task.Millis) (present bool, change task.Millis) {
	since := (now%day - m.from + day) % day
	if since < m.stays {
		return true, now + m.stays - since
	}
	return false, now + day - since
}

// done is when something is computed that a machine begins now, and that takes so long:
// while it is away it stands still.
func (m *machine) done(now, takes task.Millis) task.Millis {
	if m.stays == day {
		return now + takes
	}
	for {
		present, change := m.until(now)
		if present && now+takes <= change {
			return now + takes
		}
		if present {
			takes -= change - now
		}
		now = change
	}
}

// settle makes the machines and their accounts.
func (w *World) settle() error {
	owners, networks := map[string]task.Key{}, map[string]uint32{}
	for kind := range w.scenario.Hosts {
		h := &w.scenario.Hosts[kind]
		for i := range h.Count {
			account, network := w.cluster.Key(), uint32(len(w.machines)+1)
			if h.Owner != "" {
				name, net := fmt.Sprint(h.Owner, " ", i%h.Names), fmt.Sprint(h.Owner, " ", i%h.Nets)
				if known, ok := owners[name]; ok {
					account = known
				}
				if known, ok := networks[net]; ok {
					network = known
				}
				owners[name], networks[net] = account, network
			}
			if err := w.enrol(int32(kind), h, account, network); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *World) enrol(kind int32, h *Hosts, account task.Key, network uint32) error {
	m := machine{
		kind: kind, first: int32(len(w.cores)), key: w.cluster.Key(), stays: task.Millis(h.Online.Hours * float64(hour)),
		speed: max(1, int64(1000*h.Speed*(1-h.Spread+2*h.Spread*w.random.Float64()))), fits: w.meter.fitting(h.Memory),
		region: slices.IndexFunc(w.scenario.Regions, func(r Region) bool { return r.Name == h.Region }),
	}
	if m.stays < day {
		m.from = (task.Millis(h.Online.From*float64(hour)) + task.Millis(w.random.Int64N(int64(2*hour))) - hour + day) % day
	}
	facts := h.facts()
	for _, c := range []state.Command{
		&state.Enrol{Request: m.request(), Account: account, AccountName: "sim", HostName: "sim", Facts: facts},
		&state.Exchange{Request: m.request(), Facts: &facts, Network: network},
	} {
		if _, err := w.cluster.Apply(c); err != nil {
			return err
		}
	}
	id, known, _ := w.cluster.State.HostByKey(m.key)
	m.host, m.account = id, known.Account
	for range h.Cores {
		w.cores = append(w.cores, core{machine: int32(len(w.machines))})
	}
	w.machines = append(w.machines, m)
	return nil
}

// request is the next request of a machine.
func (m *machine) request() state.Request {
	m.number++
	return state.Request{Key: m.key, Session: 1, Opened: began, Number: m.number}
}

// facts is what a machine says of itself.
func (h *Hosts) facts() protocol.HostFacts {
	return protocol.HostFacts{Client: "sim", OS: "linux", Arch: "amd64", Cores: uint16(h.Cores), Memory: uint64(h.Memory) << 20, Region: h.Region}
}

// turn has a machine come, or go with all that it was given.
func (w *World) turn(k int32) error {
	m := &w.machines[k]
	present, change := m.until(w.now)
	w.queue.Push(change, w.eventTurn(k))
	if present == m.present {
		return nil
	}
	m.present = present
	cores := w.cores[m.first:][:w.scenario.Hosts[m.kind].Cores]
	sign := int64(1)
	if !present {
		sign = -1
	}
	for i := range cores {
		if cores[i].busy {
			w.compute(m, &cores[i].task, sign)
		} else {
			w.meter.idle[m.fits] += sign
		}
	}
	if present {
		return w.contact(k)
	}
	return nil
}

// compute notes that a machine goes on with a task (1), or stops (-1).
func (w *World) compute(m *machine, a *assignment, sign int64) {
	p := &w.projects[w.jobs[a.job].project]
	p.settle(w.now)
	takes := sign * m.speed * w.scenario.weight(&w.scenario.Projects[p.kind]) / 1000
	p.speed += takes
	w.meter.speed[p.class] += takes
	w.meter.running += sign
	w.meter.cores[p.class] += sign
	if m.region >= 0 {
		w.meter.watts[m.region] += float64(sign) * w.scenario.Hosts[m.kind].Watts
	}
}

// begin has idle cores compute what was kept for them.
func (w *World) begin(k int32) {
	m := &w.machines[k]
	cores := w.cores[m.first:][:w.scenario.Hosts[m.kind].Cores]
	for i := range cores {
		if len(m.reserve) == 0 {
			return
		}
		c := &cores[i]
		if c.busy {
			continue
		}
		c.busy, c.task = true, m.reserve[0]
		m.reserve = append(m.reserve[:0], m.reserve[1:]...)
		m.running++
		w.meter.idle[m.fits]--
		w.compute(m, &c.task, 1)
		takes := max(1, w.length(&c.task)*1000/task.Millis(m.speed))
		w.queue.Push(m.done(w.now, takes), w.eventCore(m.first+int32(i)))
	}
}

// finish ends what a core computed.
func (w *World) finish(at int32) error {
	c := &w.cores[at]
	m := &w.machines[c.machine]
	c.busy = false
	m.running--
	w.meter.idle[m.fits]++
	w.compute(m, &c.task, -1)
	m.back = append(m.back, w.report(m, &c.task))
	w.begin(c.machine)
	return w.contact(c.machine)
}
