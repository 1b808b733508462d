package state_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// restore replaces the world's state with a restored backup of it, as the new node reads that from its disk.
func (w *world) restore() {
	w.t.Helper()
	if err := w.s.Renew(state.Renewal{Secret: make([]byte, 32), Now: w.now}); err != nil {
		w.t.Fatal(err)
	}
	w.s = w.copied()
}

func (w *world) setAccess(by task.Key, a protocol.SetAccess) state.Command {
	return &state.SetAccess{Request: w.request(by), Access: a}
}

func TestARestoreWaitsForConfirmationIfThereIsAccessToLose(t *testing.T) {
	for name, a := range map[string]protocol.SetAccess{
		"closed":     {MembersOnly: new(true)},
		"member":     {Approve: key(150)},
		"invitation": {Invitation: task.Digest{1}, For: 60_000},
		"private":    {},
		"public":     {},
	} {
		w := newWorld(t)
		w.must(w.setAccess(operator, a))
		w.submit(spec(2, 2))
		if name == "private" {
			w.submitPrivate()
		}
		w.restore()
		if got := w.s.Registry.Admits(task.Key{}); got != (name == "public") {
			t.Errorf("%s: strangers are admitted: %t", name, got)
		}
		w.refusedAs(protocol.CodeNotAllowed, &state.Join{Request: w.request(key(151)), Code: task.Digest{1}})
		if name == "closed" && w.s.Registry.Admits(publisher) {
			t.Error("an owner who is no member is admitted")
		}
	}
}

func TestARevokedAdminCannotConfirmARestore(t *testing.T) {
	w := newWorld(t)
	revoked := key(150)
	w.must(w.setRole(operator, revoked, protocol.RoleAdmin))
	w.must(&state.CreateProject{Request: w.request(revoked), Name: "theirs"})
	if err := w.s.Renew(state.Renewal{Secret: make([]byte, 32), Now: w.now}); err != nil || w.s.Check() != nil {
		t.Fatalf("the restored state is refused: %v, %v", err, w.s.Check())
	}
	w.refusedAs(protocol.CodeNotAllowed, w.setAccess(revoked, protocol.SetAccess{Confirm: true}))
	w.refusedAs(protocol.CodeNotAllowed, w.setRole(revoked, operator, protocol.RoleNone))
	w.must(w.setRole(operator, revoked, protocol.RoleNone))
	w.must(w.setAccess(operator, protocol.SetAccess{Confirm: true}))
	if role := w.s.Cluster().Role(revoked); role != protocol.RoleNone {
		t.Errorf("the revoked key has the role %v", role)
	}
}

func TestOnlyOperatorsAndOwnersHaveAccessUntilItIsConfirmed(t *testing.T) {
	w := newWorld(t)
	host, volunteer, rival, removed := w.host(10), key(101), key(150), key(151)
	w.must(&state.CreateProject{Request: w.request(rival), Name: "rival"})
	private, public := w.submitPrivate(), w.submit(spec(2, 2))
	job, _ := w.s.Job(private)
	share := func(by task.Key, s protocol.Share) state.Command {
		s.Job = job.ID
		return &state.ShareJob{Request: w.request(by), Share: s}
	}
	w.must(share(publisher, protocol.Share{Add: []task.Key{rival, removed}}))
	for _, member := range []task.Key{publisher, volunteer, rival} {
		w.must(w.setAccess(operator, protocol.SetAccess{MembersOnly: new(true), Approve: member}))
	}
	w.must(w.setRole(operator, moderator, protocol.RoleModerator))
	w.restore()
	w.restore() // a backup of an unconfirmed cluster is no better

	want := func(who string, k task.Key, admitted, readsPrivate, readsPublic bool) {
		t.Helper()
		got := [3]bool{w.s.Registry.Admits(k), w.s.MayRead(private, k), w.s.MayRead(public, k)}
		if got != [3]bool{admitted, readsPrivate, readsPublic} {
			t.Errorf("%s: admitted, reads the private job, reads the public job: %v", who, got)
		}
	}
	want("the operator", operator, true, true, true)
	want("the owner", publisher, true, true, true)
	want("another owner", rival, true, false, false)
	want("another operator", moderator, false, false, false)
	want("a member", volunteer, false, false, false)
	want("a host", host, false, false, false)

	w.refusedAs(protocol.CodeNotAllowed, share(operator, protocol.Share{Add: []task.Key{volunteer}}))
	w.refusedAs(protocol.CodeNotAllowed, share(operator, protocol.Share{Publish: true}))
	w.refusedAs(protocol.CodeNotAllowed, share(rival, protocol.Share{Remove: []task.Key{removed}}))
	w.refusedAs(protocol.CodeNotAllowed, share(moderator, protocol.Share{Remove: []task.Key{removed}}))
	w.must(share(operator, protocol.Share{Remove: []task.Key{removed}}))
	w.refusedAs(protocol.CodeNotAllowed, w.setAccess(moderator, protocol.SetAccess{Confirm: true}))
	w.must(w.setAccess(operator, protocol.SetAccess{Confirm: true}))

	want("another owner", rival, true, true, true)
	want("another operator", moderator, true, true, true)
	want("a host", host, true, false, true)
	want("a removed reader", removed, false, false, true)
	w.refusedAs(protocol.CodeNotAllowed, share(operator, protocol.Share{Remove: []task.Key{rival}}))
}

// Further operators came with version 2, and members with version 4.
func TestRestoresOfReleasedVersions(t *testing.T) {
	for version := uint16(1); version <= 4; version++ {
		b, err := os.ReadFile(filepath.Join(goldenDir, fmt.Sprint(version), "snapshot"))
		if err != nil {
			t.Fatal(err)
		}
		s, err := state.Restore(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		w := &world{t: t, s: s, version: s.Version(), now: s.Cluster().Now, numbers: map[task.Key]uint64{operator: 1 << 20}}
		if version == 4 {
			w.must(w.setAccess(operator, protocol.SetAccess{Approve: publisher}))
		}
		w.restore()
		if err := w.s.Check(); err != nil || w.s.Version() != state.Newest || w.s.Cluster().Unconfirmed != (version > 1) {
			t.Errorf("version %d became %d; unconfirmed: %t; %v", version, w.s.Version(), w.s.Cluster().Unconfirmed, err)
		}
	}
}

// A round copies the results that it reads into its own job, so it could hand on what is no longer shared.
func TestChainsWaitForTheConfirmation(t *testing.T) {
	w := newWorld(t)
	w.submitPrivate()
	chain := task.Chain{Steps: []task.Step{{Name: "first", Job: *spec(1, 1)}}}
	w.must(&state.SubmitChain{Request: w.request(publisher), Project: "science", Chain: protocol.EncodeChain(&chain)})
	w.restore()
	if due := w.s.Chains.Moves(); len(due) > 0 {
		t.Errorf("due before the confirmation: %+v", due)
	}
	events := w.s.Chains.Events()
	w.must(w.setAccess(operator, protocol.SetAccess{Confirm: true}))
	if due := w.s.Chains.Moves(); len(due) != 1 || w.s.Chains.Events() == events {
		t.Errorf("due after the confirmation: %+v; the leader looks for it: %t", due, w.s.Chains.Events() != events)
	}
}
