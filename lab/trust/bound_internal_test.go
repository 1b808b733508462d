package trust

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Every job ends, whatever its size and its fleet, and no honest host is penalized.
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
		if r.HonestStruck > 0 {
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

// Liars who stay just above the bound have the best chance of passing a sample.
func TestFewJobsAreCertifiedWrongly(t *testing.T) {
	needsLong(t)
	const jobs = 2000
	certified, wrongly := 0, 0
	for seed := range uint64(jobs) {
		s := barelyWrongJob(seed)
		_, r := run(t, s)
		if r.HonestStruck > 0 {
			t.Errorf("seed %d: %d honest hosts were penalized", seed, r.HonestStruck)
		}
		if r.Certified {
			certified++
		}
		if r.Certified && r.AcceptedWrongRate > s.Epsilon {
			wrongly++
		}
	}
	t.Logf("of %d jobs, %d were certified, %d of them wrongly", jobs, certified, wrongly)
	if wrongly > jobs*6/100 {
		t.Error("too many were certified wrongly")
	}
}

// barelyWrongJob returns a job whose liars agree, and spoil a little more than the bound allows. In about half of
// the jobs all hosts lie, and in some they take a new account whenever they are caught.
func barelyWrongJob(seed uint64) Scenario {
	r := rand.New(rand.NewPCG(seed, 8))
	s, g := Default(), defaultGroup()
	s.Seed, s.Hosts, s.Tasks, s.Epsilon, s.Referee = seed, 10+r.IntN(20), 500, 0.05, float64(r.IntN(2))
	s.Check.Kind = Bound
	g.Share = min(1, 0.5+r.Float64())
	g.Cheat = (1 + r.Float64()/4) * s.Epsilon / g.Share
	if seed%20 == 0 {
		g.Lifetime.Results = math.MaxInt32
	}
	s.Groups = []Group{g}
	return s
}

// The sample heals a job, or ends it openly, with or without a further referee.
func TestThePublishersSample(t *testing.T) {
	instant := func(g *Group) { g.Instant = true }
	for _, k := range []struct {
		name      string
		s         Scenario
		certified bool
	}{
		{"eight of ten lie", small(2, ring(0.8, nil)), true},
		{"they answer instantly", small(2, ring(0.8, instant)), true},
		{"one host for each task", small(1, ring(0.8, nil)), true},
		{"nearly all lie, but rarely", small(2, ring(0.96, func(g *Group) { g.Cheat = 0.02 })), true},
		{"an engine errs", small(2, ring(0.3, func(g *Group) { g.OtherEngine, g.Cheat = true, 0.1 })), true},
		{"all lie", small(2, ring(1, nil)), false},
		{"all lie, and take new accounts", small(2, ring(1, func(g *Group) { g.Lifetime.Results = 30 })), false},
	} {
		for _, check := range []CheckKind{Bound, Replicated} {
			for _, referee := range []float64{0, 0.001, 1} {
				s := k.s
				s.Check.Kind, s.Referee, s.Publisher.Sample, s.Segments = check, referee, BoundSample, 8
				s.TaskSeconds = 0.001 // so that every mismatch is reported; see TestLongTasksLimitWhatASampleReports
				if !k.certified {
					s.Tasks = 100 // liars with new accounts can have each task computed dozens of times
				}
				_, r := run(t, s)
				if r.Certified != k.certified || r.Wrong+r.Failed > 0 || r.Certified != (r.ReleasedShare == 1) || r.HonestStruck+r.EnginesStruck > 0 {
					t.Errorf("%s, %s, referee %v: %+v", k.name, check, referee, *r)
				}
			}
		}
	}
}

// A job with a bound ends as long as one volunteer is left.
func TestNothingWaitsForAVolunteer(t *testing.T) {
	for _, leaving := range []Leaving{{Results: 3, Share: 1}, {Results: 30, Share: 1}, {Results: 5, Share: 0.9, ForGood: true}} {
		s := small(1)
		s.Check.Kind, s.Publisher.Sample, s.Honest = Bound, DefaultSample, leaving
		if _, r := run(t, s); !r.Certified || r.ReleasedShare != 1 || leaving.ForGood != (r.Identities == s.Hosts) {
			t.Errorf("%+v: %+v", leaving, *r)
		}
	}
}

// anyJob is a job with a bound and a fleet, both small.
func anyJob(seed uint64) Scenario {
	r := rand.New(rand.NewPCG(seed, 7))
	s := Default()
	s.Seed, s.Check.Kind = seed, Bound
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
