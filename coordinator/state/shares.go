package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/validation"
)

// Who had how much of the fleet is counted here as results are accepted, and announced at the end of each day, so that
// anybody can see whether a floor was delivered (F1).

// Shares is who gets how much of the fleet, and what it costs. What there is to be kept of it stands in the records of
// the cluster, the projects and the jobs.
type Shares struct {
	cluster  *Cluster
	log      *Log
	registry *Registry
	work     *Work

	classes       []charter.Class         // for which projects count, by ProjectID
	classProjects [charter.Classes]uint32 // projects, by class
	waitsIn       []uint8                 // by JobNumber: the class in which it has work waiting, from 1 on; 0: none
	classWaits    [charter.Classes]uint32 // how many of them, by class
	used          []uint64                // of the fleet in the last days, by AccountID (Project.Used); newer accounts are not in it
	usual         uint64                  // mean of those that used something
	slackEnds     task.Millis             // when the first of those does that running jobs have; 0: none has any
}

func (s *Shares) rebuild() {
	s.countClasses()
	s.countUse()
}

// Day is the present day's account, in credits (charter.Prices.Usage).
type Day struct {
	Number  uint32                  `msgpack:"n"` // since 1970-01-01
	Results uint64                  `msgpack:"r"` // that came
	Before  uint64                  `msgpack:"b"` // what everybody used on the day before
	Used    [charter.Classes]uint64 `msgpack:"u"`
	While   [charter.Classes]uint64 `msgpack:"w"` // what everybody used while the class had had work waiting for as long as its floor may be lent
	Got     [charter.Classes]uint64 `msgpack:"g"` // what it used itself in that time
}

func (d *Day) total() (used uint64) {
	for _, n := range d.Used {
		used += n
	}
	return used
}

func dayOf(now task.Millis) uint32 { return uint32(max(0, now) / charter.Day) }

// countsAccepted reports whether results count as the job's use once they are accepted: until then their work is one
// host's word, who could hold the project back with it. In jobs from before version 2 they count when they come.
func (j *Job) countsAccepted() bool { return j.Rules >= 2 }

// onTrust is for how many results without a verdict a job pays ahead, whoever returned them.
const onTrust = 64

// Use is what a job took of the fleet, in credits, and by how many results. Further ones wait for their verdicts, and
// are likely to be right: else a job that gets none would have the fleet for nothing.
func (j *Job) Use() (credits, results, further uint64) {
	if !j.countsAccepted() {
		return j.Used, j.Returned, 0
	}
	waiting := func(of uint64) uint64 { return of - min(of, j.Counted+j.Wrong) }
	return j.Used, j.Counted, max(waiting(j.Credible), min(waiting(j.Returned), onTrust))
}

// usage is what a result took of the fleet.
func (s *Shares) usage(a *Attempt) uint64 {
	return s.cluster.Policy.Prices.Usage(max(1, a.Work/validation.WorkPerCredit), s.work.limitsOf(a.Stage).Memory)
}

// use adds a result's usage to the day's account, and returns it.
func (s *Shares) use(a *Attempt, project task.ProjectID) uint64 {
	used := s.usage(a)
	s.registry.addUse(project, int64(used))
	class, d := s.ClassOf(project), &s.cluster.Day
	d.Used[class] += used
	reclaim := task.Millis(s.cluster.Policy.Lent) * 60_000
	for c, since := range s.cluster.Asking {
		if since != 0 && s.cluster.Now-since >= reclaim { // before, others may still have what it left
			d.While[c] += used
			if charter.Class(c) == class {
				d.Got[c] += used
			}
		}
	}
	return used
}

// unuse takes it back with the verdict, as far as the present day's account has it.
func (s *Shares) unuse(a *Attempt, project task.ProjectID) {
	class, d := s.ClassOf(project), &s.cluster.Day
	used := min(s.usage(a), s.registry.projects.At(project).Today, d.Used[class])
	s.registry.addUse(project, -int64(used))
	d.Used[class] -= used
	d.Got[class] -= min(d.Got[class], used)
	for c := range d.While {
		d.While[c] -= min(d.While[c]-d.Got[c], used)
	}
}

