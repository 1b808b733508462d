package state

import (
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// index: what is derived from the tables is what deriving it again gives.
func (c *checker) index() {
	s, again := c.s, connected()
	again.shareTables(s)
	again.Work.tasks = s.Work.tasks
	if err := again.rebuild(); err != nil {
		c.expect(false, "index: %v", err)
		return
	}
	c.expect(maps.Equal(s.Members.byNode, again.Members.byNode) && maps.Equal(s.Sessions.places, again.Sessions.places) && s.Sessions.free.Equal(&again.Sessions.free),
		"index: mismatch in members or sessions")
	r, q := &s.Registry, &again.Registry
	c.expect(maps.Equal(r.accountOf, q.accountOf) && maps.Equal(r.hostOf, q.hostOf) && maps.Equal(r.projectOf, q.projectOf) && maps.Equal(r.appOf, q.appOf) && maps.Equal(r.versionOf, q.versionOf),
		"index: mismatch in accounts, hosts, projects or programs")
	c.expect(r.roster.equal(&q.roster), "index: mismatch in the host roster: got %+v, expected %+v", r.roster.counts, q.roster.counts)
	c.expect(maps.Equal(r.foldedInto, q.foldedInto) && maps.Equal(r.folds, q.folds), "index: mismatch in folded hosts")
	a, b := &s.Archive, &again.Archive
	c.expect(slices.EqualFunc(a.jobs.sorted[:], b.jobs.sorted[:], slices.Equal) && slices.EqualFunc(a.chains.sorted[:], b.chains.sorted[:], slices.Equal) &&
		maps.EqualFunc(a.sequels, b.sequels, slices.Equal) && maps.Equal(a.listed, b.listed) && maps.Equal(a.usageAt, b.usageAt), "index: mismatch in the archive")
	x, y := &s.Chains, &again.Chains
	c.expect(maps.EqualFunc(x.readers, y.readers, slices.Equal) && maps.EqualFunc(x.alike, y.alike, slices.Equal) && maps.EqualFunc(x.uses, y.uses, slices.Equal), "index: mismatch in rounds")
	got, want := &r.holdings, &q.holdings
	c.expect(got.countries == want.countries && slices.Equal(got.accounts, want.accounts), "index: mismatch in the fleet shares of accounts: got %v, expected %v", got.accounts, want.accounts)
	c.expect(s.Boinc.sameIndex(&again.Boinc), "index: mismatch in BOINC accounts or their hosts")
	c.expect(s.Giving.sameIndex(&again.Giving), "index: mismatch in lenders")
	t, u := &s.Trust, &again.Trust
	c.expect(maps.Equal(t.present, u.present) && t.examined.Equal(&u.examined), "index: jobs %v are being examined, but the index has %v", slices.Collect(u.examined.From(0)), slices.Collect(t.examined.From(0)))
	c.expect(maps.Equal(t.caseAt, u.caseAt) && maps.EqualFunc(t.errataOf, u.errataOf, slices.Equal), "index: mismatch in cases or corrections")
	c.expect(maps.Equal(t.latest, u.latest) && maps.Equal(t.byJob, u.byJob), "index: mismatch in convictions")
	c.workIndex(&s.Work, &again.Work)
	stages := func(with string, found, derived *pages.Set[task.StageID]) {
		c.expect(found.Equal(derived), "index: mismatch in the set of stages with %s", with)
	}
	stages("tasks to be judged", &s.Work.ripe, &again.Work.ripe)
	stages("chunks to be released", &s.Work.ready, &again.Work.ready)
	stages("chunks to be sealed", &s.Work.sealable, &again.Work.sealable)
	stages("a level above to be opened", &s.Work.last, &again.Work.last)
	stages("earlier results to be searched", &s.Work.searching, &again.Work.searching)
	stages("tasks for a referee", &s.Work.disputed, &again.Work.disputed)
	stages("results to be reviewed", &t.unrevised, &u.unrevised)
}

// workIndex: jobs, tasks and attempts are found where they are looked for.
func (c *checker) workIndex(w, again *Work) {
	c.expect(maps.Equal(w.numbers, again.numbers) && slices.Equal(w.active, again.active), "index: jobs %v are running, but the index has %v", again.active, w.active)
	c.expect(maps.EqualFunc(w.children, again.children, slices.Equal), "index: mismatch in sweeps or examinations")
	c.expect(w.attempts.free.Equal(&again.attempts.free), "index: mismatch in free attempt slots")
	sameClaims := func(a, b *claimed) bool { return a.results == b.results && a.credit == b.credit }
	c.expect(maps.EqualFunc(w.hostClaims, again.hostClaims, sameClaims), "index: the hosts' claims differ from their results")
	c.expect(maps.EqualFunc(w.accountClaims, again.accountClaims, sameClaims), "index: the accounts' claims differ from their results")
	for i := range task.HostID(len(again.held)) {
		c.expect(slices.Equal(w.heldBy(i), again.heldBy(i)), "index: host %d holds attempts %v, but the index has %v", i, again.held[i], w.held[i])
	}
	h := &w.deadlines
	c.expect(len(h.order) == len(again.deadlines.order), "index: %d stages have deadlines, but the index has %d", len(again.deadlines.order), len(h.order))
	for _, d := range again.deadlines.order {
		k := int(h.place[d.stage])
		c.expect(k > 0 && h.order[k-1].stage == d.stage && h.order[k-1].soonest <= d.soonest && !h.Less(k-1, (k-2)/2), "index: the deadline of stage %d is misplaced in the heap", d.stage)
	}
	for id := range w.stages.From(1) {
		x, y := w.index[id], again.index[id]
		c.expect(x.wanting == y.wanting && x.disputes == y.disputes && x.open == y.open && x.early == y.early && x.earlySealed == y.earlySealed,
			"index: stage %d has %d tasks waiting, %d disputed, %d attempts out, %d tasks released early and %d sealed; the index has %d, %d, %d, %d and %d",
			id, y.wanting, y.disputes, y.open, y.early, y.earlySealed, x.wanting, x.disputes, x.open, x.early, x.earlySealed)
		c.expect(x.ready.Equal(&y.ready) && x.lagging.Equal(&y.lagging) && x.sealable.Equal(&y.sealable), "index: mismatch in the chunks of stage %d that can be released or sealed", id)
		c.expect(x.waiting.Equal(&y.waiting) && x.fresh.Equal(&y.fresh) && x.disputed.Equal(&y.disputed) && x.ripe.Equal(&y.ripe), "index: mismatch in the chunks of stage %d with pending work", id)
		for n := range w.tasks[id].chunks.Len() {
			a, b := x.at(n), y.at(n)
			c.expect((a == nil) == (b == nil), "index: chunk %d of stage %d must be indexed if and only if it is unsealed", n, id)
			if a == nil || b == nil {
				continue
			}
			c.expect(a.attempts == b.attempts && a.soonest <= b.soonest, "index: attempts in chunk %d of stage %d expire before its next check", n, id)
			c.expect(a.waiting.Equal(&b.waiting) && a.fresh.Equal(&b.fresh) && a.disputed.Equal(&b.disputed) && a.ripe.Equal(&b.ripe), "index: mismatch in the tasks of chunk %d of stage %d", n, id)
		}
	}
}
