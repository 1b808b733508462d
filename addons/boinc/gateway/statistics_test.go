package gateway_test

import (
	"compress/gzip"
	"crypto/md5"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// join has an account listed, in a team.
func (s site) join(key, team string) {
	s.t.Helper()
	pass := s.submit("/home.php", http.StatusOK, key, "auth", key)
	s.submit("/home.php", http.StatusOK, "saved", "pass", pass, "change", "listing", "name", oddName, "listed", "on", "team", team)
}

// earn gives an account host n, which computes a job of one task.
func (s site) earn(key string, n int) (id task.HostID) {
	s.t.Helper()
	a, _ := gateway.ParseAuthenticator(key)
	account := s.NewParty(100 + n)
	account.Key = a.AccountKey()
	h := s.NewHostOf(account, n, func(*task.Task) (task.Exit, map[string]string) { return 0, nil })
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm") // the host only pretends to run it
	if err != nil {
		s.t.Fatal(err)
	}
	job := s.NewPublisher(10+n, program).Submit(&task.JobSpec{
		Program: task.Sum(program), Meter: wasm.BaseMeter, Args: []string{"{from}"},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 1, Step: 1}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 8},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	})
	s.WaitFor("the job's end", func() bool {
		h.Contact(1)
		return s.Job(job).State == "done"
	})
	s.Leader().Node.View(func(st *state.State) { id, _, _ = st.HostByKey(h.Public()) })
	return id
}

// These are written to BOINC's description of its export, and share nothing with the code that makes it.
type (
	exportedRecord struct {
		ID          int     `xml:"id"`
		Name        string  `xml:"name"`
		UserID      int     `xml:"userid"`
		TeamID      int     `xml:"teamid"`
		Users       int     `xml:"nusers"`
		Total       float64 `xml:"total_credit"`
		Average     float64 `xml:"expavg_credit"`
		AverageTime float64 `xml:"expavg_time"`
		Created     int64   `xml:"create_time"`
		CPID        string  `xml:"cpid"`
		HostCPID    string  `xml:"host_cpid"`
	}
	exportedFile struct {
		XMLName xml.Name
		Users   []exportedRecord `xml:"user"`
		Teams   []exportedRecord `xml:"team"`
		Hosts   []exportedRecord `xml:"host"`
		Updated int64            `xml:"update_time"`
		NUsers  int              `xml:"nusers_total"`
		NTeams  int              `xml:"nteams_total"`
		NHosts  int              `xml:"nhosts_total"`
		Total   float64          `xml:"total_credit"`
	}
)

func (s site) exported(name, root string) (f exportedFile) {
	s.t.Helper()
	_, body := s.fetch("/stats/"+name, nil)
	var in io.Reader = strings.NewReader(body)
	var err error
	if strings.HasSuffix(name, ".gz") {
		in, err = gzip.NewReader(in)
	}
	if err == nil {
		err = xml.NewDecoder(in).Decode(&f)
	}
	if err != nil || f.XMLName.Local != root {
		s.t.Fatalf("%s has the root %q: %v", name, f.XMLName.Local, err)
	}
	return f
}

func TestTheExportHasThoseWhoAgreed(t *testing.T) {
	withSite(t, 1, func(s site) {
		ada, eve := s.create("Ada@example.org", "Ada").Authenticator, s.create("eve@example.org", "Eve").Authenticator
		first := s.earn(ada, 1)
		s.earn(ada, 2)
		s.earn(eve, 3)
		s.join(ada, "engines")

		// The scheduler hears of an older id from another project. The next log-in makes it public.
		a, _ := gateway.ParseAuthenticator(ada)
		older := state.BoincHash{1, 2, 3}
		if _, err := s.Leader().Node.Propose(s.t.Context(), &state.ChangeBoincAccount{Key: protocol.PublicKey(a.AccountKey()), CrossProject: older}); err != nil {
			s.t.Fatal(err)
		}
		s.lookUp("ada@example.org", "long enough")

		tables, users, teams, hosts := s.exported("tables.xml", "tables"), s.exported("user.gz", "users").Users, s.exported("team.gz", "teams").Teams, s.exported("host.gz", "hosts").Hosts
		if tables.NUsers != 1 || tables.NTeams != 1 || tables.NHosts != 2 || len(users) != 1 || len(teams) != 1 || len(hosts) != 2 || tables.Updated == 0 {
			s.t.Fatalf("got %+v, %+v, %+v and %+v", tables, users, teams, hosts)
		}
		user, team := users[0], teams[0]
		if want := fmt.Sprintf("%x", md5.Sum(fmt.Appendf(nil, "%xada@example.org", older))); user.Name != oddName || user.CPID != want || user.Created == 0 || user.AverageTime == 0 {
			s.t.Errorf("the user is %+v, want the id %s", user, want)
		}
		if team.ID != user.TeamID || team.Name != "engines" || team.Users != 1 || team.Total != user.Total || tables.Total != user.Total {
			s.t.Errorf("the team is %+v, its member %+v", team, user)
		}
		var earned int64
		s.Leader().Node.View(func(st *state.State) { earned = st.Host(first).Earned })
		want := float64(earned) / 432_000
		if h := hosts[0]; h.ID != int(first) || h.UserID != user.ID || h.Name != "" || len(h.HostCPID) != 32 || h.Total == 0 ||
			math.Abs(h.Total-want) > 1e-6 || math.Abs(user.Total-2*want) > 1e-6 {
			s.t.Errorf("the host is %+v, its user has %f; want %f for each host", h, user.Total, want)
		}

		var public []protocol.HostView
		var one protocol.HostView
		if s.GetJSON(protocol.PathHosts, &public); len(public) != 2 {
			s.t.Fatalf("anybody sees the hosts %+v", public)
		}
		if s.GetJSON(protocol.PathHosts+"/"+public[0].Host.String(), &one); public[0].Name != "" || one.Name != "" || one.Account != oddName {
			s.t.Errorf("anybody sees %+v and %+v; want no names of computers", public[0], one)
		}

		s.call("/am_set_info.php", "account_key", ada, "consent_name", "STATSEXPORT", "consent_flag", "0")
		time.Sleep(time.Hour)
		if users, hosts := s.exported("user.gz", "users").Users, s.exported("host.gz", "hosts").Hosts; len(users)+len(hosts) != 0 {
			s.t.Errorf("an hour after the consent ended: %+v and %+v", users, hosts)
		}
	})
}
