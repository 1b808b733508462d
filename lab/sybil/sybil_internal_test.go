package sybil

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestHonestWaitsAtMostDouble(t *testing.T) {
	slow.Test(t)
	once, bound := task.Check{Replicate: 1, MaxAttempts: 16}, task.Check{Replicate: 1, MaxAttempts: 16, Bound: task.MaxBound}
	for _, c := range append(Cases(),
		Case{Name: "10 drop, one result a task", play: siege{attackers: 10, attack: drops, check: once}.play},
		Case{Name: "10 drop, with a bound", play: siege{attackers: 10, attack: drops, check: bound}.play},
		Case{Name: "10 drop, in a busy cluster", play: siege{attackers: 10, attack: drops, rival: true}.play},
		Case{Name: "3 drop longer tasks", play: siege{attackers: 3, attack: drops, takes: 10_000}.play},
		Case{Name: "10 drop after a while", play: siege{attackers: 10, attack: dropsLate}.play},
		Case{Name: "20 drop", play: siege{attackers: 20, attack: drops}.play},
		Case{Name: "10 fail, with a bound", play: siege{attackers: 10, attack: fails, check: bound}.play},
		Case{Name: "2 hoard longer tasks", play: siege{attackers: 2, attack: hoards, takes: 10_000}.play},
	) {
		t.Run(c.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, err := c.Play(t.Context())
				t.Logf("%v instead of %v", o.Attacked, o.Quiet)
				if err != nil || !o.Harmless() {
					t.Errorf("%v instead of %v: %s, %v", o.Attacked, o.Quiet, o.Failed, err)
				}
			})
		})
	}
}

// It takes some seconds to tell a hoarder from a newcomer, and again for those who take over from him. So a very short
// job can take more than twice its time, but never its deadline.
func TestHoardersCostAMinuteAtMost(t *testing.T) {
	for name, s := range map[string]siege{
		"with a bound": {attackers: 2, attack: hoards, check: task.Check{Replicate: 1, MaxAttempts: 16, Bound: task.MaxBound}},
		"ten of them":  {attackers: 10, attack: hoards},
	} {
		if o, err := (Case{play: s.play}).Play(t.Context()); err != nil || o.Failed != "" || o.Attacked > o.Quiet+time.Minute {
			t.Errorf("%s: %v instead of %v: %s, %v", name, o.Attacked, o.Quiet, o.Failed, err)
		}
	}
}

func dropsLate(ctx context.Context, m *machine) error {
	if m.fleet.now%9000 == 0 {
		m.held = nil
	}
	return hoards(ctx, m)
}

// story is a fleet in a test, with a job.
type story struct {
	*fleet
	t   *testing.T
	job task.JobNumber
}

func newStory(t *testing.T, spec *task.JobSpec) *story {
	f, err := newFleet()
	s := &story{fleet: f, t: t}
	s.must(err)
	s.job, err = f.submit(besieged, spec)
	s.must(err)
	return s
}

func (s *story) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *story) come(count int, cores uint16, does behaviour) []*machine {
	s.t.Helper()
	joined, err := s.join(count, cores, does)
	s.must(err)
	return joined
}

func (s *story) wait(d task.Millis) {
	s.t.Helper()
	for range d / step {
		s.must(s.pass(s.t.Context()))
	}
}

// end waits until the job is done without a failed task, and returns its record.
func (s *story) end(limit time.Duration) *state.Job {
	s.t.Helper()
	_, err := s.finish(s.t.Context(), s.job, limit)
	s.must(err)
	j, _ := s.cluster.State.Job(s.job)
	return j
}

// Thirty newcomers behind one address, in a new cluster, get all that they ask for, and nothing is computed once more.
func TestNewcomersNoticeNothing(t *testing.T) {
	s := newStory(t, jobOf(1000))
	all := append(s.come(30, 2, computes), s.come(1, 64, computes)...)
	s.wait(step)
	for _, m := range all {
		if len(m.held) != 2*int(m.facts.Cores) {
			t.Fatalf("a new machine of %d cores holds %d tasks", m.facts.Cores, len(m.held))
		}
	}
	if j := s.end(time.Minute); j.Attempts != 2000 {
		t.Errorf("%d attempts for 2000 results", j.Attempts)
	}
}