// turnDay closes the account of a day that is over, and what was to change by now.
func (s *Shares) turnDay() {
	if s.cluster.From != 0 && s.cluster.From <= s.cluster.Now {
		s.cluster.Policy, s.cluster.From = s.cluster.Coming, 0
	}
	today := dayOf(s.cluster.Now)
	if s.cluster.ID.IsZero() || today == s.cluster.Day.Number {
		return
	}
	if a := s.Today(); a.Used > 0 { // a day on which nobody computed is not announced
		s.announceConcentration()
		s.log.add(&a)
	}
	days := today - s.cluster.Day.Number
	s.registry.turnDay(days)
	for i, p := range s.registry.projects.From(1) {
		if p.Until != 0 && p.Until <= s.cluster.Now {
			s.registry.classify(i, charter.Open, 0)
		}
	}
	before := uint64(0)
	if days == 1 {
		before = s.cluster.Day.total()
	}
	s.cluster.Day = Day{Number: today, Before: before}
	s.countUse()
	for i := range s.cluster.Waits {
		s.cluster.Waits[i].Fade(days)
	}
	for i := range s.cluster.Runs {
		s.cluster.Runs[i].Fade(days)
	}
	for _, n := range s.work.active {
		s.work.touch(n) // what its project used counts anew
	}
}

// addUse changes how much of the fleet a project has used today.
func (s *Registry) addUse(id task.ProjectID, credits int64) {
	s.projects.Edit(id).Today += uint64(credits)
}

// turnDay lets the projects' use fade by some days, and forgets which hosts were seen today.
func (s *Registry) turnDay(days uint32) {
	for i, p := range s.projects.From(1) {
		if p.Used+p.Today > 0 {
			p = s.projects.Edit(i)
			p.Used, p.Today = fade(p.Used+p.Today, days), 0
		}
	}
	s.holdings.newDay()
}

// fade is what is left of a use after some days: half of it after 7.
func fade(used uint64, days uint32) uint64 {
	const left = 9057 // of 10,000 after one: 2^(-1/7)
	for ; days > 0 && used > 0; days-- {
		used = used/10_000*left + used%10_000*left/10_000
	}
	return used
}

// countUse adds up what accounts used in the last days.
func (s *Shares) countUse() {
	used, users, all := make([]uint64, s.registry.accounts.Len()), uint64(0), uint64(0)
	for _, p := range s.registry.projects.From(1) {
		if p.Used > 0 && used[p.Owner] == 0 {
			users++
		}
		used[p.Owner] += p.Used
		all += p.Used
	}
	s.used, s.usual = used, all/max(1, users)
}

// Burden is what a project's use of the fleet counts for, in ‰: 1000 where its account used as much as others on
// average in the last days, down to 865 where it used less, and up to 1135 where it used more. So no account has more
// than two fifths while two others wait, whatever they used before: 1135 / (1135 + 2 × 865) is 0.396.
func (s *Shares) Burden(id task.ProjectID) uint64 {
	owner, usual := uint64(s.registry.projects.At(id).Owner), s.usual
	if usual == 0 {
		return 1000
	}
	used := uint64(0)
	if owner < uint64(len(s.used)) {
		used = min(s.used[owner], 2*usual)
	}
	return 865 + 135*used/usual
}

