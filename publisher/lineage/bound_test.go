package lineage_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// job is one job of a chain or a stream.
type job struct {
	tasks uint64
	rate  float64 // at which a stream draws its tasks in the first round; 0: it gets a default sample
	full  bool    // there is time for more than the floor of that
}

// size returns the size of the job's default sample in a round.
func (j job) size(round validation.Round) uint64 {
	if j.full {
		return round.Grown(j.tasks, validation.DefaultSample(j.tasks))
	}
	return round.Grown(j.tasks, validation.FloorSample(j.tasks))
}

// sample returns the statement for a job if the sample of a round matches, but for the job's own bound, which sums ignore.
func (j job) sample(round validation.Round, random *rand.Rand) protocol.Statement {
	s := protocol.Statement{Tasks: j.tasks, Failed: uint8(round), Sample: j.size(round)}
	if j.rate > 0 && round == 0 {
		s.Rate, s.Sample = j.rate, 0
		for range j.tasks {
			if random.Float64() < j.rate {
				s.Sample++
			}
		}
	}
	s.Grade()
	return s
}

// caught draws a statement's sample, and reports whether it has one of the lies.
func caught(s protocol.Statement, lies uint64, random *rand.Rand) bool {
	for k := range min(s.Sample, lies) { // either set can be the one that is drawn
		if random.Uint64N(s.Tasks-k) < max(s.Sample, lies) {
			return true
		}
	}
	return false
}

// stream returns the jobs of a stream. The first has a sample of its own.
func stream(jobs, each uint64, full bool) []job {
	all := []job{{tasks: each, full: full}}
	for n := uint64(2); n <= jobs; n++ {
		rate, wanted := lineage.StreamRates(n * each)
		if full {
			rate = wanted
		}
		all = append(all, job{each, rate, full})
	}
	return all
}

// liars decide every result. They see the statement, keep the lies that have passed, and try again when they are caught.
type liars struct {
	most    uint64  // lies in one job
	maxRate float64 // they are honest in jobs of which more is drawn
}

// lies returns how many results of a job they spoil, if that many more would make the statement false.
func (l liars) lies(j job, round validation.Round, missing uint64) uint64 {
	rate := float64(j.size(round)) / float64(j.tasks)
	if j.rate > 0 && round == 0 {
		rate = j.rate
	}
	if rate > l.maxRate || round == validation.LastRound {
		return 0
	}
	return min(l.most, missing, j.tasks)
}

// deceive reports whether the statement for the first so many jobs is ever false. The liars may show it at that moment.
func (l liars) deceive(jobs []job, random *rand.Rand) bool {
	var sum lineage.Total
	var kept uint64
	for _, j := range jobs {
		for round := validation.Round(0); ; round++ {
			s := j.sample(round, random)
			next := sum
			next.Add(s)
			lies := l.lies(j, round, missing(next.SoFar(0), kept))
			if !caught(s, lies, random) {
				sum, kept = next, kept+lies
				break
			}
		}
		if kept > sum.SoFar(0).WrongAtMost {
			return true
		}
	}
	return false
}

// overtake reports whether a stream's statement is ever false if liars spoil every job from the given one on, and hold
// back the jobs of which something is drawn. With heeded, the statement allows for those.
func overtake(jobs []job, from int, heeded bool, random *rand.Rand) bool {
	var sum lineage.Total
	var kept uint64
	open := 0
	for k, j := range jobs {
		s := j.sample(0, random)
		switch {
		case k < from:
			sum.Add(s)
		case s.Sample == 0:
			sum.Add(s)
			kept += j.tasks
		case heeded:
			open++
		}
		if kept > sum.SoFar(open).WrongAtMost {
			return true
		}
	}
	return false
}

// missing returns how many more lies would exceed a statement's bound. It does not depend on the size of the latest
// draw, which is secret, unless that is a job's own sample.
func missing(s protocol.Statement, kept uint64) uint64 {
	bound := s.WrongAtMost
	if s.Rate > 0 {
		bound = lineage.WrongAmong(s.Rate, validation.Round(s.Failed))
	}
	return bound + 1 - min(bound, kept)
}

