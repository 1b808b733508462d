package quotes_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/addons/commons/quotes"
	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// puppet is a cluster that says whatever a test wants.
type puppet struct {
	*httptest.Server
	sync.Mutex
	claims task.ClusterID
	list   protocol.PartnerList
	signer note.Signer
	quote  protocol.QuoteView
	hangs  bool
	signed bool // it has received a signature
}

func newPuppet(t *testing.T, id byte, cores uint64) *puppet {
	p := &puppet{quote: protocol.QuoteView{Policy: charter.Default(), Share: 1000, Cores: cores, Able: 5}}
	p.Server = httptest.NewServer(p)
	t.Cleanup(p.Close)
	p.become(task.ClusterID{id})
	return p
}

// become gives the puppet an ID and a new key.
func (p *puppet) become(id task.ClusterID) {
	p.Lock()
	defer p.Unlock()
	private, public, _ := note.GenerateKey(rand.Reader, id.String())
	p.signer, _ = note.NewSigner(private)
	p.claims, p.list.Cluster = id, protocol.ClusterRef{ID: id, Key: public, URLs: []string{p.URL}}
}

func (p *puppet) lend(to *puppet) {
	p.list.Version++
	p.list.Partners = append(p.list.Partners, protocol.Partner{Cluster: to.list.Cluster})
}

func (p *puppet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.Lock()
	defer p.Unlock()
	p.signed = p.signed || r.Header.Get(protocol.HeaderSignature) != ""
	var body []byte
	switch {
	case p.hangs:
		<-r.Context().Done()
	case r.URL.Path == protocol.PathCluster:
		body, _ = json.Marshal(protocol.ClusterView{
			Cluster: p.claims, Protocol: protocol.Version, Samples: true, PartnersVersion: p.list.Version, Leader: "n1", Members: []protocol.Member{{Node: "n1", URL: p.URL}},
		})
	case r.URL.Path == protocol.PathSignedPartners:
		body, _ = publiclog.SignDocument(p.signer, publiclog.PartnersHeading, p.list)
	case strings.HasPrefix(r.URL.Path, protocol.PathQuote):
		body, _ = json.Marshal(p.quote)
	default:
		body, _ = json.Marshal(protocol.ReachView{Machines: 5, Able: 5, Accounts: 5, Alike: 5})
	}
	_, _ = w.Write(body)
}

func (p *puppet) connect(t *testing.T) *account.Account {
	t.Helper()
	a, err := account.Connect(t.Context(), account.Config{Servers: []string{p.URL}})
	if err == nil {
		_, err = a.EnsureKey()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Remote.Close)
	return a
}

func offersAt(t *testing.T, a *account.Account) []quotes.Offer {
	t.Helper()
	report := &trial.Report{Project: "mine", Plan: &publisher.Plan{}, Whole: trial.Estimate{Attempts: 100, CoreSeconds: 800}}
	list, err1 := a.Partners(t.Context())
	quote, err2 := quotes.Ask(t.Context(), report, a)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return quotes.Offers(t.Context(), report, a, list, quote)
}

func TestBadPartnerSpoilsOnlyItsOwnOffer(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	home, good, elsewhere := newPuppet(t, 1, 2), newPuppet(t, 2, 8), newPuppet(t, 3, 1)
	elsewhere.connect(t)
	home.lend(good)
	cases := []struct {
		id      byte
		change  func(*puppet)
		problem string
		signed  bool
	}{
		{3, func(*puppet) {}, "claims the ID of another cluster", false},
		{4, func(p *puppet) { p.become(home.claims) }, "its key differs", false},
		{5, func(p *puppet) { p.become(p.claims) }, "its key differs", false},
		{6, func(p *puppet) { p.lend(p) }, "cannot be its own partner", false},
		{7, func(p *puppet) { p.signer = good.signer }, "was not signed with the key", false},
		{8, func(p *puppet) { p.quote.Share = 60_000 }, "impossible numbers", true},
		{9, func(p *puppet) { p.quote.Refusal = "\x1b[2J\nno" }, "no", true},
		{10, func(p *puppet) { p.quote.Able = 0 }, "the job cannot run", true},
		{11, func(p *puppet) { p.Close() }, "no coordinator answers", false},
	}
	var partners []*puppet
	for _, c := range cases {
		p := newPuppet(t, c.id, 100)
		home.lend(p)
		c.change(p)
		partners = append(partners, p)
	}
	offers := offersAt(t, home.connect(t))
	for i, c := range cases {
		got := offers[2+i].Problem
		if !strings.Contains(got, c.problem) || strings.ContainsAny(got, "\x1b\n") || partners[i].signed != c.signed {
			t.Errorf("cluster %d: problem %q, signed=%v; want %q, %v", c.id, got, partners[i].signed, c.problem, c.signed)
		}
	}
	if best := quotes.Best([][]quotes.Offer{offers}); best == nil || best.Servers[0] != good.URL || best.Takes != 100 {
		t.Errorf("the best offer is %+v", best)
	}
}

