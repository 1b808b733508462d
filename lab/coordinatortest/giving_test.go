package coordinatortest_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/addons/commons/loans"
	"github.com/sheafgrid/sheaf/addons/commons/statement"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

// referredHost returns a new host, and the request that enrols it again with a referral.
func referredHost(c *coordinatortest.Cluster, n int, referral []byte) (*coordinatortest.Host, protocol.Enrol) {
	account := c.NewParty(2000 + n)
	h := c.NewHostOf(account, n, honest)
	return h, protocol.Enrol{Account: account.Public(), HostName: "lent", Certificate: protocol.Certify(account.Key, h.Public()), Facts: h.Facts, Referral: referral}
}

func openStatement(t *testing.T, c *coordinatortest.Cluster, file []byte) *statement.Verified {
	t.Helper()
	v, err := statement.Open(file, c.Ref().Key)
	if err != nil {
		t.Fatalf("%v:\n%s", err, file)
	}
	return v
}

func TestBothClustersAccountForALoan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		south := coordinatortest.NewNamed(t, "south", 1)
		defer south.Stop()
		home := coordinatortest.NewOf(t, 1, func(p *coordinator.Parts) {
			p.Addons = fullnode.Addons{DialPartner: func(address string, _ remote.Network) (loans.Partner, error) {
				return remote.Open(remote.Config{
					URLs: []string{address}, PlainHTTP: true, Transport: coordinatortest.Internet(south), Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler),
				})
			}}
		})
		defer home.Stop()
		home.NewHost(1, honest)

		lent, enrol := referredHost(south, 1, home.Get(protocol.PathSignedPartners))
		wantRefusal(t, lent.Party, protocol.PurposeEnrol, enrol, "does not list this cluster")
		home.Lend(south, 20)
		enrol.Referral = bytes.Replace(home.Get(protocol.PathSignedPartners), []byte(`percent": 20`), []byte(`percent": 30`), 1)
		wantRefusal(t, lent.Party, protocol.PurposeEnrol, enrol, "was modified")
		enrol.Referral = home.Get(protocol.PathSignedPartners)
		lent.Do(protocol.PurposeEnrol, enrol)

		work(t, south, south.NewPublisher(1, program(t)).Submit(spec(t, 6, 2)), []*coordinatortest.Host{lent, south.NewHost(2, honest)}, nil)
		time.Sleep(30 * time.Second)
		var atHome, atSouth protocol.LendingView
		var host protocol.HostView
		home.GetJSON(protocol.PathLending, &atHome)
		south.GetJSON(protocol.PathLending, &atSouth)
		south.GetJSON(protocol.PathHosts+"/"+lent.Public().String(), &host)
		want := protocol.Given{Results: 6, Credit: uint64(host.Credit)}
		if len(atHome.Lent) != 1 || len(atSouth.Borrowed) != 1 || atHome.Lent[0].Total != want || atSouth.Borrowed[0].Total != want {
			t.Fatalf("the lender shows %+v and the borrower %+v, want %+v", atHome, atSouth, want)
		}
		signed := openStatement(t, south, south.Get(protocol.PathLenderStatement+"?lender="+url.QueryEscape(home.Ref().Key)))
		var overview protocol.OverviewView
		home.GetJSON(protocol.PathOverview, &overview)
		if signed.Total.Given != want || overview.Credit != 0 {
			t.Errorf("the statement has %+v and the lender's ledger %d credits, want %+v and none", signed.Total, overview.Credit, want)
		}
		shows(t, home, "/partners", http.StatusOK, "its log entry")
		shows(t, south, "/partners", http.StatusOK, "Identity not confirmed")
	})
}

func TestInventedLenderCannotPassForAPartner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, north := coordinatortest.New(t, 1), coordinatortest.NewNamed(t, "north", 1)
		defer c.Stop()
		defer north.Stop()
		c.Lend(north, 0)
		north.Lend(c, 0)
		genuine, impostor := north.Ref(), north.Ref()
		private, public, _ := note.GenerateKey(strings.NewReader(strings.Repeat("x", 32)), genuine.ID.String())
		signer, _ := note.NewSigner(private)
		impostor.Key, impostor.Name = public, genuine.Label()
		forged, _ := publiclog.SignDocument(signer, publiclog.PartnersHeading, protocol.PartnerList{Cluster: impostor, Partners: []protocol.Partner{{Cluster: c.Ref()}}})
		var hosts []*coordinatortest.Host
		for n, referral := range [][]byte{forged, north.Get(protocol.PathSignedPartners)} {
			h, enrol := referredHost(c, n, referral)
			h.Do(protocol.PurposeEnrol, enrol)
			hosts = append(hosts, h)
		}
		work(t, c, c.NewPublisher(1, program(t)).Submit(spec(t, 2, 2)), hosts, nil)
		time.Sleep(2 * time.Second)
		var view protocol.LendingView
		c.GetJSON(protocol.PathLending, &view)
		if b := view.Borrowed; len(b) != 2 || b[0].Lender != genuine.Key || !b[0].Partner || b[1].Partner || b[1].Name != "" || !b[1].IntroducedBy.IsZero() {
			t.Errorf("want the partner, followed by a lender without a name; got %+v", b)
		}
	})
}

func TestStatementIsPrivateAndOutlivesTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		time.Sleep(5 * time.Second) // the cluster reaches the newest version
		site, p := c.NewParty(1), c.NewPublisher(1, program(t))
		job := p.Submit(spec(t, 4, 1))
		work(t, c, job, []*coordinatortest.Host{c.NewHostOf(site, 1, honest), c.NewHostOf(site, 2, honest)}, nil)
		forget(p, job)
		time.Sleep(15 * time.Second)

		path := protocol.PathAccountStatement + site.Public().String()
		unsigned, _ := send(t, c, http.MethodGet, path, nil)
		stranger, _ := readSigned(t, c, p.Party, path)
		if unsigned != http.StatusForbidden || stranger != http.StatusForbidden {
			t.Errorf("the public got status %d, and another account %d", unsigned, stranger)
		}
		for _, reader := range []*coordinatortest.Party{site, c.Operator()} {
			_, file := readSigned(t, c, reader, path)
			if rows := openStatement(t, c, []byte(file)).Rows; len(rows) != 1 || rows[0].Project != p.Project || rows[0].Results != 4 {
				t.Errorf("the rows are %+v", rows)
			}
		}
		site.Do(protocol.PurposeAppear, protocol.Appear{Name: "Physics"})
		if s := openStatement(t, c, c.Get(path+"?to=1999")); s.Giver.Name != "Physics" || s.Total.Credit != 0 || s.NotItemised.Credit != 0 {
			t.Errorf("the statement for an earlier period is %+v", s)
		}
	})
}
