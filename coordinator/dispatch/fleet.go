package dispatch

import (
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/task"
)

// callers is who called since this node leads. The dispatcher's mu guards it.
type callers struct {
	since   task.Millis // it leads
	hosts   []caller    // by host
	polling polling

	there recent
	works recent // may compute: neither their owners nor other programs need them
	idle  recent // had less to do than they wanted

	sound  recent // may compute, and are not in debt
	proven recent // had less to do than they wanted, and have returned more than they lost
	greedy recent // hold far more than they have returned

	compiling map[task.HostID]task.StageID // whose program each host was compiling at its latest call

	tabs      map[task.HostID]*tab
	tabsSince task.Millis // when silent ones were last forgotten

	runTimes runTimes
	idleCard schedule.Host // see Dispatcher.IdleCard
}

// lately is how long after its call a machine counts as there: one that has nothing to do calls every few seconds.
const lately task.Millis = 15_000

// recent are two machines that called: the latest, and of the others the one that was there last. A machine is there
// throughout a rest, so its time may lie ahead.
type recent [2]struct {
	host task.HostID
	at   task.Millis
}

func (r *recent) note(host task.HostID, now task.Millis) {
	if r[0].host != host && (r[1].host == host || r[0].at >= r[1].at) {
		r[1] = r[0]
	}
	r[0].host, r[0].at = host, now
}

// other reports whether one of them is another machine than this, and was there lately.
func (r *recent) other(than task.HostID, now task.Millis) bool {
	for _, c := range r {
		if c.host != 0 && c.host != than && now-c.at < lately {
			return true
		}
	}
	return false
}

// move changes the time of a machine's entry, if that is not before a time.
func (r *recent) move(host task.HostID, from, to task.Millis) {
	for i := range r {
		if r[i].host == host && r[i].at >= from {
			r[i].at = to
		}
	}
}

// callerOf returns a host's record, to be changed.
func (f *callers) callerOf(host task.HostID) *caller {
	if n := int(host) + 1 - len(f.hosts); n > 0 {
		f.hosts = append(f.hosts, make([]caller, n)...)
	}
	return &f.hosts[host]
}

// rests has a machine count as what its latest call showed it to be, until its rest ends. It does not count as idle: it
// asks for no task meanwhile.
func (f *callers) rests(host task.HostID, until task.Millis) {
	for _, r := range [...]*recent{&f.there, &f.works, &f.sound, &f.greedy} {
		r.move(host, f.callerOf(host).last, until)
	}
}

// note notes that a machine called.
func (f *callers) note(host task.HostID, now task.Millis, aside, idle bool) {
	c := f.callerOf(host)
	f.rests(host, c.last) // a rest is over
	c.last = now
	f.there.note(host, now)
	if !aside {
		f.works.note(host, now)
	}
	if idle {
		f.idle.note(host, now)
	}
}

// forget stops counting on a machine that has signed off, so that no task is left to it.
func (f *callers) forget(host task.HostID) {
	for _, r := range [...]*recent{&f.there, &f.works, &f.idle, &f.sound, &f.proven, &f.greedy} {
		r.move(host, 0, 0)
	}
}

// takeOver has others compute what a machine leaves, as far as any are there: else it keeps that for when it comes
// back.
func (d *Dispatcher) takeOver(c *contact, now task.Millis) {
	if len(c.leaves) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.callers.there.other(c.host.ID, now) {
		c.dropped = append(c.dropped, c.leaves...)
	}
}

// Idle reports whether another machine than this one had too little to do when it called a moment ago.
func (d *Dispatcher) Idle(beside task.HostID) bool {
	now := d.node.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.callers.idle.other(beside, now)
}

// Aside reports whether machines are there, and none of them computes: their owners or other programs need them.
func (d *Dispatcher) Aside() bool {
	now := d.node.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.callers.there.other(0, now) && !d.callers.works.other(0, now)
}

// Grid is how clean the power is that machines in a region take.
type Grid struct {
	Region task.Region
	Curve  carbon.Curve
}

// Survey finds out how clean power is where hosts are, how many cores are there at each hour, and how much one
// computes. The zero value knows nothing. One goroutine uses it at a time.
type Survey struct {
	Grids func() []Grid // with parts of a region before the whole; nil: nothing is known

	power  *schedule.Power
	next   task.Millis
	grids  []Grid
	places map[task.Region]int // of hosts' regions, as they were asked for
	hours  [][24]uint32        // cores that were there, by place and hour of the day, and one more; 0: that is not known
	speed  speed
}

