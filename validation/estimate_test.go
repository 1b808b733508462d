package validation_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/validation"
)

// liar says how many wrong results a host returns that is not found, when it has
// returned so many. They know the rates, but no lots.
type liar struct {
	name string
	ends func(r *rand.Rand, wrong int) bool
}

// The estimate is right on average, and the upper bound holds at 95 %, whatever
// hosts do: they return one wrong result and leave, go on until they are found, stop
// at the place that is best for them, or at any.
func TestTheEstimateHoldsWhateverHostsDo(t *testing.T) {
	needsLong(t)
	for _, rate := range []validation.Rate{validation.Always / 50, validation.Always / 10, validation.Always / 2} {
		best := int(validation.Always / rate)
		for _, l := range []liar{
			{"once", func(*rand.Rand, int) bool { return true }},
			{"until found", func(*rand.Rand, int) bool { return false }},
			{"the best number", func(_ *rand.Rand, n int) bool { return n >= best }},
			{"any number", func(r *rand.Rand, _ int) bool { return r.IntN(best) == 0 }},
			{"some once, some for long", func(r *rand.Rand, n int) bool { return n == 1 && r.IntN(2) == 0 || n > 3*best }},
		} {
			bias, covered := simulate(l, rate, 150)
			t.Logf("rate %.2f, %s: bias %.4f, covered %.3f", share(rate), l.name, bias, covered)
			if math.Abs(bias) > 0.02 {
				t.Errorf("rate %.2f, %s: the estimate is off by %.1f %% of what is returned", share(rate), l.name, 100*bias)
			}
			if covered < 0.93 {
				t.Errorf("rate %.2f, %s: the bound holds in %.1f %% of the runs", share(rate), l.name, 100*covered)
			}
		}
	}
}

func share(r validation.Rate) float64 { return float64(r) / float64(validation.Always) }

// simulate returns by how much the estimate is off on average, as a share of the
// wrong results that were returned, and how often the bound holds. It makes a thousand runs, and
// more where hosts return few wrong results.
func simulate(l liar, rate validation.Rate, lives int) (bias, covered float64) {
	r := rand.New(rand.NewPCG(uint64(rate), uint64(len(l.name))))
	d := validation.Detection{}
	off, returned, held, runs := 0.0, 0.0, 0, 0
	for ; runs < 1000 || returned < 1e6; runs++ {
		var e validation.Estimate
		outstanding := 0
		for range lives {
			var wrongs []validation.Wrong
			for {
				w := validation.Wrong{Place: uint32(len(wrongs)), Lot: validation.Rate(r.Uint32() >> 2), Rate: rate}
				wrongs = append(wrongs, w)
				returned++
				if w.Lot < w.Rate {
					found, _ := d.Life(wrongs, &validation.Rates{}, func(*validation.Wrong) bool { return true })
					e.Add(found)
					break
				}
				if l.ends(r, len(wrongs)) {
					outstanding += len(wrongs)
					break
				}
			}
		}
		off += float64(e.Wrong)/float64(validation.One) - float64(outstanding)
		if upper := e.Upper(validation.Missed(d.Of(rate, 0))); float64(upper) >= float64(outstanding)*float64(validation.One) {
			held++
		}
	}
	return off / returned, float64(held) / float64(runs)
}
