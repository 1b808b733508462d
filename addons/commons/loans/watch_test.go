package loans_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/loans"
	"github.com/sheafgrid/sheaf/addons/commons/verify"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/fakenode"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const home = "the lender's key"

// lender is a real state machine and watcher, with one partner that has reported 50 credits.
type lender struct {
	*fakenode.Leader
	t       *testing.T
	partner *forgedLog
	second  *forgedLog // the partner's other coordinator, which starts out down
	resign  context.CancelFunc
}

func newLender(t *testing.T) *lender {
	l := &lender{Leader: fakenode.New(t, 2, 0), t: t, partner: newForgedLog(2), resign: func() {}}
	l.second = &forgedLog{id: l.partner.id, key: l.partner.key, signer: l.partner.signer, down: true}
	ref := protocol.ClusterRef{ID: l.partner.id, Key: l.partner.key, URLs: []string{"https://typed.test", "https://named.test"}}
	l.changePartners(state.ChangePartners{Add: &protocol.Partner{Cluster: ref}})
	l.elect()
	l.after(20*time.Second, func(p *forgedLog) { p.report(home, 5, 50, 100) })
	l.want(50, "")
	return l
}

func (l *lender) Now() task.Millis { return task.Millis(time.Now().UnixMilli()) }

func (l *lender) Propose(_ context.Context, c state.Command) (r state.Result, _ error) {
	l.View(func(s *state.State) { r = s.Apply(l.Now(), []state.Command{c})[0] })
	return r, nil
}

func (l *lender) changePartners(c state.ChangePartners) {
	c.Request = state.Request{Key: fakenode.Key(1 << 40), Session: task.SessionID(l.Now()), Opened: l.Now(), Number: 1}
	r, _ := l.Propose(l.t.Context(), &c)
	if r.Answer.Error != nil {
		l.t.Fatal(r.Answer.Error)
	}
}

// elect replaces the watcher with one that knows only the state.
func (l *lender) elect() {
	l.resign()
	var ctx context.Context
	ctx, l.resign = context.WithCancel(l.t.Context())
	w := loans.Watcher{Node: l, LogKey: func() (string, error) { return home, nil }, Logger: slog.New(slog.DiscardHandler)}
	w.Dial = func(address string, referrer remote.Network) (loans.Partner, error) {
		if address == "https://typed.test" {
			return l.partner, nil
		}
		if referrer != remote.Internet {
			l.t.Errorf("the leader called %s without the address guard", address)
		}
		return l.second, nil
	}
	go w.Run(ctx)
}

// after changes the partner, lets virtual time pass, and returns the number of requests in that time.
func (l *lender) after(d time.Duration, change func(*forgedLog)) int {
	l.partner.Lock()
	change(l.partner)
	l.partner.requests = 0
	l.partner.Unlock()
	time.Sleep(d)
	synctest.Wait()
	l.partner.Lock()
	defer l.partner.Unlock()
	return l.partner.requests
}

func (l *lender) want(credit uint64, problem protocol.LoanProblem) {
	l.t.Helper()
	var got state.Loan
	var err error
	l.View(func(s *state.State) {
		for _, loan := range s.Giving.Loans() {
			got = *loan
		}
		err = s.Check()
	})
	if got.Receipt.Total.Credit != credit || got.Problem != problem || err != nil {
		l.t.Fatalf("the loan is %+v (%v); want %d credits and the problem %q", got, err, credit, problem)
	}
}

func TestMisbehavingPartnerIsFlagged(t *testing.T) {
	for name, c := range map[string]struct {
		problem protocol.LoanProblem
		change  func(*forgedLog)
	}{
		"lowers its total":      {protocol.LoanLowered, func(p *forgedLog) { p.report(home, 5, 49, 100) }},
		"denies its entry":      {protocol.LoanLowered, func(p *forgedLog) { p.latest = 0 }},
		"exceeds its own total": {protocol.LoanImpossible, func(p *forgedLog) { p.report(home, 6, 101, 100) }},
		"exceeds our machines":  {protocol.LoanImpossible, func(p *forgedLog) { p.report(home, 6, 1e12, 1e12) }},
		"has unpaid results":    {protocol.LoanImpossible, func(p *forgedLog) { p.report(home, 61, 60, 100) }},
		"rewrites its entry":    {protocol.LoanForked, func(p *forgedLog) { p.entries = p.entries[:1]; p.report(home, 6, 60, 100) }},
		"truncates its log":     {protocol.LoanForked, func(p *forgedLog) { p.entries = p.entries[:1] }},
		"changes its key":       {protocol.LoanKeyChanged, func(p *forgedLog) { p.newKey(); p.report(home, 6, 60, 100) }},
		"points beyond its log": {protocol.LoanUnproven, func(p *forgedLog) { p.latest = 99 }},
		"points at a stranger":  {protocol.LoanUnproven, func(p *forgedLog) { p.report("other", 6, 60, 200) }},
		"sends unsigned text":   {protocol.LoanUnproven, func(p *forgedLog) { p.swapped = true; p.report(home, 6, 60, 100) }},
		"vanishes":              {protocol.LoanUnreachable, func(p *forgedLog) { p.down = true }},
		"hangs":                 {protocol.LoanUnreachable, func(p *forgedLog) { p.hangs = true }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLender(t)
				l.after(20*time.Minute, c.change)
				l.want(50, c.problem)
				l.elect()
				time.Sleep(time.Minute)
				l.after(5*time.Minute, func(p *forgedLog) { p.down = true })
				l.want(50, c.problem)
			})
		})
	}
}

