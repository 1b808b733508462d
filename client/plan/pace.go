package plan

import (
	"cmp"
	"maps"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Paces is how long tasks take on this machine, by program. Its owner updates it with Note; Decide only reads it.
type Paces struct {
	programs map[task.Digest]Pace
	notes    uint64
}

// Pace is what tasks of one program take that may do as much work as the latest one. For other limits it is scaled.
type Pace struct {
	Program task.Digest   `msgpack:"p"`
	Took    time.Duration `msgpack:"t"` // of computing, smoothed
	Work    uint64        `msgpack:"w"` // counted, smoothed
	Limit   uint64        `msgpack:"l"` // work that they may do; 0: not known
	Anew    bool          `msgpack:"a"` // they cannot be saved: what was stopped begins anew
	Last    uint64        `msgpack:"n"` // number of its latest note

	Job task.JobID `msgpack:"-"` // of the latest task; zero: it ran before the last start
}

const maxPaces = 64 // how many programs are remembered

// Note says what a task took to its end. Longer times are believed sooner: to hold too much work keeps others from it.
func (p *Paces) Note(is Pace) {
	is.Took = min(max(is.Took, time.Microsecond), time.Duration(task.MaxDeadline)*time.Millisecond)
	if p.programs == nil {
		p.programs = map[task.Digest]Pace{}
	}
	k, ok := p.programs[is.Program]
	if !ok && len(p.programs) >= maxPaces { // the one that ran longest ago makes room
		delete(p.programs, p.All()[0].Program)
	}
	if ok && k.Limit == is.Limit { // otherwise it is the first of a job: what was expected of it was a guess
		is.Took = time.Duration(smooth(uint64(k.Took), uint64(is.Took)))
		is.Work = smooth(k.Work, is.Work)
	}
	p.notes++
	is.Last = p.notes
	p.programs[is.Program] = is
}

// GaveUp says what a task took that did not end. Else a machine that is too slow for a program would never learn it.
func (p *Paces) GaveUp(is Pace) {
	a := Attempt{Program: is.Program, Progress: Progress{Limit: is.Limit, Wall: math.MaxInt64}}
	took, known := p.expect(&a)
	if !known {
		took = a.guess()
	}
	if is.Took > took || is.Anew && !p.programs[is.Program].Anew {
		is.Took = max(is.Took, took)
		p.Note(is)
	}
}

func smooth(was, is uint64) uint64 {
	if is > was {
		return was + (is-was)/2
	}
	return was - (was-is)/4
}

// of scales a pace to a task with another limit: a guess of at most half of the time allowed, so that it is tried.
func (k Pace) of(g *Progress) Pace {
	most := g.Wall
	if k.Limit > 0 && g.Limit > 0 && k.Limit != g.Limit {
		k.Took = max(time.Duration(min(scale(uint64(k.Took), g.Limit, k.Limit), math.MaxInt64)), time.Microsecond)
		k.Work = scale(k.Work, g.Limit, k.Limit)
		most /= 2
	}
	if most > 0 {
		k.Took = min(k.Took, most)
	}
	return k
}

func (p *Paces) expect(a *Attempt) (took time.Duration, known bool) {
	k, known := p.programs[a.Program]
	return k.of(&a.Progress).Took, known
}

// Of is the pace of a program: the zero Pace where none was measured.
func (p *Paces) Of(program task.Digest) Pace { return p.programs[program] }

// All are those that are remembered, the latest last.
func (p *Paces) All() []Pace {
	return slices.SortedFunc(maps.Values(p.programs), func(a, b Pace) int { return cmp.Compare(a.Last, b.Last) })
}

// Restore are paces that All returned earlier.
func Restore(all []Pace) Paces {
	p := Paces{programs: map[task.Digest]Pace{}}
	for _, k := range all[max(0, len(all)-maxPaces):] {
		p.notes++
		k.Last = p.notes
		p.programs[k.Program] = k
	}
	return p
}

// Progress is how far a task has come. The zero value is one that has not begun.
type Progress struct {
	Limit uint64        // counted work that it may do; 0: not known
	Wall  time.Duration // that it may run at most; 0: not known
	Mark
	Ran  time.Duration // since it began here, or went on from a state
	From Mark          // how far it was then
}

// Mark is a point that a task has come to.
type Mark struct {
	Work uint64 // counted; of a program that only computes, as it was some time ago
	Done uint32 // how much it says that it has done, in millionths; 0: it says nothing
}

const allDone = 1_000_000 // Mark.Done at the end

const enoughDone = allDone / 50 // how much of a task must be done, in millionths, before it tells how long the rest takes

// Took is for how long a task has computed, with what it did before it went on from a state.
func (g *Progress) Took() time.Duration {
	switch {
	case g.From.Work > 0 && g.Work > g.From.Work:
		return time.Duration(scale(uint64(g.Ran), g.Work, g.Work-g.From.Work))
	case g.From.Done > 0 && g.Done > g.From.Done:
		return time.Duration(scale(uint64(g.Ran), uint64(g.Done), uint64(g.Done-g.From.Done)))
	}
	return g.Ran
}

// Tells is Left where people can be told: what tasks of another job took is no more than a guess.
func (k Pace) Tells(g *Progress, job task.JobID, saved bool) (left time.Duration, known bool) {
	if k.Limit != g.Limit || k.Job != job && k.Job != (task.JobID{}) {
		k = Pace{}
	}
	return k.Left(g, saved)
}

// Left is how much longer a task of this pace must compute; the zero Pace was never measured. saved: it goes on from a
// state. known is false where nobody can say, as where it takes longer than any before.
func (k Pace) Left(g *Progress, saved bool) (left time.Duration, known bool) {
	done, from := uint64(g.Done), uint64(g.From.Done)
	if done >= from+enoughDone && g.Ran > 0 {
		return time.Duration(scale(uint64(g.Ran), allDone-min(done, allDone), done-from)), true
	}
	if k.Took == 0 || saved && g.Work == 0 && done == 0 { // nobody has looked into the state yet
		return 0, false
	}
	k = k.of(g)
	switch {
	case done > 0:
		return time.Duration(scale(uint64(k.Took), allDone-min(done, allDone), allDone)), true
	case g.Ran > 0 && g.From.Work == 0:
		return max(k.Took-g.Ran, 0), g.Ran < k.Took
	case g.Work > 0 && k.Work > 0:
		return time.Duration(scale(uint64(k.Took), k.Work-min(g.Work, k.Work), k.Work)), g.Work < k.Work
	}
	return k.Took, true
}

// Habits is how much of the time tasks may run on a machine, and for how long at a stretch. Note updates it.
type Habits struct {
	Watched time.Duration `msgpack:"w"` // how long it was watched, asleep and off included; what is old counts less and less
	Free    time.Duration `msgpack:"f"` // for how long of that tasks might run
	Stretch time.Duration `msgpack:"s"` // how long they might without a break until now
	Ahead   time.Duration `msgpack:"a"` // how long they may go on, on average, from a moment at which they may
}

const memory = 28 * 24 * time.Hour // how much of the past is remembered: when so much was watched, it counts half

// Before anything is known, a machine is taken for one that was seen for these hours.
const (
	priorWatched = 8 * time.Hour
	priorFree    = 4 * time.Hour
	priorAhead   = 2 * time.Hour
)

// Note says that for so long, until now, tasks might run, or not. The machine was asleep or off: not.
func (h *Habits) Note(span time.Duration, free bool) {
	if span <= 0 || span > memory {
		return // a clock was set, or all that is known is old
	}
	h.Watched += span
	if !free {
		h.Stretch = 0
	} else {
		// Seen from a random moment of a stretch, as much lies ahead as behind, on average.
		h.Free += span
		behind := h.Stretch + span/2
		if behind > h.Ahead {
			h.Ahead += part(behind-h.Ahead, span, h.Free)
		} else {
			h.Ahead -= part(h.Ahead-behind, span, h.Free)
		}
		h.Stretch = min(h.Stretch+span, memory)
	}
	if h.Watched >= memory {
		h.Watched, h.Free = h.Watched/2, h.Free/2
	}
}

// Lasts is how long a task takes that has so much left to compute: longer where it does not fit into a usual stretch.
func (h *Habits) Lasts(left time.Duration) time.Duration {
	if h.fits(left) {
		return left
	}
	return part(left, h.Watched+priorWatched, h.Free+priorFree)
}

func (h *Habits) fits(left time.Duration) bool {
	free := h.Free + priorFree
	return left <= h.Ahead-part(h.Ahead, priorFree, free)+part(priorAhead, priorFree, free)
}

func (h *Habits) atWorst(left time.Duration) time.Duration {
	lasts := h.Lasts(left)
	return lasts + (lasts-left)/2
}

// comesAndGoes reports that the machine may stop computing at any time, as one may that is new.
func (h *Habits) comesAndGoes() bool {
	return h.Free < h.Watched/100*99 || h.Watched > 0 && h.Watched < 7*24*time.Hour
}

func part(d, a, b time.Duration) time.Duration {
	return time.Duration(min(scale(uint64(max(d, 0)), uint64(max(a, 0)), uint64(max(b, 0))), math.MaxInt64))
}

func scale(n, a, b uint64) uint64 {
	high, low := bits.Mul64(n, a)
	if high >= b {
		return math.MaxUint64
	}
	q, _ := bits.Div64(high, low, b)
	return q
}
