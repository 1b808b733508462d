package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// expectTally checks the totals of host 1, which is alone in its account and team, in the state and in its snapshot.
func (w *world) expectTally(when string, want protocol.Tally) {
	w.t.Helper()
	for _, s := range []*state.State{w.s, w.copied()} {
		got := s.Totals(1)
		if got.Host != want || got.Account != want || got.Team.Credit != want.Credit || got.Team.Valid != want.Valid {
			w.t.Fatalf("%s: the host sees %+v and %+v, want %+v", when, got, got.Team, want)
		}
	}
}

func (w *world) observer() task.Key {
	host := w.machine(10, "amd64", "amd64-v3 GenuineIntel")
	w.must(&state.Appear{Request: w.request(key(101)), Name: "Ada", Team: "engines"})
	return host
}

// The worlds differ only in what the other hosts return. The program is native, so a verdict overwrites the observer's
// work with the lowest count.
func TestT3PendingCreditIgnoresOtherResults(t *testing.T) {
	type other struct {
		value  byte
		millis uint64
	}
	for name, c := range map[string]struct {
		others []other
		final  protocol.Tally
	}{
		"agreed":           {[]other{{1, 90}}, protocol.Tally{Valid: 1, Credit: 90}},
		"agreed but fast":  {[]other{{1, 40}}, protocol.Tally{Valid: 1, Credit: 40}},
		"won the tiebreak": {[]other{{2, 90}, {1, 70}}, protocol.Tally{Valid: 1, Credit: 70}},
		"outvoted":         {[]other{{2, 90}, {2, 90}}, protocol.Tally{}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			stage := w.native(1, 2)
			compute := func(host task.Key, o other) {
				attempt := w.give(host, stage, 0)[0]
				w.now += 100
				w.report(host, worked(attempt, o.value, o.millis))
				w.expectTally("before the release", protocol.Tally{PendingResults: 1, PendingCredit: 90})
			}
			compute(w.observer(), other{1, 90})
			for i, o := range c.others {
				compute(w.machine(byte(20+10*i), "amd64", "amd64-v3 GenuineIntel"), o)
			}
			w.lead()
			w.expectTally("after the release", c.final)
		})
	}
}

// The worlds differ only in the attempt's number, which decides the draw, and in what the checkers return.
func TestT3PendingCreditIgnoresSpotChecks(t *testing.T) {
	fates := map[state.AttemptState]bool{}
	for drops := range 16 {
		w, s := newWorld(t), spec(1, 1)
		s.Check = task.Check{Replicate: 1, MaxAttempts: 16, Bound: task.MaxBound}
		stage, host := w.s.CurrentStage(w.submit(s)), w.observer()
		for range drops {
			lost := w.give(host, stage, 0)
			w.must(&state.Exchange{Request: w.request(host), Dropped: lost, Word: state.WordDoubted})
		}
		r := result(w.give(host, stage, 0)[0], 1)
		w.report(host, r)
		for n := byte(20); n < 70; n += 10 {
			w.expectTally("before the release", protocol.Tally{PendingResults: 1, PendingCredit: 5})
			a, _ := w.s.Attempt(r.Attempt)
			fates[a.State] = true
			for _, attempt := range w.give(w.host(n), stage, 0) {
				w.report(key(n), result(attempt, byte(1+drops%2)))
			}
		}
	}
	if !fates[state.AttemptValid] || !fates[state.AttemptReported] || !fates[state.AttemptWrong] {
		t.Errorf("the result was only ever in the states %v; want accepted, drawn for a check, and outvoted", fates)
	}
}

func TestCancellationEndsPendingCredit(t *testing.T) {
	w := newWorld(t)
	n := w.submit(spec(2, 2))
	host := w.observer()
	other := w.host(20)
	attempts := w.give(host, 1, 0, 1)
	w.report(host, result(attempts[0], 1), result(attempts[1], 1), result(attempts[1], 1))
	w.report(other, result(w.give(other, 1, 0)[0], 1))
	w.expectTally("after a duplicate report", protocol.Tally{PendingResults: 2, PendingCredit: 10})
	job, _ := w.s.Job(n)
	w.must(&state.CancelJob{Request: w.request(publisher), Job: job.ID})
	w.apply(w.sealing(1, 0))
	w.expectTally("after the cancellation", protocol.Tally{Valid: 1, Credit: 5})
}