// T5: a tab that is closed in the middle of its tasks, again and again, gets tasks each time, and uses up no attempt.
func TestATabIsClosedAHundredTimes(t *testing.T) {
	for name, c := range map[string]struct {
		tasks  int64
		others int
	}{"alone": {4, 0}, "beside a volunteer": {300, 1}} {
		t.Run(name, func(t *testing.T) {
			spec := jobOf(c.tasks)
			spec.Check = task.Check{Replicate: 1, MaxAttempts: 1}
			s := newStory(t, spec)
			s.come(c.others, 2, computes)
			tab := s.come(1, 4, func(context.Context, *machine) error { return nil })[0]
			for i := range 100 {
				if s.must(tab.call(t.Context(), 4, nil)); len(tab.held) != 4 {
					t.Fatalf("opened for the %d. time, it holds %d tasks", i+1, len(tab.held))
				}
				s.wait(1000)
				tab.held = nil
				s.must(tab.call(t.Context(), 0, nil))
			}
			tab.does = computes
			if j := s.end(10 * time.Minute); j.Attempts-j.Excused != uint64(c.tasks) {
				t.Errorf("the job pays for %d attempts at %d tasks", j.Attempts-j.Excused, c.tasks)
			}
		})
	}
}

// A task that fails everywhere ends its job: at once where machines have computed others, and in a deadline for each
// attempt where nobody has shown anything.
func TestWhatFailsEverywhereEnds(t *testing.T) {
	for name, c := range map[string]struct {
		tasks   int64 // the last one fails
		failure protocol.Failure
		within  task.Millis
	}{
		"among others":             {100, protocol.FailureEngine, 50_000},
		"everybody is new":         {1, protocol.FailureEngine, 4 * 60_000},
		"everybody gives it back":  {100, protocol.FailureAbandoned, 5 * 60_000},
		"nobody can get its input": {1, protocol.FailureInput, 4 * 60_000},
	} {
		t.Run(name, func(t *testing.T) {
			spec := jobOf(c.tasks)
			spec.Check.MaxAttempts, spec.Limits.Wall, spec.Limits.Deadline = 4, 30_000, 60_000
			s := newStory(t, spec)
			s.come(5, 2, func(ctx context.Context, m *machine) error {
				for i, a := range m.held {
					if a.Task.Index == uint64(c.tasks-1) {
						m.held = append(m.held[:i], m.held[i+1:]...)
						return m.call(ctx, 0, []protocol.Report{{Attempt: a.ID, Failure: c.failure}})
					}
				}
				return computes(ctx, m)
			})
			s.wait(c.within)
			st := s.cluster.State
			if j, _ := st.Job(s.job); j.State != state.JobDone || st.Stage(j.Stages[0]).Failed != 1 {
				t.Errorf("the job is in state %d, with %d failed tasks", j.State, st.Stage(j.Stages[0]).Failed)
			}
			s.must(st.Check())
		})
	}
}

// An account for each request fails no task, though no volunteer is there.
func TestAccountsWithoutEndFailNothing(t *testing.T) {
	s := newStory(t, jobOf(2))
	for i := range 300 {
		does := []behaviour{drops, fails}[i%2]
		s.machines = nil
		s.come(1, claimedCores, does)
		s.wait(2 * step)
	}
	s.machines = nil
	s.come(2, 2, computes)
	s.end(time.Minute)
}

// Wrong results are no use of the project's, whatever work they claim.
func TestWrongResultsAreNoUse(t *testing.T) {
	used := func(liars int) string {
		s := newStory(t, jobOf(20))
		s.come(liars, claimedCores, lies)
		s.come(3, 2, computes)
		j := s.end(time.Minute)
		if (j.Wrong > 0) != (liars > 0) {
			t.Errorf("%d liars, %d wrong results", liars, j.Wrong)
		}
		return fmt.Sprint(j.Used, " by the job, ", s.cluster.State.Shares.Today().Used, " today")
	}
	if with, without := used(5), used(0); with != without {
		t.Errorf("used with liars: %s; without: %s", with, without)
	}
}
