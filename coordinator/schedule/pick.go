package schedule

import (
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// visit is what one contact has seen of a job.
type visit struct {
	contact uint64
	room    int // further tasks that the host may be given
	// Where the next look for a waiting task begins, and whether it has gone round: it never looks at the same one
	// twice.
	look, start       uint64
	begun, past, done bool
	others            bool // tasks wait for other accounts
	standing          validation.Standing
	unlike            bool // tasks wait for machines of another class
	left              bool // tasks wait for hosts of a better rank
	inland            bool // tasks wait for machines in another country than the first result's
	// Where the look among those begun goes on, and how many for others it has passed.
	place, seen int
	looked      int // at tasks, since the last pick
}

// pickFrom chooses one task of a job.
func (c *contact) pickFrom(j *job) (Pick, task.Reason) {
	j.visit.looked = 0
	if j.visit.room <= 0 {
		return Pick{}, task.ReasonFailing
	}
	switch j.visit.standing {
	case validation.Barred:
		return Pick{}, task.ReasonBarred
	case validation.Unfit:
		return Pick{}, task.ReasonEngine
	}
	if i, ok := c.pickWaiting(j); ok {
		return Pick{j.Stage, i}, task.ReasonNone
	}
	// Tasks of this stage that were picked and not applied yet lie above the cursor. They may want further attempts of
	// other accounts.
	if i, ok := c.further(j); ok {
		return Pick{j.Stage, i}, task.ReasonNone
	}
	next := j.next()
	switch {
	case next < j.Count && next-j.Cursor < maxAhead:
		return Pick{j.Stage, next}, task.ReasonNone
	case next < j.Count:
		return Pick{}, task.ReasonOverloaded
	case j.visit.left:
		return Pick{}, task.ReasonGaveBack
	case j.visit.unlike:
		return Pick{}, task.ReasonClass
	case j.visit.inland:
		return Pick{}, task.ReasonRegion
	case j.visit.others || !j.visit.done && j.Cursor > 0:
		return Pick{}, task.ReasonAllGiven // tasks wait, for other accounts than this
	}
	j.empty = j.visit.standing == validation.Checks // others find less
	return Pick{}, task.ReasonInFlight
}

// pickWaiting finds a waiting task for the host. It starts at a random place, so that the tasks which this account has
// already computed do not stand in the way each time, and so that nobody chooses whose results his are compared with.
// The next pick of the same contact goes on where the last one ended.
func (c *contact) pickWaiting(j *job) (uint64, bool) {
	t := &j.visit
	if j.Cursor == 0 || t.done {
		return 0, false
	}
	if !t.begun {
		t.begun, t.start = true, t.look
	}
	for range maxScan {
		i, ok := c.view.Waiting(j.Stage, t.look, t.standing)
		if !ok || t.past && i >= t.start {
			if t.past {
				t.done = true
				return 0, false
			}
			t.past, t.look = true, 0
			continue
		}
		t.look = i + 1
		t.looked++
		wants, taken := c.at(j, i)
		if wants > 0 && !taken {
			t.others = t.others || wants > 1
			return i, true
		}
		t.others = t.others || wants > 0
	}
	return 0, false
}

// further finds a task at or above the stage's cursor that was begun and wants a further attempt by the account. It
// goes on where the last look of this contact ended, and notes whether some are for other accounts only.
func (c *contact) further(j *job) (uint64, bool) {
	t, b := &j.visit, &j.picked.begun
	for ; t.place < len(b.order) && t.seen < maxScan; t.place++ {
		i := b.order[t.place]
		if i == gone {
			continue
		}
		wants, taken := 0, false
		if i >= j.Cursor {
			wants, taken = c.at(j, i)
		}
		switch {
		case wants <= 0:
			j.picked.drop(i)
		case !taken:
			return i, true
		default:
			t.others = true
			t.seen++
			t.looked++
		}
	}
	return 0, false
}

// at is how many attempts a task wants beyond those picked, and whether it is not for the host: the account has, or was
// picked for, a place at it already, or machines of another class do.
func (c *contact) at(j *job, i uint64) (wants int, taken bool) {
	given, fit := j.picked.of(i), Fits
	wants = j.Replicate
	if i < j.Cursor {
		wants, fit = c.view.Wanted(j.Stage, i, &c.host)
	}
	switch wants -= len(given.voters); {
	case wants <= 0:
		return wants, false
	case fit == Taken, slices.ContainsFunc(given.voters, c.host.Voter(j.Sites).Overlaps), slices.Contains(c.host.Late, Pick{j.Stage, i}):
		return wants, true
	case fit == Left:
		j.visit.left = true
		return wants, true
	case fit == Unlike, c.unlike(j, i, given):
		j.visit.unlike = true
		return wants, true
	case c.abroad && j.Replicate > 1 && c.leavesAbroad(j, i, given):
		j.visit.inland = true
		return wants, true
	}
	return wants, false
}

// disputed picks up to n tasks for a referee: what hosts disagree about, in the jobs of its project. No queue leads to
// them, as nobody else may have them.
func (c *contact) disputed(n int) (picks []Pick) {
	c.reason = task.ReasonNoDispute
	for number, pick := range c.view.Disputed(c.host.ID) {
		j := c.overlay.jobs[number]
		switch {
		case len(picks) == n:
			return picks
		case j == nil || len(j.picked.of(pick.Index).voters) > 0: // it is on its way to a referee
		case c.unable(j) != task.ReasonNone:
			c.reason = c.unable(j)
		default:
			c.overlay.add(pick, j, &c.host)
			picks = append(picks, pick)
		}
	}
	return picks
}

// preferred picks, of n tasks, those that the host's owner wants from some projects first. It is an order on top of the
// usual one, which holds within a project, and for what is left.
func (c *contact) preferred(picks []Pick, n int) []Pick {
	if len(c.host.Prefer) == 0 {
		return picks
	}
	allowed, all := c.allowed, c.host.AllowAll
	c.host.AllowAll = false
	for i := range c.host.Prefer {
		p := &c.host.Prefer[i]
		c.allowed = c.groupsOf(p, all)
		if len(c.allowed) > 0 {
			picks = c.take(picks, c.count(picks)+p.Of(max(n-c.count(picks), 0)))
		}
	}
	c.allowed, c.host.AllowAll = allowed, all
	c.wasted = min(c.wasted, maxWasted/2) // what was looked at in vain here must not hide all other jobs
	return picks
}

// groupsOf are those of a project that the host allows: to prefer one does not.
func (c *contact) groupsOf(p *protocol.Preference, all bool) (preferred []*group) {
	o := c.overlay
	id, _ := c.view.ProjectByName(p.Project)
	of := o.projects[id]
	if of == nil {
		return nil
	}
	for _, g := range of.groups {
		if g.kind.native() && g.contact == o.contacts || !g.kind.native() && (all || of.named == o.contacts) && c.mayEnter(g.kind.area) {
			preferred = append(preferred, g)
		}
	}
	return preferred
}

// Where hosts of several countries are there, a further result of a task had better come from another one than the
// results before it. So a host leaves such tasks to others for some time. It has other things to do meanwhile, or else
// the time is so short that it does not matter.

// How long a task is left for hosts of other countries, in milliseconds.
const (
	leftIdle = 5_000  // where the host finds nothing else in the job
	leftBusy = 60_000 // where it does
)

// remembered is for how many milliseconds a country counts as present, and a task as left to it.
const remembered = 600_000

// maxLeft bounds the tasks of a job that are left so.
const maxLeft = 4096

// manyLands stands for more than one country.
const manyLands task.Region = "*"

// lands are the two countries from which hosts asked last.
type lands [2]struct {
	country task.Region
	at      task.Millis // 0: there was none
}

// meet notes a host of a country, and reports whether one of another was there lately.
func (l *lands) meet(country task.Region, now task.Millis) bool {
	if l[0].country != country || l[0].at == 0 {
		l[0], l[1] = l[1], l[0]
		l[0].country = country
	}
	l[0].at = max(now, 1)
	return l[1].at != 0 && now-l[1].at < remembered
}

// leavesAbroad reports whether the host leaves a task to hosts of other countries: all who have it, or were given it,
// are in the host's own.
func (c *contact) leavesAbroad(j *job, i uint64, given *picked) bool {
	country := c.host.Region.Country()
	here := len(given.voters) > 0
	if here && given.country != country {
		return false
	}
	if i < j.Cursor {
		has, elsewhere := c.view.Lands(j.Stage, i, country)
		here = here || has
		if elsewhere {
			return false
		}
	}
	if !here {
		return false
	}
	wait := task.Millis(leftIdle)
	if j.next() < j.Count {
		wait = leftBusy
	}
	since, ok := j.left[i]
	if !ok {
		if len(j.left) >= maxLeft {
			maps.DeleteFunc(j.left, func(_ uint64, since task.Millis) bool { return c.host.Now-since >= remembered })
		}
		if len(j.left) >= maxLeft {
			return false
		}
		if j.left == nil {
			j.left = map[uint64]task.Millis{}
		}
		j.left[i], since = c.host.Now, c.host.Now
	}
	return c.host.Now-since < wait
}
