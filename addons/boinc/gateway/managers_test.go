package gateway_test

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

func TestAnAccountManagerActsForAVolunteer(t *testing.T) {
	withSite(t, 1, func(s site) {
		key, eve := s.create("ada@example.org", "Ada").Authenticator, s.create("eve@example.org", "Eve").Authenticator
		s.join(eve, "engines")
		team := s.call("/am_get_info.php", "account_key", eve).Team
		own, other := fmt.Sprint(s.earn(key, 1)), fmt.Sprint(s.earn(eve, 2))
		const info, host = "/am_set_info.php", "/am_set_host_info.php"
		for _, c := range []struct {
			path   string
			fields []string
			want   int
		}{
			{info, []string{"account_key", "0123456789abcdef0123456789abcdef", "name", "Eve"}, -136},
			{info, []string{"name", oddName, "country", ""}, 0},
			{info, []string{"name", "Eve", "project_prefs", "<project_preferences/>"}, -1},
			{info, []string{"name", "Eve", "teamid", fmt.Sprint(team)}, -242},
			{info, []string{"consent_name", "ENROLL", "consent_flag", "0"}, -1},
			{info, []string{"consent_name", "STATSEXPORT", "consent_flag", "1", "teamid", fmt.Sprint(team)}, 0},
			{info, []string{"teamid", "7"}, -136},
			{info, []string{"email_addr", "al@example.org"}, -206},
			{info, []string{"email_addr", "eve@example.org", "password_hash", passwordHash("", "")}, -137},
			{info, []string{"email_addr", "al@example.org", "password_hash", passwordHash("second", "al@example.org")}, 0},
			{info, []string{"password_hash", passwordHash("third", "al@example.org")}, 0},
			{host, []string{"hostid", own, "venue", ""}, 0},
			{host, []string{"hostid", own, "venue", "work"}, -1},
			{host, []string{"hostid", other}, -136},
			{host, []string{"hostid", "99999999999999999999"}, -136},
		} {
			if got := s.call(c.path, append(c.fields, "account_key", key)...); got.Error != c.want || (got.Success != nil) != (c.want == 0) {
				s.t.Errorf("%s %q: got %+v, want %d", c.path, c.fields, got, c.want)
			}
		}
		b, _ := s.record(key)
		cpid := fmt.Sprintf("%x", md5.Sum(fmt.Appendf(nil, "%xal@example.org", b.CrossProject)))
		if got := s.call("/am_get_info.php", "account_key", key); got.Name != oddName || got.Team != team || team == 0 || got.CPID != cpid {
			s.t.Errorf("got %+v, want the team %d and the id %s", got, team, cpid)
		}
		if got := s.lookUp("al@example.org", "third"); got.Authenticator != key {
			s.t.Errorf("with the last password: %+v", got)
		}
	})
}

func TestLookingForTeamsIsLimited(t *testing.T) {
	withSite(t, 1, func(s site) {
		key, answers := s.create("ada@example.org", "Ada").Authenticator, map[int]int{}
		for range 40 {
			answers[s.call("/am_set_info.php", "account_key", key, "teamid", "7").Error]++
		}
		if answers[-136] != 30 || answers[-183] != 10 {
			s.t.Errorf("the errors were %v", answers)
		}
	})
}

func TestManagerWizardEndsOnTheAccountPage(t *testing.T) {
	withSite(t, 3, func(s site) {
		config := s.call("/get_project_config.php")
		key := s.create("ada@example.org", "Ada").Authenticator
		status, page := s.fetch(must(url.Parse(config.Base)).Path+"account_finish.php?auth="+key, nil)
		if status != http.StatusOK || !strings.Contains(page, "<bdi>Ada</bdi>") {
			s.t.Errorf("status %d: %s", status, page)
		}
		if config.Master != "" {
			s.t.Errorf("the Manager would attach to %s instead of the typed address", config.Master)
		}
	})
}

func TestProjectNameIdentifiesTheCluster(t *testing.T) {
	withProject(t, 3, func(p project) {
		var want string
		p.Leader().State(func(st *state.State) { want = "Sheaf " + st.Cluster().ID.String()[:6] })
		if got := p.call("/get_project_config.php").Name; got != want {
			p.t.Errorf("got %q, want %q", got, want)
		}
		p.wantIn(p.contact(p.client("ada")), "<project_name>"+want+"<")
	})
}

func TestDoubleSlashIsNotRedirected(t *testing.T) {
	withSite(t, 3, func(s site) {
		s.create("ada@example.org", "Ada")
		client := *s.Client()
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		for _, node := range s.Nodes {
			for _, base := range []string{"/", "/boinc/terms/1/"} {
				res := must(client.Get(node.URL + base + "/lookup_account.php?email_addr=ada@example.org"))
				body := string(must(io.ReadAll(res.Body)))
				res.Body.Close()
				if !strings.Contains(body, "<success/>") {
					s.t.Errorf("%s: %s: %s", node.URL+base, res.Status, body)
				}
			}
		}
	})
}
