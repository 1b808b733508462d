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
		"index: members or sessions are not found")
	r, q := &s.Registry, &again.Registry
	c.expect(maps.Equal(r.accountOf, q.accountOf) && maps.Equal(r.hostOf, q.hostOf) && maps.Equal(r.projectOf, q.projectOf) && maps.Equal(r.appOf, q.appOf) && maps.Equal(r.versionOf, q.versionOf),
		"index: accounts, hosts, projects or programs are not found")
	c.expect(r.roster.equal(&q.roster), "index: the roster has %+v, the hosts give %+v, or they differ in their members", r.roster.counts, q.roster.counts)
	got, want := &r.holdings, &q.holdings
	c.expect(got.countries == want.countries && slices.Equal(got.accounts, want.accounts), "accounts have %v of the fleet, their hosts give %v", got.accounts, want.accounts)
	c.expect(s.Boinc.sameIndex(&again.Boinc), "index: BOINC accounts or their hosts are not found")
	t, u := &s.Trust, &again.Trust
	c.expect(maps.Equal(t.present, u.present) && t.examined.Equal(&u.examined), "index: jobs %v are being examined, the index has %v", slices.Collect(u.examined.From(0)), slices.Collect(t.examined.From(0)))
	c.expect(maps.Equal(t.caseAt, u.caseAt) && maps.EqualFunc(t.errataOf, u.errataOf, slices.Equal), "index: cases or corrections are not found")
	c.workIndex(&s.Work, &again.Work)
	stages := func(with string, found, derived *pages.Set[task.StageID]) {
		c.expect(found.Equal(derived), "index: stages with %s are not found, or others are", with)
	}
	stages("tasks to be judged", &s.Work.ripe, &again.Work.ripe)
	stages("chunks to be released", &s.Work.ready, &again.Work.ready)
	stages("chunks to be sealed", &s.Work.sealable, &again.Work.sealable)
	stages("a level above to be opened", &s.Work.last, &again.Work.last)
	stages("earlier results to be searched", &s.Work.searching, &again.Work.searching)
	stages("tasks for a referee", &s.Work.disputed, &again.Work.disputed)
	stages("results to be looked through", &t.unrevised, &u.unrevised)
	stages("lots to be drawn again", &t.redraw, &u.redraw)
}

// workIndex: jobs, tasks and attempts are found where they are looked for.
func (c *checker) workIndex(w, again *Work) {
	c.expect(maps.Equal(w.numbers, again.numbers) && slices.Equal(w.active, again.active), "index: jobs %v run, the index has %v", again.active, w.active)
	c.expect(w.attempts.free.Equal(&again.attempts.free), "index: taken slots are free, or free ones are not")
	for i := range again.held {
		c.expect(slices.Equal(slices.Sorted(slices.Values(w.held[i])), slices.Sorted(slices.Values(again.held[i]))), "index: host %d holds attempts %v, the index has %v", i, again.held[i], w.held[i])
	}
	h := &w.deadlines
	c.expect(len(h.order) == len(again.deadlines.order), "index: %d stages have deadlines, the index has %d", len(again.deadlines.order), len(h.order))
	for _, d := range again.deadlines.order {
		k := int(h.place[d.stage])
		c.expect(k > 0 && h.order[k-1].stage == d.stage && h.order[k-1].soonest <= d.soonest && !h.Less(k-1, (k-2)/2), "index: the deadline of stage %d is not where it is looked for", d.stage)
	}
	for id := range w.stages.From(1) {
		x, y := &w.index[id], &again.index[id]
		c.expect(x.wanting == y.wanting && x.disputes == y.disputes && x.open == y.open && x.early == y.early && x.earlySealed == y.earlySealed,
			"index: stage %d has %d tasks waiting, %d disputed, %d attempts out, %d tasks released early and %d sealed; the index has %d, %d, %d, %d and %d",
			id, y.wanting, y.disputes, y.open, y.early, y.earlySealed, x.wanting, x.disputes, x.open, x.early, x.earlySealed)
		c.expect(x.ready.Equal(&y.ready) && x.lagging.Equal(&y.lagging) && x.sealable.Equal(&y.sealable), "index: chunks of stage %d that may be released or sealed are not found", id)
		c.expect(x.waiting.Equal(&y.waiting) && x.fresh.Equal(&y.fresh) && x.disputed.Equal(&y.disputed) && x.ripe.Equal(&y.ripe), "index: chunks of stage %d with something to be done are not found", id)
		for n := range w.tasks[id].chunks.Len() {
			a, b := x.at(n), y.at(n)
			c.expect((a == nil) == (b == nil), "index: chunk %d of stage %d is indexed although it is sealed, or the other way round", n, id)
			if a == nil || b == nil {
				continue
			}
			c.expect(a.attempts == b.attempts && a.soonest <= b.soonest, "index: attempts in chunk %d of stage %d expire before it is looked at", n, id)
			c.expect(a.waiting.Equal(&b.waiting) && a.fresh.Equal(&b.fresh) && a.disputed.Equal(&b.disputed) && a.ripe.Equal(&b.ripe), "index: tasks of chunk %d of stage %d are not found", n, id)
		}
	}
}
