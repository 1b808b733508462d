package gateway_test

import (
	"crypto/md5"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/boincmove"
	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/protocol"
)

const oldPassword = "an old password"

var (
	zoe   = boinctest.User{ID: 41, Name: "Zoë <b>", Team: 9, Credit: 1234.5}.WithPassword(oldPassword, true)
	elder = boinctest.User{ID: 2, Name: "Elder", Team: 9, Credit: 500, HidesHosts: true}.WithPassword(oldPassword, false)
	shy   = boinctest.User{ID: 7, Name: "Shy", Team: 9, Credit: 30}.WithPassword(oldPassword, true)
)

// oldProject returns the parts of a project whose clients trust this cluster's key. Shy has not agreed to be exported.
func (p project) oldProject() []state.BoincPart {
	old := boinctest.Project{
		Server: "https://boinc.example.org", Time: time.Now().Unix(), Users: []boinctest.User{elder, shy, zoe},
		Teams: []boinctest.Team{{ID: 9, Name: "Équipe Képler", Credit: 9000}, {ID: 3, Name: "Deserted", Credit: 12}},
		Hosts: []boinctest.Host{{ID: 1, User: 41, Credit: 1000}, {ID: 2, User: 41, Credit: 200}, {ID: 3, User: 2, Credit: 500}, {ID: 4, User: 41, Credit: 34, IdleDays: 100}},
		More: "CREATE TABLE `consent` (`userid` int, `consent_type_id` int, `consent_time` int, `consent_flag` int);\nINSERT INTO `consent` VALUES (41,2,1,1),(2,2,1,1);\n" +
			"CREATE TABLE `consent_type` (`id` int, `shortname` text, `enabled` int);\nINSERT INTO `consent_type` VALUES (2,'STATSEXPORT',1);\n",
	}
	dir := p.t.TempDir()
	must(0, old.Write(dir))
	must(0, os.WriteFile(filepath.Join(dir, "keys", "code_sign_public"), []byte(p.keys[1].Public()), 0o600))
	p.WaitFor("version 4", func() (raised bool) {
		p.Leader().State(func(st *state.State) { raised = st.Version() >= 4 })
		return raised
	})
	return must(boincmove.Read(p.t.Context(), dir, filepath.Join(dir, "dump.sql"), func(string, int64, int64) {})).Parts(p.publisher.Project)
}

func (p project) move(parts []state.BoincPart) {
	p.t.Helper()
	for _, part := range parts {
		p.operator.Do(protocol.PurposeMoveBOINC, &part)
	}
}

// attached returns a client that the old server knew as a host.
func (p project) attached(key string, host int) *boinctest.Client {
	c := boinctest.NewClient(key, fmt.Sprint("host-", host))
	c.Platform, c.Host, c.Seqno, c.CodeSignKey = linux, host, 100*host, string(p.keys[1].Public())
	return c
}

func (p project) contactOld(c *boinctest.Client) string {
	p.t.Helper()
	reply := p.post(boinctest.SchedulerPath, c.Request())
	must(0, c.Read([]byte(reply)))
	return reply
}

