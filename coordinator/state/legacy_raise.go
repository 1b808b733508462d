package state

import (
	"math/bits"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Results that were let go unchecked can be drawn again at a higher rate, as long as they are not released. Their lots
// stand, so whether one is checked still depends on nothing that came after it.

// Raise raises the rates at which results of a stage are checked that are not released, so that the gate opens for some
// chunks.
type Raise struct {
	Stage  task.StageID `msgpack:"s"`
	Chunks []uint64     `msgpack:"c,omitempty"`
}

// Redraw holds the lots of the next chunks of a stage against raised rates.
type Redraw struct {
	Stage task.StageID `msgpack:"s"`
}

// redrawn is how many chunks one Redraw looks at.
const redrawn = 16

// mayRaise reports whether it is time to raise a rate: some results came since that was done last, or no more are to
// come.
func (s *Trust) mayRaise(stage task.StageID) bool {
	b := s.boundOf(stage)
	return b != nil && !s.voiding() && b.Redraw == 0 && b.Tried != b.Results+1 && (b.Results >= b.Hold || s.work.Idle(stage))
}

// raisesPerJob is how often the rates of a stage are raised at most while results are still to come, which help, too,
// and cost nothing more.
const raisesPerJob = 5

func (c *Raise) apply(s *State) (_ Answer) {
	s.Trust.raise(c.Stage, c.Chunks)
	return
}

// raise raises rates, if the gate is shut: one by one step while results are still to come, which help, too; at the end
// of the stage all that it takes, so that a job does not end in many small rounds.
func (s *Trust) raise(stage task.StageID, chunks []uint64) {
	if !s.work.stages.Names(stage) || !s.mayRaise(stage) || !s.areDue(stage, chunks) {
		return
	}
	back := s.backlog(stage, s.unreleased(stage))
	b, st := s.editBound(stage), s.work.stages.At(stage)
	e := s.newEstimate(stage, chunks)
	now := e.gate(&validation.Rates{})
	if now.Open() || now.Waits(s.few(stage)) && !s.work.Idle(stage) {
		return
	}
	b.Hold = b.Results + min(st.Count, window)/raisesPerJob
	most := uint64(1)
	if st.Cursor == st.Count {
		most = max(most, raiseWork/(1+uint64(s.work.tasks[stage].cases.Len())))
	}
	least := validation.Rates{}
	for n := uint64(0); n < most && !now.Open(); n++ {
		best, ok := e.bestRaise(&back, now, least)
		if !ok {
			break
		}
		least, now = best, e.gate(&best)
	}
	if least == (validation.Rates{}) && s.work.Idle(stage) {
		least = back.all()
	}
	if least == (validation.Rates{}) {
		best := e.deepen(b, &back)
		if best < 0 {
			b.Tried = b.Results + 1
			return // nothing helps
		}
		least[best] = validation.Always
	}
	b.Least = least
	cases := &s.work.tasks[stage].cases
	for i := range cases.Len() {
		k := cases.Edit(i)
		k.Wrongs = raised(k.Wrongs, &least)
	}
	b.Redraw = s.work.index[stage].first + 1
}

// raiseWork bounds what one command looks at to find the rates that it takes, in cases.
const raiseWork = 50_000

// raised are wrong results after a raise.
func raised(wrongs []validation.Wrong, least *validation.Rates) []validation.Wrong {
	out := make([]validation.Wrong, len(wrongs))
	for i, w := range wrongs {
		if !w.Final {
			w.Rate = max(w.Rate, least[w.Stratum])
		}
		out[i] = w
	}
	return out
}

// bestRaise is the raise that lowers the upper bound most for each result that has to be checked. so are the rates that
// were raised before. Where no small one helps, larger ones are tried: a few results more tell nothing if no liar is
// among them.
func (e *estimate) bestRaise(back *backlog, now Gate, so validation.Rates) (best validation.Rates, ok bool) {
	is := back.least
	for i := range is {
		is[i] = max(is[i], so[i])
	}
	for steps := 1; steps <= mostSteps && !ok; steps *= 2 {
		var most uint64
		for k := range len(is) + 1 {
			least, price := back.raise(k, steps, is, so)
			if least == so {
				continue
			}
			if then := e.gate(&least); then.Upper < now.Upper {
				hi, lo := bits.Mul64(uint64(now.Upper-then.Upper), 1<<24)
				if gain, _ := bits.Div64(hi, lo, max(price, hi+1)); gain > most {
					best, ok, most = least, true, gain
				}
			}
		}
	}
	return best, ok
}

// mostSteps take any rate to 1.
const mostSteps = 32

// raise raises the rate of one stratum by some steps, or, with Strata for it, those of all that are drawn least, where
// only all of them together help. is are the rates now, so those that were raised before. price is how many results
// more are checked, in parts of 2¹⁰.
func (b *backlog) raise(stratum, steps int, is, so validation.Rates) (least validation.Rates, price uint64) {
	lowest := validation.Always
	for i, n := range b.unchecked {
		if n > 0 {
			lowest = min(lowest, is[i])
		}
	}
	least, price = so, 1<<10
	for i, n := range b.unchecked {
		to := lowest
		if stratum < len(is) {
			to = is[i]
		}
		for range steps {
			to = to.Raised()
		}
		if n > 0 && is[i] < to && (stratum == i || stratum == len(is)) {
			least[i] = to
			price += n * uint64(to-is[i]) >> 20
		}
	}
	return least, price
}

// all are the rates at which every result is checked that was not.
func (b *backlog) all() (r validation.Rates) {
	for i, n := range b.unchecked {
		if n > 0 {
			r[i] = validation.Always
		}
	}
	return r
}

// mostDepth is how many check one result at most.
const mostDepth = 4

// deepen makes one more host check each result of a stratum, where all are checked already and hosts still confirm
// wrong ones; -1 where there is none.
func (e *estimate) deepen(b *Bound, back *backlog) (best int) {
	d := b.Steering.Detection(b.Agreement.Rate())
	hosts := e.work.programOf(e.stage).Fleet.hosts()
	best = -1
	var most validation.Results
	for i, n := range back.results {
		if n == 0 || back.unchecked[i] > 0 || b.Steering.Depth[i] >= mostDepth || uint64(b.Steering.Depth[i])+1 >= hosts {
			continue
		}
		if missed := validation.Missed(d.Of(validation.Always, uint8(i))); missed > most {
			best, most = i, missed
		}
	}
	if best >= 0 {
		b.Steering.Depth[best]++
	}
	return best
}

func (c *Redraw) apply(s *State) (_ Answer) {
	s.Trust.drawAgain(c.Stage)
	return
}

// drawAgain holds the lots of the next chunks against the raised rate.
func (s *Trust) drawAgain(stage task.StageID) {
	if !s.work.stages.Names(stage) || s.boundOf(stage) == nil {
		return
	}
	b, chunks := s.editBound(stage), &s.work.tasks[stage].chunks
	for n := 0; b.Redraw != 0 && n < redrawn; n++ {
		chunk := b.Redraw - 1
		b.Redraw++
		if chunk >= chunks.Len() {
			b.Redraw = 0
			return
		}
		if !chunks.At(chunk).Released {
			s.redrawChunk(stage, chunk, b)
		}
	}
}

func (s *Trust) redrawChunk(stage task.StageID, chunk uint64, b *Bound) {
	for i := range s.work.tasks[stage].in(chunk) {
		x := s.auditAt(stage, i)
		rate, need := b.Least[x.Stratum], 1+b.Steering.Depth[x.Stratum]
		if x.First == 0 || x.Settled || x.Rate >= rate && (rate == 0 || x.Need >= need) {
			continue
		}
		y := s.editAudit(stage, i)
		y.Rate = max(y.Rate, rate)
		if y.Lot < y.Rate && y.Need < need {
			y.Need = need
			s.judgeVotes(stage, i)
		}
	}
}

// steer looks at the rates for the results to come, now and then.
func (s *auditor) steer(stage task.StageID) {
	b, st := s.boundOf(stage), s.work.stages.At(stage)
	if b.Results < b.Step {
		return
	}
	b = s.editBound(stage)
	b.Step += steps(st.Count)
	if st.Cursor < st.Count {
		b.Steering.Step(s.work.checkOf(stage).Bound, min(st.Count, window)/6, b.Agreement.Rate())
	}
}
