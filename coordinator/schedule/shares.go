package schedule

import (
	"math"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Whose project comes first. A class with a floor comes before all others while it had less than that of what was
// picked. Then it is the turn of the project that was served the least, and last that of guests. What a project is
// served counts as many times as its account has projects with work, so that accounts have equal shares. Who had no
// work for some time has no claim from that: it begins where the others are (start-time fair queueing, Goyal and
// others, SIGCOMM 1996).
//
// This is one leader's memory. A new one begins with everybody equal; what was used in the last days is in the state,
// and makes a project's use count for more or less.

// payerKey names the projects that share one payer: an account's, whatever their classes, but for those that are a
// guest's.
type payerKey struct {
	owner task.AccountID
	guest bool
}

// payer is an account's share.
type payer struct {
	present int    // projects with something to give
	served  uint64 // what all of them had, as project.served: one that has work again begins there, so that nothing is gained by taking turns
}

// shares are who had how much.
type shares struct {
	floors [charter.Classes]uint16
	payers map[payerKey]*payer
	// due is what a class lacks of its floor, in thousandths of a credit. It is not more than 0 for one without work: a
	// floor is not saved up.
	due     [charter.Classes]int64
	present [charter.Classes]int    // projects with something to give
	out     [charter.Classes]int    // tasks that are with hosts, or on their way there
	clock   [2]uint64               // how much projects were served whose turn it was last: others', and guests'
	typical uint64                  // what a task takes of the fleet, in credits
	size    [charter.Classes]uint64 // the same of the class's job that was looked at last
}

func newShares() shares { return shares{payers: map[payerKey]*payer{}, typical: 1} }

// surplus is how many typical tasks more than its floor a class may have had so that it counts: beyond that its floor
// must not be in the way of a share that is larger.
const surplus = 64

// classify brings a project to the class, account and burden that the view shows.
func (o *Overlay) classify(p *project, f *JobFacts) {
	p.burden = f.Burden
	key := payerKey{f.Owner, f.Class == charter.Guest}
	s := o.shares.payers[key]
	if s == nil {
		s = &payer{}
		o.shares.payers[key] = s
	}
	if p.payer == s && p.class == f.Class {
		return
	}
	if p.waiting > 0 {
		o.shares.enter(p, -1)
	}
	o.shares.out[p.class] -= p.out
	o.shares.out[f.Class] += p.out
	if p.payer != nil {
		for _, g := range p.groups {
			for q := range g.queues {
				if !g.kind.native() {
					o.areaOf(g).queues[p.class][q].file(&g.queues[q].place, false, 0, 0)
				}
			}
		}
	}
	p.payer, p.class = s, f.Class
	if p.waiting > 0 {
		o.shares.enter(p, 1)
	}
	o.fileProject(p)
}

// countWaiting counts a job as one that has something to give, or as none.
func (o *Overlay) countWaiting(j *job) {
	waiting := j.gives() != nowhere
	if waiting == j.waiting {
		return
	}
	j.waiting = waiting
	switch p := j.project; {
	case !waiting:
		p.waiting--
		if p.waiting == 0 {
			o.shares.enter(p, -1)
		}
	case p.waiting > 0:
		p.waiting++
	default:
		p.waiting = 1
		o.shares.enter(p, 1)
	}
}

// enter notes that a project has something to give again (1), or nothing any more (-1).
func (s *shares) enter(p *project, n int) {
	if n > 0 && s.present[p.class] == 0 {
		s.due[p.class] = max(s.due[p.class], s.missing(p.class)*int64(s.typical))
	}
	p.payer.present += n
	s.present[p.class] += n
	if n > 0 {
		p.payer.served = max(p.payer.served, *s.clockOf(p.class))
		p.served = max(p.served, p.payer.served)
	}
}

// missing is how many tasks, in thousandths of one, a class lacks of its floor among those that hosts have now. With so
// much it begins when it has work again: else its part of the machines would grow to the floor only in the time that a
// task takes.
func (s *shares) missing(c charter.Class) int64 {
	all := 0
	for _, n := range s.out {
		all += n
	}
	return int64(s.floors[c])*int64(all) - 1000*int64(s.out[c])
}

func (s *shares) clockOf(c charter.Class) *uint64 {
	if c == charter.Guest {
		return &s.clock[1]
	}
	return &s.clock[0]
}

// turnOf notes whose turn it was.
func (s *shares) turnOf(p *project) {
	if !s.first(p.class) {
		at := s.clockOf(p.class)
		*at = max(*at, p.served)
	}
}

// first reports whether a class comes first because of its floor.
func (s *shares) first(c charter.Class) bool { return s.floors[c] > 0 && s.due[c] >= 0 }

// before reports whether it is the turn of project p before that of r.
func (s *shares) before(p, r *project) bool {
	if p.class != r.class {
		a, b := s.first(p.class), s.first(r.class)
		switch {
		case a != b:
			return a
		case a && s.due[p.class] != s.due[r.class]:
			return s.due[p.class] > s.due[r.class]
		case !a && (p.class == charter.Guest) != (r.class == charter.Guest):
			return r.class == charter.Guest
		case a:
			return p.class < r.class
		}
	}
	return turn{p.served, uint32(p.number)}.before(turn{r.served, uint32(r.number)})
}

// taskOf is what a task of a job takes of the fleet: what its results took on average, or what is typical as long as
// there is none.
func (s *shares) taskOf(f *JobFacts) uint64 {
	if f.Results == 0 {
		return s.typical
	}
	return max(1, f.Used/f.Results)
}

// charge has a project pay for what one of its jobs took since it was last looked at: the results that came, and what
// is out.
func (o *Overlay) charge(j *job) {
	s, p := &o.shares, j.project
	each := s.taskOf(&j.JobFacts)
	s.size[p.class] = each
	if j.Results > 0 {
		s.typical = max(1, (15*s.typical+each)/16)
	}
	out := j.Open + j.picked.pending
	if !j.Running {
		out = 0 // nobody waits for them any more
	}
	s.out[p.class] += out - j.out
	p.out += out - j.out
	j.prepaid(out)
	now, back := j.Used+(uint64(out)+j.Further)*each, uint64(j.ahead)*each/1000
	cost, own := int64(now-j.cost), int64(now-back-(j.cost-j.back))
	if cost == 0 && own == 0 {
		return
	}
	j.cost, j.back = now, back
	for c := range s.due {
		least := -1000 * surplus * int64(max(s.typical, s.size[c]))
		s.due[c] += int64(s.floors[c]) * cost
		if charter.Class(c) == p.class {
			s.due[c] -= 1000 * cost
		}
		if s.present[c] == 0 {
			s.due[c] = min(s.due[c], 0)
		}
		s.due[c] = min(max(s.due[c], least), max(-least, s.missing(charter.Class(c))*int64(s.typical)))
	}
	own *= int64(p.burden)
	p.payer.served = serve(p.payer.served, own)
	p.served = serve(p.served, own*int64(max(1, p.payer.present)))
}

// prepaid notes how many tasks of a job are out now. Each is charged when it is handed out: else all hosts that ask
// before it comes back had tasks of the same project. But about half of it is not computed yet, so that who has long
// tasks would pay ahead for more machine time than others. So he has half of that back, little by little as results
// come: at once, half of each task would be charged too late, and shares would swing.
func (j *job) prepaid(out int) {
	if came := min(int64(j.Results-j.came), int64(out)); came > 0 {
		j.ahead += (500*int64(out) - j.ahead) * came / int64(out)
	}
	j.out, j.came, j.ahead = out, j.Results, min(j.ahead, 1000*int64(out))
}

// serve adds to what somebody was served; what was charged too much is given back.
func serve(served uint64, more int64) uint64 {
	if more < 0 && uint64(-more) > served {
		return 0
	}
	return min(served+uint64(more), math.MaxInt64)
}

// keeps reports whether a host is one of those that stay free for classes without work: as large a part of all as their
// floors, and the same ones each time.
func (s *shares) keeps(h task.HostID) bool {
	free := 0
	for c, floor := range s.floors {
		if s.present[c] == 0 {
			free += int(floor)
		}
	}
	return free > 0 && int(uint32(h)*0x9e3779b1>>16%1000) < free
}

// No account should compute more than a tenth of a project's results where others could. So who does gets other
// projects' tasks first. What he leaves waits for others' machines; where these do not come, the project falls behind
// with its share, and then he computes it as before. He gets what he left, too, when there is nothing else for him, so
// that no machine is idle. A volunteer who chose projects by name, or prefers some, has them.

const (
	// maxHelpers is how many accounts of a project are counted.
	maxHelpers = 32
	// fewTasks is how many of its tasks are handed out before anybody has too many.
	fewTasks = 128
	// recentTasks is after how many tasks the earlier ones count for half.
	recentTasks = 1 << 14
	// maxYield is how many projects one contact leaves to others.
	maxYield = 4
	// maxLag is by how many tasks a project may fall behind meanwhile.
	maxLag = 16
)

// helpers are who had the most tasks of a project, in little memory: where there is no place for somebody, one task
// less is counted of each who is there (Misra and Gries, 1982).
type helpers struct {
	members [maxHelpers]member
	missed  uint32 // at most so many tasks of an account were not counted
	all     uint32
}

type member struct {
	account task.AccountID
	tasks   uint32 // 0: the place is free
}

// add counts a task of an account.
func (h *helpers) add(a task.AccountID) {
	h.all++
	if h.all >= recentTasks {
		h.all, h.missed = h.all/2, h.missed/2
		for i := range h.members {
			h.members[i].tasks /= 2
		}
	}
	free := -1
	for i := range h.members {
		switch m := &h.members[i]; {
		case m.tasks == 0:
			free = i
		case m.account == a:
			m.tasks++
			return
		}
	}
	if free >= 0 {
		h.members[free] = member{a, 1}
		return
	}
	h.missed++
	for i := range h.members {
		h.members[i].tasks--
	}
}

// leads reports whether an account had about a tenth of the tasks: an eleventh, as not all that others were given comes
// back.
func (h *helpers) leads(a task.AccountID) bool {
	if h == nil || h.all < fewTasks {
		return false
	}
	for i := range h.members {
		if m := &h.members[i]; m.account == a && m.tasks > 0 {
			return 11*(m.tasks+h.missed) > h.all
		}
	}
	return false
}

// yields reports whether the host leaves the project of a job to others for now.
func (c *contact) yields(j *job) bool {
	return c.host.AllowAll && !c.returned && len(c.overlay.yielded) < maxYield && !j.group.kind.native() &&
		(j.project.helpers.leads(c.host.Account) || j.hasFaster(&c.host)) && !c.overlay.shares.lags(j)
}

// lags reports whether a job's project has fallen behind with its share.
func (s *shares) lags(j *job) bool {
	p, most := j.project, maxLag*int64(s.taskOf(&j.JobFacts))
	if s.first(p.class) {
		return s.due[p.class] > 1000*most
	}
	return int64(*s.clockOf(p.class))-int64(p.served) > most*int64(p.burden)*int64(max(1, p.payer.present))
}

// yield takes a project out of the order, for this contact.
func (o *Overlay) yield(p *project) {
	p.yielded = true
	o.yielded = append(o.yielded, p)
	o.fileProject(p)
}

// takeBack ends that.
func (c *contact) takeBack() {
	o := c.overlay
	for _, p := range o.yielded {
		p.yielded = false
		o.fileProject(p)
	}
	clear(o.yielded)
	o.yielded, c.returned = o.yielded[:0], true
}