// Today is the account of the present day, so far.
func (s *Shares) Today() protocol.AnnouncedDay {
	d := &s.cluster.Day
	a := protocol.AnnouncedDay{Day: d.Number, Used: d.total(), Promises: s.Promises()}
	for c := range charter.Class(charter.Classes) {
		a.Classes = append(a.Classes, protocol.ClassShare{Class: c, Floor: s.cluster.Policy.Floors.Of(c), Used: d.Used[c], While: d.While[c], Got: d.Got[c]})
	}
	for i, p := range s.registry.projects.From(1) {
		a.Credit.Earned -= p.Spent
		a.Credit.Pending -= p.Pending
		if p.Today > 0 {
			a.Projects = append(a.Projects, protocol.ProjectShare{Project: p.Name, Class: s.ClassOf(i), Used: p.Today})
		}
	}
	slices.SortStableFunc(a.Projects, func(p, q protocol.ProjectShare) int { return cmp.Compare(q.Used, p.Used) })
	for _, p := range a.Projects[min(len(a.Projects), protocol.MaxShares):] {
		a.Others += p.Used
	}
	a.Projects = a.Projects[:min(len(a.Projects), protocol.MaxShares)]
	return a
}

// ClassWaits is how many jobs of each class have tasks that nobody computes yet.
func (s *Shares) ClassWaits() [charter.Classes]uint32 { return s.classWaits }

// jobChanged counts a job in its class while it has work waiting, and tracks when its slack ends. Work.touch calls it.
func (s *Shares) jobChanged(n task.JobNumber) {
	j := s.work.jobs.At(n)
	class := uint8(0) // that it waits in, counted from 1
	if j.State == JobRunning {
		if due := s.Due(n); due > s.cluster.Now && (s.slackEnds == 0 || due < s.slackEnds) {
			s.slackEnds = due
		}
		if s.waits(n) {
			class = 1 + uint8(s.ClassOf(j.Project))
		}
	}

	s.waitsIn = extendTo(s.waitsIn, n)
	if before := s.waitsIn[n]; before != class {
		s.waitsIn[n] = class
		if before != 0 {
			s.classWaits[before-1]--
			if s.classWaits[before-1] == 0 {
				s.cluster.Asking[before-1] = 0
			}
		}
		if class != 0 {
			s.classWaits[class-1]++
			if s.classWaits[class-1] == 1 {
				s.cluster.Asking[class-1] = max(1, s.cluster.Now)
			}
		}
	}
}

// shares: the day's account is that of its projects, and a class waits with its jobs.
func (c *checker) shares() {
	s := c.s
	used, projects := s.cluster.Day.total(), uint64(0)
	for class := range charter.Classes {
		d := &s.cluster.Day
		c.expect(d.Got[class] <= d.Used[class] && d.Got[class] <= d.While[class], "F1: inconsistent usage of class %v: received %d, used %d, available %d", charter.Class(class), d.Got[class], d.Used[class], d.While[class])
	}
	for _, p := range s.Registry.projects.From(1) {
		projects += p.Today
	}
	c.expect(used == projects, "today's usage adds up to %d by class, but to %d by project", used, projects)
	var waits [charter.Classes]uint32
	for _, n := range s.Work.active {
		if s.Shares.waits(n) {
			waits[s.Shares.ClassOf(s.Work.jobs.At(n).Project)]++
		}
	}
	kept, again := &s.Shares, Shares{cluster: &s.cluster, registry: &s.Registry}
	again.rebuild()
	c.expect(kept.usual == again.usual && slices.Equal(kept.used, again.used[:len(kept.used)]), "accounts used %v in recent days, but the counters say %v", again.used, kept.used)
	c.expect(slices.Equal(kept.classes, again.classes) && kept.classProjects == again.classProjects,
		"projects have classes %v, %v of each, but the counters say %v and %v", again.classes, again.classProjects, kept.classes, kept.classProjects)
	for class, n := range waits {
		c.expect((n > 0) == (s.cluster.Asking[class] != 0), "%d jobs of class %v are waiting, but the wait's start time is %d", n, charter.Class(class), s.cluster.Asking[class])
	}
	c.expect(waits == s.Shares.classWaits, "waiting jobs per class are %v, but the counters say %v", waits, s.Shares.classWaits)
}

// SetPolicy changes who gets how much, and the prices.
type SetPolicy struct {
	Request `msgpack:"q"`
	Policy  charter.Policy `msgpack:"p"`
}

