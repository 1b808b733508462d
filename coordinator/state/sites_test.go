package state_test

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var siteKey = key(101) // the account of hosts 10 to 19

func newSiteWorld(t *testing.T) *world {
	w := newWorld(t)
	w.setSite(siteKey, "Campus")
	return w
}

func (w *world) setSite(account task.Key, name string) {
	w.t.Helper()
	w.must(&state.SetSite{Request: w.request(operator), Account: account, Name: name})
}

// onNode enrols host n if necessary, and has it declare a machine.
func (w *world) onNode(n byte, machine uint64) task.Key {
	w.t.Helper()
	w.must(&state.Exchange{Request: w.request(w.host(n)), Facts: &protocol.HostFacts{OS: "linux", Arch: "amd64", CPU: "x", Machine: machine}})
	return key(n)
}

func siteSpec(tasks int64, replicate uint8) *task.JobSpec {
	s := spec(tasks, replicate)
	s.Check.TrustedSites = true
	return s
}

// agreeOn has each host return the same result for a task of stage 1.
func (w *world) agreeOn(i uint64, hosts ...task.Key) {
	w.t.Helper()
	for _, h := range hosts {
		given := w.give(h, 1, i)
		if len(given) != 1 {
			w.t.Fatalf("host %d did not get task %d", h[0], i)
		}
		w.report(h, result(given[0], 1))
	}
}

func (w *world) withinSites(n task.JobNumber) (results uint64) {
	j, _ := w.s.Job(n)
	for _, c := range j.Sites {
		results += c.Results
	}
	return results
}

func TestWhoMayConfirmWithinAnAccount(t *testing.T) {
	for _, c := range []struct {
		name     string
		asks     bool
		hosts    [2]byte
		machines [2]uint64
		want     int
	}{
		{"two nodes", true, [2]byte{10, 11}, [2]uint64{1, 2}, 1},
		{"the job did not ask", false, [2]byte{10, 11}, [2]uint64{1, 2}, 0},
		{"an untrusted account", true, [2]byte{20, 21}, [2]uint64{1, 2}, 0},
		{"two allocations on one node", true, [2]byte{10, 11}, [2]uint64{1, 1}, 0},
		{"the first node is unknown", true, [2]byte{10, 11}, [2]uint64{0, 2}, 0},
		{"the second node is unknown", true, [2]byte{10, 11}, [2]uint64{1, 0}, 0},
		{"one host that moved", true, [2]byte{10, 10}, [2]uint64{1, 2}, 0},
	} {
		w, s := newSiteWorld(t), spec(1, 2)
		s.Check.TrustedSites = c.asks
		w.submit(s)
		w.agreeOn(0, w.onNode(c.hosts[0], c.machines[0]))
		w.s = w.copied()
		if got := len(w.give(w.onNode(c.hosts[1], c.machines[1]), 1, 0)); got != c.want {
			t.Errorf("%s: got %d second attempts, want %d", c.name, got, c.want)
		}
	}
}

func TestSiteTrustedInAdvanceNamesItsAccount(t *testing.T) {
	w := newSiteWorld(t)
	w.host(10)
	if id, _ := w.s.AccountByKey(siteKey); w.s.Account(id).Name != "account 1" {
		t.Errorf("the account is called %q", w.s.Account(id).Name)
	}
}

func TestResultOfAHostThatMovedIsDiscarded(t *testing.T) {
	w := newSiteWorld(t)
	w.submit(siteSpec(1, 2))
	w.agreeOn(0, w.onNode(10, 1))
	id := w.give(w.onNode(11, 2), 1, 0)[0]
	if ack := w.report(w.onNode(11, 1), result(id, 1))[0]; ack != protocol.AckUnneeded {
		t.Errorf("node 1 confirmed itself: got ack %v", ack)
	}
}

func TestTrustChangesDuringAJob(t *testing.T) {
	w := newWorld(t)
	n, a, b := w.submit(siteSpec(2, 2)), w.onNode(10, 1), w.onNode(11, 2)
	w.agreeOn(0, a)
	w.agreeOn(1, a)
	w.setSite(siteKey, "Campus")
	w.agreeOn(0, b)
	open := w.give(b, 1, 1)[0]

	w.setSite(siteKey, "")
	if ack := w.report(b, result(open, 1))[0]; ack != protocol.AckGone || len(w.give(b, 1, 1)) > 0 {
		t.Fatalf("a removed site can still confirm itself: got ack %v", ack)
	}
	w.agreeOn(1, w.host(20))
	w.lead()
	if j, _ := w.s.Job(n); j.State != state.JobDone || w.withinSites(n) != 1 {
		t.Errorf("the job has state %d and the counts %v, want done and 1", j.State, j.Sites)
	}
}