// checkRisk fails if more trials succeed than a risk of 5 % explains, with three standard deviations to spare. It also
// fails below a least share, since the liars or the bound are then too weak.
func checkRisk(t *testing.T, trials int, least float64, deceives func(*rand.Rand) bool) {
	t.Helper()
	const seed = 1
	random, n := rand.New(rand.NewPCG(seed, 0)), 0
	for range trials {
		if deceives(random) {
			n++
		}
	}
	share, most := float64(n)/float64(trials), 0.05+3*math.Sqrt(0.05*0.95/float64(trials))
	t.Logf("seed %d: %.2f %% of %d statements are false", seed, 100*share, trials)
	if share < least || share > most {
		t.Errorf("want %.2f to %.2f %%", 100*least, 100*most)
	}
}

func checkTheRiskOfSeveralJobs(t *testing.T, trials int) {
	mixed := []job{{tasks: 1000}, {tasks: 40, full: true}, {tasks: 300, full: true}, {tasks: 2000}, {tasks: 7}}
	atOnce, choosy, gradual := liars{most: 1e6, maxRate: 1}, liars{most: 1e6, maxRate: 0.03}, liars{most: 20, maxRate: 0.03}
	for _, k := range []struct {
		name  string
		jobs  []job
		liars liars
	}{
		{"chain of equal jobs", slices.Repeat(mixed[:1], 10), atOnce},
		{"chain of equal jobs, a few lies in each", slices.Repeat(mixed[:1], 30), gradual},
		{"chain of mixed jobs", slices.Repeat(mixed, 4), atOnce},
		{"chain of mixed jobs, lies at the least rate", slices.Repeat(mixed, 4), choosy},
		{"chain with a very large job", append(slices.Clone(mixed), job{tasks: 200_000}), choosy},
		{"stream of long tasks", stream(500, 1, false), gradual},
		{"stream of short tasks", stream(100, 10, true), choosy},
		{"stream of large jobs", stream(20, 200, false), gradual},
	} {
		t.Run(k.name, func(t *testing.T) {
			checkRisk(t, trials, 0.02, func(random *rand.Rand) bool { return k.liars.deceive(k.jobs, random) })
		})
	}
	t.Run("stream whose drawn jobs are held back", func(t *testing.T) {
		jobs := stream(500, 1, false)
		checkRisk(t, trials, 0.02, func(random *rand.Rand) bool { return overtake(jobs, 50, true, random) })
		for seed := range uint64(100) {
			if !overtake(jobs, 50, false, rand.New(rand.NewPCG(seed, 0))) {
				t.Errorf("seed %d: the liars fail even against a statement that ignores open samples", seed)
			}
		}
	})
}

// Liars who spoil one unit after the other, and never give up, use all of the risk. This adds it up exactly.
func TestEndlessLiarsRiskFivePercent(t *testing.T) {
	for _, rate := range []float64{0.003, 0.03, 0.2, 0.5, 0.97, 1} {
		risk, caught := 0.0, []float64{1} // the chance of each number of kept lies, when a sample has just failed
		for failed := range validation.Round(math.MaxUint8) {
			next, lying := make([]float64, lineage.WrongAmong(rate, failed)+1), 0.0
			for kept := range next {
				if kept < len(caught) {
					lying += caught[kept]
				}
				next[kept], lying = lying*rate, lying*(1-rate)
			}
			risk, caught = risk+lying, next
		}
		t.Logf("at a rate of %v, the risk is %.2f %%", rate, 100*risk)
		if risk > 0.05 || rate <= 0.03 && risk < 0.045 {
			t.Error("want at most 5 %, and at least 4.5 % at low rates")
		}
	}
	if none, overflow := lineage.WrongAmong(0, 0), lineage.WrongAmong(0.5, math.MaxUint8); min(none, overflow) < task.MaxTasks {
		t.Errorf("no draw allows %d wrong results, and countless failed samples %d", none, overflow)
	}
}

func TestSeveralJobsShareTheRisk(t *testing.T) {
	slow.Test(t)
	checkTheRiskOfSeveralJobs(t, 1000)
}

func TestSeveralJobsShareTheRiskPrecisely(t *testing.T) {
	needsLong(t)
	checkTheRiskOfSeveralJobs(t, 20_000)
}
