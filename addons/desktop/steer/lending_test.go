package steer

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestPartnerGetsIdleTimeOnlyAfterOptingIn(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		third := w.hub("third")
		away.Lend(third.Cluster, 50)
		away.NameSuccessor(third.Cluster, "")
		v := w.volunteer(home, 2)
		v.do(control.Change{Partners: new(false)})
		home.Lend(away.Cluster, 0)
		done := w.submit(away, 4, time.Second)
		v.awaitState(away, control.PartnerOff)
		if n, _ := away.seen(); n > 0 {
			w.Errorf("the partner got %d requests before the owner agreed", n)
		}
		v.do(control.Change{Partners: new(true)})
		v.within(10*time.Second, "the partner's job ends", done)
		v.within(time.Minute, "the partner reports credit", func() bool { return v.partner(away).Totals.Host.Credit > 0 })

		own, lent := v.members()[0].agent.Status(), v.borrowers()[0].agent.Status()
		if own.AccountKey != lent.AccountKey || own.HostKey == lent.HostKey {
			w.Error("want the same account, and another host key")
		}
		if tally, _, _ := v.Status().Tallies(); tally.Credit != 0 || v.Credit(w.Context()).Credit != 0 {
			w.Error("the partner's credit counts as home's")
		}
		if n, _ := third.seen(); n > 0 || len(v.Status().Partners) != 1 || v.ListOf(away.ID()) != nil {
			w.Error("the partner's own list was used")
		}
		if r := v.Current(); len(r.Clusters)+len(r.Partners.Choices) > 0 {
			w.Errorf("the partner is in the rules: %+v", r)
		}

		home.locked(func() { home.cut = true })
		v.restart()
		v.within(20*time.Second, "the partner is served without home", w.submit(away, 2, time.Second))
	})
}

func TestHomeDisplacesAPartner(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		w.submit(away, 4, 10*time.Minute)
		v, theirs := w.volunteer(home, 2), "project-1@"+away.address
		v.within(5*time.Second, "the partner has both cores", func() bool { return v.partner(away).Runs == 2 })
		done := w.submit(home, 8, 10*time.Second)
		v.within(6*time.Second, "home has both cores", func() bool { return v.Status().Clusters[0].Runs == 2 })
		time.Sleep(30 * time.Second)
		if taken, returned := v.count(client.EventAccepted, theirs), v.count(client.EventForgotten, theirs); taken != 4 || returned != 4 {
			w.Errorf("took %d of the partner's tasks and returned %d, want 4 and 4", taken, returned)
		}
		other := away.NewHost(1, nil)
		if got := len(other.Contact(2).Attempts); got != 2 {
			w.Errorf("another machine got %d of the returned tasks, want 2", got)
		}
		v.within(15*time.Second, "home's job ends", done)
		v.within(time.Minute, "the partner is back", func() bool { return v.partner(away).Runs == 2 })
	})
}

func TestTasksKeptForAPartnerAreCounted(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		w.submit(away, 1, time.Hour)
		v := w.volunteer(home, 1)
		v.within(10*time.Second, "the partner computes", func() bool { return v.partner(away).Runs == 1 })
		v.stop()
		if kept := v.Kept(); kept != 1 {
			w.Errorf("%d tasks are said to remain, want 1", kept)
		}
		v.restart()
		v.within(10*time.Second, "the task starts again", func() bool { return v.partner(away).Runs == 1 })
	})
}

// A coordinator keeps a task from an account that has abandoned it several times.
func TestDisplacedTaskCanComeBack(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		done, v := w.submit(away, 1, 12*time.Second), w.volunteer(home, 1)
		for range 4 {
			v.within(10*time.Second, "the partner computes", func() bool { return v.partner(away).Runs == 1 })
			v.within(30*time.Second, "home's job ends", w.submit(home, 1, 20*time.Second))
		}
		v.within(30*time.Second, "the partner's job ends", done)
	})
}

