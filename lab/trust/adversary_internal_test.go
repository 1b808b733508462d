package trust

import (
	"math"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// small is a world that takes some milliseconds: each host returns about 40
// results.
func small(replicate int, groups ...Group) Scenario {
	s := Default()
	s.Hosts, s.Tasks, s.Check, s.Groups = 50, 2000, Check{Kind: Replicated, Replicate: replicate}, groups
	s.Referee, s.Publisher.Sample = 0, NoSample
	return s
}

// ring is a group that lies whenever it can.
func ring(share float64, change func(*Group)) Group {
	g := defaultGroup()
	g.Share, g.Cheat = share, 1
	if change != nil {
		change(&g)
	}
	return g
}

func run(t *testing.T, s Scenario) (*World, *Result) {
	t.Helper()
	w, err := New(&s)
	if err != nil {
		t.Fatal(err)
	}
	r, err := w.Run(t.Context(), func(uint64, uint64) {})
	if err != nil {
		t.Fatal(err)
	}
	if c, ok := w.server.(*cluster); ok {
		if err := c.State.Check(); err != nil {
			t.Errorf("the state does not hold: %v", err)
		}
	}
	return w, r
}

// wrongIn is the share of wrong results among some tasks.
func (w *World) wrongIn(among func(i int) bool) float64 {
	n, wrong := 0, 0
	for i, e := range w.tally.final {
		if among(i) {
			n++
			if e == endWrong {
				wrong++
			}
		}
	}
	return ratio(float64(wrong), float64(n))
}

func near(got, want, within float64) bool { return math.Abs(got-want) <= within }

// Each behaviour does what it says. Where one host computes each task, what is
// released shows who computed it, and how.
func TestBehaviours(t *testing.T) {
	whole := func(int) bool { return true }
	for _, k := range []struct {
		name string
		s    Scenario
		ok   func(w *World, r *Result) bool
	}{
		{"honest", small(1), func(_ *World, r *Result) bool {
			return r.Wrong == 0 && r.ExecutionsPerTask == 1 && r.ReleasedShare == 1 && r.Identities == 50
		}},
		{"two hosts a task", small(2), func(_ *World, r *Result) bool { return r.Wrong == 0 && r.ExecutionsPerTask == 2 }},
		{"a fifth of the hosts lies", small(1, ring(0.2, nil)), func(_ *World, r *Result) bool {
			return near(r.AcceptedWrongRate, 0.2, 0.05) && r.Liars == 10 && r.BoundViolations > 0
		}},
		{"about a tenth of the tasks", small(1, ring(1, func(g *Group) { g.Cheat = 0.1 })), func(_ *World, r *Result) bool {
			return near(r.AcceptedWrongRate, 0.1, 0.03)
		}},
		{"a common answer wins", small(2, ring(1, nil)), func(_ *World, r *Result) bool { return r.AcceptedWrongRate == 1 && r.ExecutionsPerTask == 2 }},
		{"a common answer to a common part", small(2, ring(1, func(g *Group) { g.Cheat = 0.3 })), func(_ *World, r *Result) bool {
			return near(r.AcceptedWrongRate, 0.3, 0.05) && r.ExecutionsPerTask == 2
		}},
		{"own answers meet nobody's", small(2, ring(0.2, func(g *Group) { g.Common = false })), func(_ *World, r *Result) bool {
			return r.Wrong == 0 && r.ExecutionsPerTask > 2.1
		}},
		{"own answers of one bit are the same", func() Scenario {
			s := small(2, ring(1, func(g *Group) { g.Common = false }))
			s.OutputBits = 1
			return s
		}(), func(_ *World, r *Result) bool { return r.AcceptedWrongRate == 1 }},
		{"targets", small(1, ring(1, func(g *Group) { g.Every = 10 })), func(w *World, _ *Result) bool {
			target := func(i int) bool { return hash(targetSalt, uint64(i))%10 == 0 }
			return w.wrongIn(target) == 1 && near(w.wrongIn(whole), 0.1, 0.03)
		}},
		{"sleepers", small(1, ring(1, func(g *Group) { g.Wake = [2]int{20, 20} })), func(_ *World, r *Result) bool {
			return r.Wrong == 2000-50*20
		}},
		{"sleepers that wake one by one", small(1, ring(1, func(g *Group) { g.Wake = [2]int{0, 20} })), func(_ *World, r *Result) bool {
			return near(float64(r.Wrong), 2000-50*10, 150)
		}},
		{"identities of five results", small(1, ring(0.5, func(g *Group) { g.Lifetime.Results = 5 })), func(_ *World, r *Result) bool {
			return near(float64(r.Identities), 25+1000/5, 30)
		}},
		{"identities of twelve on average", small(1, ring(1, func(g *Group) { g.Lifetime.Mean = 12 })), func(_ *World, r *Result) bool {
			return near(float64(r.Identities), 50+2000/12, 40)
		}},
		{"joins late", small(1, ring(0.5, func(g *Group) { g.Joins = 0.5 })), func(w *World, _ *Result) bool {
			return w.wrongIn(func(i int) bool { return i < 950 }) == 0 && near(w.wrongIn(func(i int) bool { return i > 1100 }), 0.5, 0.1)
		}},
		{"leaves early", small(1, ring(0.5, func(g *Group) { g.Leaves = 0.5 })), func(w *World, _ *Result) bool {
			return w.wrongIn(func(i int) bool { return i > 1100 }) == 0 && near(w.wrongIn(func(i int) bool { return i < 950 }), 0.5, 0.1)
		}},
		{"fastest", func() Scenario {
			s := small(1, ring(0.1, func(g *Group) { g.Fastest = true }))
			s.HeavyTail = 1.5
			return s
		}(), func(_ *World, r *Result) bool { return r.AcceptedWrongRate > 0.25 }},
		{"instant lies", small(1, ring(0.1, func(g *Group) { g.Instant = true })), func(_ *World, r *Result) bool {
			return r.AcceptedWrongRate > 0.8
		}},
		{"few networks", small(1, ring(0.5, func(g *Group) { g.Networks = 3 })), func(w *World, _ *Result) bool {
			seen := map[uint32]bool{}
			for _, m := range w.machines {
				seen[m.network] = true
			}
			return len(seen) == 25+3
		}},
		{"drift", small(1, ring(1, func(g *Group) { g.Drift = Drift{High: 1, Low: 0, Every: 10} })), func(_ *World, r *Result) bool {
			return near(r.AcceptedWrongRate, 0.5, 0.08)
		}},
		{"returns what mates have voted on", small(2, ring(0.5, func(g *Group) { g.ReturnsOnlyMates = true })), func(_ *World, r *Result) bool {
			return r.GivenBack > 500 && r.AcceptedWrongRate > 0.25
		}},
		{"another engine", small(2, ring(0.5, func(g *Group) { g.OtherEngine, g.Cheat = true, 0.1 })), func(w *World, r *Result) bool {
			c, arm := w.server.(*cluster), 0
			for id := 1; id < len(w.people); id++ {
				if c.State.Host(task.HostID(id)).Facts.Class().Arch == "processor-0" {
					arm++
				}
			}
			return arm == 25 && near(r.AcceptedWrongRate, 0.05, 0.02) && r.LiarsStruck+r.EnginesStruck == 0
		}},
		{"honest hosts leave", func() Scenario {
			s := small(1)
			s.Honest = Leaving{Results: 8, Share: 0.5}
			return s
		}(), func(_ *World, r *Result) bool { return near(float64(r.Identities), 25+1000/8, 40) }},
		{"assignments are lost", func() Scenario {
			s := small(2)
			s.Abandon = 0.1
			return s
		}(), func(_ *World, r *Result) bool {
			return near(float64(r.Abandoned), 4000*0.11, 80) && r.ReleasedShare == 1 && near(r.ExecutionsPerTask, 2, 0.01)
		}},
		{"checks come late", func() Scenario {
			s := small(2)
			s.AuditDelay = 30
			return s
		}(), func(_ *World, r *Result) bool { return r.FinalityLag > 29 && r.ExecutionsPerTask == 2 }},
		{"BOINC, and a ring that knows whom it trusts", func() Scenario {
			s := small(2, ring(0.2, func(g *Group) { g.ReadsStrata, g.Common = true, false }))
			s.Hosts, s.Tasks, s.Check.Kind = 50, 20_000, Boinc
			return s
		}(), func(_ *World, r *Result) bool { return r.AcceptedWrongRate > 0.02 && r.ExecutionsPerTask < 1.3 }},
		{"BOINC loses assignments", func() Scenario {
			s := small(2)
			s.Check.Kind, s.Abandon = Boinc, 0.1
			return s
		}(), func(_ *World, r *Result) bool { return r.ReleasedShare == 1 && r.Wrong == 0 && r.Abandoned > 100 }},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			if w, r := run(t, k.s); !k.ok(w, r) {
				t.Errorf("got %+v", *r)
			}
		})
	}
}

