package lineage

import (
	"cmp"
	"math"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/validation"
)

// Total adds up the statements of different jobs. The zero value covers no results.
type Total struct{ all, delivered protocol.Statement }

// Add includes one job. Its statement must be Derived if the job was only read by others.
func (t *Total) Add(s protocol.Statement) {
	t.all = sum(t.all, s)
	if !s.Derived {
		t.delivered = sum(t.delivered, s)
	}
}

// Statement returns the statement for all jobs. A large source cannot make up for a small sample of what is handed over.
func (t Total) Statement() protocol.Statement {
	if t.all.Is(protocol.SampleCertified) && t.delivered.Is(protocol.SampleSpotChecked) {
		t.all.State = protocol.SampleSpotChecked
	}
	return t.all
}

// SoFar is Statement for a total that is still growing, and holds whenever it is read. open counts the samples that were
// drawn for jobs which it does not cover yet. They count as failed, since liars can delay those jobs.
func (t Total) SoFar(open int) protocol.Statement {
	return Total{bounded(t.all, open), bounded(t.delivered, open)}.Statement()
}

// byGravity lists the states in which a sample proves nothing, the worst first.
var byGravity = []string{protocol.SampleRefuted, protocol.SamplePending, protocol.SampleUncertified}

// sum returns the statement for two sets of results that have no job in common. The zero Statement stands for no results.
func sum(a, b protocol.Statement) protocol.Statement {
	if a.State == "" || b.State == "" {
		return cmp.Or(a, b)
	}
	both := protocol.Statement{
		Tasks:     a.Tasks + b.Tasks,
		Units:     a.Size() + b.Size(),
		Unit:      a.Unit,
		Jobs:      max(1, a.Jobs) + max(1, b.Jobs),
		Failed:    uint8(min(math.MaxUint8, int(a.Failed)+int(b.Failed))),
		Unchecked: a.Unchecked + b.Unchecked,
		Errata:    a.Errata || b.Errata,
		Proof:     a.Proof && b.Proof,
		Derived:   a.Derived || b.Derived,
	}
	if a.Unit != b.Unit {
		both.Unit = "result"
	}
	for _, state := range byGravity {
		for _, part := range []protocol.Statement{a, b} {
			if part.State == state {
				both.State, both.Why, both.WrongAtMost = state, part.Why, both.Units
				return both
			}
		}
	}
	both.Sample = a.Sample + b.Sample
	both.Targeted = a.Targeted + b.Targeted
	both.Disputed = a.Disputed + b.Disputed
	both.Reported = a.Reported || b.Reported
	both.State, both.Rate = protocol.SampleSpotChecked, min(rate(a), rate(b))
	return bounded(both, 0)
}

// bounded gives a checked statement the bound of WrongAmong.
func bounded(s protocol.Statement, open int) protocol.Statement {
	if !s.Checked() {
		return s
	}
	failed := validation.Round(min(math.MaxUint8, int(s.Failed)+open))
	s.WrongAtMost = min(s.Size()-s.Sample, WrongAmong(rate(s), failed))
	s.Grade()
	return s
}

// rate returns the least chance that a unit had of being drawn.
func rate(s protocol.Statement) float64 {
	return cmp.Or(s.Rate, float64(s.Sample)/float64(max(1, s.Size())))
}

// unbounded is more units than any results have.
const unbounded = 1 << 62

// StreamRates return the chance that a stream's nth task is drawn, if time is short and if it is not. The rates never
// rise, so the latest one holds for all tasks so far.
func StreamRates(n uint64) (floor, wanted float64) {
	rate := func(least float64) float64 { return min(1, max(validation.SamplePercent/100., least/float64(n))) }
	return rate(1), rate(validation.LeastSample)
}

// WrongAmong returns how many units of several jobs may be wrong, at 95 % confidence for all of them together, if each
// unit had at least the given chance of being drawn, and the samples that stand have matched.
//
// Liars who are caught in one job can try again in the next, and keep what they got away with before. Let x be minus the
// logarithm of the chance that the kept lies had of escaping. With t = 0.94, exp(t·x)·(1-t)^failed is a supermartingale,
// so by Ville's inequality x ever reaches ln 25 + 3·failed with a probability of at most 25^-t, or 4.9 %.
func WrongAmong(rate float64, failed validation.Round) uint64 {
	wrong := math.Ceil((math.Log(25)+3*float64(failed))/-math.Log1p(-rate)) - 1
	if failed == math.MaxUint8 || !(wrong < unbounded) { // the count has overflowed, or the rate is 0
		return unbounded
	}
	return uint64(max(0, wrong))
}