func TestReuseOfResultsFromASite(t *testing.T) {
	for name, c := range map[string]struct {
		later   *task.JobSpec
		removed bool
		want    uint64
	}{
		"a job that asks":          {siteSpec(1, 2), false, 1},
		"a job that does not ask":  {spec(1, 2), false, 0},
		"a job without any checks": {spec(1, 1), false, 1},
		"after the site's removal": {siteSpec(1, 2), true, 0},
	} {
		w := newSiteWorld(t)
		w.reuse = true
		w.submit(siteSpec(1, 2))
		w.apply(&state.Reuse{Stage: 1, Next: 1})
		w.agreeOn(0, w.onNode(10, 1), w.onNode(11, 2))
		w.lead()
		if c.removed {
			w.setSite(siteKey, "")
		}
		w.submit(c.later)
		w.apply(&state.Reuse{Stage: 2, Next: 1, Results: []state.Reused{{Origin: 1, Output: task.Digest{1, 1}}}})
		if got := w.s.Stage(2).Reused; got != c.want {
			t.Errorf("%s reused %d results, want %d", name, got, c.want)
		}
	}
}

func TestSetSiteRefusals(t *testing.T) {
	w := newSiteWorld(t)
	refused := func(by, account task.Key, name string, want protocol.Code) {
		t.Helper()
		if err := w.apply(&state.SetSite{Request: w.request(by), Account: account, Name: name})[0].Answer.Error; err == nil || err.Code != want {
			t.Errorf("%q: got %v, want code %d", name, err, want)
		}
	}
	refused(publisher, publisher, "Myself", protocol.CodeNotAllowed)
	refused(publisher, siteKey, "", protocol.CodeNotAllowed)
	refused(operator, w.host(20), "A host", protocol.CodeInvalid)
	for i := range byte(protocol.MaxSites - 1) {
		w.setSite(task.Key{i, 's'}, fmt.Sprint(i))
	}
	refused(operator, publisher, "One too many", protocol.CodeConflict)
	w.setSite(siteKey, "Renamed")
}

// A leader with newer Unicode tables may accept a character that this replica does not know (R3).
func TestApplyDoesNotJudgeASiteName(t *testing.T) {
	w := newSiteWorld(t)
	rename := &state.SetSite{Request: w.request(operator), Account: siteKey, Name: "\U0003FFFD"}
	if err := w.copied().Apply(w.now, []state.Command{rename})[0].Answer.Error; err != nil {
		t.Error(err)
	}
}

// siteStep adds jobs that ask for trusted sites, changes of trust, and hosts that move between nodes to the usual chaos.
func (c *chaos) siteStep() (submitted []task.JobNumber) {
	switch p := c.rnd.IntN(100); {
	case p < 5:
		s := siteSpec(int64(1+c.rnd.IntN(6)), uint8(2+c.rnd.IntN(2)*c.rnd.IntN(4)))
		s.Meter, s.Check.MaxAttempts = c.meter(), 16
		s.Reduce = &task.Reduce{Program: program, Meter: 1, FanIn: 4, Limits: s.Limits}
		n, first := c.submit(s), 10+10*byte(c.rnd.IntN(3))
		for _, h := range []task.Key{key(first), key(first + 5)} { // both hosts of one account ask first
			c.held[h] = append(c.held[h], c.give(h, c.s.CurrentStage(n), 0, 1, 2, 3)...)
		}
		return []task.JobNumber{n}
	case p < 11:
		n := byte(c.rnd.IntN(2)) // the third account is never trusted
		c.setSite(key(101+n), fmt.Sprint("site ", n))
	case p < 13:
		c.setSite(key(101+byte(c.rnd.IntN(3))), "")
	case p < 16:
		c.onNode(c.pickHost()[0], c.rnd.Uint64N(5))
	default:
		c.step()
	}
	return nil
}

// The world checks every invariant after every entry, and audits the public log at the end.
func TestSitesHoldUnderChaos(t *testing.T) {
	slow.Test(t)
	seeds, within := uint64(4), uint64(0)
	if *long {
		seeds = 24
	}
	for seed := range seeds {
		c := newChaos(t, seed)
		for i := range byte(6) {
			c.onNode(10+5*i, uint64(1+i%2))
		}
		c.setSite(siteKey, "site 0")
		var jobs []task.JobNumber
		for n := range 300 {
			jobs = append(jobs, c.siteStep()...)
			if n%100 == 99 {
				c.s = c.copied()
			}
		}
		if replay(t, c.log).Digest() != c.s.Digest() {
			t.Errorf("R3: seed %d: a replay differs from the replica that was restored from snapshots", seed)
		}
		for _, n := range jobs {
			within += c.withinSites(n)
		}
	}
	if within < 5 {
		t.Errorf("only %d results were confirmed within a site, which is too few to show anything", within)
	}
}