func TestAgreedShareIsDelivered(t *testing.T) {
	slow.Test(t)
	for _, cores := range []int{1, 4} {
		inCommons(t, func(w *commons, home, away *hub) {
			home.Lend(away.Cluster, 30)
			w.submit(home, 1000, 4*time.Second)
			w.submit(away, 1000, time.Second)
			v := w.volunteer(home, cores)
			time.Sleep(8 * time.Minute / time.Duration(cores))
			theirs := "project-1@" + away.address
			own, lent := 4*v.count(client.EventComputed, "project-1"), v.count(client.EventComputed, theirs)
			share, returned := 100*float64(lent)/float64(own+lent), v.count(client.EventFailed, theirs)
			w.Logf("%d cores: %.1f%% of %d seconds", cores, share, own+lent)
			if share < 28 || share > 32 || own+lent < 460 || returned > 0 {
				w.Errorf("want 30%% of 480 seconds; %d tasks were returned", returned)
			}
		})
	}
}

func TestLentVolunteersAreAsFastAsOwn(t *testing.T) {
	slow.Test(t)
	measure := func(lent int) (took time.Duration) {
		inCommons(t, func(w *commons, home, away *hub) {
			home.Lend(away.Cluster, 0)
			for range lent {
				w.volunteer(home, 1)
			}
			for range 10 - lent {
				w.volunteer(away, 1)
			}
			time.Sleep(10 * time.Second)
			began := time.Now()
			w.volunteers[0].within(time.Minute, "the job ends", w.submit(away, 100, 3*time.Second))
			took = time.Since(began)
		})
		return took
	}
	own, lent := measure(0), measure(8)
	t.Logf("%s with ten volunteers, %s with two and eight lent ones", own, lent)
	if lent > own*13/10 {
		t.Error("want a ratio of at most 1.3")
	}
}

func TestEndingAnAgreementLosesNoResult(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 20)
		w.submit(away, 20, 20*time.Second)
		v, theirs := w.volunteer(home, 2), "project-1@"+away.address
		v.within(5*time.Second, "the partner has both cores", func() bool { return v.partner(away).Runs == 2 })
		away.locked(func() { away.cut = true })
		home.StopLending(away.Cluster)
		v.awaitState(away, control.PartnerEnding)
		v.within(25*time.Second, "the running tasks finish", func() bool { return v.count(client.EventComputed, theirs) == 2 })
		v.restart()
		away.locked(func() { away.cut = false })
		v.within(10*time.Second, "the directory is deleted", func() bool { return len(v.partnerDirs()) == 0 })
		if s := v.Status(); s.Accepted != 2 || v.count(client.EventAcknowledged, theirs) != 4 || len(s.Partners) > 0 {
			w.Errorf("want two results and two returned tasks: %+v", s)
		}
		if _, lenders := away.seen(); !slices.Equal(lenders, []task.ClusterID{home.ID()}) {
			w.Errorf("enrolled with the lenders %v, want only home", lenders)
		}
	})
}

func TestOwnerStopsLending(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		w.submit(away, 20, 5*time.Second)
		v := w.volunteer(home, 1)
		interrupt := func(change control.Change) {
			v.do(control.Change{Partners: new(true), Paused: new(false), AllowPartners: []string{away.address}})
			v.within(10*time.Second, "the partner computes", func() bool { return v.partner(away).Runs == 1 })
			v.do(change)
		}
		v.awaitState(away, control.PartnerServing)
		key := v.borrowers()[0].agent.Status().HostKey
		for _, change := range []control.Change{{Paused: new(true)}, {DenyPartners: []string{away.address}}} {
			interrupt(change)
			if v.partner(away).Runs > 0 {
				w.Errorf("a task still runs after %+v", change)
			}
		}
		v.awaitState(away, control.PartnerDenied)
		interrupt(control.Change{Partners: new(false)})
		v.awaitState(away, control.PartnerOff)
		interrupt(control.Change{Finishing: new(true)})
		if v.borrowers()[0].agent.Status().HostKey != key {
			w.Error("the machine came back with a new key")
		}
		<-v.exited
		if s := v.Status(); s.Accepted != 2 {
			w.Errorf("%d results were accepted, want one each after turning off and finishing", s.Accepted)
		}
	})
}