func TestAttachedClientsCarryOn(t *testing.T) {
	withProject(t, 3, func(p project) {
		parts := p.oldProject()
		first, second, idle := p.attached(zoe.Authenticator(), 1), p.attached(zoe.Authenticator(), 2), p.attached(zoe.Authenticator(), 4)
		p.move(parts[:2])
		p.wantIn(p.contactOld(first), "temporarily unavailable", "not account key")
		if a := p.create("new@example.org", "New"); a.Error != -183 {
			t.Errorf("a sign-up during the import: %+v", a)
		}
		p.Kill(p.LeaderNode())
		p.move(parts)
		p.move(parts)

		id := p.publisher.Submit(p.spec(1, 1))
		// Host 2 becomes the cluster's first host, and must not be mistaken for host 1.
		p.wantIn(p.contactOld(second), "<project_name>Orbits@home<", "<userid>41<", "<user_name>Zoë &lt;b&gt;<", "<team_name>Équipe Képler<", "<workunit>",
			"<user_total_credit>1234.500000<", "<host_total_credit>200.000000<", "<user_create_time>900000000<", "not <hostid>",
			fmt.Sprintf("<external_cpid>%x<", md5.Sum([]byte(zoe.CrossProject()+zoe.Email()))))
		p.wantIn(p.contactOld(first), "<host_total_credit>1000.000000<", "not <hostid>")
		p.wantIn(p.contactOld(idle), "<hostid>7<", "<host_total_credit>0.000000<", "<user_total_credit>1234.500000<")
		p.wantIn(p.contactOld(idle), "not <hostid>")
		p.wantIn(p.contactOld(p.attached(elder.Authenticator(), 1)), "<hostid>8<", "<host_total_credit>0.000000<") // it is somebody else's
		second.Finish(line)
		p.wantIn(p.contactOld(second), "<result_ack>")
		p.WaitFor("the job's end", func() bool { return p.Job(id).State == "done" })
		p.wantIn(p.contactOld(second), "<user_total_credit>1234.500012<", "<host_total_credit>200.000012<", "not <hostid>")

		stale := boinctest.Job{Name: "search_17_0", Job: formats.Job{Attempts: []protocol.Attempt{{}}}}
		p.wantIn(p.post("/orbits_cgi/file_upload_handler", stale.Upload([]byte("too late"))), "<data_server_reply>", "not <status>1<")
		if a := p.call("/orbits/get_project_config.php"); a.Master != "http://boinc.example.org/orbits/" {
			t.Errorf("new clients attach to %q", a.Master)
		}
		_, give := p.fetch("/give", nil)
		p.wantIn(give, "http://boinc.example.org/orbits/")
		_, login := p.fetch("/orbits/login_form.php", nil)
		p.wantIn(login, `name="password"`)
		_, master := p.fetch("/orbits/", nil)
		p.wantIn(master, "/boinc/scheduler</scheduler>")
		p.wantIn(p.contact(p.client("new")), "<userid>47<")
	})
}

func TestOldLoginsWork(t *testing.T) {
	withProject(t, 1, func(p project) {
		p.move(p.oldProject())
		for _, u := range []boinctest.User{zoe, elder} {
			lookUp := func(password string) rpcAnswer {
				return p.call("/orbits/lookup_account.php", "email_addr", u.Email(), "passwd_hash", passwordHash(password, u.Email()))
			}
			if right, wrong := lookUp(oldPassword), lookUp("another"); right.Authenticator != u.Authenticator() || wrong.Error != -206 {
				t.Errorf("%s: the password gives %+v, and another gives %+v", u.Name, right, wrong)
			}
			weak := p.attached(u.WeakKey(), 1)
			p.wantIn(p.contactOld(weak), fmt.Sprintf("<user_total_credit>%f<", u.Credit), "<hostid>", "<host_total_credit>0.000000<")
			p.wantIn(p.contactOld(weak), "<user_name>", "not <hostid>")
			p.wantIn(p.contactOld(p.attached(fmt.Sprintf("%d_%032d", u.ID, 0), 1)), "weak account key is not valid")

			p.call("/orbits/am_set_info.php", "account_key", u.Authenticator(), "password_hash", passwordHash("a new password", u.Email()))
			if old, changed := lookUp(oldPassword), lookUp("a new password"); old.Error != -206 || changed.Authenticator != u.Authenticator() {
				t.Errorf("%s: after a change, the old password gives %+v, and the new one %+v", u.Name, old, changed)
			}
			p.wantIn(p.contactOld(weak), "weak account key is not valid")
		}
	})
}

