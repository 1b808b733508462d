package validation_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// missed returns the probability that a sample contains none of the wrong results.
func missed(tasks, sample, wrong uint64) float64 {
	p := 1.0
	for i := range sample {
		p *= max(0, float64(tasks)-float64(wrong+i)) / float64(tasks-i)
	}
	return p
}

func TestAllRoundsTogetherRiskFivePercent(t *testing.T) {
	for _, tasks := range []uint64{1, 2, 20, 600, 10_001, 1_000_000, 1_000_000_000} {
		for _, rate := range []float64{0.1, 0.01, 0.001} {
			bound, risk := uint32(rate*task.BoundScale+0.5), 0.0
			allowed := tasks * uint64(bound) / task.BoundScale
			for round := range validation.LastRound + 1 {
				size := round.SampleFor(tasks, bound)
				risk += missed(tasks, size, allowed+1)
				if got := round.WrongAtMost(tasks, size); got > allowed {
					t.Errorf("%d of %d tasks in round %d allow %d wrong results, want at most %d", size, tasks, round, got, allowed)
				}
				if smaller := missed(tasks, size-1, allowed+1); smaller < 0.9999*0.04*math.Pow(0.2, float64(round)) {
					t.Errorf("%d of %d tasks in round %d are more than a bound of %v needs", size, tasks, round, rate)
				}
			}
			if risk > 0.05 {
				t.Errorf("%d tasks with a bound of %v: the risk is %v", tasks, rate, risk)
			}
		}
	}
}

func TestSampleSizes(t *testing.T) {
	for tasks, want := range map[uint64]uint64{0: 0, 7: 7, 600: 20, 10_000: 300, 1_000_000: 3300} {
		if got := validation.DefaultSample(tasks); got != want {
			t.Errorf("DefaultSample(%d) = %d, want %d", tasks, got, want)
		}
	}
	first := validation.Round(0)
	if none, all := first.WrongAtMost(100, 0), first.WrongAtMost(100, 100); none != 100 || all != 0 {
		t.Errorf("no sample allows %d wrong results, and a full one %d", none, all)
	}
	for round := range validation.LastRound {
		if round.Grown(1000, 20) >= (round+1).Grown(1000, 20) {
			t.Errorf("the sample does not grow after round %d", round)
		}
	}
}

func TestDrawIsAUniformShuffle(t *testing.T) {
	const seed, tasks, draws = 1, 4, 24_000
	t.Log("seed", seed)
	random, orders := rand.New(rand.NewPCG(seed, 0)), map[[tasks]uint64]int{}
	for range draws {
		orders[[tasks]uint64(slices.Collect(validation.Draw(tasks, random.Uint64N)))]++
	}
	for order, n := range orders {
		if sorted := slices.Sorted(slices.Values(order[:])); !slices.Equal(sorted, []uint64{0, 1, 2, 3}) || n < 880 || n > 1120 {
			t.Errorf("%v was drawn %d times in %d", order, n, draws)
		}
	}
}

func TestChecksTightenWithDoubt(t *testing.T) {
	for round := range validation.LastRound {
		for streak := range uint8(validation.Experienced + 1) {
			if rate := round.CheckRate(streak); (round+1).CheckRate(streak) < rate || round.CheckRate(streak+1) > rate || rate == 0 {
				t.Errorf("the rate of round %d and streak %d is out of order", round, streak)
			}
		}
	}
}
