package coordinatortest_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestPendingCreditBecomesTheTeamsCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		job := c.NewPublisher(1, program(t)).Submit(spec(t, 4, 2))
		adas, bobs := c.NewParty(2001), c.NewParty(2002)
		ada, bob := c.NewHostOf(adas, 1, honest), c.NewHostOf(bobs, 2, honest)
		adas.Do(protocol.PurposeAppear, protocol.Appear{Name: "Ada", Team: "Physics Club"})
		bobs.Do(protocol.PurposeAppear, protocol.Appear{Name: "Bob", Team: "physics-club"})
		adas.Do(protocol.PurposeAppear, protocol.Appear{Name: "Zoe\u0308  李", Team: "physics club"})
		given := ada.Contact(4).Attempts
		probe := protocol.Exchange{Brief: true, Held: []task.AttemptID{given[0].ID}, Facts: bob.Facts}
		if jobs := bob.Do(protocol.PurposeExchange, probe).Exchange.Briefing.Jobs; len(jobs) > 0 {
			t.Errorf("a host is told about the attempt of another: %+v", jobs)
		}
		first := ada.Contact(0).Briefing.Totals.Host
		if first.PendingResults != 4 || first.PendingCredit < 4 || first.Credit != 0 {
			t.Fatalf("the acknowledgement of 4 results comes with %+v", first)
		}
		if page := string(c.Get("/jobs/" + job.String())); strings.Count(page, "<td>not public yet</td>") != 4 {
			t.Errorf("the running job's page lacks 4 rows that are not public yet:\n%s", page)
		}
		c.Kill(c.LeaderNode())
		if got := ada.Contact(0).Briefing.Totals.Host; got != first {
			t.Errorf("the next leader says %+v, want %+v", got, first)
		}
		work(t, c, job, []*coordinatortest.Host{bob}, nil)
		got := ada.Contact(0).Briefing.Totals
		team := protocol.ListedTeam{Team: "physics-club", Name: "Physics Club", Accounts: 2, Machines: 2, Valid: 8, Credit: 2 * first.PendingCredit}
		if got.Name != "Zoë 李" || got.Account != (protocol.Tally{Valid: 4, Credit: first.PendingCredit}) || *got.Team != team {
			t.Errorf("after the release, got %+v and %+v", got, got.Team)
		}
		bobs.Do(protocol.PurposeAppear, protocol.Appear{Name: "Bob", Team: "<Клуб>"})
		time.Sleep(2 * time.Second)
		if page := string(c.Get(protocol.TeamPath("клуб"))); !strings.Contains(page, "<h1><bdi>&lt;Клуб&gt;") || !strings.Contains(page, "Bob") {
			t.Errorf("the team's page lacks its name or its member:\n%s", page)
		}
	})
}

func TestNewcomerCannotRespellATeam(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		founder, newcomer := c.NewParty(2001), c.NewParty(2002)
		host := c.NewHostOf(founder, 1, honest)
		c.NewHostOf(newcomer, 2, honest)
		for i, step := range []struct {
			who          *coordinatortest.Party
			typed, shown string
		}{
			{founder, "physics-club", "physics-club"},
			{newcomer, "pHySiCs cLuB!!!", "physics-club"},
			{newcomer, "PHYSICS CLUB", "physics-club"}, // now as a member
			{newcomer, "", "physics-club"},
			{founder, "Physics Club", "Physics Club"}, // as the only member
			{newcomer, "PHYSICS CLUB", "Physics Club"},
		} {
			step.who.Do(protocol.PurposeAppear, protocol.Appear{Name: "Ada", Team: step.typed})
			if got := host.Contact(0).Briefing.Totals.Team.Name; got != step.shown {
				t.Errorf("step %d: the team is shown as %q, want %q", i, got, step.shown)
			}
		}
	})
}

