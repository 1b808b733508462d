package boincmove

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/addons/boinc/sqldump"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// maxRows is how many rows of one table are kept in memory.
const maxRows = 5_000_000

// credit is the credit columns of a row, in cobblestones.
type credit struct {
	total, recent float64
	at            float64 // when recent was last updated, in Unix seconds
}

type user struct {
	id, team      uint32
	authenticator string
	name          string
	email         string
	passwordHash  string
	crossProject  string
	created       float64
	credit        credit
	showsHosts    bool
}

type team struct {
	id      uint32
	name    string
	created float64
	credit  credit
}

type host struct {
	id, user uint32
	called   float64
	credit   credit
}

// app is an application that is not deprecated.
type app struct {
	name                         string
	minVersion                   int
	beta                         bool
	homogeneous, nonCPUIntensive bool
}

// slot is where the old scheduler offers just one version: the highest that is not deprecated.
type slot struct {
	app, platform uint32
	class         string
}

type version struct {
	number               int
	xml                  string
	beta                 bool
	minClient, maxClient uint32 // 0: no limit
}

type consentKey struct{ user, kind uint32 }

type consent struct {
	at    float64
	given bool
}

// database is what a move needs from a dump.
type database struct {
	users     []user
	teams     []team
	hosts     []host // only those with credit
	versions  map[slot]version
	apps      map[uint32]app
	platforms map[uint32]string      // those that are not deprecated
	consents  map[consentKey]consent // the latest of each
	export    uint32                 // the kind of consent that the statistics need; 0: none

	lastUser, lastHost uint32
	latest             float64 // the last time at which credit was updated or a host called
	unsettled          int     // results that may still earn credit
	rows               map[string]int
}

func readDatabase(dump io.Reader) (d *database, err error) {
	d = &database{consents: map[consentKey]consent{}, versions: map[slot]version{}, apps: map[uint32]app{}, platforms: map[uint32]string{}}
	table := func(row func(*sqldump.Row), columns ...string) sqldump.Table {
		return sqldump.Table{Columns: columns, Row: func(r *sqldump.Row) error {
			row(r)
			if max(len(d.users), len(d.teams), len(d.hosts), len(d.versions), len(d.apps), len(d.platforms), len(d.consents)) > maxRows {
				return fmt.Errorf("more than %d rows cannot be imported", maxRows)
			}
			return nil
		}}
	}
	credited := func(row func(*sqldump.Row), columns ...string) sqldump.Table {
		return table(row, append(columns, "id", "total_credit", "expavg_credit", "expavg_time")...)
	}
	d.rows, err = sqldump.Read(dump, map[string]sqldump.Table{
		"user":         credited(d.addUser, "authenticator", "name", "email_addr", "passwd_hash", "cross_project_id", "create_time", "teamid", "show_hosts"),
		"team":         credited(d.addTeam, "name", "create_time"),
		"host":         credited(d.addHost, "userid", "rpc_time"),
		"app":          table(d.addApp, "id", "name", "deprecated", "beta", "min_version", "homogeneous_redundancy", "non_cpu_intensive"),
		"platform":     table(d.addPlatform, "id", "name", "deprecated"),
		"app_version":  table(d.addVersion, "appid", "platformid", "version_num", "plan_class", "xml_doc", "deprecated", "beta", "min_core_version", "max_core_version"),
		"result":       table(d.addResult, "server_state", "outcome", "validate_state"),
		"consent":      table(d.addConsent, "userid", "consent_type_id", "consent_time", "consent_flag"),
		"consent_type": table(d.addConsentType, "id", "shortname", "enabled"),
	})
	if err != nil {
		return nil, err
	}
	needed := []string{"user", "team", "host", "result"}
	_, asks := d.rows["consent_type"]
	if _, records := d.rows["consent"]; asks || records { // only servers from before 2018 lack both
		needed = append(needed, "consent", "consent_type")
	}
	for _, name := range needed {
		if _, ok := d.rows[name]; !ok {
			return nil, fmt.Errorf("unknown schema: there is no table %q; dump the BOINC project's whole database", name)
		}
	}
	return d, nil
}

// notice updates latest. A time in the future is a mistake, and would make everything else seem old.
func (d *database) notice(seconds float64) {
	const day = 24 * 60 * 60
	if seconds > d.latest && seconds < float64(time.Now().Unix()+day) {
		d.latest = seconds
	}
}

