package gateway_test

import (
	"crypto/md5"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task/charter"
)

// site is a cluster with one project, as BOINC's programs and browsers see it. They call a follower where there is one.
type site struct {
	*coordinatortest.Cluster
	t        *testing.T
	operator *coordinatortest.Party
}

func withSite(t *testing.T, nodes int, story func(s site)) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewOf(t, nodes, func(p *coordinator.Parts) { p.Addons = fullnode.Addons{BOINC: &gateway.Config{}} })
		defer c.Stop()
		c.WaitFor("version 2", func() (raised bool) {
			c.Leader().Node.View(func(st *state.State) { raised = st.Version() >= 2 })
			return raised
		})
		c.NewPublisher(1)
		story(site{c, t, c.Operator()})
		c.Check()
	})
}

// fetch gets a path, or posts a form to it.
func (s site) fetch(path string, form url.Values, header ...string) (status int, body string) {
	s.t.Helper()
	time.Sleep(time.Second) // of virtual time: followers have applied what there is
	node := s.LeaderNode()
	for _, n := range s.Nodes {
		if n != s.LeaderNode() && n.Running() != nil {
			node = n
		}
	}
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequest(method, node.URL+path, strings.NewReader(form.Encode()))
	if err != nil {
		s.t.Fatal(err)
	}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	res, err := s.Client().Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

// rpcAnswer has the elements of all calls.
type rpcAnswer struct {
	Error         int       `xml:"error_num"`
	Message       string    `xml:"error_msg"`
	Authenticator string    `xml:"authenticator"`
	Success       *struct{} `xml:"success"`
	Base          string    `xml:"web_rpc_url_base"`
	Master        string    `xml:"master_url"`
	WeakKey       string    `xml:"weak_auth"`
	Terms         string    `xml:"terms_of_use"`
	Invitation    *struct{} `xml:"invite_code_required"`
	Name          string    `xml:"name"`
	CPID          string    `xml:"cpid"`
	Team          int       `xml:"teamid"`
}

func fields(pairs ...string) url.Values {
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Add(pair[0], pair[1])
	}
	return form
}

func (s site) call(path string, pairs ...string) (a rpcAnswer) {
	s.t.Helper()
	status, body := s.fetch(path+"?"+fields(pairs...).Encode(), nil)
	if err := xml.Unmarshal([]byte(body), &a); err != nil || status != http.StatusOK {
		s.t.Fatalf("%s: status %d, %v: %s", path, status, err, body)
	}
	return a
}

func passwordHash(password, email string) string {
	return fmt.Sprintf("%x", md5.Sum([]byte(password+strings.ToLower(email))))
}

func (s site) create(email, name string, more ...string) rpcAnswer {
	s.t.Helper()
	return s.call("/create_account.php", append(more, "email_addr", email, "passwd_hash", passwordHash("long enough", email), "user_name", name)...)
}

func (s site) lookUp(email, password string) rpcAnswer {
	s.t.Helper()
	return s.call("/lookup_account.php", "email_addr", email, "passwd_hash", passwordHash(password, email))
}

// record is what the state has of an account.
func (s site) record(accountKey string) (b state.BoincAccount, allowed string) {
	s.t.Helper()
	a, _ := gateway.ParseAuthenticator(accountKey)
	s.Leader().Node.View(func(st *state.State) {
		if found, ok := st.Boinc.ByKey(protocol.PublicKey(a.AccountKey())); ok {
			b, allowed = *found, strings.Join(st.Boinc.Names(found.Allow), " ")
		}
	})
	return b, allowed
}

func (s site) setPolicy(change func(*charter.Policy)) {
	var p charter.Policy
	s.Leader().Node.View(func(st *state.State) { p = st.Cluster().Policy })
	change(&p)
	s.operator.Do(protocol.PurposeSetPolicy, protocol.SetPolicy{Policy: p})
}

func TestAnAccountOutlivesItsLeader(t *testing.T) {
	withSite(t, 3, func(s site) {
		key := s.create("Ada@Example.org", "Ada").Authenticator
		if _, allowed := s.record(key); allowed != "project-1" {
			s.t.Fatalf("the account %q allows %q", key, allowed)
		}
		leader := s.LeaderNode()
		s.Kill(leader)
		if again, found := s.create("ada@example.org", "Eve"), s.lookUp("ADA@example.org", "long enough"); again.Authenticator != key || found.Authenticator != key {
			s.t.Errorf("made again: %+v; looked up: %+v; want %s", again, found, key)
		}
		s.Start(leader)
		var snapshot strings.Builder
		s.Leader().Node.View(func(st *state.State) {
			for id := range st.Registry.AllAccounts(1) {
				if b, ok := st.Boinc.ByID(id); ok {
					fmt.Fprintf(&snapshot, "%x", b.Login)
				}
			}
		})
		if kept := snapshot.String(); strings.Contains(kept, key) || strings.Contains(kept, passwordHash("long enough", "ada@example.org")) {
			s.t.Errorf("the state keeps a secret: %s", kept)
		}
	})
}

