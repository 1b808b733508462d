package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// boincAccount makes the account of the hosts 10n to 10n+9.
func boincAccount(n byte) *state.CreateBoincAccount {
	return &state.CreateBoincAccount{
		Key: key(100 + n), Name: "Ada", Login: state.BoincLogin{Email: state.BoincHash{n}, Sealed: [16]byte{n}},
		Consent: state.BoincConsent{Allow: []task.ProjectID{1}, Asked: 1}, CrossProject: state.BoincHash{7}, Public: state.BoincHash{8},
	}
}

func TestBoincAccountsChange(t *testing.T) {
	w := newWorld(t)
	w.must(boincAccount(1))
	w.must(boincAccount(2))
	w.must(&state.CreateProject{Request: w.request(publisher), Name: "later"})
	sameAddress, takenKey, unseen := boincAccount(3), boincAccount(3), boincAccount(3)
	sameAddress.Login.Email, takenKey.Key, unseen.Consent.Allow = state.BoincHash{1}, publisher, []task.ProjectID{2}
	ada := key(101)
	consent := func(asked task.ProjectID, allow ...task.ProjectID) state.Command {
		return &state.ChangeBoincAccount{Key: ada, Consent: &state.BoincConsent{Allow: allow, Asked: asked}}
	}
	for _, step := range []struct {
		what    string
		command state.Command
		ok      bool
		want    string // "": as before
	}{
		{"made again", boincAccount(1), true, "Ada, listed as /, address 1, allows [science]"},
		{"the same address", sameAddress, true, ""},
		{"a publisher's key", takenKey, false, ""},
		{"a project that was not shown", unseen, false, ""},
		{"a project that is not there", consent(3, 3), false, ""},
		{"a project twice", consent(2, 1, 1), false, ""},
		{"another project", consent(2, 2), true, "Ada, listed as /, address 1, allows [later]"},
		{"no project", consent(0), true, "Ada, listed as /, address 1, allows []"},
		{"a team, unlisted", &state.ChangeBoincAccount{Key: ada, Name: "Eve", Listing: &state.BoincListing{Team: "engines"}}, false, ""},
		{"listed", &state.ChangeBoincAccount{Key: ada, Listing: &state.BoincListing{Listed: true, Team: "engines"}}, true, "Ada, listed as Ada/engines, address 1, allows []"},
		{"renamed", &state.ChangeBoincAccount{Key: ada, Name: "A. L."}, true, "A. L., listed as A. L./engines, address 1, allows []"},
		{"unlisted", &state.ChangeBoincAccount{Key: ada, Listing: &state.BoincListing{}}, true, "A. L., listed as /, address 1, allows []"},
		{"no BOINC account", &state.ChangeBoincAccount{Key: publisher, Name: "Eve"}, false, ""},
		{"another's address", &state.SetBoincLogin{Key: ada, Login: state.BoincLogin{Email: state.BoincHash{2}}}, false, ""},
		{"a new address", &state.SetBoincLogin{Key: ada, Login: state.BoincLogin{Email: state.BoincHash{9}}}, true, "A. L., listed as /, address 9, allows []"},
	} {
		describe := func(s *state.State) string {
			b, _ := s.Boinc.ByKey(ada)
			a := s.Account(b.Account)
			return fmt.Sprintf("%s, listed as %s/%s, address %d, allows %v", a.Name, a.Listed, a.Team, b.Login.Email[0], s.Boinc.Names(b.Allow))
		}
		if step.want == "" {
			step.want = describe(w.s)
		}
		err := w.apply(step.command)[0].Answer.Error
		if got := describe(w.copied()); (err == nil) != step.ok || got != step.want {
			t.Errorf("%s: %v, and now %q; want %q", step.what, err, got, step.want)
		}
	}
	if _, ok := w.s.AccountByKey(key(103)); ok {
		t.Error("an account was made that was refused, or whose address had one")
	}
}

func TestClosingABoincAccount(t *testing.T) {
	w := newWorld(t)
	w.must(boincAccount(1))
	host := w.host(10)
	w.give(host, w.s.CurrentStage(w.submit(spec(2, 1))), 0)
	w.must(&state.ChangeBoincAccount{Key: key(101), Listing: &state.BoincListing{Listed: true}})
	w.must(&state.CloseBoincAccount{Key: key(101)})
	s := w.copied()
	id, h, _ := s.HostByKey(host)
	if a := s.Account(h.Account); a.Name == "Ada" || a.Listed != "" || h.Name == "host 10" || s.OpenCount(id) != 0 {
		t.Errorf("left are %+v, the host %q and %d attempts", a, h.Name, s.OpenCount(id))
	}
	if _, ok := s.Boinc.ByKey(key(101)); ok {
		t.Error("its authenticator still leads to it")
	}
	if !w.must(&state.CloseBoincAccount{Key: key(101)}).Existed || w.apply(boincAccount(1))[0].Answer.Error == nil {
		t.Error("it was closed twice, or came back")
	}
	again := boincAccount(1)
	again.Key = key(102)
	if w.must(again).Existed {
		t.Error("its address is still taken")
	}
}

func TestRecentCreditHalvesInAWeek(t *testing.T) {
	w := newWorld(t)
	w.must(boincAccount(1))
	w.host(20)
	w.host(11)
	host := w.host(10)
	report := result(w.give(host, w.s.CurrentStage(w.submit(spec(1, 1))), 0)[0], 1)
	report.Work = 1e9
	w.report(host, report)
	w.lead()
	id, h, _ := w.s.HostByKey(host)
	var recent []int64
	for _, days := range []task.Millis{0, 7, 5000} {
		w.now += days * charter.Day
		w.apply()
		s := w.copied()
		c := s.Boinc.Credit(h.Account)
		if c.Total != 1000 || c != s.Boinc.HostCredit(id) {
			t.Fatalf("the account has %+v, its host %+v", c, s.Boinc.HostCredit(id))
		}
		recent = append(recent, c.Recent)
	}
	if want := []int64{94, 44, 0}; !slices.Equal(recent, want) { // each day rounds down
		t.Errorf("recent credit is %v, want %v", recent, want)
	}
}

// Accounts come, change and close amid work, lies and leaps of time, and a replica from a snapshot stays the same (R3).
func TestBoincAccountsInChaos(t *testing.T) {
	c := newChaos(t, 35)
	for n := range byte(5) {
		account := 5 + n
		c.must(boincAccount(account))
		host := c.host(10 * account)
		c.give(host, c.s.CurrentStage(c.submit(spec(1, 1))), 0)
		replica, from := c.copied(), len(c.log)
		for range 25 {
			c.step()
		}
		c.apply([]state.Command{
			&state.CloseBoincAccount{Key: key(100 + account)},
			&state.SetBoincLogin{Key: key(100 + account), Login: state.BoincLogin{Email: state.BoincHash{account - 1}}},
			&state.ChangeBoincAccount{Key: key(100 + account), Listing: &state.BoincListing{Listed: true}},
		}[n%3])
		c.must(&state.Leap{To: c.now + charter.Day})
		c.now = c.s.Cluster().Now
		for _, entry := range c.log[from:] {
			now, commands, err := state.DecodeEntry(entry)
			if err != nil {
				t.Fatal(err)
			}
			replica.Apply(now, commands)
		}
		if replica.Digest() != c.s.Digest() {
			t.Fatalf("with account %d the replica differs", account)
		}
	}
}
