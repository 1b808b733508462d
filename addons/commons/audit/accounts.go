package audit

import (
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// The faults of agreements and bills.
const (
	FaultAgreement = "impossible agreement"
	FaultBill      = "bill does not add up"
	FaultBroken    = "broken agreement hidden"
)

// jobs are what was agreed on, and what came of it.
type jobs struct {
	agreed map[task.JobID]agreement // of jobs that have not ended
	billed map[task.JobID]uint64    // the entry of the bill
	kept   protocol.Promises        // counted from the bills
}

type agreement struct {
	*protocol.AnnouncedAgreement
	at    task.Millis
	entry uint64
}

func newJobs() jobs {
	return jobs{agreed: map[task.JobID]agreement{}, billed: map[task.JobID]uint64{}}
}

// agreement: it has the prices that hold, and the class that its project has.
func (a *Audit) agreement(g *protocol.AnnouncedAgreement) {
	x := &a.jobs
	if _, ended := x.billed[g.Job]; ended || x.agreed[g.Job].AnnouncedAgreement != nil {
		a.report(FaultAgreement, "job %s already had an agreement", g.Job)
	}
	x.agreed[g.Job] = agreement{g, a.now, a.entry}
	if p := a.rules.now(); p != nil && (p.Version != g.Policy || p.Prices != g.Prices) {
		a.report(FaultAgreement, "job %s quotes policy version %d with prices %+v, but version %d is in effect, with prices %+v", g.Job, g.Policy, g.Prices, p.Version, p.Prices)
	}
	if g.Due != 0 && g.Due <= a.now {
		a.report(FaultAgreement, "job %s was already due when it was submitted", g.Job)
	}
	if g.TrustedSites && (g.Bound != 0 || g.Replicate < 2) {
		a.report(FaultAgreement, "job %s asks for trusted sites, but is not checked by replication", g.Job)
	}
	a.admitted(g.Project, g.Class)
	a.announced(g)
}

// agreedOn: each job that computes was announced first, or is one of the cluster's own, that checks results of such a
// job.
func (a *Audit) agreedOn(job, of task.JobID) {
	x := &a.jobs
	if !of.IsZero() {
		job = of
	}
	if _, ended := x.billed[job]; !ended && x.agreed[job].AnnouncedAgreement == nil && a.rules.first {
		a.report(FaultAgreement, "job %s has results but no agreement", job)
	}
}

// bill: it follows from the agreement and from what was counted, and says if the agreement was broken.
func (a *Audit) bill(b *protocol.AnnouncedBill) {
	x := &a.jobs
	if entry, twice := x.billed[b.Job]; twice {
		a.report(FaultBill, "job %s was already billed in entry %d", b.Job, entry)
	}
	x.billed[b.Job] = a.entry
	g := x.agreed[b.Job]
	delete(x.agreed, b.Job)
	x.kept.Ended++
	if b.Late {
		x.kept.Late++
	}
	if b.Checks > b.Counted.Credit {
		a.report(FaultBill, "the total is %d credits for job %s, but its checks alone account for %d credits", b.Counted.Credit, b.Job, b.Checks)
	}
	if g.AnnouncedAgreement == nil {
		if a.rules.first {
			a.report(FaultBill, "job %s has no agreement", b.Job)
		}
		a.right(&a.tally.Unsure)
		return
	}
	if want := g.Prices.Bill(b.Counted); b.Bill != want {
		a.report(FaultBill, "job %s is charged %+v, but the agreed prices give %+v", b.Job, b.Bill, want)
	}
	if c := &b.Counted; c.Memory != g.Memory || c.Inputs != g.Inputs || c.Reads != g.Reads || c.Millis != uint64(a.now-g.at) {
		a.report(FaultBill, "the bill for job %s differs from the agreed memory or inputs, or from its run time of %d ms", b.Job, a.now-g.at)
	}
	if g.Due != 0 {
		x.kept.Due++
	}
	if late := g.Due != 0 && a.now > g.Due; late != b.Late {
		a.report(FaultBroken, "job %s (due: %s) ended on %s, but its bill says late: %v", b.Job, whenOr(g.Due, "no due date"), when(a.now), b.Late)
	}
	a.tally.promised(g.Due, a.now, b)
	a.right(&a.tally.Bills)
}

// promises: a day's account counts the agreements that were broken as the bills do.
func (a *Audit) promises(p, before *protocol.Promises) {
	if k := &a.jobs.kept; a.rules.first && (p.Ended != k.Ended || p.Due != k.Due || p.Late != k.Late) {
		a.report(FaultBroken, "%d jobs have ended, of which %d had a due date and %d were late; the daily report says %d ended, %d had a due date and %d were late", k.Ended, k.Due, k.Late, p.Ended, p.Due, p.Late)
	}
	if p.Held > p.Forecasts || p.Late > p.Due || p.Due > p.Ended || p.Late < before.Late || p.Forecasts-p.Held < before.Forecasts-before.Held {
		a.report(FaultBroken, "the totals were %+v, and are now %+v", *before, *p)
	}
}

// The faults of the daily accounts.
const (
	FaultFloor    = "floor not delivered"
	FaultSum      = "shares do not add up"
	FaultDayOrder = "days out of order"
	FaultCredit   = "credit was taken back"
	FaultNoWork   = "credit without work"
)

// days is what the last daily account said.
type days struct {
	entry  uint64 // 0: there was none
	day    uint32
	credit protocol.AnnouncedCredits
	used   sum // on all days

	promises protocol.Promises
}

// day: the parts come to the whole, floors are those of the policy, and were kept.
func (a *Audit) day(d *protocol.AnnouncedDay) {
	last := a.days
	a.days = days{a.entry, d.Day, d.Credit, last.used, d.Promises}
	a.days.used.add(d.Used)
	if last.entry != 0 && d.Day <= last.day || task.Millis(d.Day)+1 > a.now/charter.Day {
		a.report(FaultDayOrder, "the report for day %d was closed on day %d, after the report for day %d", d.Day, a.now/charter.Day, last.day)
	}
	if last.entry != 0 && d.Credit.Earned < last.credit.Earned || d.Credit.Earned < 0 {
		a.report(FaultCredit, "the total credit earned by volunteers was %d, and is now %d", last.credit.Earned, d.Credit.Earned)
	}
	a.earnedSince(a.lending.earned, uint64(max(0, d.Credit.Earned)))
	// A result takes at least as much of the fleet as it earns. Clusters older than such accounts have credit from
	// before.
	if all := a.days.used; a.rules.first && all.high == 0 && (d.Credit.Pending < 0 || uint64(max(0, d.Credit.Earned)) > all.low || uint64(d.Credit.Pending) > all.low-uint64(max(0, d.Credit.Earned))) {
		a.report(FaultNoWork, "volunteers have a total of %d credits, plus %d pending, but the fleet has computed %d credits since the cluster was created", d.Credit.Earned, d.Credit.Pending, all.low)
	}
	a.sums(d)
	for _, c := range d.Classes {
		a.floor(d, &c)
	}
	if a.rules.now() == nil {
		a.right(&a.tally.Unsure)
	} else {
		a.tally.Days++
		a.right(&a.tally.Floors)
	}
	for _, p := range d.Projects {
		a.admitted(p.Project, p.Class)
	}
	a.promises(&d.Promises, &last.promises)
}

// sums: what classes used is what projects used, and each class is there once.
func (a *Audit) sums(d *protocol.AnnouncedDay) {
	var classes, projects sum
	for i, c := range d.Classes {
		classes.add(c.Used)
		if int(c.Class) != i {
			a.report(FaultSum, "class %v is duplicated or missing", charter.Class(i))
		}
		if c.Got > c.Used || c.Got > c.While || c.While > d.Used {
			a.report(FaultSum, "class %v used %d credits in total, and %d of the %d used while it had work waiting; the whole fleet computed %d", c.Class, c.Used, c.Got, c.While, d.Used)
		}
	}
	names := map[string]bool{}
	for i, p := range d.Projects {
		projects.add(p.Used)
		if names[p.Project] || i > 0 && p.Used > d.Projects[i-1].Used {
			a.report(FaultSum, "project %q is duplicated or out of order", p.Project)
		}
		names[p.Project] = true
	}
	projects.add(d.Others)
	if len(d.Classes) != charter.Classes || !classes.is(d.Used) || !projects.is(d.Used) {
		a.report(FaultSum, "on day %d the fleet computed %d credits, but its %d classes used %d and its projects used %d", d.Day, d.Used, len(d.Classes), classes.low, projects.low)
	}
}

// longTask is what a core does in an hour, in credits, and more: where a class has one task, it has it or not.
const longTask = 10_000_000

// floor: while a class had work waiting it got its floor. One percent less is no matter, nor is what was lent to others
// when the class had none: they may keep it for some time.
func (a *Audit) floor(d *protocol.AnnouncedDay, c *protocol.ClassShare) {
	p := a.rules.now()
	if p == nil { // the audit began later: it takes the entry at its word
		p = &charter.Policy{Lent: charter.Default().Lent}
	} else if floor := p.Floors.Of(c.Class); floor != c.Floor {
		a.report(FaultFloor, "the floor of class %v is %s of the fleet, but the daily report says %s", c.Class, permille(floor), permille(c.Floor))
	}
	floor := min(c.Floor, a.rules.lowest(c.Class, task.Millis(d.Day)*charter.Day))
	due := share(c.While, uint64(floor), 1000)
	reclaim := share(share(d.Used, uint64(floor), 1000), uint64(p.Lent), 24*60)
	missing := due - min(due, c.Got)
	for _, allowed := range []uint64{due / 100, reclaim, longTask} {
		missing -= min(missing, allowed)
	}
	if missing > 0 {
		a.report(FaultFloor, "on day %d class %v got %d of the %d credits that the fleet computed while the class had work waiting; the class's floor of %s guarantees %d credits", d.Day, c.Class, c.Got, c.While, permille(floor), due)
	}
}

// lowest is the lowest floor that a class had from some time on, as far as it is known.
func (r *rules) lowest(c charter.Class, since task.Millis) uint16 {
	floor := uint16(1000)
	for _, p := range slices.Backward(r.held) {
		floor = min(floor, p.policy.Floors.Of(c))
		if p.from <= since {
			break
		}
	}
	return floor
}

// share is a·b/c, where b is not above c.
func share(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, min(b, c))
	q, _ := bits.Div64(high, low, c)
	return q
}

// sum adds what somebody else has written, which may not fit.
type sum struct{ high, low uint64 }

func (s *sum) add(n uint64) {
	var carry uint64
	s.low, carry = bits.Add64(s.low, n, 0)
	s.high += carry
}

func (s *sum) is(n uint64) bool { return s.high == 0 && s.low == n }