// apply announces a policy. One with other prices holds only after the notice that the present one promises; what is
// asked for later takes the place of what was to come.
func (c *SetPolicy) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangePolicy); why != nil {
		return refusal(why)
	}
	if err := c.Policy.Check(); err != nil {
		return s.cluster.refuseInvalid(protocol.Refuse(protocol.CodeInvalid, "%v", err))
	}
	now, latest, p := &s.cluster.Policy, s.Shares.latestPolicy(), c.Policy
	p.Version = latest.Version
	switch {
	case p == latest:
		return Answer{Existed: true}
	case c.Policy.Version != latest.Version: // it would undo what somebody else has decided
		return refuse(policyOutdated, latest.Version, c.Policy.Version)
	}
	p.Version++
	s.cluster.Coming, s.cluster.From = p, s.cluster.Now+task.Millis(now.Days(&p))*charter.Day
	s.Log.add(&protocol.AnnouncedPolicy{From: s.cluster.From, Policy: p})
	s.Shares.turnDay()
	return Answer{}
}

// latestPolicy is the one that was announced last.
func (s *Shares) latestPolicy() charter.Policy {
	if s.cluster.From != 0 {
		return s.cluster.Coming
	}
	return s.cluster.Policy
}

// Admit puts a project into a class.
type Admit struct {
	Request `msgpack:"q"`
	Project string        `msgpack:"p"`
	Class   charter.Class `msgpack:"c"`
}

// apply puts a project into a class. A newcomer's is one for some time.
func (c *Admit) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toAdmit); why != nil {
		return refusal(why)
	}
	id, ok := s.Registry.projectOf[c.Project]
	if !ok {
		return refuse(noProjectToAdmit, c.Project)
	}
	if c.Class >= charter.Guest {
		return refuse(guestClassAutomatic)
	}
	if p := s.Project(id); p.Class == c.Class && p.Until == 0 {
		return Answer{Existed: true}
	}
	until := task.Millis(0)
	if c.Class == charter.Newcomer {
		until = s.cluster.Now + task.Millis(s.cluster.Policy.Newcomers)*charter.Day
	}
	s.Registry.classify(id, c.Class, until)
	return Answer{}
}

func (s *Registry) classify(id task.ProjectID, class charter.Class, until task.Millis) {
	p := s.projects.Edit(id)
	p.Class, p.Until = class, until
	s.log.add(&protocol.AnnouncedClass{Project: p.Name, Class: class, Until: until})
	s.shares.reclassify()
}

// reclassify recomputes the projects' classes, and moves running jobs to their new class.
func (s *Shares) reclassify() {
	before := s.classes
	s.countClasses()
	for _, n := range s.work.active {
		if id := s.work.jobs.At(n).Project; s.classes[id] != before[id] {
			s.work.touch(n)
		}
	}
}

// ClassOf is the class for which a project counts.
func (s *Shares) ClassOf(id task.ProjectID) charter.Class { return s.classes[id] }

// Floors are the parts of the fleet, in ‰, that classes get whenever they have work. For a class to which no project
// belongs nothing is kept.
func (s *Shares) Floors() (floors [charter.Classes]uint16) {
	for c := range floors {
		if s.classProjects[c] > 0 {
			floors[c] = s.cluster.Policy.Floors.Of(charter.Class(c))
		}
	}
	return floors
}

// countClasses finds the class of each project anew, after somebody was vouched for or a project admitted.
func (s *Shares) countClasses() {
	s.classes, s.classProjects = []charter.Class{0}, [charter.Classes]uint32{}
	for i := range s.registry.projects.From(1) {
		s.countClass(i)
	}
}

// countClass adds a project that comes behind all others.
func (s *Shares) countClass(id task.ProjectID) {
	p := s.registry.projects.At(id)
	class := p.Class
	if class == charter.Open && !s.registry.vouchedFor(p.Owner) {
		class = charter.Guest
	}
	s.classes = append(s.classes, class)
	s.classProjects[class]++
}
