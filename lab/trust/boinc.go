package trust

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// boinc hands out tasks by the rules of BOINC's adaptive replication, as its
// scheduler (set_trust), its validator (is_valid, is_invalid, check_set) and its
// transitioner have them. It is a model, for comparison: nothing of it is in our
// coordinator.
//
// A host has a number of valid results in a row. From ten on it is trusted at a
// request with a probability of 1 - 1/number: a new task that it gets then is
// computed by it alone, and accepted as it comes. Any other new task is for two
// hosts, and accepted once two results agree. What such a task finds moves the
// numbers: up by one for a valid result, to zero for an invalid one; errors and
// missed deadlines set them to zero, too. Nothing that was accepted is looked at
// again, and nobody is barred. Daily quotas are left out: they hardly touch a host
// that computes one task at a time.
type boinc struct {
	world  *World
	hosts  []int32              // valid results in a row, by task.HostID
	units  map[uint64]*workUnit // with results to come, or to be compared
	needed []uint64             // tasks that need another result, the oldest first
	coming []uint64             // those that are among them once the transitioner has run
	out    []sent               // in the order of their deadlines
	cursor uint64               // the first task that nobody has had
	next   task.AttemptID
}

// The constants of BOINC's rules: the first two are compiled in, the others what a
// task has unless its project says otherwise.
const (
	trustedFrom  = 10
	quorum       = 2
	maxSuccesses = 6
	maxResults   = 10
)

// workUnit is a task with its results.
type workUnit struct {
	replicated bool
	decided    bool
	value      uint64 // once decided with a result
	out        int    // results to come
	results    []boincResult
}

// boincResult is a host's one place at a task.
type boincResult struct {
	host  task.HostID
	state boincState
	value uint64
}

type boincState uint8

const (
	resultOut boincState = iota
	resultIn
	resultLost
)

// sent is an assignment with a deadline.
type sent struct {
	deadline moment
	task     uint64
	host     task.HostID
}

func newBoinc(w *World) *boinc {
	w.people = append(w.people, identity{group: honest})
	return &boinc{world: w, hosts: []int32{0}, units: map[uint64]*workUnit{}}
}

func (b *boinc) enrol(m *machine) error {
	m.host = task.HostID(len(b.hosts))
	b.hosts = append(b.hosts, 0)
	b.world.people = append(b.world.people, identity{group: m.group})
	return nil
}

func (b *boinc) exchange(m *machine, back *answer, wants bool) (given bool, err error) {
	if back != nil {
		b.take(m.host, back)
	}
	if !wants {
		return false, nil
	}
	n := b.hosts[m.host]
	trusted := n >= trustedFrom && b.world.random.unit() > 1/float64(n)
	i, ok := b.pick(m.host)
	if !ok {
		return false, nil
	}
	u := b.units[i]
	if !trusted && !u.replicated {
		u.replicated = true
		b.coming = append(b.coming, i)
	}
	b.next++
	m.given = assignment{id: b.next, task: i, checks: slices.ContainsFunc(u.results, func(r boincResult) bool { return r.state == resultIn })}
	u.results = append(u.results, boincResult{host: m.host})
	u.out++
	b.out = append(b.out, sent{b.world.now + b.world.deadline(), i, m.host})
	return true, nil
}

// pick finds a task for a host: one that needs another result, of somebody who
// had no part in it, or a new one.
func (b *boinc) pick(host task.HostID) (uint64, bool) {
	for k, i := range b.needed {
		if u := b.units[i]; !slices.ContainsFunc(u.results, func(r boincResult) bool { return r.host == host }) {
			b.needed = slices.Delete(b.needed, k, k+1)
			return i, true
		}
	}
	if b.cursor == uint64(b.world.scenario.Tasks) {
		return 0, false
	}
	b.units[b.cursor] = &workUnit{}
	b.cursor++
	return b.cursor - 1, true
}

// take notes a result. One that comes after its deadline still counts while the task
// is kept.
func (b *boinc) take(host task.HostID, back *answer) {
	u := b.units[back.task]
	if u == nil {
		return
	}
	k := slices.IndexFunc(u.results, func(r boincResult) bool { return r.host == host })
	if k < 0 || u.results[k].state == resultIn {
		return
	}
	r := &u.results[k]
	if back.gaveUp {
		if r.state == resultOut {
			b.lose(back.task, u, r)
		}
		return
	}
	if r.state == resultOut {
		u.out--
	}
	r.state, r.value = resultIn, back.value
	if u.decided {
		b.credit(u, r)
	} else {
		b.validate(back.task, u)
	}
	b.forget(back.task, u)
}

