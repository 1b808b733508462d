package state

import (
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Chunks of a stage with a bound are released when no more wrong results than the bound allows can be among all that is
// released then (T6). Each chunk waits until most liars among its hosts are found out. When the bound would not hold,
// rates are raised (legacy_raise.go), or more chunks are waited for: of many results more can be said.

// escrow is how many further results each host that is present returns, on average, before a chunk is released.
const escrow = 10

// Gate is what is known of the wrong results of a stage, among those that are released and those of some chunks that
// may be released now.
type Gate struct {
	Tasks     uint64             // with a result
	Wrong     validation.Results // so many of them are wrong, as far as can be told: it is right on average, and may be below 0
	Upper     validation.Results // so many of them may be wrong at most, at 95 % confidence
	Hope      validation.Results // the same, if all results that are computed anew turn out to have been wrong
	Tolerated validation.Results // so many may be
}

// Share is how many of task.BoundScale results may be wrong at most.
func (g Gate) Share() uint32 {
	if g.Tasks == 0 {
		return 0
	}
	wrong, tasks := uint64(max(0, g.Upper)), g.Tasks*uint64(validation.One)
	if wrong >= tasks {
		return task.BoundScale
	}
	hi, lo := bits.Mul64(wrong, task.BoundScale)
	share, _ := bits.Div64(hi, lo, tasks)
	return uint32(share)
}

// Open reports whether the results may be released.
func (g Gate) Open() bool { return g.Upper <= g.Tolerated }

// Waits reports whether the gate may open by itself: with what those results tell that are computed anew, or, as long
// as there are few, with what more of them tell.
func (g Gate) Waits(few uint64) bool {
	return g.Hope <= g.Tolerated || g.Tasks < few
}

// Outlook returns the estimate of wrong results for a stage that is released.
func (s *auditor) Outlook(stage task.StageID) Gate {
	return s.releasedEstimate(stage).gate(&validation.Rates{})
}

// releasedEstimate returns the estimate for the released results alone.
func (s *auditor) releasedEstimate(stage task.StageID) *estimate {
	return &estimate{auditor: s, stage: stage, bound: s.boundOf(stage), due: backlog{least: noRates()}}
}

// estimate is what a gate is reckoned from.
type estimate struct {
	*auditor
	stage  task.StageID
	bound  *Bound
	chunks []uint64 // ascending
	due    backlog  // of these
	alone  bool     // what is released already does not count
}

// newEstimate returns the estimate for some chunks together with all released results. A release cannot be undone. So
// if released results turn out worse than estimated, and no further results can make up for that, the last chunks must
// keep the bound by themselves instead of waiting forever.
func (s *auditor) newEstimate(stage task.StageID, chunks []uint64) *estimate {
	e := s.releasedEstimate(stage)
	e.alone = s.work.Idle(stage) && !e.gate(&validation.Rates{}).Open()
	e.chunks, e.due = chunks, s.backlog(stage, chunks)
	return e
}

// counts reports whether a wrong result is among those that the gate is about.
func (e *estimate) counts(w *validation.Wrong) bool {
	if w.Final {
		return !e.alone
	}
	_, ok := slices.BinarySearch(e.chunks, uint64(w.Chunk))
	return ok
}

// gate is what the estimate says if results that are not released had been drawn at no less than some rates.
func (e *estimate) gate(least *validation.Rates) Gate {
	b := e.bound
	d := b.Steering.Detection(b.Agreement.Rate())
	var sum validation.Estimate
	open, cases := validation.Results(0), &e.work.tasks[e.stage].cases
	for _, k := range cases.From(0) {
		life, _ := d.Life(k.Wrongs, least, e.counts)
		sum.Add(life)
		open += validation.Results(k.Open) * validation.One
	}
	g, released, lowest := Gate{}, b.Released, b.Lowest
	if e.alone {
		released, lowest = [validation.Strata]uint64{}, noRates()
	}
	for i, n := range e.due.results {
		g.Tasks += n + released[i]
	}
	var missed validation.Results
	for i, n := range e.due.results {
		n += released[i]
		if n > 0 && n >= g.Tasks/100 {
			missed = max(missed, validation.Missed(d.Of(min(lowest[i], max(e.due.least[i], least[i])), uint8(i))))
		}
	}
	g.Wrong, g.Upper = sum.Wrong, sum.Upper(missed)
	sum.Wrong -= open
	g.Hope = sum.Upper(missed)
	g.Tolerated = validation.Tolerated(e.work.checkOf(e.stage).Bound, g.Tasks)
	return g
}

// mayRelease reports whether a chunk of which every task has its verdict has been kept back long enough, and nothing is
// under way that may change a verdict.
func (s *Trust) mayRelease(stage task.StageID, chunk uint64) bool {
	b := s.boundOf(stage)
	if b == nil {
		return true
	}
	if s.voiding() || b.Redraw != 0 {
		return false
	}
	st, fleet := s.work.stages.At(stage), &s.work.programOf(stage).Fleet
	return st.Cursor == st.Count || fleet.Firsts >= s.work.chunkAt(stage, chunk).Begun+escrow*fleet.hosts()
}

// passes reports whether some chunks of a stage with a bound may be released together.
func (s *Trust) passes(stage task.StageID, chunks []uint64) bool {
	if !s.areDue(stage, chunks) {
		return false
	}
	for _, c := range chunks {
		if !s.mayRelease(stage, c) {
			return false
		}
	}
	return s.allChecked(stage) || s.newEstimate(stage, chunks).gate(&validation.Rates{}).Open()
}

// finalise notes that a chunk is released: its results count for good, and their lots are not held against other rates
// any more.
func (s *auditor) finalise(stage task.StageID, chunk uint64) {
	back, b := s.backlog(stage, []uint64{chunk}), s.editBound(stage)
	var all uint64
	for i, n := range back.results {
		b.Released[i] += n
		b.Lowest[i] = min(b.Lowest[i], back.least[i])
		all += b.Released[i]
	}
	if all > window { // the oldest leave it
		for i := range b.Released {
			b.Released[i] -= b.Released[i] * (all - window) / all
		}
	}
	cases := &s.work.tasks[stage].cases
	for i := range cases.Len() {
		if wrongs := cases.At(i).Wrongs; slices.ContainsFunc(wrongs, func(w validation.Wrong) bool { return ages(w, chunk) }) {
			cases.Edit(i).Wrongs = finalised(wrongs, chunk)
		}
	}
}

// ages reports whether the release of a chunk changes what is known of a wrong result: it was in it, or so far behind
// that it is out of the window.
func ages(w validation.Wrong, chunk uint64) bool {
	return uint64(w.Chunk) == chunk || w.Final && uint64(w.Chunk)+window/ChunkTasks < chunk
}

func finalised(wrongs []validation.Wrong, chunk uint64) (out []validation.Wrong) {
	for _, w := range wrongs {
		if uint64(w.Chunk) == chunk {
			w.Final = true
		} else if ages(w, chunk) {
			continue
		}
		out = append(out, w)
	}
	return out
}

// backlog is what there is of some results of a stage with a bound that are not released.
type backlog struct {
	results   [validation.Strata]uint64 // by the stratum of who returned them first
	unchecked [validation.Strata]uint64 // of these, such as nobody else computed
	least     validation.Rates          // the lowest at which one of them was drawn
}

// noRates are those of nothing: every rate is below.
func noRates() (r validation.Rates) {
	for i := range r {
		r[i] = validation.Always
	}
	return r
}

// unreleased returns the chunks of a stage that have records and are not released, in ascending order.
func (s *auditor) unreleased(stage task.StageID) (chunks []uint64) {
	for c, chunk := range s.work.tasks[stage].chunks.From(s.work.index[stage].first) {
		if !chunk.Sealed && !chunk.Released {
			chunks = append(chunks, c)
		}
	}
	return chunks
}

// backlog sums up the results of some chunks.
func (s *auditor) backlog(stage task.StageID, chunks []uint64) backlog {
	sum := backlog{least: noRates()}
	for _, c := range chunks {
		for i := range s.work.tasks[stage].in(c) {
			x := s.auditAt(stage, i)
			if x.First == 0 {
				continue
			}
			sum.results[x.Stratum]++
			if !x.Settled && x.Need == 1 {
				sum.unchecked[x.Stratum]++
				sum.least[x.Stratum] = min(sum.least[x.Stratum], x.Rate)
			}
		}
	}
	return sum
}

// allChecked reports whether nothing is to come at a stage, and every result was confirmed by as many hosts as are ever
// asked, or there are. Then they are released, be it that too few tasks or hosts are left to show that the bound holds:
// nobody is served by a small job that waits for ever.
func (s *auditor) allChecked(stage task.StageID) bool {
	b := s.boundOf(stage)
	return b != nil && b.Tried == b.Results+1 && s.work.Idle(stage)
}

// few returns how many results of a stage are too few to raise rates for, as long as others are to come: of more of them
// more can be said. Of a single chunk nothing can, but by checking nearly everything.
func (s *auditor) few(stage task.StageID) uint64 {
	if s.work.Idle(stage) {
		return 0
	}
	return min(s.work.stages.At(stage).Count, window) / 6
}

// areDue reports whether chunks of a stage, in ascending order, may be released as far as their own tasks are
// concerned.
func (s *auditor) areDue(stage task.StageID, chunks []uint64) bool {
	for i, c := range chunks {
		if i > 0 && chunks[i-1] >= c || !s.work.decidedAll(stage, c) {
			return false
		}
	}
	return true
}