func TestWrongCallsGetBOINCsNumbers(t *testing.T) {
	withSite(t, 1, func(s site) {
		s.create("ada@example.org", "Ada")
		for _, c := range []struct {
			what string
			got  rpcAnswer
			want int
		}{
			{"a wrong password", s.lookUp("ada@example.org", "guess"), -206},
			{"no such address", s.lookUp("eve@example.org", "guess"), -136},
			{"whether an address is known", s.call("/lookup_account.php", "email_addr", "ada@example.org"), 0},
			{"whether another one is", s.call("/lookup_account.php", "email_addr", "eve@example.org"), -136},
			{"no fields", s.call("/create_account.php"), -205},
			{"no address", s.create("ada", "Ada"), -205},
			{"a taken address", s.create("ada@example.org", "Eve", "passwd_hash", passwordHash("guess", "")), -137},
			{"no hash", s.create("eve@example.org", "Eve", "passwd_hash", "secret"), -206},
			{"no name", s.create("eve@example.org", " "), -188},
			{"a name without a letter", s.create("eve@example.org", "<>"), -188},
			{"a no to the terms", s.create("eve@example.org", "Eve", "consent_flag", "0"), -242},
			{"100 KB", s.create("eve@example.org", strings.Repeat("e", 100_000)), -1},
		} {
			if c.got.Error != c.want || c.got.Authenticator != "" || (c.got.Message == "") != (c.want == 0) {
				s.t.Errorf("%s: got %+v, want %d", c.what, c.got, c.want)
			}
		}
	})
}

func TestNamesOfEveryScriptGetAnAccount(t *testing.T) {
	withSite(t, 1, func(s site) {
		for i, c := range []struct{ sent, want string }{
			{oddName, oddName},
			{"山田\u3000太郎", "山田 太郎"},
			{"علی\u200cرضا", "علیرضا"},
			{"Александра Константиновна Преображенская", "Александра Константиновна Преобра"},
			{"\xc9ve", "Éve"},
			{" A\x00da\r\n\u202eL. ", "Ada L."},
		} {
			made := s.create(fmt.Sprintf("a%d@example.org", i), c.sent)
			if got := s.call("/am_get_info.php", "account_key", made.Authenticator).Name; got != c.want {
				s.t.Errorf("%q became %q, want %q: %+v", c.sent, got, c.want, made)
			}
		}
	})
}

// V2: a project that came while somebody read the terms is not allowed.
func TestConsentIsToTheTermsThatWereShown(t *testing.T) {
	withSite(t, 1, func(s site) {
		config := s.call("/get_project_config.php")
		if !strings.Contains(config.Terms, ": project-1.") || strings.Contains(config.Terms, "<") {
			s.t.Errorf("the terms: %s", config.Terms)
		}
		s.NewPublisher(2)
		base, _ := url.Parse(config.Base)
		made := s.call(base.Path+"create_account.php", "email_addr", "ada@example.org", "passwd_hash", passwordHash("", ""), "user_name", "Ada", "consent_flag", "1")
		if b, allowed := s.record(made.Authenticator); allowed != "project-1" || b.Asked != 1 {
			s.t.Errorf("%+v allows %q, and was asked about %d", made, allowed, b.Asked)
		}
	})
}

func TestPolicyInvitesAndSwitchesOff(t *testing.T) {
	withSite(t, 1, func(s site) {
		const code = "a code of some length"
		s.setPolicy(func(p *charter.Policy) { p.BoincInvitation, p.BoincTerms = charter.Invitation(code), "Run by <R&D>." })
		if config := s.call("/get_project_config.php"); config.Invitation == nil || !strings.HasSuffix(config.Terms, "<br>Run by &lt;R&amp;D&gt;.") {
			s.t.Errorf("the configuration: %+v", config)
		}
		for try, want := range map[string]int{"": -208, charter.Invitation(code): -208, code: 0} {
			if got := s.create(fmt.Sprintf("a%d@example.org", len(try)), "Ada", "invite_code", try); got.Error != want {
				s.t.Errorf("with the code %q: %+v", try, got)
			}
		}
		s.setPolicy(func(p *charter.Policy) { p.BoincOff = true })
		if config, found := s.call("/get_project_config.php"), s.lookUp("a21@example.org", "long enough"); config.Error != -183 || found.Error != -183 {
			s.t.Errorf("switched off: %+v and %+v", config, found)
		}
	})
}

func TestGuessingPasswordsIsSlow(t *testing.T) {
	withSite(t, 1, func(s site) {
		s.create("ada@example.org", "Ada")
		for i := range 10 {
			if got := s.lookUp("ada@example.org", fmt.Sprint(i)); got.Error != -206 {
				s.t.Fatalf("guess %d: %+v", i, got)
			}
		}
		if got := s.lookUp("ada@example.org", "long enough"); got.Error != -183 {
			s.t.Errorf("after ten guesses: %+v", got)
		}
		time.Sleep(5 * time.Minute)
		for range 2 { // the right one costs nothing
			if got := s.lookUp("ada@example.org", "long enough"); got.Authenticator == "" {
				s.t.Errorf("five minutes later: %+v", got)
			}
		}
	})
}
