package schedule

import (
	"cmp"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// A job with slack waits for clean power, where that is known. Each few minutes there is a plan: from the cleanest
// half-hour of the cleanest place on, as many as it takes to do the work in time. What the dirtiest of them has is the
// job's limit. It goes out to a host whose power is no dirtier now, and to one of whose power nothing is known, as any
// other job does.
//
// The plan takes jobs in the order in which they are due, and before them all the work that does not wait. So where
// machines are short, nothing waits: the hours until it is due are all needed, the dirty ones, too.

// Slot is for how long power is taken to be equally clean, in milliseconds.
const Slot task.Millis = 30 * 60 * 1000

// Power is how clean electricity is where hosts are, and how much they compute. Whoever knows it makes a new one each
// few minutes; nobody changes one that is there.
type Power struct {
	Now    task.Millis // as of which it is true
	Places []Place
	Others bool   // there are hosts of whose power nothing is known
	Speed  uint64 // credits that a core computes in an hour
}

// Place is where power is the same for all hosts. Its lists begin with the present slot.
type Place struct {
	Grams []uint16 // of CO2e per kWh, as far as they are known; none: it is not known now
	Cores []uint32 // that are expected to be there, for as many slots
}

const (
	// anyPower is the limit of a job that does not wait.
	anyPower = math.MaxInt32
	// samples is how many tasks of a job do not wait as long as it has no result: it takes some to know how long the
	// others will.
	samples = 8
	// maxPassed is how many jobs that wait for power one contact passes over. From there on it takes them as any other:
	// to look for ever costs more than their power.
	maxPassed = 256
	// maxTold bounds among how many jobs it is looked for one to tell a host about.
	maxTold = 64
)

// green is the plan.
type green struct {
	power   *Power
	least   int32         // grams where power is the cleanest now; 0: some host takes everything
	patient []*job        // jobs that have slack, or had
	opens   []task.Millis // by place: when something that waits may be computed there; 0: that is not known
}

// slot is half an hour of a place.
type slot struct {
	step  int
	grams uint16
	free  uint64 // credits that hosts can compute in it
}

// add has a new job wait for the next plan, if it may.
func (g *green) add(j *job) {
	j.limit = anyPower
	if j.Due != 0 {
		g.patient = append(g.patient, j)
		if g.power != nil {
			j.limit, j.least = 0, g.least
		}
	}
}

// replan makes a new plan when something new is known of power.
func (o *Overlay) replan(p *Power) {
	g := &o.green
	if p == g.power {
		return
	}
	g.power, g.least, g.opens = p, 0, nil
	g.patient = slices.DeleteFunc(g.patient, func(j *job) bool { return !j.Running || j.Due == 0 })
	g.survey()
	if len(g.patient) == 0 {
		return
	}
	limits, worst := []int32{anyPower}, int32(0)
	if p != nil {
		limits, worst = o.limits()
	}
	for _, j := range g.patient {
		j.limit, j.least = limits[o.aim(j, len(limits))], g.least
		if p != nil && j.Results == 0 && p.Now >= j.Asked+(j.Due-j.Asked)/2 {
			j.limit = anyPower // nothing is known of its tasks, and half of its time is gone
		}
		o.file(j)
	}
	g.open(worst)
}

// survey finds where power is the cleanest now.
func (g *green) survey() {
	if g.power == nil || g.power.Others {
		return
	}
	g.least = anyPower
	for i := range g.power.Places {
		if p := &g.power.Places[i]; len(p.Grams) == 0 {
			g.least = 0
		} else if p.Cores[0] > 0 {
			g.least = min(g.least, int32(p.Grams[0]))
		}
	}
	if g.least == anyPower {
		g.least = 0
	}
}

// open finds when power is next as clean at each place as the least particular job wants it.
func (g *green) open(limit int32) {
	if g.power == nil {
		return
	}
	g.opens = make([]task.Millis, len(g.power.Places))
	begun := g.power.Now - g.power.Now%Slot
	for i := range g.power.Places {
		for step, grams := range g.power.Places[i].Grams {
			if int32(grams) <= limit {
				g.opens[i] = begun + task.Millis(step)*Slot
				break
			}
		}
	}
}

// aim is by which slot a job should be done: some time before it is due, as the last tasks take theirs, and some are
// lost. It is the last of so many at most.
func (o *Overlay) aim(j *job, slots int) int {
	if o.green.power == nil {
		return 0
	}
	now := o.green.power.Now
	left := j.Due - (j.Due-j.Asked)/8 - (now - now%Slot)
	return int(min(max(left/Slot, 0), task.Millis(slots-1)))
}

// limits are how clean power must be now for jobs that should be done before each slot, and how dirty it is where it is
// the dirtiest that any of those takes which wait.
func (o *Overlay) limits() (limits []int32, worst int32) {
	slots, steps := o.green.power.slots()
	needs := make([]uint64, steps+1)
	for _, j := range o.green.patient {
		needs[o.aim(j, len(needs))] += o.left(j)
	}
	o.reserve(slots)
	slices.SortStableFunc(slots, func(a, b slot) int { return cmp.Compare(a.grams, b.grams) })
	limits = make([]int32, len(needs))
	for aim, need := range needs {
		last := int32(0)
		limits[aim], last = fill(slots, aim, need)
		if last != anyPower {
			worst = max(worst, last)
		}
	}
	return limits, worst
}

// slots are what is known of the time to come, slot by slot, and how many there are.
func (p *Power) slots() (all []slot, steps int) {
	for i := range p.Places {
		steps = max(steps, len(p.Places[i].Grams))
	}
	for step := range steps {
		length := uint64(Slot)
		if step == 0 {
			length -= uint64(p.Now % Slot)
		}
		for i := range p.Places {
			if at := &p.Places[i]; step < len(at.Grams) {
				all = append(all, slot{step, at.Grams[step], uint64(at.Cores[step]) * p.Speed * (length / 1000) / 3600})
			}
		}
	}
	return all, steps
}

// fill takes the cleanest slots for so many credits that must be computed before one. It returns how dirty power is in
// the dirtiest of them, and in the dirtiest that is now; 0: none is now.
func fill(slots []slot, before int, need uint64) (now, last int32) {
	for i := range slots {
		s := &slots[i]
		if need == 0 {
			return now, last
		}
		if s.step >= before || s.free == 0 {
			continue
		}
		took := min(need, s.free)
		s.free -= took
		need -= took
		last = int32(s.grams)
		if s.step == 0 {
			now = last
		}
	}
	if need > 0 {
		return anyPower, anyPower
	}
	return now, last
}

// reserve takes off the slots what work will take that does not wait: the first ones.
func (o *Overlay) reserve(slots []slot) {
	need := uint64(0)
	for _, j := range o.jobs {
		if j.Due == 0 {
			need += o.left(j)
		}
	}
	for i := range slots {
		took := min(need, slots[i].free)
		slots[i].free -= took
		need -= took
	}
}

// left is what a job will still take of the fleet, in credits, and a quarter more.
func (o *Overlay) left(j *job) uint64 {
	tasks := (j.Count-min(j.next(), j.Count))*uint64(max(1, j.Replicate)) + uint64(j.Open+j.picked.pending)
	each := o.shares.taskOf(&j.JobFacts)
	return min(tasks*(each+each/4), math.MaxUint64>>20)
}

// waitsForPower reports whether a job waits for cleaner power than some. What was begun to the last task is finished at once.
func (j *job) waitsForPower(grams int32) bool {
	return j.limit < grams && j.Due != 0 && j.next() < j.Count && (j.Results > 0 || j.Open+j.picked.pending >= samples)
}

// grams is how dirty power is where the host is; 0: that is not known.
func (c *contact) grams() int32 {
	if p := c.overlay.green.power; p != nil && c.host.Place > 0 && c.host.Place <= len(p.Places) {
		if known := p.Places[c.host.Place-1].Grams; len(known) > 0 {
			return int32(known[0])
		}
	}
	return 0
}

// passes reports whether the host leaves a job for a cleaner hour or place.
func (c *contact) passes(j *job) bool {
	if j.limit == anyPower || c.passed >= maxPassed || !j.waitsForPower(c.grams()) {
		return false
	}
	c.passed++
	return true
}

// greener says when there will be work for the host, if it is power that some waits for.
func (c *contact) greener() {
	g := &c.overlay.green
	if g.power == nil || c.host.Place == 0 {
		return
	}
	grams := c.grams()
	for _, j := range g.patient[:min(len(g.patient), maxTold)] {
		allowed := (j.project.named == c.overlay.contacts || c.host.AllowAll) && j.Regions.Admit(c.host.Region)
		if j.Running && allowed && !j.group.kind.native() && j.waitsForPower(grams) {
			c.because(task.ReasonPower)
			if c.reason == task.ReasonPower && c.host.Place <= len(g.opens) {
				c.reason = task.PowerAt(g.opens[c.host.Place-1])
			}
			return
		}
	}
}
