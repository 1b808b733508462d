package state_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

func (w *world) ban(who task.Key, length task.Millis) *state.SetBan {
	return &state.SetBan{Request: w.request(moderator), Ban: protocol.Ban{Key: who, For: length, Reason: "spam", CancelJobs: true}}
}

func (w *world) banned(host task.Key) bool {
	_, h, ok := w.s.HostByKey(host)
	return ok && w.s.Registry.HostBanned(h, w.now) != nil
}

func TestABannedHostsTasksGoToOthers(t *testing.T) {
	w := staffed(t)
	bad, sibling, other := w.host(10), w.host(11), w.host(20)
	stage := w.s.CurrentStage(w.submit(spec(2, 1)))
	held := w.give(bad, stage, 0, 1)
	w.report(bad, result(held[0], 1))
	w.must(w.ban(bad, charter.Day))
	told := w.apply(&state.Exchange{Request: w.request(bad), Reports: []state.Report{result(held[1], 1)}})[0].Answer.Error
	if told == nil || !strings.HasSuffix(told.Text, "this machine from the cluster until 1970-01-02 00:16:40 UTC. The reason: spam") {
		t.Errorf("it is told %v", told)
	}
	w.report(sibling)
	w.report(other, result(w.give(other, stage, 1)[0], 1))
	w.lead()
	if _, h, _ := w.s.HostByKey(bad); len(w.s.ActiveJobs()) > 0 || h.Valid != 1 {
		t.Errorf("%d jobs run, and %d results of the host count; want 0, and the one from before the ban", len(w.s.ActiveJobs()), h.Valid)
	}
	w.now += charter.Day - 1
	w.refusedAs(protocol.CodeNotAllowed, &state.Exchange{Request: w.request(bad)})
	w.now++
	w.report(bad)
	if !w.must(w.ban(bad, 0)).Existed {
		t.Error("a ban that had ended was lifted")
	}
}

func TestABannedAccountCanOnlyLeave(t *testing.T) {
	w := staffed(t)
	enrol := func(host task.Key) state.Command { return &state.Enrol{Request: w.request(host), Account: publisher} }
	w.must(enrol(key(10)))
	w.must(&state.Appear{Request: w.request(publisher), Name: "Spam", Team: "spam"})
	job := w.submit(spec(2, 1))
	w.give(key(10), w.s.CurrentStage(job), 0)
	chain := protocol.EncodeChain(&task.Chain{Steps: []task.Step{{Name: "a", Job: *spec(1, 1)}}})
	w.must(&state.SubmitChain{Request: w.request(publisher), Project: "science", Chain: chain})
	w.apply(&state.BeginRound{Round: 1, Errata: w.s.Chains.Moves()[0].Errata})

	unasked := w.ban(publisher, charter.Day)
	unasked.Ban.CancelJobs = false
	w.refusedAs(protocol.CodeConflict, unasked)
	w.must(w.ban(publisher, charter.Day))
	if j, _ := w.s.Job(job); w.s.Jobs() != 2 || len(w.s.ActiveJobs()) > 0 || j.Reason != "spam" || w.s.Chains.At(0).Reason != "spam" {
		t.Errorf("jobs %v run, of %d; the reasons are %q and %q", w.s.ActiveJobs(), w.s.Jobs(), j.Reason, w.s.Chains.At(0).Reason)
	}
	for _, c := range []state.Command{
		enrol(key(11)),
		&state.Exchange{Request: w.request(key(10))},
		&state.CreateProject{Request: w.request(publisher), Name: "again"},
		&state.Publish{Request: w.request(publisher), Project: "science", App: "again", Program: task.Digest{1}, Meter: 1},
		&state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(spec(1, 1))},
		&state.SubmitChain{Request: w.request(publisher), Project: "science", Chain: chain},
		&state.Vouch{Request: w.request(publisher), Account: onlooker},
		&state.Appear{Request: w.request(publisher), Name: "Spam"},
	} {
		if told := w.apply(c)[0].Answer.Error; told == nil || !strings.Contains(told.Text, "banned your account") {
			t.Errorf("%T: %v", c, told)
		}
	}
	w.refusedAs(protocol.CodeConflict, w.setRole(admin, publisher, protocol.RoleReadOnly))
	w.must(enrol(key(10))) // without names, which erases them

	w.must(w.ban(key(10), 2*charter.Day))
	w.must(w.ban(publisher, 0))
	w.must(enrol(key(11)))
	w.submit(spec(1, 1))
	if !w.banned(key(10)) {
		t.Error("the host's own ban went with its account's")
	}
}