func TestV2PartnerProjectsNeedConsent(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		first, second := w.submit(away, 2, time.Second), w.submit(away, 2, time.Second)
		v, one, two := w.volunteer(home, 1, "project-1"), "project-1@"+away.address, "project-2@"+away.address
		v.awaitState(away, control.PartnerServing)
		v.do(control.Change{Deny: []string{two}})
		time.Sleep(5 * time.Second)
		if needs := (&notifier{client: v.Client}).needs(w.Context()); first() || !slices.Equal(needs, []need{waitsForYes(one)}) {
			w.Errorf("want no work done, and a question about %s: %+v", one, needs)
		}
		err := v.Change(w.Context(), control.Change{AllowNative: []string{one}})
		if err == nil {
			w.Error("a partner's native programs were allowed")
		}
		v.do(control.Change{Allow: []string{one}})
		v.within(10*time.Second, "the allowed project's job ends", first)
		v.do(control.Change{Allow: []string{control.All}})
		time.Sleep(time.Second)
		v.within(80*time.Second, "a new project's job ends", w.submit(away, 2, time.Second))
		if second() || v.count(client.EventAccepted, two) > 0 {
			w.Error("the denied project's tasks were fetched")
		}
	})
}

func TestEnrolmentFollowsTheLender(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		other := w.hub("other")
		home.Lend(away.Cluster, 0)
		other.Lend(away.Cluster, 10)
		v := w.volunteer(home, 1)
		enrolled := func(want ...task.ClusterID) {
			v.within(20*time.Second, "another enrolment", func() bool { _, got := away.seen(); return slices.Equal(got, want) })
		}
		enrolled(home.ID())
		v.do(control.Change{Join: &control.Join{URL: other.URLs()[0], ID: other.ID(), Weight: 1}})
		enrolled(home.ID(), other.ID())
		v.do(control.Change{Join: &control.Join{URL: away.URLs()[0], ID: away.ID(), Weight: 1}})
		enrolled(home.ID(), other.ID(), task.ClusterID{})
		v.awaitState(away, control.PartnerJoined)
		v.do(control.Change{Leave: away.address})
		v.restart()
		v.awaitState(away, control.PartnerRefused)
	})
}

// withNewKey signs a list with a new key for the same ID.
func (w *commons) withNewKey(list protocol.PartnerList) []byte {
	private, public, err := note.GenerateKey(rand.Reader, list.Cluster.ID.String())
	w.must(err)
	signer, err := note.NewSigner(private)
	w.must(err)
	list.Cluster.Key = public
	signed, err := publiclog.SignDocument(signer, publiclog.PartnersHeading, list)
	w.must(err)
	return signed
}

func TestPartnerWithAnotherKeyIsNotServed(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		forged := w.withNewKey(protocol.PartnerList{Cluster: away.Ref()})
		away.list = forged
		v := w.volunteer(home, 1)
		v.awaitState(away, control.PartnerRefused)
		if n, _ := away.seen(); n > 0 || !strings.Contains(v.partner(away).Text, "does not have the key") {
			w.Errorf("after %d signed requests: %+v", n, v.partner(away))
		}
		away.locked(func() { away.list = nil })
		v.awaitState(away, control.PartnerServing)
		away.locked(func() { away.list = forged })
		v.awaitState(away, control.PartnerRefused)
		v.within(5*time.Second, "its agent ends", func() bool { return len(v.borrowers()) == 0 })
	})
}

// Any partner can cause ErrCopied, by rejecting the numbers of two requests.
func TestPartnerCannotResetWhatTheClientKnowsAboutIt(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		done, v := w.submit(away, 1, time.Second), w.volunteer(home, 1)
		v.within(10*time.Second, "the partner's job ends", done)
		key := v.borrowers()[0].agent.Status().HostKey
		v.stop()
		p := v.lending.all[0]
		v.tidy(p, client.ErrCopied)
		w.must(withJournal(p.terms.Dir(v.Config.Dir), func(j *journal.Journal) error {
			usurper := task.Key{1}
			publisher, err := j.Pin("project-1", usurper)
			if publisher == usurper {
				w.Error("the project's publisher was forgotten")
			}
			return err
		}))
		v.restart()
		v.within(20*time.Second, "another job ends", w.submit(away, 1, time.Second))
		if v.borrowers()[0].agent.Status().HostKey == key {
			w.Error("the machine kept its copied key")
		}
	})
}

func TestRestoredPartnerIsRefusedAtOnce(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		w.submit(away, 100, time.Second)
		v := w.volunteer(home, 1)
		v.within(10*time.Second, "a result is delivered", func() bool { return v.Status().Accepted > 0 })
		restored := w.withNewKey(protocol.PartnerList{Cluster: away.Ref()})
		away.locked(func() { away.list = restored })
		away.Lend(home.Cluster, 0) // changes the list's version, as a restore does
		v.within(10*time.Second, "the partner is refused", func() bool { return v.partner(away).State == control.PartnerRefused })
	})
}