func (d *database) creditIn(r *sqldump.Row) credit {
	c := credit{max(0, r.Number("total_credit")), max(0, r.Number("expavg_credit")), r.Number("expavg_time")}
	d.notice(c.at)
	return c
}

func (d *database) addUser(r *sqldump.Row) {
	d.lastUser = max(d.lastUser, r.ID("id"))
	d.users = append(d.users, user{
		id: r.ID("id"), team: r.ID("teamid"), authenticator: r.Bytes("authenticator"), name: r.Text("name"), email: r.Text("email_addr"),
		passwordHash: r.Bytes("passwd_hash"), crossProject: r.Bytes("cross_project_id"),
		created: r.Number("create_time"), credit: d.creditIn(r), showsHosts: r.Number("show_hosts") != 0,
	})
}

func (d *database) addTeam(r *sqldump.Row) {
	d.teams = append(d.teams, team{id: r.ID("id"), name: r.Text("name"), created: r.Number("create_time"), credit: d.creditIn(r)})
}

func (d *database) addHost(r *sqldump.Row) {
	h := host{id: r.ID("id"), user: r.ID("userid"), called: r.Number("rpc_time"), credit: d.creditIn(r)}
	d.lastHost = max(d.lastHost, h.id)
	d.notice(h.called)
	if h.user != 0 && h.credit.total > 0 { // BOINC sets the user to 0 when it merges a host into another
		d.hosts = append(d.hosts, h)
	}
}

func isSet(r *sqldump.Row, column string) bool { return r.Number(column) != 0 }

func (d *database) addApp(r *sqldump.Row) {
	if !isSet(r, "deprecated") {
		d.apps[r.ID("id")] = app{r.Text("name"), int(r.ID("min_version")), isSet(r, "beta"), isSet(r, "homogeneous_redundancy"), isSet(r, "non_cpu_intensive")}
	}
}

func (d *database) addPlatform(r *sqldump.Row) {
	if !isSet(r, "deprecated") {
		d.platforms[r.ID("id")] = r.Text("name")
	}
}

func (d *database) addVersion(r *sqldump.Row) {
	at, number := slot{r.ID("appid"), r.ID("platformid"), r.Text("plan_class")}, int(r.ID("version_num"))
	if !isSet(r, "deprecated") && number > d.versions[at].number {
		d.versions[at] = version{number, r.Bytes("xml_doc"), isSet(r, "beta"), r.ID("min_core_version"), r.ID("max_core_version")}
	}
}

func (d *database) addResult(r *sqldump.Row) {
	const inProgress, success, unchecked, inconclusive = 4, 1, 0, 4
	validity := r.Number("validate_state")
	if r.Number("server_state") == inProgress || r.Number("outcome") == success && (validity == unchecked || validity == inconclusive) {
		d.unsettled++
	}
}

func (d *database) addConsent(r *sqldump.Row) {
	key, c := consentKey{r.ID("userid"), r.ID("consent_type_id")}, consent{r.Number("consent_time"), r.Number("consent_flag") == 1}
	if c.at >= d.consents[key].at {
		d.consents[key] = c
	}
}

func (d *database) addConsentType(r *sqldump.Row) {
	if r.Bytes("shortname") == "STATSEXPORT" && r.Number("enabled") != 0 {
		d.export = r.ID("id")
	}
}

// exports reports whether the old server gave a user's name to statistics sites.
func (d *database) exports(u *user) bool {
	return u.credit.total > 0 && (d.export == 0 || d.consents[consentKey{u.id, d.export}].given)
}

// imported converts a row's credit. BOINC halves recent credit in a week, but only when it updates the row.
func (d *database) imported(id uint32, c credit) state.Imported {
	const week = 7 * 24 * 60 * 60
	convert := func(cobblestones float64) int64 {
		return int64(min(gateway.CreditOf(cobblestones), state.MaxImportedCredit))
	}
	return state.Imported{ID: id, Total: convert(c.total), Recent: convert(c.recent * math.Exp2(min(0, c.at-d.latest)/week))}
}

// publicID is the ID by which statistics sites match a person's accounts.
func (u *user) publicID() state.BoincHash { return md5.Sum([]byte(u.crossProject + u.email)) }

func millis(seconds float64) task.Millis {
	return task.Millis(min(max(0, seconds), math.MaxUint32) * 1000)
}

func byCredit(a, b team) int {
	return cmp.Or(cmp.Compare(b.credit.total, a.credit.total), cmp.Compare(a.id, b.id))
}