func TestBansThatCannotBe(t *testing.T) {
	w := staffed(t)
	w.refusedAs(protocol.CodeNotFound, w.ban(key(9), 1))
	w.refusedAs(protocol.CodeConflict, w.ban(admin, 1))
	w.refusedAs(protocol.CodeConflict, w.ban(moderator, 1))
	w.refusedAs(protocol.CodeInvalid, w.ban(publisher, -1))
	w.refusedAs(protocol.CodeInvalid, w.ban(publisher, protocol.MaxBan+1))
	w.refusedAs(protocol.CodeInvalid, &state.SetBan{Request: w.request(admin), Ban: protocol.Ban{Key: publisher, For: 1}})
	w.refusedAs(protocol.CodeNotFound, &state.CancelJob{Request: w.request(admin), Job: task.JobID{1}, Reason: "spam"})
}

// moderate does something that operators do, allowed or not, and reports how many attempts a ban has ended.
func (w *world) moderate(rnd *rand.Rand) (ended int) {
	staff := []task.Key{operator, admin, onlooker, key(213)}
	anybody := func() task.Key { return staff[rnd.IntN(len(staff))] }
	id := task.HostID(1 + rnd.IntN(w.s.HostCount()))
	host, account := w.s.Host(id).Key, w.s.Account(w.s.Host(id).Account).Key
	held := w.s.OpenCount(id)
	switch p := rnd.IntN(20); {
	case p < 7:
		w.must(w.ban(host, task.Millis(rnd.IntN(10_000))))
	case p < 10:
		w.apply(w.ban(account, 1000), w.ban(account, 0))
	case p < 13:
		w.must(w.ban(host, 0))
	case p < 16:
		w.apply(w.setRole(anybody(), anybody(), protocol.Role(rnd.IntN(5))))
	case p < 17:
		w.apply(&state.ReplaceOperator{Request: w.request(anybody()), Lost: anybody(), Node: "n1"})
	case p < 18:
		w.apply(&state.ChangePublishers{Request: w.request(anybody()), Add: []task.Key{account}, Remove: []task.Key{anybody()}})
	case p < 19 && w.s.Jobs() > 0:
		j, _ := w.s.Job(w.s.Jobs())
		w.apply(&state.CancelJob{Request: w.request(anybody()), Job: j.ID, Reason: "spam"})
	case rnd.IntN(3) == 0:
		w.apply(w.ban(publisher, 1000), w.ban(publisher, 0))
	}
	return held - w.s.OpenCount(id)
}

// Operators act in the middle of everything: each invariant holds after each entry, and a restored replica goes on
// exactly as the others (R3).
func TestOperatorsUnderChaos(t *testing.T) {
	seeds := uint64(2)
	if *long {
		seeds = 12
	}
	for seed := range seeds {
		w, step := moderatedWorld(t, seed)
		rnd, ended := rand.New(rand.NewPCG(seed, 2)), 0
		var restored *state.State
		var from int
		for n := range 400 {
			if n == 200 {
				restored, from = w.copied(), len(w.log)
			}
			if step(); n%4 == 0 {
				ended += w.moderate(rnd)
			}
		}
		if applyAll(t, restored, w.log[from:]); restored.Digest() != w.s.Digest() {
			t.Errorf("R3: seed %d: the restored replica has another digest", seed)
		}
		if ended == 0 {
			t.Errorf("seed %d: no ban ended an attempt, so the test shows nothing", seed)
		}
	}
}

// moderatedWorld has jobs with a bound for odd seeds, and replicated jobs and chains for even ones.
func moderatedWorld(t *testing.T, seed uint64) (w *world, step func()) {
	if seed%2 == 1 {
		c := newCrew(t, seed)
		w, step = c.world, c.step
	} else {
		c := newChaos(t, seed)
		w, step = c.world, func() {
			if c.step(); c.rnd.IntN(60) == 0 {
				c.submitChain()
			} else if c.rnd.IntN(10) == 0 {
				c.moveChains()
			}
		}
	}
	w.banning = true
	w.must(&state.SetMember{Member: state.Member{Node: "n1", Version: state.Newest}})
	w.must(&state.SetPublishers{Request: w.request(operator), Listed: []task.Key{publisher}})
	w.must(w.setRole(operator, moderator, protocol.RoleModerator))
	return w, step
}