// lose ends an assignment without a result.
func (b *boinc) lose(i uint64, u *workUnit, r *boincResult) {
	r.state = resultLost
	u.out--
	b.hosts[r.host] = 0
	if !u.decided {
		b.another(i, u)
	}
	b.forget(i, u)
}

// another asks for one more result, or gives the task up.
func (b *boinc) another(i uint64, u *workUnit) {
	in := 0
	for _, r := range u.results {
		if r.state == resultIn {
			in++
		}
	}
	if in < maxSuccesses && len(u.results) < maxResults {
		b.coming = append(b.coming, i)
		return
	}
	u.decided, u.replicated = true, false
	b.cancel(i)
	b.world.tally.release(i, endFailed)
}

// cancel takes back that a task needs another result.
func (b *boinc) cancel(i uint64) {
	for _, list := range []*[]uint64{&b.needed, &b.coming} {
		if k := slices.Index(*list, i); k >= 0 {
			*list = slices.Delete(*list, k, k+1)
		}
	}
}

// validate compares the results of a task once there are enough.
func (b *boinc) validate(i uint64, u *workUnit) {
	wants := 1
	if u.replicated {
		wants = quorum
	}
	in := 0
	for _, r := range u.results {
		if r.state != resultIn {
			continue
		}
		in++
		same := 0
		for _, other := range u.results {
			if other.state == resultIn && other.value == r.value {
				same++
			}
		}
		if same >= wants {
			b.accept(i, u, r.value)
			return
		}
	}
	if in >= quorum && u.out == 0 && !slices.Contains(b.needed, i) && !slices.Contains(b.coming, i) {
		b.another(i, u)
	}
}

func (b *boinc) accept(i uint64, u *workUnit, value uint64) {
	u.decided, u.value = true, value
	for k := range u.results {
		if u.results[k].state == resultIn {
			b.credit(u, &u.results[k])
		}
	}
	b.cancel(i)
	e := endRight
	if value != 0 {
		e = endWrong
	}
	b.world.tally.release(i, e)
	if b.world.tally.released%state.ChunkTasks == 0 { // as often as with ours
		b.world.tally.releasedSome(b.world.scenario.Epsilon)
	}
}

// credit moves a host's number by what a replicated task found.
func (b *boinc) credit(u *workUnit, r *boincResult) {
	switch {
	case !u.replicated:
	case r.value == u.value:
		b.hosts[r.host]++
	default:
		b.hosts[r.host] = 0
	}
}

// forget drops a task of which nothing is to come.
func (b *boinc) forget(i uint64, u *workUnit) {
	if u.decided && u.out == 0 {
		delete(b.units, i)
	}
}

// lead ends assignments whose deadline has passed, and makes what needs another
// result ready to be sent. So nobody who returns a result is sent the same task
// in the same moment under a new name.
func (b *boinc) lead(context.Context) error {
	n := 0
	for ; n < len(b.out) && b.out[n].deadline <= b.world.now; n++ {
		i := b.out[n].task
		u := b.units[i]
		if u == nil {
			continue
		}
		k := slices.IndexFunc(u.results, func(r boincResult) bool { return r.host == b.out[n].host })
		if k >= 0 && u.results[k].state == resultOut {
			b.lose(i, u, &u.results[k])
		}
	}
	b.out = b.out[n:]
	b.needed, b.coming = append(b.needed, b.coming...), b.coming[:0]
	return nil
}

func (b *boinc) done() bool {
	t := &b.world.tally
	return t.released+t.failed == uint64(b.world.scenario.Tasks)
}

// barred is never true: BOINC bars nobody.
func (*boinc) barred(task.HostID) bool { return false }

// careless reports whether a host may be trusted.
func (b *boinc) careless(host task.HostID) bool { return b.hosts[host] >= trustedFrom }

// aimedAt is true of every task, since no sample limits the lies.
func (*boinc) aimedAt(Aim, uint64) bool { return true }

// judge has nothing to add: a number that falls to zero is no strike.
func (*boinc) judge(*Result) {}
