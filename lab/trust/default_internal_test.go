package trust

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
)

// example returns one of the scenarios that come with the sources.
func example(t *testing.T, name string) Scenario {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "examples", "scenarios", name+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := Parse(b)
	if err != nil {
		t.Fatal(err)
	}
	return *s
}

func TestTheDefaultCheckIsThatOfAJobFile(t *testing.T) {
	program, err := filepath.Abs(filepath.Join("..", "kernels", "sieve.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	for _, tasks := range []int{1, 1000, 10_001, 100_000, 110_000, 1_000_000} {
		path := filepath.Join(t.TempDir(), "job.yaml")
		if err := os.WriteFile(path, fmt.Appendf(nil, "project: p\nprogram: %q\nsplit: {range: {to: %d, step: 1}}\n", program, tasks), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := publisher.Load(path)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := file.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s := Default()
		s.Tasks = tasks
		if got := s.check(); got != plan.Spec.Check {
			t.Errorf("%d tasks have the check %+v, want %+v", tasks, got, plan.Spec.Check)
		}
	}
}

func TestAFetchedJobIsCertifiedCheaply(t *testing.T) {
	for name, targeted := range map[string]uint64{"honest": 10, "flaky": 15} {
		s := example(t, "fetched/"+name)
		_, r := run(t, s)
		t.Logf("seed %d: the publisher computes %.1f %% of the tasks, and the job is %s", s.Seed, 100*r.PublisherWork, r.Statement)
		if !r.Certified || r.BoundMax > 0.11 || r.PublisherWork > 0.06 {
			t.Errorf("got %+v", *r)
		}
		if want := float64(30+targeted) / 1000; r.Statement.Sample != 30 || r.Statement.Targeted != targeted || r.PublisherWork != want {
			t.Errorf("want 30 drawn and %d targeted tasks, and no others", targeted)
		}
	}
}

// Of 100 tasks, the default sample has 20, and its floor 3. The job takes about ten times as long as a task.
func TestTimeLimitsOnlyWhatGoesBeyondTheFloor(t *testing.T) {
	for _, k := range []struct {
		name    string
		absent  bool
		cores   int
		seconds float64
		sample  uint64
		state   string
	}{
		{"short tasks", true, 1, 1, 20, protocol.SampleCertified},
		{"the floor outlasts the time", true, 1, 300, 3, protocol.SampleSpotChecked},
		{"what has begun is finished", true, 8, 300, 8, protocol.SampleSpotChecked},
		{"three tasks begin in 24 seconds", true, 2, 10, 6, protocol.SampleSpotChecked},
		{"a waiting publisher computes ahead", false, 4, 300, 20, protocol.SampleCertified},
	} {
		s := Default()
		s.Hosts, s.Tasks, s.TaskSeconds, s.Referee = 20, 100, k.seconds, 0
		s.Publisher = Publisher{Absent: k.absent, Sample: DefaultSample, Cores: k.cores}
		if _, r := run(t, s); r.Statement.Sample != k.sample || r.Statement.State != k.state {
			t.Errorf("seed %d, %s: the job is %s; want a sample of %d", s.Seed, k.name, r.Statement, k.sample)
		}
	}
}

func TestAnAbsentPublisherGetsErrataOrARefutation(t *testing.T) {
	s := example(t, "fetched/honest")
	s.Hosts, s.Groups = 10, []Group{ring(0.2, nil)}
	_, r := run(t, s)
	if got := r.Statement; !r.Certified || !got.Errata || got.Failed != 1 || got.Sample != 45 || r.Errata == 0 || r.Wrong > 0 || r.HonestStruck > 0 {
		t.Errorf("seed %d, two of ten lie: got %+v", s.Seed, *r)
	}
	s.Groups = []Group{ring(1, nil)}
	if _, r := run(t, s); !r.Statement.Is(protocol.SampleRefuted) || r.False || r.ReleasedShare != 1 {
		t.Errorf("seed %d, all lie: got %+v", s.Seed, *r)
	}
}

// Rare lies usually pass the draw, but some of them have met an honest vote.
func TestVotesExposeWhatTheDrawMisses(t *testing.T) {
	s := example(t, "fetched/honest")
	s.Hosts, s.Tasks, s.Groups = 10, 300, []Group{ring(0.5, func(g *Group) { g.Cheat = 0.02 })}
	var errata uint64
	for seed := range uint64(5) {
		s.Seed = seed
		w, r := run(t, s)
		for _, i := range w.tally.voted {
			if w.tally.final[i] == endWrong {
				t.Errorf("seed %d: liars have outvoted an honest host at task %d, and the job is %s", seed, i, r.Statement)
			}
		}
		errata += r.Errata
	}
	if errata == 0 {
		t.Error("no lie was corrected")
	}
}

// A sample that has failed reports only the mismatches that the publisher can begin to repeat in 24 seconds.
func TestLongTasksLimitWhatASampleReports(t *testing.T) {
	for seconds, want := range map[float64]string{0.1: protocol.SampleCertified, 300: protocol.SampleRefuted} {
		s := small(1, ring(0.8, nil))
		s.Publisher.Sample, s.TaskSeconds = BoundSample, seconds
		if _, r := run(t, s); r.Statement.State != want {
			t.Errorf("seed %d, tasks of %v s: got %+v", s.Seed, seconds, *r)
		}
	}
}

// The runs are those of sheaf-lab sim trust --table examples/scenarios/beyond --seeds 500.
func TestFewDefaultStatementsAreFalse(t *testing.T) {
	needsLong(t)
	const seeds = 500
	for _, kind := range []string{"waits", "absent"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			all := 0
			for _, tasks := range []int{30, 100, 300, 1000} {
				s := example(t, fmt.Sprintf("beyond/%s-%d", kind, tasks))
				first, byRound := s.Seed, map[uint8]int{}
				for ; s.Seed < first+seeds; s.Seed++ {
					if _, r := run(t, s); r.False {
						byRound[r.Statement.Failed]++
						all++
					}
				}
				t.Logf("%d tasks, seeds %d to %d: false statements by round: %v", tasks, first, s.Seed-1, byRound)
			}
			t.Logf("%d of 2,000 statements are false", all)
			if all > 120 {
				t.Error("that is more than 120")
			}
			if all < 50 {
				t.Error("these liars no longer use the risk that they are given")
			}
		})
	}
}
