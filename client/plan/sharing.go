package plan

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

// WholeCore is one core in the unit of Shared.Due.
const WholeCore = 1_000_000

const (
	mostOwed = 24 * time.Hour             // for how long a project may have the whole machine after it had no work for a while
	farthest = 100 * 365 * 24 * time.Hour // bounds sums of times; It is more than any machine computes
	maxTakes = 30 * 24 * time.Hour        // the longest that a task is taken to need
)

// Demand is what a cluster could use of a machine that it shares with other clusters.
type Demand struct {
	Wants  int    // cores for the tasks that could run now, including those that are running
	Widest int    // cores of the widest of them, if it needs several
	Urgent bool   // one of its tasks has waited for half of the time in which it must be done
	Memory uint64 // bytes that its started tasks may use
}

func (d *Demand) add(a *Attempt) {
	if d.Wants += a.width(); a.width() > 1 {
		d.Widest = max(d.Widest, a.width())
	}
}

// Shared is how a cluster shares the machine's cores now. The zero value has them alone.
type Shared struct {
	Others int // cores that other clusters use, of those that the owner's rules allow
	Due    int // millionths of a core that this cluster gets as soon as it can use them; 0: it is alone

	AllMemory bool // the other clusters are all partners, which free their memory when this cluster needs it

	// The following are set only for a partner.
	Reserved  uint64 // bytes of memory that other clusters' tasks may use
	Agreed    bool   // it has a share
	Displaced bool   // nothing is due to it, whatever Due says
}

// Allowed is how many tasks the owner's rules allow on the machine now, for all clusters together.
func Allowed(now time.Time, r Rules, m Machine) int {
	r.AllowAll = true
	most, _, _ := r.cores(&m, now)
	return most
}

// lasts returns how long some computing on that many cores takes, if they have to be taken in turns.
func (s Shared) lasts(left time.Duration, cores int) time.Duration {
	if s.Due == 0 || s.Due >= cores*WholeCore {
		return left
	}
	return part(left, time.Duration(cores*WholeCore), time.Duration(s.Due))
}

// whyIdle says why nothing runs, where this cluster has no core.
func (p *planner) whyIdle() Reason {
	if p.idle.Code != "" || p.cores > 0 {
		return p.idle
	}
	return because(CodeElsewhere, "The machine is computing for another cluster. Tasks resume when it is this cluster's turn.")
}

func (p *planner) demand() Demand {
	c, memory := Demand{Memory: p.taken}, p.taken
	for i := range p.queue.Attempts {
		a := &p.queue.Attempts[i]
		if a.Stage == StageRunning {
			c.add(a)
		}
		if !p.awaitsCore(a) || a.width() > p.widest() || p.leaves(i) || p.parked[i] || p.gone[i] == Stop && a.Stage == StageHeld {
			continue
		}
		if p.rules.Lent && a.Stage == StageReady && !p.starting[i] {
			if !p.partnerFits(memory, a) {
				continue // a core would be of no use
			}
			memory += a.footprint()
		}
		c.add(a)
		if p.starting[i] || p.gone[i] == Resume || a.Term <= 0 || p.machine.Shared.Due == 0 {
			continue
		}
		urgent := a.Deadline.Add(-a.Term / 2)
		c.Urgent = c.Urgent || !p.now.Before(urgent)
		p.wake(urgent)
	}
	return c
}

// Shares is how much computing time each project got compared with the others. From that follows which one is next,
// where the owner weighs them (Projects.Weights). The zero value is a machine on which none had anything. Its owner
// updates it with Note.
//
// Only differences count: a new project starts level with the others, and changed weights hold from now on.
type Shares struct{ ahead map[string]time.Duration }

// Share is what one project got: the time that its tasks ran, divided by its weight, beyond what the project had whose
// task ended last when that task started. Below 0, time is owed to it.
type Share struct {
	Project string        `msgpack:"p"` // "": all that have no weight, where every project is allowed
	Ahead   time.Duration `msgpack:"a"`
}

func (p *Projects) account(project string) string {
	if p.AllowAll && p.Weights[project] == 0 {
		return ""
	}
	return project
}

func (p *Projects) accounts() []string {
	if p.AllowAll {
		return append(slices.Sorted(maps.Keys(p.Weights)), "")
	}
	return p.Allow
}

func (p *Projects) uneven() bool {
	if p.AllowAll {
		return len(p.Weights) > 0
	}
	return slices.ContainsFunc(p.Allow, func(name string) bool { return p.Weight(name) != p.Weight(p.Allow[0]) })
}

