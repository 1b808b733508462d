package gateway

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// exportKept is how long an export is served before it is made anew. Sites fetch it daily; who is listed no more should
// not wait that long.
const exportKept = time.Hour

// export is the last one that this node made, of its own state.
type export struct {
	made  time.Time
	files map[string][]byte
}

// cobblestones is credit in BOINC's unit. One unit of counted work stands for one operation.
func cobblestones(credit int64) float64 {
	return float64(credit) * validation.WorkPerCredit / formats.Cobblestone
}

// CreditOf converts cobblestones to Sheaf's unit. The result may exceed what an int64 holds.
func CreditOf(cobblestones float64) float64 {
	return math.Round(cobblestones * formats.Cobblestone / validation.WorkPerCredit)
}

func unixTime(t task.Millis) int64 { return int64(t / 1000) }

// teamID is a team's number in BOINC's tables, or 0 for none. Unless the team was imported, it follows from its key.
func teamID(st *state.State, team string) int64 {
	if team == "" {
		return 0
	}
	if t := st.Boinc.ImportedTeam(team); t != nil {
		return int64(t.Imported.ID)
	}
	sum := task.Sum([]byte(team))
	return max(1, int64(binary.BigEndian.Uint32(sum[:])>>1))
}

func (s *Server) serveStatistics(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	latest := s.export.Get(exportKept, s.newExport)
	content := latest.files[name]
	switch {
	case content == nil:
		http.Error(w, "The available statistics files are tables.xml, user.gz, team.gz and host.gz.", http.StatusNotFound)
		return
	case name == "tables.xml":
		w.Header().Set("Content-Type", "text/xml; charset=utf-8")
	default:
		w.Header().Set("Content-Type", "application/gzip")
	}
	http.ServeContent(w, r, "", latest.made, bytes.NewReader(content))
}

func (s *Server) newExport() export {
	now := time.Now()
	t := statistics{teamByKey: map[string]*listedTeam{}}
	s.Node.View(t.addImportedTeams)
	views.Scan(s.Views, (*state.Registry).AllAccounts, t.addAccount)
	slices.SortFunc(t.hosts, func(a, b listedHost) int { return cmp.Compare(a.id, b.id) }) // their order would reveal hidden owners
	return export{now, t.files(now.Unix())}
}

// statistics have the accounts that asked to be listed, with their teams and active hosts. A user's credit includes
// that of retired hosts. As on the old server, imported accounts count in the totals even if they are not listed.
type statistics struct {
	users []listedUser
	hosts []listedHost
	teams []*listedTeam

	teamByKey map[string]*listedTeam
	counted   int64 // accounts
	total     state.BoincCredit
}

type listedUser struct {
	id, team int64
	name     string
	created  task.Millis
	cpid     state.BoincHash
	credit   state.BoincCredit
}

// listedHost has no name: that is often its owner's, or says where it stands.
type listedHost struct {
	id            hostNumber
	user          int64 // 0 if the owner hides it
	cpid          state.BoincHash
	created, seen task.Millis
	os, arch      string
	cores         uint16
	credit        state.BoincCredit
}

type listedTeam struct {
	id      int64
	name    string
	created task.Millis
	first   listedUser // its oldest listed member stands for a founder
	members int64
	credit  state.BoincCredit
}

func (t *statistics) addImportedTeams(st *state.State) {
	for _, old := range st.Boinc.ImportedTeams {
		if old.Imported.Total > 0 {
			t.team(st, old.Key, old.Created)
		}
	}
}

func (t *statistics) addAccount(st *state.State, id task.AccountID, a *state.Account) {
	b, ok := st.Boinc.ByID(id)
	if !ok || a.Listed == "" && b.Imported.ID == 0 {
		return
	}
	earned := st.Boinc.Credit(id)
	u := listedUser{id: userID(st, b), team: teamID(st, a.Team), name: a.Listed, created: a.Created, cpid: b.Public, credit: userCredit(st, b, earned)}
	if a.Listed == "" && u.credit.Total == 0 {
		return
	}
	t.counted++
	t.total.Add(u.credit)
	if a.Team != "" {
		t.team(st, a.Team, a.Created).add(u, earned)
	}
	if a.Listed != "" {
		t.users = append(t.users, u)
		t.addHosts(st, b)
	}
}

