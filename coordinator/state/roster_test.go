package state_test

import (
	"math/rand/v2"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// pass lets time go by while the cluster runs.
func (w *world) pass(d task.Millis) {
	w.t.Helper()
	w.now += d
	w.apply()
}

// retired reports whether a host is retired. A replica restored from a snapshot must say the same.
func (w *world) retired(host task.Key) bool {
	w.t.Helper()
	id, _, _ := w.s.HostByKey(host)
	if w.s.Registry.Retired(id) != w.copied().Registry.Retired(id) {
		w.t.Errorf("R3: replicas disagree on whether host %d is retired", id)
	}
	return w.s.Registry.Retired(id)
}

func TestRetiredHostKeepsItsCreditAndComesBack(t *testing.T) {
	w := newWorld(t)
	gone, stays := w.machine(10, "amd64", "x"), w.machine(20, "amd64", "x")
	w.submit(spec(1, 1))
	w.report(gone, result(w.give(gone, 1, 0)[0], 1))
	w.lead()
	w.submit(spec(1, 1))
	inHand := w.give(gone, 2, 0)[0]
	_, h, _ := w.s.HostByKey(gone)
	expect := func(when string, active, online int) {
		t.Helper()
		r := &w.s.Registry
		if got, want := r.HostCounts(), (state.HostCounts{Enrolled: 2, Active: active, Accounts: active}); got != want {
			t.Errorf("%s: counts are %+v, want %+v", when, got, want)
		}
		if got := r.Online(w.now).Hosts; got != online {
			t.Errorf("%s: %d hosts are online, want %d", when, got, online)
		}
		if got, _ := r.ContributionOf(h.Account); got.Hosts != active-1 || got.Valid != 1 || got.Credit != 5 {
			t.Errorf("%s: the account's contribution is %+v", when, got)
		}
	}
	expect("at first", 2, 2)
	w.now += state.OnlineFor + 60_000
	expect("while the log stands still", 2, 0)
	w.apply(&state.Expire{Attempts: w.s.Work.Expired(w.now, 9)})
	w.report(stays, result(w.give(stays, 2, 0)[0], 1))
	w.lead()
	w.pass(state.RetiredAfter - charter.Day)
	w.report(stays)
	expect("after 29 days", 2, 1)
	w.pass(2 * charter.Day)
	expect("after 31 days", 1, 0)

	if acks := w.report(gone, result(inHand, 1)); acks[0] == protocol.AckAccepted {
		t.Error("C1: the result of a task that another host has finished was accepted")
	}
	expect("after its return", 2, 1)
}

func TestLateResultOfARetiredHostCounts(t *testing.T) {
	w := newWorld(t)
	host := w.host(10)
	w.submit(spec(1, 1))
	inHand := w.give(host, 1, 0)[0]
	w.pass(state.RetiredAfter + charter.Day)
	w.apply(&state.Expire{Attempts: w.s.Work.Expired(w.now, 9)})
	if !w.retired(host) {
		t.Fatal("the host is not retired")
	}
	if acks := w.report(host, result(inHand, 1)); acks[0] != protocol.AckAccepted || w.retired(host) {
		t.Errorf("the result is %v; retired: %v", acks[0], w.retired(host))
	}
}

func TestRetirementDoesNotLiftABan(t *testing.T) {
	w := newWorld(t)
	w.must(w.setRole(operator, moderator, protocol.RoleModerator))
	host := w.host(10)
	w.must(w.ban(host, 100*charter.Day))
	w.pass(state.RetiredAfter + charter.Day)
	if !w.retired(host) {
		t.Fatal("the host is not retired")
	}
	w.host(10) // enrols again
	w.refusedAs(protocol.CodeNotAllowed, &state.Exchange{Request: w.request(host)})
}

func TestR5OutageRetiresNobody(t *testing.T) {
	for name, outage := range map[string]func(*world){
		"leap": func(w *world) { w.leap(100 * charter.Day) },
		"restored backup": func(w *world) {
			w.now += 100 * charter.Day
			if err := w.s.Renew(state.Renewal{Secret: make([]byte, 32), Now: w.now}); err != nil {
				w.t.Fatal(err)
			}
		},
	} {
		w := newWorld(t)
		before := w.host(10)
		w.pass(20 * charter.Day)
		outage(w)
		after := w.host(20)
		for _, step := range []struct {
			days          task.Millis
			before, after bool
		}{{9, false, false}, {2, true, false}, {18, true, false}, {2, true, true}} {
			w.pass(step.days * charter.Day)
			if w.retired(before) != step.before || w.retired(after) != step.after {
				t.Errorf("%s: retired are %v and %v, want %+v", name, w.retired(before), w.retired(after), step)
			}
		}
	}
}

// Thousands of newcomers that never call again must not hide the volunteers who are there. The cluster would seem
// deserted, and hosts would be allowed to check their own proofs.
func TestDeadNewcomersDoNotHideVolunteers(t *testing.T) {
	w := newWorld(t)
	live := []task.Key{w.host(10), w.host(20), w.host(30), w.host(40)}
	var dead []state.Command
	for i := range 4096 {
		k := task.Key{byte(i), byte(i >> 8), 'd'}
		dead = append(dead, &state.Enrol{Request: w.request(k), Account: key(199), HostName: "dead"})
	}
	w.apply(dead...)
	w.pass(2 * state.OnlineFor)
	for _, host := range live {
		w.report(host)
	}
	s := spec(1, 1)
	s.Prove = &task.Prove{Program: program, Meter: 1, Limits: s.Limits}
	n := w.submit(s)
	attempt := w.give(live[0], 1, 0)[0]
	w.report(live[0], result(attempt, 1))
	w.apply(&state.Examine{Stage: 1, Index: task.Digest{1}, Exams: []state.Exam{{Attempt: attempt, Host: 1}}})
	j, _ := w.s.Job(n)
	if j.Exam == 0 {
		t.Fatal("no examination has begun")
	}
	if exam, _ := w.s.Job(j.Exam); exam.Few {
		t.Error("four accounts are online, and the examination takes them for too few")
	}
}

// After every entry the world compares the roster with one that is built from the tables.
func TestRosterUnderChaos(t *testing.T) {
	for seed := range uint64(2) {
		c, rnd, retired := newChaos(t, seed), rand.New(rand.NewPCG(seed, 3)), 0
		for n := range 240 {
			switch host := c.pickHost(); rnd.IntN(12) {
			case 0:
				c.pass(task.Millis(rnd.Int64N(int64(2 * state.RetiredAfter))))
			case 1:
				c.pass(task.Millis(rnd.Int64N(int64(state.OnlineFor))))
			case 2:
				listing := []state.Appear{
					{}, {Name: "Ada"}, {Name: "Ada", Team: "a"}, {Name: "Ada", Team: "a", TeamName: "A"}, {Name: "Ada", Team: "a", TeamName: "À"}, {Name: "Ada", Team: "b"},
				}[rnd.IntN(6)]
				listing.Request = c.request(key(100 + host[0]/10))
				c.must(&listing)
			case 4:
				id, h, _ := c.s.HostByKey(host)
				c.must(&state.CloseHosts{Hosts: []state.SilentHost{{Host: id, Seen: h.Seen}, {Host: 1 << 20}}})
			case 5:
				c.apply(c.lend(host[0], host[0]), &state.SetClosing{Request: c.request(operator), Closing: &protocol.Closing{Successor: clusterRef(task.ClusterID{1, host[0]})}})
				c.must(&state.SetPicture{Request: c.request(publisher), Project: "science", File: make([]byte, rnd.IntN(3))})
				text := []*string{nil, new(""), new("text")}[rnd.IntN(3)]
				c.must(&state.SetProfile{Request: c.request(operator), Change: protocol.SetProfile{Name: text, Logo: make([]byte, rnd.IntN(3))}})
				c.must(&state.ChangeNews{Request: c.request(operator), Change: protocol.ChangeNews{Post: &protocol.NewsItem{Title: "News"}}})
				c.must(&state.SetProjectProfile{Request: c.request(publisher), Change: protocol.SetProjectProfile{Project: "science", Title: text}})
			case 3:
				facts := protocol.HostFacts{OS: []string{"", "linux", "js"}[rnd.IntN(3)], Cores: uint16(rnd.IntN(4)), Memory: rnd.Uint64N(3)}
				facts.Batch = n%4 != 0
				c.must(&state.Enrol{Request: c.request(host), Account: key(100 + host[0]/10), Facts: facts})
			default:
				c.exchange()
			}
			if rnd.IntN(20) == 0 {
				c.leap(task.Millis(rnd.Int64N(int64(charter.Day))) << rnd.IntN(7))
			}
			counts := c.s.Registry.HostCounts()
			retired += counts.Enrolled - counts.Active
		}
		if replay(t, c.log).Digest() != c.copied().Digest() || retired == 0 {
			t.Errorf("seed %d: the replayed log gives another state, or no host was retired (%d)", seed, retired)
		}
	}
}