// Note says that a task of a project ran for so long, until now.
func (s *Shares) Note(r *Rules, project string, ran time.Duration) {
	if !r.uneven() {
		s.ahead = nil
		return
	}
	if ran <= 0 || !r.Allows(project) {
		return
	}
	of := r.account(project)
	began, ahead := s.of(r, of), map[string]time.Duration{}
	for _, name := range r.accounts() {
		ahead[name] = min(s.of(r, name)-began, farthest)
	}
	ahead[of] = min(ran, farthest) / time.Duration(r.Weight(of))
	s.ahead = ahead
}

func (s *Shares) of(r *Rules, name string) time.Duration {
	return max(s.ahead[name], -mostOwed*time.Duration(max(r.Cores, 1))/time.Duration(r.Weight(name)))
}

// All is what is remembered, by name.
func (s *Shares) All() (all []Share) {
	for _, name := range slices.Sorted(maps.Keys(s.ahead)) {
		all = append(all, Share{name, s.ahead[name]})
	}
	return all
}

// RestoreShares are those that All returned earlier.
func RestoreShares(all []Share) Shares {
	s := Shares{map[string]time.Duration{}}
	for _, k := range all {
		s.ahead[k.Project] = min(k.Ahead, farthest)
	}
	return s
}

type claim struct {
	project string
	weight  time.Duration
	ahead   time.Duration
}

// Prefer is which projects a coordinator is to serve first when this machine asks for so many further tasks: those to
// which most is owed, each with so much that all come out even. It is nil without weights.
func (s *Shares) Prefer(r *Rules, q *Queue, want int) (list []protocol.Preference) {
	if want <= 0 || !r.uneven() {
		return nil
	}
	claims, typical := s.claims(r, q)
	further := typical * time.Duration(min(want, protocol.MaxWanted))
	for i := 0; i < len(claims) && len(list) < protocol.MaxPrefer; {
		if claims[i].project == "" {
			i++ // the coordinator's usual order serves them
			continue
		}
		if part := fill(claims, i, further); part > 0 {
			list = append(list, protocol.Preference{Project: claims[i].project, Part: part})
		}
		claims = slices.Delete(claims, i, i+1) // the next ones' parts are those of what it leaves
	}
	return list
}

// claims are those of all allowed projects, the neediest first; typical is how long a task like those here runs.
func (s *Shares) claims(r *Rules, q *Queue) (claims []claim, typical time.Duration) {
	here := map[string]time.Duration{}
	for i := range q.Attempts {
		a := &q.Attempts[i]
		takes := min(max(q.takes(a), time.Microsecond), maxTakes)
		typical += takes / time.Duration(len(q.Attempts))
		if name := r.account(a.Project); !a.computed() {
			here[name] = min(here[name]+takes, farthest)
		}
	}
	for _, k := range q.Paces.programs {
		if len(q.Attempts) == 0 { // then like those that were here
			typical += k.Took / time.Duration(len(q.Paces.programs))
		}
	}
	for _, name := range r.accounts() {
		w := time.Duration(r.Weight(name))
		claims = append(claims, claim{name, w, s.of(r, name) + here[name]/w})
	}
	slices.SortFunc(claims, func(a, b claim) int {
		return cmp.Or(cmp.Compare(a.ahead, b.ahead), cmp.Compare(b.weight, a.weight), cmp.Compare(a.project, b.project))
	})
	claims = slices.CompactFunc(claims, func(a, b claim) bool { return a.project == b.project }) // one may be allowed twice
	return claims, max(typical, time.Microsecond)
}

func (q *Queue) takes(a *Attempt) time.Duration {
	if left, known := q.Paces.Of(a.Program).Left(&a.Progress, a.Saved); known && !a.computed() {
		return a.Progress.Ran + left
	}
	if took, known := q.Paces.expect(a); known {
		return max(took, a.Progress.Ran)
	}
	return max(a.guess(), a.Progress.Ran)
}

// fill is claim i's part of further computing, in thousandths, if the lowest claims are filled up first, as by water.
func fill(claims []claim, i int, further time.Duration) uint16 {
	level, weights, left := claims[0].ahead, time.Duration(0), further
	for _, c := range claims {
		up := c.ahead - level
		if up > 0 && weights > left/up {
			break
		}
		left -= weights * up
		level = c.ahead
		weights += c.weight
	}
	level += (left + weights - 1) / weights
	of := max(level-claims[i].ahead, 0) * claims[i].weight
	return uint16(min(scale(uint64(of), protocol.WholePart, uint64(further)), protocol.WholePart))
}
