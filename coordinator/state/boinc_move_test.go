package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// boincPart has a team, and an unlisted member with a host for each amount of credit.
func boincPart(credits ...int64) state.BoincPart {
	p := state.BoincPart{
		Origin: state.BoincOrigin{Digest: task.Digest{1}, Project: "science"},
		Teams:  []state.ImportedTeam{{Imported: state.Imported{ID: 9, Total: 70}, Key: "engines", Name: "Engines"}},
	}
	for i, credit := range credits {
		n, imported := byte(i+1), state.Imported{ID: uint32(i + 1), Total: credit}
		p.Accounts = append(p.Accounts, state.ImportedAccount{Imported: imported, Key: key(100 + n), Name: "Ada", Login: state.BoincLogin{Email: state.BoincHash{n}}, Team: 9})
		p.Hosts = append(p.Hosts, state.ImportedHost{Imported: imported, Key: key(10 * n)})
	}
	return p
}

func TestImportedCreditIsBookedOnce(t *testing.T) {
	w := staffed(t)
	imports := func(p state.BoincPart) state.Command { return &state.ImportBoinc{Request: w.request(admin), Part: p} }
	other, last := boincPart(5, 20, 300), boincPart(5, 20, 300)
	other.Origin.Digest, last.Origin.Complete = task.Digest{2}, true
	for _, step := range []struct {
		what    string
		command func() state.Command
		ok      bool
		booked  int64
	}{
		{"negative credit", func() state.Command { return imports(boincPart(5, -1)) }, false, 0},
		{"too much credit", func() state.Command { return imports(boincPart(1, state.MaxImportedCredit)) }, false, 0},
		{"a part", func() state.Command { return imports(boincPart(5)) }, true, 5},
		{"the same, and more", func() state.Command { return imports(boincPart(5, 20)) }, true, 25},
		{"other data", func() state.Command { return imports(other) }, false, 25},
		{"the last part", func() state.Command { return imports(last) }, true, 325},
		{"a new name, in the same team", func() state.Command { return &state.ChangeBoincAccount{Key: key(101), Name: "Eve"} }, true, 325},
		{"another team, unlisted", func() state.Command {
			return &state.ChangeBoincAccount{Key: key(101), Listing: &state.BoincListing{Team: "looms"}}
		}, false, 325},
		{"a closed account", func() state.Command { return &state.CloseBoincAccount{Key: key(102)} }, true, 325},
		{"a part after the last", func() state.Command { return imports(boincPart(5, 20, 300, 4000)) }, true, 325},
	} {
		err := w.apply(step.command())[0].Answer.Error
		if booked := -w.copied().Project(1).Imported; (err == nil) != step.ok || booked != step.booked {
			t.Errorf("%s: %v, and %d is booked; want %d", step.what, err, booked, step.booked)
		}
	}
	s := w.copied()
	ada, _ := s.Boinc.ByOldID(1)
	if _, open := s.Boinc.ByOldID(2); open || s.Account(ada.Account).Team != "engines" || s.Boinc.HostByOldID(3) != key(30) {
		t.Errorf("after a restore: the closed account is open: %t; the first is %+v", open, s.Account(ada.Account))
	}
	if err := state.Fit(imports(last), 3); !protocol.HasCode(err, protocol.CodeConflict) {
		t.Errorf("in a cluster of version 3: %v", err)
	}
}