func TestOutageIsForgiven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLender(t)
		l.after(45*time.Second, func(p *forgedLog) { p.down = true })
		l.want(50, "")
		time.Sleep(time.Minute)
		l.want(50, protocol.LoanUnreachable)
		l.after(15*time.Second, func(p *forgedLog) { p.down = false })
		l.want(50, "")
	})
}

func TestOtherCoordinatorsAreAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLender(t)
		second := func(change func(*forgedLog)) {
			l.second.Lock()
			defer l.second.Unlock()
			change(l.second)
		}
		second(func(p *forgedLog) {
			p.entries, p.down = slices.Clone(l.partner.entries), false
			p.report(home, 6, 60, 100)
		})
		l.after(3*time.Minute, func(p *forgedLog) { p.hangs = true })
		l.want(60, "")
		l.after(2*time.Minute, func(p *forgedLog) { p.hangs = false }) // it has not caught up yet
		l.want(60, "")
		second(func(p *forgedLog) { p.entries, p.latest = p.entries[:2], 1 })
		l.after(20*time.Minute, func(p *forgedLog) { p.down = true })
		l.want(60, protocol.LoanUnreachable)
		l.after(30*time.Minute, func(p *forgedLog) { p.down = false })
		l.want(60, protocol.LoanForked)
	})
}

func TestPartnerCannotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLender(t)
		for i := range uint64(120) {
			l.after(15*time.Second, func(p *forgedLog) { p.report(home, 5, 51+i, 1000) })
		}
		time.Sleep(6 * time.Minute)
		l.want(170, "")
		l.View(func(s *state.State) {
			if size, _ := s.Log.Tree(); size > 35 {
				t.Errorf("120 reports in half an hour left %d entries", size)
			}
		})
	})
}

func TestFormerPartnerIsFollowedForAMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLender(t)
		l.changePartners(state.ChangePartners{Remove: l.partner.id})
		time.Sleep(24 * time.Hour)
		if n := l.after(time.Hour, func(*forgedLog) {}); n > 24 {
			t.Errorf("a quiet partner got %d requests in an hour", n)
		}
		l.after(5*time.Minute, func(p *forgedLog) { p.report(home, 6, 60, 100) })
		l.want(60, "")
		l.resign()
		time.Sleep(29 * 24 * time.Hour)
		l.elect()
		if n := l.after(time.Hour, func(*forgedLog) {}); n != 0 {
			t.Errorf("the partner got %d requests after a month", n)
		}
	})
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") }))
	defer elsewhere.Close()
	server := httptest.NewServer(http.RedirectHandler(elsewhere.URL, http.StatusTemporaryRedirect))
	defer server.Close()
	partner, err := loans.Dial(server.URL, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer partner.Close()
	_, err = partner.Read(t.Context(), protocol.PathLatestBorrowed, 100)
	if err == nil {
		t.Error("a redirect was accepted as an answer")
	}
}

func TestComparisonFindsWhoLied(t *testing.T) {
	for want, change := range map[string]func(*forgedLog, *protocol.AnnouncedLent){
		"":                 func(p *forgedLog, e *protocol.AnnouncedLent) { p.report(e.Lender, 6, 60, 100) },
		"claims 5 results": func(_ *forgedLog, e *protocol.AnnouncedLent) { e.Total.Credit++ },
		"did not sign":     func(_ *forgedLog, e *protocol.AnnouncedLent) { e.Checkpoint = "" },
		"has flagged":      func(_ *forgedLog, e *protocol.AnnouncedLent) { e.Problem = protocol.LoanImpossible },
		"total lowered":    func(p *forgedLog, e *protocol.AnnouncedLent) { p.report(e.Lender, 5, 40, 100) },
		"now contradicts":  func(p *forgedLog, _ *protocol.AnnouncedLent) { p.entries[1] = p.entries[0] },
		"was truncated":    func(p *forgedLog, _ *protocol.AnnouncedLent) { p.entries = p.entries[:1] },
		"by another key":   func(p *forgedLog, _ *protocol.AnnouncedLent) { p.newKey() },
	} {
		north, south := newForgedLog(1), newForgedLog(2)
		south.report(north.key, 5, 50, 100)
		receipt := protocol.Receipt{Lender: north.key, Total: protocol.Given{Results: 5, Credit: 50}, Entry: 1, Checkpoint: string(south.open(t).Signed)}
		entry := &protocol.AnnouncedLent{Borrower: south.key, Receipt: receipt}
		change(south, entry)
		north.add(entry)
		found, err := verify.Compare(t.Context(), south.open(t), north.open(t))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(found.Loans[1].Problems, "\n"); found.OK != (want == "") || !strings.Contains(got, want) {
			t.Errorf("found %+v, want %q", found, want)
		}
	}
}