func TestHangingPartnerTimesOut(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	home, partner := newPuppet(t, 1, 2), newPuppet(t, 2, 8)
	partner.hangs = true
	home.lend(partner)
	a := home.connect(t)
	a.Config.Timeout = time.Millisecond
	if got := offersAt(t, a)[1].Problem; !strings.Contains(got, "in time") {
		t.Errorf("the problem is %q", got)
	}
}

func TestPartnerCannotPoseAsHomeAtSubmission(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	home, partner := newPuppet(t, 1, 2), newPuppet(t, 2, 8)
	home.lend(partner)
	home.connect(t) // any command at home is enough
	partner.connect(t)
	partner.become(home.claims)
	_, err := account.Connect(t.Context(), account.Config{Servers: []string{partner.URL}})
	if !errors.Is(err, account.ErrFalseClaim) || partner.signed {
		t.Errorf("got %v, signed=%v", err, partner.signed)
	}
}

func TestOfferUsesANameChosenAfterTheAgreement(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	home, partner := newPuppet(t, 1, 2), newPuppet(t, 2, 8)
	home.lend(partner)
	partner.list.Cluster.Name = "South"
	if got := offersAt(t, home.connect(t))[1].Name; got != "South ("+partner.Listener.Addr().String()+")" {
		t.Errorf("the name is %q", got)
	}
}

func TestBestOffer(t *testing.T) {
	offer := func(takes trial.Seconds, credits uint64) quotes.Offer {
		return quotes.Offer{Takes: takes, Quote: &quotes.Quote{Bill: charter.Bill{Total: credits}}}
	}
	closing, unable := offer(1, 1), quotes.Offer{Problem: "no"}
	closing.Closing = true
	for name, c := range map[string]struct {
		jobs [][]quotes.Offer
		want int
	}{
		"the faster":               {[][]quotes.Offer{{offer(2, 1), offer(1, 9)}}, 1},
		"then the cheaper":         {[][]quotes.Offer{{offer(1, 2), offer(1, 1)}}, 1},
		"then home":                {[][]quotes.Offer{{offer(1, 1), offer(1, 1)}}, 0},
		"not a closing cluster":    {[][]quotes.Offer{{closing, offer(9, 9)}}, 1},
		"unless there is no other": {[][]quotes.Offer{{closing, unable}}, 0},
		"all steps must run":       {[][]quotes.Offer{{offer(9, 9), offer(1, 1)}, {offer(9, 9), unable}}, 0},
	} {
		if got := quotes.Best(c.jobs); got != &c.jobs[0][c.want] {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestUnknownWaitDoesNotDecide(t *testing.T) {
	for cores, wantHome := range map[uint64]bool{2: true, 4: true, 8: false} {
		t.Setenv("XDG_DATA_HOME", t.TempDir())
		home, unused := newPuppet(t, 1, 4), newPuppet(t, 2, cores)
		home.quote.Wait = charter.Forecast{Half: 600_000, Most: 900_000}
		home.lend(unused)
		offers := offersAt(t, home.connect(t))
		if quotes.Best([][]quotes.Offer{offers}).Home != wantHome || offers[0].WaitUnknown || !offers[1].WaitUnknown {
			t.Errorf("with %d cores at the partner: %+v", cores, offers)
		}
	}
}
