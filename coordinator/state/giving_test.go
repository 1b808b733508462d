package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// fivesOf returns n results of five credits each.
func fivesOf(n uint64) protocol.Given { return protocol.Given{Results: n, Credit: 5 * n} }

// lentHost enrols host n of account n/10 with a referral.
func (w *world) lentHost(n byte, lender string) task.Key {
	w.must(&state.Enrol{Request: w.request(key(n)), Account: key(100 + n/10), HostName: "lent", Lender: &state.Referral{Key: lender}})
	return key(n)
}

// computeFirst submits a job, and has a host report its first task.
func (w *world) computeFirst(host task.Key, tasks int64) task.JobNumber {
	job := w.submit(spec(tasks, 1))
	w.report(host, result(w.give(host, w.s.CurrentStage(job), 0)[0], 1))
	return job
}

func (w *world) finishOne(host task.Key) {
	w.computeFirst(host, 1)
	w.lead()
}

func (w *world) wantLender(key string, total, announced uint64) {
	w.t.Helper()
	w.apply(&state.AnnounceBorrowed{})
	l, _ := w.copied().Giving.Lender(key)
	if l.Total != fivesOf(total) || l.Announced != fivesOf(announced) {
		w.t.Fatalf("lender %s has %+v, and %+v in the log; want %d and %d results", key, l.Total, l.Announced, total, announced)
	}
}

func TestLenderIsCreditedAtRelease(t *testing.T) {
	w := newWorld(t)
	host := w.lentHost(1, "north")
	w.computeFirst(host, 1)
	w.wantLender("north", 0, 0) // T3
	w.lead()
	w.wantLender("north", 1, 1)
	w.finishOne(host)
	w.wantLender("north", 2, 1) // too soon for another entry
	w.pass(10_000)
	w.wantLender("north", 2, 2)
	w.finishOne(w.host(1)) // enrolled again, without a referral
	w.wantLender("north", 2, 2)
}

func TestLenderIsAnnouncedAtTheEndOfTheDay(t *testing.T) {
	w := newWorld(t)
	job := w.computeFirst(w.lentHost(1, "north"), 2)
	w.give(w.host(11), w.s.CurrentStage(job), 1)
	w.apply(&state.Overflow{Stage: w.s.CurrentStage(job)})
	w.wantLender("north", 1, 0) // the job is still running
	w.pass(charter.Day)
	w.wantLender("north", 1, 1)
}

func TestInventedLendersCrowdNobodyOut(t *testing.T) {
	w := newWorld(t)
	for account := range byte(8) {
		w.lentHost(10*account+2, fmt.Sprint("idle ", account))
		for i := range 5 {
			w.finishOne(w.lentHost(10*account+1, fmt.Sprint("invented ", account, i)))
		}
	}
	w.finishOne(w.lentHost(91, "north"))
	w.finishOne(w.lentHost(1, "north")) // this account may introduce no more, but can serve a known lender
	records := 0
	for range w.s.Registry.Lenders(1) {
		records++
	}
	if records != 8*4+1 {
		t.Errorf("%d lenders have records, want four for each account and the real one", records)
	}
	w.wantLender("north", 2, 2)
	w.wantLender("invented 7 3", 1, 0)
	w.pass(10_000)
	w.wantLender("invented 7 3", 1, 1)
}

func TestHistoryOutlivesHosts(t *testing.T) {
	w := newWorld(t)
	host := w.host(1)
	w.finishOne(host)
	w.pass(31 * charter.Day)
	cancelled := w.computeFirst(host, 2)
	job, _ := w.s.Job(cancelled)
	w.must(&state.CancelJob{Request: w.request(publisher), Job: job.ID})
	w.apply(w.sealing(job.Stages[0], 0))
	w.finishOne(host)
	w.pass(31 * charter.Day)

	account, _ := w.s.AccountByKey(key(100))
	gifts, total := w.copied().Giving.OfAccount(account)
	want := []state.Gift{{Month: 0, Project: 1, Given: fivesOf(1)}, {Month: 1, Project: 1, Given: fivesOf(2)}}
	if !slices.Equal(gifts.All(), want) || total != fivesOf(3) || !w.retired(host) {
		t.Errorf("the history is %+v out of %+v, want %+v out of three results", gifts.All(), total, want)
	}
}

func TestRestoredLenderBeginsNewLoans(t *testing.T) {
	w := newWorld(t)
	w.must(w.lend(1, 0))
	for _, results := range []uint64{3, 2} {
		receipt := protocol.Receipt{Lender: "old key", Total: fivesOf(results)}
		w.apply(&state.RecordLent{Receipt: receipt}, &state.RecordLent{Loan: 9, Receipt: receipt})
	}
	restored := w.copied()
	if err := restored.Renew(state.Renewal{Secret: make([]byte, 32), Now: w.now}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, l := range restored.Giving.Loans() {
		got = append(got, fmt.Sprint(l.Receipt.Total.Results, " ended: ", l.Ended != 0))
	}
	if want := []string{"3 ended: true", "0 ended: false"}; !slices.Equal(got, want) {
		t.Errorf("the loans are %q, want %q", got, want)
	}
}

// The world checks the invariants after every entry, and audits the public log at the end.
func TestLendersUnderChaos(t *testing.T) {
	slow.Test(t)
	c := newChaos(t, 1)
	for range 60 {
		_, h, _ := c.s.HostByKey(c.pickHost())
		lender := &state.Referral{Key: fmt.Sprint("lender ", c.rnd.IntN(3))}
		c.must(&state.Enrol{Request: c.request(h.Key), Account: c.s.Account(h.Account).Key, HostName: h.Name, Facts: h.Facts, Lender: lender})
		for range 20 {
			c.step()
		}
		c.apply(&state.AnnounceBorrowed{})
	}
	if l, _ := c.copied().Giving.Lender("lender 0"); l.Announced.Credit == 0 {
		t.Error("the lender never appeared in the log")
	}
}
