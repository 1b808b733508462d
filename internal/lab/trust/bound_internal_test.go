package trust

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Every job with a bound ends, be it small, and whoever computes it; nobody honest is
// struck where there is a referee; and over many jobs no more is wrong than the bounds
// allow, as rarely as they promise.
func TestJobsWithABoundEnd(t *testing.T) {
	needsLong(t)
	const jobs = 100
	over := 0
	for seed := range uint64(jobs) {
		s := anyJob(seed)
		_, r := run(t, s)
		if r.ReleasedShare != 1 {
			t.Errorf("seed %d: the job does not end: %+v\n%+v", seed, s, *r)
		}
		if s.Referee == 1 && r.HonestStruck > 0 {
			t.Errorf("seed %d: %d honest hosts are struck: %+v", seed, r.HonestStruck, s)
		}
		if r.AcceptedWrongRate > s.Epsilon {
			t.Logf("seed %d: %.1e wrong, %.1e allowed: %+v", seed, r.AcceptedWrongRate, s.Epsilon, s)
			over++
		}
	}
	if over > jobs/20 {
		t.Errorf("%d of %d jobs have more wrong results than their bounds allow", over, jobs)
	}
}

// anyJob is a job with a bound and a fleet, both small.
func anyJob(seed uint64) Scenario {
	r := rand.New(rand.NewPCG(seed, 7))
	s := Default()
	s.Seed = seed
	s.Hosts = 5 + int(math.Exp(r.Float64()*math.Log(300)))
	s.Tasks = int(math.Exp(r.Float64() * math.Log(20_000)))
	s.Epsilon = math.Pow(10, -1-2*r.Float64())
	s.Abandon = float64(r.IntN(2)) * r.Float64() / 10
	s.Referee = float64(1 - r.IntN(3)/2)
	for range r.IntN(3) {
		g := defaultGroup()
		g.Share = r.Float64() * 0.2
		g.Cheat = math.Pow(10, -2*r.Float64())
		g.Common = r.IntN(2) == 0
		g.Lifetime.Results = r.IntN(2) * (1 + r.IntN(40))
		g.Wake[1] = r.IntN(2) * r.IntN(60)
		s.Groups = append(s.Groups, g)
	}
	return s
}
