package schedule_test

import (
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// sharing has hosts ask for one task after the other, each of which they return before the
// next, and counts what each job got.
type sharing struct {
	t *testing.T
	*table
	o   *schedule.Overlay
	got map[task.StageID]int
}

func share(t *testing.T, floors [charter.Classes]uint16, jobs ...schedule.JobFacts) *sharing {
	return &sharing{t: t, table: &table{jobs: jobs, floors: floors}, o: schedule.NewOverlay(), got: map[task.StageID]int{}}
}

// facts of a job of a project and account of its own, whose tasks take so many credits.
func facts(project task.ProjectID, class charter.Class, credits uint64) schedule.JobFacts {
	f := job(project, 1<<40, 1)
	f.Class, f.Used, f.Results = class, credits, 1
	return f
}

func (s *sharing) ask(n int) {
	s.t.Helper()
	for range n {
		s.give(host(1), 1)
	}
}

// give has a host ask for n tasks, and return them.
func (s *sharing) give(h schedule.Host, n int) {
	s.t.Helper()
	picks, why := schedule.For(s, s.o, h, n, zero)
	if len(picks) != n {
		s.t.Fatalf("got %d tasks because %q, want %d", len(picks), why, n)
	}
	for _, p := range picks {
		s.got[p.Stage]++
		f := &s.jobs[p.Stage-1]
		f.Used, f.Results = f.Used+f.Used/f.Results, f.Results+1
	}
	s.o.Settle(picks, true, h)
}

// near reports whether job n got about so much of what all jobs got, in ‰ of the work.
func (s *sharing) near(n task.StageID, want int) {
	s.t.Helper()
	var all, its int
	for stage, tasks := range s.got {
		work := tasks * int(s.jobs[stage-1].Used/s.jobs[stage-1].Results)
		all += work
		if stage == n {
			its = work
		}
	}
	if got := 1000 * its / max(1, all); got < want-8 || got > want+8 {
		s.t.Errorf("job %d got %d ‰, want %d: %v", n, got, want, s.got)
	}
}

var floors = [charter.Classes]uint16{charter.Newcomer: 100, charter.Education: 50, charter.Guest: 10}

// What counts is what tasks take, not how many there are.
func TestShortAndLongTasksShareEqually(t *testing.T) {
	s := share(t, floors, facts(1, charter.Open, 10), facts(2, charter.Open, 1000))
	s.ask(20_000)
	s.near(1, 500)
}

// An account that divides its work among projects has no more of the fleet.
func TestAccountsHaveEqualShares(t *testing.T) {
	jobs := []schedule.JobFacts{facts(1, charter.Open, 10)}
	for p := range task.ProjectID(9) {
		f := facts(2+p, charter.Open, 10)
		f.Owner = 2
		jobs = append(jobs, f)
	}
	s := share(t, floors, jobs...)
	s.ask(10_000)
	s.near(1, 500)
}

// Nor has one whose projects were admitted to several classes.
func TestAnAccountHasOneShareInAllClasses(t *testing.T) {
	jobs := []schedule.JobFacts{facts(1, charter.Open, 10)}
	for class := range charter.Guest {
		f := facts(2+task.ProjectID(class), class, 10)
		f.Owner = 2
		jobs = append(jobs, f)
	}
	s := share(t, floors, jobs...)
	s.ask(10_000)
	s.near(1, 500)
}

// F1: a class gets its floor however many others want the fleet, and guests what is left.
func TestFloorsAreDelivered(t *testing.T) {
	jobs := []schedule.JobFacts{facts(1, charter.Newcomer, 30), facts(2, charter.Education, 700), facts(3, charter.Guest, 5)}
	for p := range task.ProjectID(30) {
		jobs = append(jobs, facts(4+p, charter.Open, 10))
	}
	s := share(t, floors, jobs...)
	s.ask(40_000)
	s.near(1, 100)
	s.near(2, 50)
	s.near(3, 10)
}

// A floor is no ceiling.
func TestAClassMayHaveMoreThanItsFloor(t *testing.T) {
	s := share(t, floors, facts(1, charter.Newcomer, 10), facts(2, charter.Open, 10))
	s.ask(10_000)
	s.near(1, 500)
}

// Who comes later begins where the others are: neither what he did not use before, nor what
// others had, is a claim.
func TestNobodySavesUp(t *testing.T) {
	late := facts(2, charter.Open, 10)
	late.Count = 0
	s := share(t, floors, facts(1, charter.Open, 10), late)
	s.ask(5000)
	s.jobs[1].Count = 1 << 40
	clear(s.got)
	s.ask(1000)
	s.near(2, 500)
}

// Machines that are kept for a class without work take nothing long.
func TestWhatIsLentComesBack(t *testing.T) {
	long := facts(1, charter.Open, 10)
	long.Long = true
	s := share(t, [charter.Classes]uint16{charter.Civic: 200}, long)
	idle := 0
	for id := range task.HostID(1000) {
		h := host(1)
		h.ID = id + 1
		picks, why := schedule.For(s, s.o, h, 1, zero)
		if len(picks) == 0 {
			idle++
			if why != task.ReasonLent {
				t.Fatalf("host %d got nothing because %q", h.ID, why)
			}
			h.AllowAll, h.Allow = false, []string{"science"}
			if picks, why = schedule.For(s, s.o, h, 1, zero); len(picks) != 1 {
				t.Fatalf("host %d allows the project by name, and got nothing because %q", h.ID, why)
			}
		}
	}
	if idle < 160 || idle > 240 {
		t.Errorf("%d of 1000 hosts are kept free, want about 200", idle)
	}
}

// at is a host that asks at a time.
func at(account task.AccountID, now task.Millis) schedule.Host {
	h := host(account)
	h.Now = now
	return h
}

// Who asks for few tasks has long ones: each is of the project whose turn it is.
func TestFewTasksAreOfTheNextProjects(t *testing.T) {
	v := &table{jobs: []schedule.JobFacts{job(1, 1000, 2), job(2, 1000, 2), job(3, 1000, 2)}}
	o := schedule.NewOverlay()
	for account := range task.AccountID(3) {
		picks, _ := schedule.For(v, o, at(account+1, 1000), 1, zero)
		if want := []schedule.Pick{{Stage: task.StageID(account + 1)}}; !reflect.DeepEqual(picks, want) {
			t.Errorf("host %d got %v, want %v", account+1, picks, want)
		}
	}
}

// Shares and floors are the same whether hosts ask for few tasks or for many.
func TestSharesOfHostsThatAskForMany(t *testing.T) {
	slow.Test(t)
	for _, every := range []task.Millis{1, 100} {
		s := share(t, floors, facts(1, charter.Newcomer, 30), facts(2, charter.Open, 10), facts(3, charter.Open, 1000), facts(4, charter.Open, 10))
		s.jobs[1].Owner, s.jobs[3].Owner = 9, 9
		for p := range task.ProjectID(16) {
			s.jobs = append(s.jobs, facts(5+p, charter.Open, 10))
		}
		for i := range s.jobs {
			s.jobs[i].Replicate = 2
		}
		for n := range task.Millis(40_000) {
			s.give(at(task.AccountID(1+n%20), 1000+every*n), 32)
		}
		s.near(1, 100)
		s.near(3, 50) // 900 ‰ among 18 accounts
		s.near(5, 50)
		s.near(2, 25)
	}
}