const (
	// surveyEvery is how often it is looked again.
	surveyEvery = 5 * time.Minute / time.Millisecond
	// ahead is how many slots of the time to come are looked at: two days, as most sources know.
	ahead = 96
)

// At is what is known now. It is the same until there is something new.
func (s *Survey) At(st *state.State, now task.Millis) *schedule.Power {
	if s.Grids == nil || now < s.next {
		return s.power
	}
	s.next = now + task.Millis(surveyEvery)
	grids := s.Grids()
	p := &schedule.Power{Now: now, Places: make([]schedule.Place, len(grids))}
	s.grids, s.places = grids, map[task.Region]int{}
	for i := range grids {
		p.Places[i].Grams = slots(&grids[i].Curve, now)
	}
	cores, busy := make([]uint32, len(grids)), uint64(0)
	for id, h := range st.Registry.OnlineHosts() {
		if now-h.Seen > state.OnlineFor || h.Referee != 0 {
			continue
		}
		busy += uint64(min(int(h.Facts.Cores), st.OpenCount(id)))
		if place := s.Place(h.Facts.Region); place > 0 {
			cores[place-1] += uint32(h.Facts.Cores)
		} else {
			p.Others = true
		}
	}
	for len(s.hours) < len(grids) {
		s.hours = append(s.hours, [24]uint32{})
	}
	for i := range p.Places {
		p.Places[i].Cores = expected(&s.hours[i], cores[i], now, len(p.Places[i].Grams))
	}
	p.Speed = s.speed.look(&st.Cluster().Day, busy, now)
	s.power = p
	return p
}

// Place is whose power a host in a region takes, as schedule.Host has it: that of the first grid that the region is in.
func (s *Survey) Place(r task.Region) int {
	place, ok := s.places[r]
	if !ok && s.places != nil {
		place = 1 + slices.IndexFunc(s.grids, func(g Grid) bool { return r.In(g.Region) })
		s.places[r] = place
	}
	return place
}

// slots are the grams of the present slot and of those after it, as far as they are known.
func slots(c *carbon.Curve, now task.Millis) (grams []uint16) {
	if _, known := c.At(time.UnixMilli(int64(now))); !known {
		return nil
	}
	for at := now; len(grams) < ahead; at += schedule.Slot - at%schedule.Slot {
		s, known := c.Find(time.UnixMilli(int64(at)))
		if !known {
			break
		}
		grams = append(grams, uint16(min(max(s.Grams, 0), carbon.MaxGrams)))
	}
	return grams
}

// expected is how many cores will be at a place in each slot: those that were there at the same hour of the day before,
// or as many as now where that is not known.
func expected(hours *[24]uint32, now uint32, at task.Millis, slots int) []uint32 {
	const hour = 2 * schedule.Slot
	hours[at/hour%24] = now + 1
	list := make([]uint32, slots)
	for i := range list {
		list[i] = now
		if known := hours[(at/schedule.Slot+task.Millis(i))/2%24]; known > 0 && i > 0 {
			list[i] = known - 1
		}
	}
	return list
}

// usualSpeed is what a core is taken to compute in an hour, in credits, until it is known: a thousand million
// instructions a second.
const usualSpeed = 3_600_000

// speed is how much a core computes, as seen from what came back and how many were busy.
type speed struct {
	at      task.Millis // when it was looked last
	day     uint32
	used    uint64 // by then on that day, in credits
	busy    uint64 // cores then
	credits uint64 // seen so far; what is older counts less
	seconds uint64 // of cores, likewise
}

// look is what a core computes in an hour.
func (s *speed) look(d *state.Day, busy uint64, now task.Millis) uint64 {
	used := uint64(0)
	for _, n := range d.Used {
		used += n
	}
	if s.at != 0 && d.Number == s.day && s.busy > 0 {
		s.credits = s.credits/16*15 + used - s.used
		s.seconds = s.seconds/16*15 + (s.busy+busy)/2*uint64(now-s.at)/1000
	}
	s.at, s.day, s.used, s.busy = now, d.Number, used, busy
	if s.credits < enough || s.seconds == 0 {
		return usualSpeed
	}
	return max(1, s.credits*3600/s.seconds)
}

// enough is how many credits must have been earned before a speed is believed: those of a day of one core.
const enough = 24 * usualSpeed
