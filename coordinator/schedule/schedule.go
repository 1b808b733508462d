// Package schedule decides which tasks a host gets.
//
// It is pure: a pick is a function of the view, the overlay, the host and a random number. It changes nothing; a pick
// is proposed to the log, where Apply checks that it still holds. So what is chosen here can change from one version to
// the next without any change of what the log means.
//
// One goroutine picks (dispatch). It sees the state of the last applied entry plus, in the Overlay, what it has picked
// since and not yet seen applied, so that two exchanges never get the same place at a task.
//
// A pick takes a time that grows with the logarithm of the running jobs and projects, and an exchange looks beside that
// at the jobs that changed since the one before. What a host cannot compute is not gone over: jobs lie in the order of
// the memory that they need, projects that a host does not allow are not looked at, and jobs that have nothing to give
// stand in no queue.
package schedule

import (
	"cmp"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Pick is one task for the host.
type Pick struct {
	Stage task.StageID
	Index uint64
}

// maxScan bounds how many waiting tasks are looked at for one pick. A host that meets only tasks its account already
// has gets an untouched one.
const maxScan = 256

// maxAhead bounds how far untouched tasks are handed out beyond those that were applied, as Apply does.
const maxAhead = 65_536

// runs is into how many parts a host's tasks are divided among jobs. One that asks for many gets several of a job in a
// row: what they have in common is looked up, sent and judged once.
const runs = 4

// maxWasted bounds what one contact may look at in vain, in tasks: in jobs of which all were begun, and whose waiting
// tasks this account has computed already. A job counts as wastedJob tasks at least. The first half goes to the jobs
// whose turn it is, the other to any, drawn by chance: else a job that this account could help might stand behind those
// for ever. Jobs with untouched tasks do not wait for that: one always has something to give.
const (
	maxWasted = 1024
	wastedJob = 16
)

// For chooses up to want tasks for a host, and says why when there are fewer. Tasks that wait for a further attempt
// come before untouched ones, so that what was begun is finished. Whose project comes first is said in shares.go;
// within a project it is the job with the fewest attempts out, so that a large job does not shut out a small one; then
// the older one. Projects that the host prefers go before others.
func For(v View, o *Overlay, h Host, want int, rnd func(n uint64) uint64) ([]Pick, task.Reason) {
	room := h.MayHold - h.Open - o.hosts[h.ID]
	if room <= 0 && want > 0 {
		return nil, task.ReasonHostFull
	}
	c := begin(v, o, h, rnd)
	var picks []Pick
	if h.Referee != 0 {
		picks = c.disputed(min(want, room))
	} else {
		picks = c.picks(min(want, room))
	}
	got := c.count(picks)
	if got < min(want, room) {
		c.idles()
	} else if o.fastestIdle.host == h.ID {
		o.fastestIdle = fastest{}
	}
	return picks, c.why(got, want, room)
}

// count returns how much of a host's request some picks fill. A task counts once for each of its cores.
func (c *contact) count(picks []Pick) int { return len(picks) + c.moreCores }

// why says why a host got fewer tasks than it wanted.
func (c *contact) why(got, want, room int) task.Reason {
	switch {
	case got >= want:
		return task.ReasonNone
	case got >= room:
		return task.ReasonHostFull
	}
	return c.reason
}

// begin brings the overlay to what the view shows, and finds what the host may compute.
func begin(v View, o *Overlay, h Host, rnd func(n uint64) uint64) *contact {
	o.catchUp(v)
	o.contacts++
	c := &contact{view: v, overlay: o, host: h, memory: cmp.Or(h.Memory, math.MaxUint64), rnd: rnd, reason: task.ReasonNoJobs}
	c.memory = max(c.memory, h.Memory+2*h.CardMemory) // see protocol.Model.Card
	if h.Referee == 0 {
		c.abroad = o.latest.meet(h.Region.Country(), h.Now)
		c.keptFree = h.AllowAll && o.shares.keeps(h.ID)
		c.findAreas()
		c.findAllowed()
		c.noteBusy()
		c.findNative()
	}
	return c
}

// contact is one host asking.
type contact struct {
	view      View
	overlay   *Overlay
	host      Host
	memory    uint64   // bytes that a task may need
	areas     []*area  // of jobs that may run where it is
	allowed   []*group // by name, with running jobs; of WebAssembly none where all is allowed
	rnd       func(n uint64) uint64
	moreCores int    // that the picked tasks use beyond one each
	forCard   uint16 // picks that count against Host.CardWant
	wasted    int    // tasks looked at in vain
	abroad    bool   // hosts of other countries are there, too
	passed    int    // jobs that were left for cleaner power
	keptFree  bool   // the host is kept for a class without work, and takes nothing long
	freesCore bool   // a task of unknown length waits for one of the host's cores (pickInTime)
	// What it left to others is there for it again (helpers.go).
	returned bool
	suits    func(*job) bool // see only
	reason   task.Reason
}

// findAllowed finds the projects whose WebAssembly the host allows by name.
func (c *contact) findAllowed() {
	o := c.overlay
	running := 0
	for _, name := range c.host.Allow {
		if c.host.AllowAll {
			break
		}
		id, _ := c.view.ProjectByName(name)
		if p := o.projects[id]; p != nil && p.jobs > 0 && p.named != o.contacts {
			p.named = o.contacts // it may be named twice
			running += p.jobs
			for _, g := range p.groups {
				switch {
				case g.kind.native():
				case c.mayEnter(g.kind.area):
					c.allowed = append(c.allowed, g)
				default:
					c.because(c.closed(g.kind.area))
				}
			}
		}
	}
	if c.host.AllowAll {
		running = o.running
	}
	if running < o.running {
		c.because(task.ReasonNotAllowed)
	}
	if running > 0 {
		c.because(task.ReasonInFlight)
	}
}

// picks chooses up to n tasks.
func (c *contact) picks(n int) []Pick {
	o := c.overlay
	picks, n := c.forGPUs(n)
	picks = c.models(c.preferred(picks, n), n)
	picks = c.take(c.short(picks, n), n)
	if len(o.yielded) > 0 {
		c.takeBack()
		c.wasted = min(c.wasted, maxWasted/2)
		picks = c.take(picks, n)
	}
	if c.count(picks) < n && c.wasted < maxWasted/2 && (c.waits(untouched) || c.waits(waiting)) {
		c.because(task.ReasonMemory) // what the host could have computed is given
	}
	o.endAside()
	if c.count(picks) < n {
		c.greener()
	}
	return picks
}

// endAside puts the jobs back into their queues that a contact has put aside.
func (o *Overlay) endAside() {
	for _, j := range o.aside {
		j.aside = false
		o.file(j)
	}
	clear(o.aside)
	o.aside = o.aside[:0]
}

// short adds tasks that lie within the host's reach. That grows with each one, so long ones get their turn (F1).
func (c *contact) short(picks []Pick, n int) []Pick {
	if c.host.Reach == 0 {
		return picks
	}
	return c.only(picks, n, func(j *job) bool { return j.within(c.host.Reach) })
}

// only is take for the jobs that suit the host, among a limited number.
func (c *contact) only(picks []Pick, n int, suits func(*job) bool) []Pick {
	c.suits = suits
	picks = c.take(picks, n)
	c.overlay.endAside()
	c.suits, c.wasted = nil, 0
	return picks
}

// within reports whether a job's tasks take no more than so many credits. Until one has ended, its limit on time tells.
func (j *job) within(reach uint64) bool {
	if j.Results == 0 {
		return !j.Long || reach >= longReach
	}
	return j.Used/j.Results <= reach
}

const longReach = 2_000_000 // credits: about ten minutes

// take adds to picks until there are n, or nothing is left for the host.
func (c *contact) take(picks []Pick, n int) []Pick {
	o := c.overlay
	var j *job
	run := 0 // further tasks that it may give in a row
	for c.count(picks) < n && (c.suits == nil || c.wasted < maxWasted) {
		if run == 0 || j.gives() == nowhere {
			j = c.next()
			if j == nil {
				break
			}
			run = max(1, n/runs)
		}
		if j.visit.contact != o.contacts {
			j.picked.close()
			j.visit = visit{contact: o.contacts, look: c.rnd(max(j.Cursor, 1))}
			j.visit.room, j.visit.standing = c.view.HostAt(j.Stage, c.host.ID)
		}
		if c.yields(j) {
			o.yield(j.project)
			run = 0
			continue
		}
		pick, why := Pick{}, task.ReasonLent
		switch {
		case !j.Regions.Admit(c.host.Region):
			why = task.ReasonRegion // it stands among those for all, as its project has too many kinds
		case c.unable(j) != task.ReasonNone:
			why = c.unable(j) // likewise
		case j.Model.OnCard(c.host.Hardware) && c.host.CardWant != nil && c.forCard >= *c.host.CardWant:
			why = task.ReasonHostFull
		case slices.Contains(c.host.Unfit, j.Stage):
			why = task.ReasonBrowser
		case len(c.host.Unreadable) > 0 && c.host.Now < c.host.Unreadable[j.Stage]:
			why = task.ReasonOverloaded
		case c.suits != nil && !c.suits(j):
			why = task.ReasonInFlight
		case j.Model.TooSlow(c.host.Hardware):
			why = task.ReasonTime
		case j.Model.Tensors > 0 && c.standsBack(j):
			why = task.ReasonFaster
		case c.passes(j):
			why = task.ReasonPower
		case !c.keptFree || !j.Long:
			pick, why = c.pickInTime(j, len(picks))
		}
		if why != task.ReasonNone {
			c.because(why)
			if why != task.ReasonPower {
				c.wasted += max(wastedJob, j.visit.looked)
			}
			j.aside = true
			o.file(j)
			o.aside = append(o.aside, j)
			run = 0
			continue
		}
		run--
		o.shares.turnOf(j.project)
		o.add(pick, j, &c.host)
		if j.project.helpers == nil {
			j.project.helpers = &helpers{}
		}
		j.project.helpers.add(c.host.Account)
		j.fastest.meet(&c.host, j.Model.Speed(c.host.Hardware), stillHelps)
		j.visit.room--
		if j.Model.OnCard(c.host.Hardware) {
			c.forCard++
		}
		if !c.host.RunsApps() {
			c.moreCores += max(j.Cores-1, 0)
		}
		if c.host.Rank == Untried {
			c.host.Rank = Second
		}
		if picks == nil {
			picks = make([]Pick, 0, n)
		}
		picks = append(picks, pick)
	}
	return picks
}

// unable says why the host's client, its owner or its size rules out a job's tasks, if they do.
func (c *contact) unable(j *job) task.Reason {
	switch {
	case j.Private != nil && (!c.host.Private || !j.Private.Admits(c.host.Key, c.host.Site)):
		return task.ReasonNoJobs // none that it could be told about
	case j.App != "" && c.host.RunsApps():
		if j.Scratch+j.Disk > c.host.ImageRoom {
			return task.ReasonImage
		}
	case c.host.Memory > 0 && j.Model.Beside(c.host.Hardware, j.Memory+j.Scratch) > c.host.Memory:
		return task.ReasonMemory
	case j.clientNeeded() > c.host.Meter, j.Cores > 0 && c.host.Widest == 0, j.Strict && !c.host.Strict:
		return task.ReasonOutdated
	case task.UsesTensors(j.Meter) && c.host.TensorRoom == 0:
		return task.ReasonOutdated
	case task.UsesTensors(j.Meter) && j.Disk > c.host.TensorRoom:
		return task.ReasonImage
	case j.Cores > c.host.Widest:
		return task.ReasonCores
	}
	return task.ReasonNone
}

// next is the job whose turn it is.
func (c *contact) next() *job {
	j := c.first(untouched)
	var w *job
	switch {
	case c.wasted < maxWasted/2:
		w = c.first(waiting)
	case c.wasted < maxWasted:
		w = c.any(waiting)
		if w != nil {
			return w
		}
	}
	if w == nil || j != nil && c.overlay.before(j, w) {
		return j
	}
	return w
}

// first is the job of a queue whose turn it is.
func (c *contact) first(q int) *job {
	var g *group
	if c.host.AllowAll {
		for _, h := range c.areas {
			for class := range h.queues {
				if at := h.queues[class][q].next(c.memory); at != nil && (g == nil || c.before(at.of, g, q)) {
					g = at.of
				}
			}
		}
	}
	for _, k := range c.allowed {
		if c.has(k, q) && (g == nil || c.before(k, g, q)) {
			g = k
		}
	}
	if g == nil {
		return nil
	}
	return c.firstOf(g, q)
}

// has reports whether a group that the host allows by name has a job for it.
func (c *contact) has(g *group, q int) bool {
	at := &g.queues[q].place
	return at.in && at.need <= c.memory && (q != untouched || g.alone != c.overlay.contacts)
}

func (c *contact) firstOf(g *group, q int) *job { return g.queues[q].jobs.next(c.memory).of }

// before reports whether it is the turn of group g before that of k. Among those of one project it is that of their
// jobs, those first that prefer the host's region.
func (c *contact) before(g, k *group, q int) bool {
	if g.project == k.project {
		return c.overlay.before(c.firstOf(g, q), c.firstOf(k, q))
	}
	return c.overlay.shares.before(g.project, k.project)
}

// any is a job of a queue, drawn by chance. Each has one.
func (c *contact) any(q int) *job {
	n := 0
	if c.host.AllowAll {
		n = c.fitting(q)
	}
	for ; c.wasted < maxWasted && n+len(c.allowed) > 0; c.wasted++ {
		var g *group
		if k := int(c.rnd(uint64(n + len(c.allowed)))); k < n {
			g = c.group(q, k)
		} else if g = c.allowed[k-n]; !c.has(g, q) {
			continue
		}
		jobs := &g.queues[q].jobs
		return jobs.at(int(c.rnd(uint64(jobs.fitting(c.memory))))).of
	}
	return nil
}

// waits reports whether a job of a queue has something to give to somebody.
func (c *contact) waits(q int) bool {
	if c.host.AllowAll && slices.ContainsFunc(c.areas, func(h *area) bool { return h.has(q) }) {
		return true
	}
	for _, g := range c.allowed {
		if g.queues[q].place.in && (q != untouched || g.alone != c.overlay.contacts) {
			return true
		}
	}
	return false
}

// reasonRanks lists the reasons, from the least informative to the most.
var reasonRanks = []task.Reason{
	task.ReasonNone, task.ReasonNoJobs, task.ReasonInFlight, task.ReasonHostFull, task.ReasonOverloaded, task.ReasonFaster, task.ReasonPower,
	task.ReasonLent, task.ReasonGaveBack, task.ReasonFailing, task.ReasonEngine, task.ReasonBrowser, task.ReasonRegion, task.ReasonPlatform, task.ReasonClass,
	task.ReasonNative, task.ReasonImage, task.ReasonOutdated, task.ReasonTime, task.ReasonCores, task.ReasonMemory, task.ReasonNotAllowed, task.ReasonAllGiven, task.ReasonBarred,
}

// because notes a reason, unless a known one says more: what a person could change outranks what only waiting can.
func (c *contact) because(why task.Reason) {
	if slices.Index(reasonRanks, why) > slices.Index(reasonRanks, c.reason) {
		c.reason = why
	}
}
