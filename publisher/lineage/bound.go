package lineage

import (
	"math"

	"github.com/sheafgrid/sheaf/validation"
)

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