func TestStatusShowsThatAPartnerNeedsApproval(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		v := w.volunteer(home, 1, "project-1")
		v.within(10*time.Second, "nothing is allowed there", func() bool { return v.partner(away).Unapproved })
		v.do(control.Change{Allow: []string{"project-1@" + away.address}})
		v.within(10*time.Second, "the hint goes away", func() bool { return !v.partner(away).Unapproved })
		w.submit(away, 1, time.Second)
		w.submit(away, 1, time.Second)
		v.within(time.Minute, "another project has work", func() bool { return v.partner(away).Unapproved })
	})
}

func TestStatusUsesANameChosenAfterTheAgreement(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		away.Operator().Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new("Hub #2")})
		w.submit(away, 1, time.Minute)
		v, want := w.volunteer(home, 1), "Computing 1 task, for Hub #2 ("+away.address+")."
		v.within(20*time.Second, want, func() bool { return v.Status().Text == want })
	})
}

func TestBadListsLeaveTheLastGoodOne(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		older := home.Get(protocol.PathSignedPartners)
		home.Lend(away.Cluster, 10)
		v := w.volunteer(home, 1)
		v.awaitState(away, control.PartnerServing)
		good := v.ListOf(home.ID())
		itself, crowd := good.PartnerList, good.PartnerList
		itself.Partners, crowd.Partners = []protocol.Partner{{Cluster: home.Ref()}}, slices.Repeat(good.Partners, 1000)
		for name, bad := range map[string][]byte{
			"older": older, "another cluster's": away.Get(protocol.PathSignedPartners), "itself": w.withNewKey(itself), "a thousand": w.withNewKey(crowd),
			"modified": []byte(strings.Replace(string(good.Signed), `percent": 10`, `percent": 80`, 1)),
		} {
			home.locked(func() { home.list = bad })
			v.restart()
			time.Sleep(2 * time.Second)
			if !slices.Equal(v.ListOf(home.ID()).Signed, good.Signed) {
				w.Errorf("%s: the list was accepted", name)
			}
		}
	})
}

func TestOlderHomeIsNotReportedAsOffline(t *testing.T) {
	inCommons(t, func(w *commons, home, _ *hub) {
		home.old = true
		v := w.volunteer(home, 1)
		v.within(2*time.Second, "the client stops asking for the list", v.listsRead)
		if s := v.Status(); s.Offline {
			w.Error(s.Text)
		}
	})
}

func TestVanishedPartnerIsGivenUp(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 80)
		w.submit(away, 20, 2*time.Second)
		v := w.volunteer(home, 1)
		v.within(5*time.Second, "the partner computes", func() bool { return v.partner(away).Runs == 1 })
		away.locked(func() { away.cut = true })
		v.within(20*time.Second, "home gets the unused share", w.submit(home, 4, 2*time.Second))
		if v.Status().Offline || !v.partner(away).Offline {
			w.Error("want only the partner to be offline")
		}
		v.do(control.Change{Partners: new(false)})
		v.stop()
		home.Stop()
		away.Stop()
		time.Sleep(giveUpAfter)
		v.restart()
		time.Sleep(lastChance / 2)
		if len(v.Status().Tasks) == 0 {
			w.Error("the results were deleted without a last attempt to deliver them")
		}
		v.within(lastChance, "the directory is deleted", func() bool { return len(v.partnerDirs()) == 0 })
	})
}

func TestPartnerInsideTheVolunteersNetworkIsNotCalled(t *testing.T) {
	local := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the local server was called") }))
	defer local.Close()
	c := &Client{Config: client.Config{Dir: t.TempDir(), Sandbox: sleeper{}, Logger: slog.New(slog.DiscardHandler)}, random: remote.NewRandom()}
	terms := partners.Agreement{Cluster: protocol.ClusterRef{ID: task.ClusterID{1}, URLs: []string{local.URL}}, Referrer: remote.Internet}
	v := visit{c: c, p: &partner{terms: terms}, terms: terms}
	agent, err := client.Open(v.config())
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()
	_, _, err = agent.ReadPartners(t.Context())
	if !errors.Is(err, remote.ErrLocalAddress) || unreachable(err) {
		t.Errorf("got %v, want the address to be refused", err)
	}
}