func TestProjectPictures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		owner, stranger, moderator := c.NewPublisher(1, program(t)), c.NewPublisher(2), c.NewPublisher(3)
		c.Operator().Do(protocol.PurposeSetOperator, protocol.Operator{Key: moderator.Public(), Name: "moderator", Role: protocol.RoleModerator})
		own, standard := picture.Default("another"), picture.Default(owner.Project)
		for i, step := range []struct {
			sender      *coordinatortest.Publisher
			file, shown []byte
			refused     bool
		}{
			{owner, []byte("<svg/>"), standard, true},
			{stranger, own, standard, true},
			{moderator, own, standard, true},
			{owner, own, own, false},
			{stranger, nil, own, true},
			{moderator, nil, standard, false},
			{owner, own, own, false},
		} {
			reply := step.sender.Send(step.sender.Envelope(protocol.PurposeSetPicture, protocol.SetPicture{Project: owner.Project, Picture: step.file}))
			if (reply.Error != nil) != step.refused {
				t.Errorf("step %d: got the error %v", i, reply.Error)
			}
			time.Sleep(time.Second)
			for node := range 3 {
				if got, err := stranger.TryRead(protocol.PicturePath(owner.Project), node); !bytes.Equal(got, step.shown) {
					t.Errorf("step %d: node %d serves the wrong picture (%v)", i, node, err)
				}
			}
		}
		owner.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: owner.Project, Description: "Counts primes."})
		s, host := spec(t, 4, 2), c.NewHost(1, honest)
		s.Name = "twin primes"
		job := owner.Submit(s)
		want := []protocol.JobBrief{{Job: job, Name: s.Name, Description: "Counts primes.", Picture: task.Sum(own)}}
		x := host.Contact(2)
		if !slices.Equal(x.Briefing.Jobs, want) {
			t.Errorf("got %+v, want %+v", x.Briefing.Jobs, want)
		}
		for known, wantBriefs := range map[task.JobID]int{job: 0, {}: 1} {
			again := protocol.Exchange{Brief: true, KnownJobs: []task.JobID{known}, Held: []task.AttemptID{x.Attempts[0].ID}, Facts: host.Facts}
			if got := host.Do(protocol.PurposeExchange, again).Exchange.Briefing.Jobs; len(got) != wantBriefs {
				t.Errorf("a host that knows job %s is told %+v", known, got)
			}
		}
	})
}

func TestGuestsCannotFillTheStateWithPictures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		guest, admin, file := c.NewParty(2001), c.Operator(), picture.Default("any")
		set := func(owner *coordinatortest.Party, n int) *protocol.Error {
			project := fmt.Sprint("project-", n)
			owner.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: project})
			return owner.Send(owner.Envelope(protocol.PurposeSetPicture, protocol.SetPicture{Project: project, Picture: file})).Error
		}
		for n := range 257 {
			if err := set(guest, n); (err != nil) != (n == 256) {
				t.Fatalf("picture %d: got the error %v", n, err)
			}
		}
		if added, replaced := set(admin, 257), set(guest, 0); added != nil || replaced != nil {
			t.Errorf("an admin's picture: %v; a guest's replacement: %v", added, replaced)
		}
	})
}

func TestRoundsAreNamedAfterTheirChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, hosts := chainFleet(t, 1)
		defer c.Stop()
		p.SubmitChain(step(t, "train", "round {round}", "sum", 2))
		time.Sleep(2 * time.Second)
		if jobs := hosts[0].Contact(1).Briefing.Jobs; len(jobs) != 1 || jobs[0].Name != "chain" {
			t.Errorf("got %+v, want the chain's name", jobs)
		}
	})
}

func TestClosedTabsAreNotOnline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, facts := c.NewPublisher(1), protocol.HostFacts{OS: "js", Arch: "wasm", Cores: 1}
		c.NewHost(1, honest).Contact(1) // an installed client stays online through all of this
		tab := named(c, 2, "tab", honest, facts)
		call := func(x protocol.Exchange) {
			x.Facts = facts
			tab.Do(protocol.PurposeExchange, x)
		}
		expect := func(when string, after time.Duration, want int) {
			t.Helper()
			time.Sleep(after)
			var now protocol.OverviewView
			c.GetJSON(protocol.PathOverview, &now)
			if now.Fleet.Active != want {
				t.Errorf("%s: %d machines are online, want %d", when, now.Fleet.Active, want)
			}
		}
		expectOutOfReach := func() {
			t.Helper()
			var reach protocol.ReachView
			p.Read(protocol.PathReach+p.Project+"?meter=1", &reach)
			if reach.Machines != 1 {
				t.Errorf("a publisher is promised %d machines, want 1", reach.Machines)
			}
		}
		call(protocol.Exchange{})
		expect("while the tab is open", 20*time.Second, 2)
		call(protocol.Exchange{Closing: true})
		expect("after its farewell", 2*time.Second, 1)
		expectOutOfReach()
		call(protocol.Exchange{})
		expect("after a reload", 2*time.Second, 2)
		expect("after a crash", 40*time.Second, 1)
		call(protocol.Exchange{RestMillis: uint32(protocol.MaxRest)})
		expect("during a rest", 110*time.Second, 2)
		expect("after the rest", 50*time.Second, 1)
		expectOutOfReach()
	})
}