func (t *statistics) addHosts(st *state.State, b *state.BoincAccount) {
	var user int64
	if !b.HidesHosts {
		user = userID(st, b)
	}
	st.Boinc.Hosts(b.Account, func(id task.HostID, earned state.BoincCredit) {
		if h := st.Host(id); !st.Registry.Retired(id) {
			t.hosts = append(t.hosts, listedHost{
				id: numberOf(st, id), user: user, cpid: state.BoincHash(h.Key[:]), created: h.Created, seen: h.Seen,
				os: h.Facts.OS, arch: h.Facts.Arch, cores: h.Facts.Cores, credit: hostCredit(st, id, earned),
			})
		}
	})
}

// team returns the team with a key, and adds it if it is new.
func (t *statistics) team(st *state.State, key string, created task.Millis) *listedTeam {
	if t.teamByKey[key] == nil {
		team := &listedTeam{id: teamID(st, key), name: st.Registry.TeamName(key), created: created}
		if old := st.Boinc.ImportedTeam(key); old != nil {
			team.name, team.created, team.credit = old.Name, old.Created, importedCredit(st, old.Imported)
		}
		t.teamByKey[key], t.teams = team, append(t.teams, team)
	}
	return t.teamByKey[key]
}

// add counts a member. The member's imported credit stays with the teams for which it was earned.
func (t *listedTeam) add(u listedUser, earned state.BoincCredit) {
	t.members++
	t.credit.Add(earned)
	if t.first.name == "" && u.name != "" {
		t.first = u
	}
}

func (t *statistics) files(now int64) map[string][]byte {
	x := newDocument()
	x.open("tables")
	x.integer("update_time", now)
	x.integer("nusers_total", t.counted)
	x.integer("nteams_total", int64(len(t.teams)))
	x.integer("nhosts_total", int64(len(t.hosts)))
	x.decimal("total_credit", cobblestones(t.total.Total))
	x.close("tables")
	return map[string][]byte{
		"tables.xml": x.b,
		"user.gz":    packTable("user", t.users, now),
		"team.gz":    packTable("team", t.teams, now),
		"host.gz":    packTable("host", t.hosts, now),
	}
}

// packTable is a file of records, compressed as it is written. Writing to memory does not fail.
func packTable[R interface{ write(*writer, int64) }](tag string, records []R, now int64) []byte {
	var packed bytes.Buffer
	out, x := gzip.NewWriter(&packed), newDocument()
	x.open(tag + "s")
	for _, r := range records {
		x.open(tag)
		r.write(x, now)
		x.close(tag)
		_, _ = out.Write(x.b)
		x.b = x.b[:0]
	}
	x.close(tag + "s")
	_, _ = out.Write(x.b)
	_ = out.Close()
	return packed.Bytes()
}

func writeListedCredit(x *writer, c state.BoincCredit, now int64) {
	x.decimal("total_credit", cobblestones(c.Total))
	x.decimal("expavg_credit", cobblestones(c.Recent))
	x.decimal("expavg_time", float64(now))
}

func (u listedUser) write(x *writer, now int64) {
	x.integer("id", u.id)
	x.text("name", u.name)
	x.integer("create_time", unixTime(u.created))
	writeListedCredit(x, u.credit, now)
	x.hash("cpid", u.cpid)
	if u.team != 0 {
		x.integer("teamid", u.team)
	}
}

func (t listedTeam) write(x *writer, now int64) {
	x.integer("id", t.id)
	x.integer("type", 1) // "other"
	x.text("name", t.name)
	x.integer("userid", t.first.id)
	writeListedCredit(x, t.credit, now)
	x.integer("nusers", t.members)
	x.text("founder_name", t.first.name)
	x.integer("create_time", unixTime(t.created))
}

func (h listedHost) write(x *writer, now int64) {
	x.integer("id", int64(h.id))
	if h.user != 0 {
		x.integer("userid", h.user)
	}
	writeListedCredit(x, h.credit, now)
	x.text("p_model", h.arch)
	x.text("os_name", h.os)
	x.integer("create_time", unixTime(h.created))
	x.integer("rpc_time", unixTime(h.seen))
	x.integer("ncpus", int64(h.cores))
	x.hash("host_cpid", h.cpid)
}