func TestStatisticsContinue(t *testing.T) {
	withProject(t, 1, func(p project) {
		p.move(p.oldProject())
		p.contactOld(p.attached(zoe.Authenticator(), 1))
		p.contactOld(p.attached(elder.Authenticator(), 3))
		pass := p.submit("/orbits/home.php", http.StatusOK, "includes 30", "auth", shy.Authenticator())
		p.submit("/home.php", http.StatusOK, "saved", "pass", pass, "change", "listing", "name", "Still shy", "team", "Équipe Képler")

		p.call("/am_set_info.php", "account_key", shy.Authenticator(), "consent_name", "STATSEXPORT", "consent_flag", "0")

		_, tables := p.fetch("/orbits/stats/tables.xml", nil)
		p.wantIn(tables, "<nusers_total>3<", "<nteams_total>2<", "<total_credit>1764.500000<")
		var got []string
		for _, r := range slices.Concat(p.exported("user.gz", "users").Users, p.exported("team.gz", "teams").Teams, p.exported("host.gz", "hosts").Hosts) {
			got = append(got, fmt.Sprintf("%d %s: %g, %.0f a day, user %d, team %d, %d members", r.ID, r.Name, r.Total, r.Average, r.UserID, r.TeamID, r.Users))
		}
		want := []string{
			"2 Elder: 500, 5 a day, user 0, team 9, 0 members", "41 Zoë <b>: 1234.5, 12 a day, user 0, team 9, 0 members",
			"9 Équipe Képler: 9000, 90 a day, user 2, team 0, 3 members", "3 Deserted: 12, 0 a day, user 0, team 0, 0 members",
			"1 : 1000, 10 a day, user 41, team 0, 0 members", "3 : 500, 5 a day, user 0, team 0, 0 members",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		_, hosts := p.fetch(protocol.PathHosts, nil)
		p.wantIn(hosts, "Zoë", "not Elder")

		p.call("/am_set_info.php", "account_key", zoe.Authenticator(), "teamid", "3")
		p.wantIn(p.contactOld(p.attached(zoe.Authenticator(), 1)), "<team_name>Deserted<")
	})
}

func TestImportsThatAreRefused(t *testing.T) {
	withProject(t, 1, func(p project) {
		parts := p.oldProject()
		refused := func(want string, change func(*state.BoincPart)) {
			t.Helper()
			part := parts[1]
			part.Accounts = slices.Clone(part.Accounts)
			change(&part)
			if err := p.operator.Send(p.operator.Envelope(protocol.PurposeMoveBOINC, &part)).Error; err == nil || !strings.Contains(err.Text, want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if err := p.publisher.Send(p.publisher.Envelope(protocol.PurposeMoveBOINC, &parts[0])).Error; !protocol.HasCode(err, protocol.CodeNotAllowed) {
			t.Errorf("a publisher's import: %v", err)
		}
		refused("code_sign_private", func(part *state.BoincPart) { part.Origin.CodeKey = "another" })
		refused("invalid name", func(part *state.BoincPart) { part.Accounts[0].Name = "\x1b[2J" })
		refused("needs for itself", func(part *state.BoincPart) { part.Origin.Path = "/v1/jobs/" })
		refused("no project", func(part *state.BoincPart) { part.Origin.Project = "missing" })
		p.create("ada@example.org", "Ada")
		refused("accounts of its own", func(*state.BoincPart) {})
	})
}

func TestTheLargestPartFitsInTheLog(t *testing.T) {
	withProject(t, 1, func(p project) {
		part := p.oldProject()[1]
		part.Origin.Schedulers = slices.Repeat([]string{strings.Repeat("/", 1024)}, 16)
		a := part.Accounts[0]
		a.Name, a.Team, a.Imported = strings.Repeat("é", 32), math.MaxInt32, state.Imported{ID: math.MaxInt32, Total: 1 << 40, Recent: 1 << 40}
		part.Accounts = slices.Repeat([]state.ImportedAccount{a}, gateway.MaxPart)
		p.move([]state.BoincPart{part})
	})
}