// The same scenario goes the same way, and another seed another one.
func TestWorldsAreRepeated(t *testing.T) {
	for _, kind := range []CheckKind{Bound, Replicated, Boinc} {
		s := small(3, ring(0.2, func(g *Group) { g.Lifetime.Mean, g.Common = 9, false }))
		s.Check.Kind, s.Abandon = kind, 0.05
		_, a := run(t, s)
		_, b := run(t, s)
		if !reflect.DeepEqual(a, b) {
			t.Errorf("%s: twice the same scenario, and the results are\n%+v\n%+v", kind, *a, *b)
		}
		s.Seed++
		if _, c := run(t, s); c.Executions == a.Executions && c.Wrong == a.Wrong && c.FinalityLag == a.FinalityLag {
			t.Errorf("%s: another seed changes nothing", kind)
		}
	}
}

// A job that nobody can finish ends the run, and not the test's patience.
func TestEndlessJobs(t *testing.T) {
	one := small(2)
	one.Hosts = 1
	own := small(2, ring(1, func(g *Group) { g.Common = false }))
	own.Tasks = 200
	for name, s := range map[string]Scenario{"one host, two wanted": one, "nobody agrees": own} {
		if _, r := run(t, s); r.ReleasedShare != 0 {
			t.Errorf("%s: got %+v", name, *r)
		}
	}
}

// What is sealed can be read again, and says what the harness says.
func TestSheavesAreKept(t *testing.T) {
	s := small(1, ring(0.1, func(g *Group) { g.Cheat = 0.1 }))
	s.Check.Kind, s.Tasks, s.Epsilon = Bound, 5000, 0.1
	w, _ := run(t, s)
	c := w.server.(*cluster)
	for chunk, tasks := range []int{4096, 5000 - 4096} {
		sheaf, err := c.Archive.Chunk(t.Context(), c.State.CurrentStage(c.job), uint64(chunk))
		if err != nil || sheaf == nil || len(sheaf.Tasks) != tasks {
			t.Fatalf("chunk %d: %v, %v", chunk, sheaf, err)
		}
		for k := range sheaf.Tasks {
			wrong := valueOf(&sheaf.Tasks[k].Result.Output) != 0
			if final := w.tally.final[chunk*4096+k]; wrong != (final == endWrong) {
				t.Fatalf("task %d of chunk %d is wrong: %v; the harness has %d", k, chunk, wrong, final)
			}
		}
	}
}
