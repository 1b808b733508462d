package fleet

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// meter measures what the fleet does, whatever the coordinator thinks of it. Speeds are
// in thousandths, with the memory that comes with them (Scenario.weight), and what was
// computed in thousandths of a core's millisecond.
type meter struct {
	now      task.Millis
	from     task.Millis            // the time before, as of which nothing has changed
	levels   []int                  // sizes of tasks' memory, in MiB, ascending
	idle     []int64                // cores that have nothing to do, by how many of the levels fit their machines
	waiting  []int64                // tasks that nobody has had, by level
	lasting  []int64                // such of them as may run for too long to use what a class leaves
	running  int64                  // cores that compute
	cores    [charter.Classes]int64 // the same, by class
	speed    [charter.Classes]int64
	allAsked task.Millis            // when all hosts with idle cores have asked since there is work again
	waits    [charter.Classes]int64 // tasks that nobody has had
	long     [charter.Classes]int64 // such of them as may run for too long
	policy   *charter.Policy
	back     [charter.Classes]back

	regions []Region
	watts   []float64 // that cores take which compute, by region
	energy  []float64 // kWh, likewise
	grams   []float64 // of CO2e, likewise

	worked, idled int64 // time of cores that computed, and that did not, while a task waited that they could have had
	spared        int64 // time of cores for which there were long tasks alone, and that are kept for classes without work
	today         [charter.Classes]Share
}

// newMeter makes a meter for what projects ask for.
func newMeter(s *Scenario) meter {
	m := meter{policy: &s.Policy, regions: s.Regions, watts: make([]float64, len(s.Regions)), energy: make([]float64, len(s.Regions)), grams: make([]float64, len(s.Regions))}
	for i := range s.Projects {
		m.levels = append(m.levels, s.Projects[i].Memory)
	}
	slices.Sort(m.levels)
	m.levels = slices.Compact(m.levels)
	m.idle, m.waiting, m.lasting = make([]int64, len(m.levels)+1), make([]int64, len(m.levels)), make([]int64, len(m.levels))
	return m
}

// level is where a size of memory stands.
func (m *meter) level(memory int) int { return slices.Index(m.levels, memory) }

// fitting is how many sizes of tasks a machine has the memory for.
func (m *meter) fitting(memory int) int {
	n, found := slices.BinarySearch(m.levels, memory)
	if found {
		n++
	}
	return n
}

// wait notes that tasks wait, or do not any more.
func (m *meter) wait(class charter.Class, level int, lasting bool, tasks int64) {
	if m.waits == [charter.Classes]int64{} {
		m.allAsked = m.now + firstPause
	}
	m.waiting[level] += tasks
	m.waits[class] += tasks
	if lasting {
		m.lasting[level] += tasks
		m.long[class] += tasks
	}
}

// advance counts the time that has passed since something changed.
func (m *meter) advance(now task.Millis) {
	passed := int64(now - m.now)
	if m.from, m.now = m.now, now; passed == 0 {
		return
	}
	for i, watts := range m.watts { // half-hours are full whenever the leader looks at the clock
		used := watts / 1000 * float64(passed) / float64(hour)
		m.energy[i] += used
		m.grams[i] += used * m.regions[i].Carbon[(now-1)%day/schedule.Slot]
	}
	all := int64(0)
	for _, speed := range m.speed {
		all += speed
	}
	some := false
	for c := range m.today {
		s := &m.today[c]
		s.used += m.speed[c] * passed
		back := m.back[c].follow(m, charter.Class(c), all, now)
		if m.waits[c] > 0 {
			some = true
			s.waited += passed
			s.while += all * passed
			s.got += m.speed[c] * passed
		}
		if back {
			s.judged += passed
			s.owed += all * passed * int64(m.policy.Floors.Of(charter.Class(c))) / 1000
			s.kept += m.speed[c] * passed
		}
	}
	if some && m.from >= m.allAsked {
		m.worked += m.running * passed
		needless := m.needless()
		m.idled += needless * passed
		m.spared += (m.match(false) - needless) * passed
	}
}

// back is how a class comes by its floor, which others use while it has no work.
type back struct {
	since task.Millis // when it last had no work
	there bool        // it had its floor since then
	most  task.Millis // that it ever took
}

// follow looks at a time in which nothing changed, and reports whether the class must
// have its floor: it had it since there is work, or should have had.
func (b *back) follow(m *meter, c charter.Class, all int64, until task.Millis) bool {
	floor := int64(m.policy.Floors.Of(c))
	if m.waits[c] == 0 || floor == 0 {
		b.since, b.there = until, false
		return false
	}
	if !b.there {
		b.most = max(b.most, m.from-b.since)
		b.there = m.speed[c]*1000 >= all*floor
	}
	return b.there || m.from-b.since >= task.Millis(m.policy.Lent)*minute
}

// needless is how many cores do nothing though there are tasks that they could have. What
// classes leave of their floors is for short tasks alone, so that it comes back soon.
func (m *meter) needless() int64 {
	all, short := m.match(false), int64(0)
	if all == 0 {
		return 0
	}
	if short = m.match(true); short == all {
		return all
	}
	idle := int64(0)
	for _, n := range m.idle {
		idle += n
	}
	return short + max(0, all-short-max(0, m.kept(idle+m.running)-(idle-all)))
}

// match is how many idle cores there are tasks for, where each task is for one of them.
func (m *meter) match(short bool) (n int64) {
	left := int64(0)
	for i, idle := range m.idle[1:] {
		left += m.waiting[i]
		if short {
			left -= m.lasting[i]
		}
		some := min(idle, left)
		left -= some
		n += some
	}
	return n
}

// kept is how many of some cores classes have left of their floors, but for those that
// want them for long tasks.
func (m *meter) kept(cores int64) (n int64) {
	for c := range charter.Class(charter.Classes) {
		if m.long[c] == 0 {
			n += max(0, cores*int64(m.policy.Floors.Of(c))/1000-m.cores[c])
		}
	}
	return n
}

// turnDay returns what the day's figures are, and begins the next one.
func (m *meter) turnDay() [charter.Classes]Share {
	defer func() { m.today = [charter.Classes]Share{} }()
	return m.today
}
