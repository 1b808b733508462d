package gateway

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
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

// operationsPerCobblestone is BOINC's definition: a day at 10⁹ operations a second earns 200.
const operationsPerCobblestone = 86_400 * 1e9 / 200

// cobblestones is credit in BOINC's unit. One unit of counted work stands for one operation.
func cobblestones(credit int64) float64 {
	return float64(credit) * validation.WorkPerCredit / operationsPerCobblestone
}

func unixTime(t task.Millis) int64 { return int64(t / 1000) }

// teamID is a team's number in BOINC's tables, or 0 for none. Teams have only names here, so it follows from that.
func teamID(team string) int64 {
	if team == "" {
		return 0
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
	var t statistics
	s.Node.View(t.read) // it only copies: the state waits meanwhile
	return export{now, t.files(now.Unix())}
}

// statistics have the accounts that asked to be listed, with their teams and active hosts. A user's credit includes
// that of retired hosts.
type statistics struct {
	users []listedUser
	hosts []listedHost
}

type listedUser struct {
	id         task.AccountID
	name, team string
	teamName   string
	created    task.Millis
	cpid       state.BoincHash
	credit     state.BoincCredit
}

// listedHost has no name: that is often its owner's, or says where it stands.
type listedHost struct {
	id            task.HostID
	user          task.AccountID
	cpid          state.BoincHash
	created, seen task.Millis
	os, arch      string
	cores         uint16
	credit        state.BoincCredit
}

type listedTeam struct {
	key, name string
	first     *listedUser // its oldest member stands for a founder
	members   int64
	credit    state.BoincCredit
}

func (t *statistics) read(st *state.State) {
	for id, a := range st.Registry.ListedAccounts(1) {
		b, ok := st.Boinc.ByID(id)
		if !ok {
			continue
		}
		u := listedUser{id: b.Account, name: a.Listed, team: a.Team, teamName: st.Registry.TeamName(a.Team), created: a.Created, cpid: b.Public}
		st.Boinc.Hosts(b.Account, func(id task.HostID, credit state.BoincCredit) {
			u.credit.Add(credit)
			if st.Registry.Retired(id) {
				return
			}
			h := st.Host(id)
			t.hosts = append(t.hosts, listedHost{
				id: id, user: b.Account, cpid: state.BoincHash(h.Key[:]), created: h.Created, seen: h.Seen,
				os: h.Facts.OS, arch: h.Facts.Arch, cores: h.Facts.Cores, credit: credit,
			})
		})
		t.users = append(t.users, u)
	}
}

func (t *statistics) teams() (teams []listedTeam) {
	places := map[string]int{}
	for i, u := range t.users {
		if u.team == "" {
			continue
		}
		if _, ok := places[u.team]; !ok {
			places[u.team], teams = len(teams), append(teams, listedTeam{key: u.team, name: u.teamName, first: &t.users[i]})
		}
		team := &teams[places[u.team]]
		team.members++
		team.credit.Add(u.credit)
	}
	return teams
}

func (t *statistics) files(now int64) map[string][]byte {
	teams := t.teams()
	var total state.BoincCredit
	for _, u := range t.users {
		total.Add(u.credit)
	}
	x := newDocument()
	x.open("tables")
	x.integer("update_time", now)
	x.integer("nusers_total", int64(len(t.users)))
	x.integer("nteams_total", int64(len(teams)))
	x.integer("nhosts_total", int64(len(t.hosts)))
	x.decimal("total_credit", cobblestones(total.Total))
	x.close("tables")
	return map[string][]byte{
		"tables.xml": x.b,
		"user.gz":    packTable("user", t.users, now),
		"team.gz":    packTable("team", teams, now),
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
	x.integer("id", int64(u.id))
	x.text("name", u.name)
	x.integer("create_time", unixTime(u.created))
	writeListedCredit(x, u.credit, now)
	x.hash("cpid", u.cpid)
	if u.team != "" {
		x.integer("teamid", teamID(u.team))
	}
}

func (t listedTeam) write(x *writer, now int64) {
	x.integer("id", teamID(t.key))
	x.integer("type", 1) // "other"
	x.text("name", t.name)
	x.integer("userid", int64(t.first.id))
	writeListedCredit(x, t.credit, now)
	x.integer("nusers", t.members)
	x.text("founder_name", t.first.name)
	x.integer("create_time", unixTime(t.first.created))
}

func (h listedHost) write(x *writer, now int64) {
	x.integer("id", int64(h.id))
	x.integer("userid", int64(h.user))
	writeListedCredit(x, h.credit, now)
	x.text("p_model", h.arch)
	x.text("os_name", h.os)
	x.integer("create_time", unixTime(h.created))
	x.integer("rpc_time", unixTime(h.seen))
	x.integer("ncpus", int64(h.cores))
	x.hash("host_cpid", h.cpid)
}
