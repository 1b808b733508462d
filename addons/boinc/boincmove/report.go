package boincmove

import (
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
)

// Report says what a move brings along, and what it leaves behind.
type Report struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"` // the master URL, the upload URL, and then the schedulers
	Key       string   `json:"key"`       // the fingerprint of the code-signing key
	Accounts  int      `json:"accounts"`
	Teams     int      `json:"teams"`
	Hosts     int      `json:"hosts"`
	Credit    float64  `json:"credit"` // in cobblestones

	LostCredit   float64       `json:"lost_credit"` // of accounts that cannot be imported
	Unsettled    int           `json:"unsettled"`   // results that would never get their credit
	Unencrypted  bool          `json:"unencrypted"` // clients use plain HTTP
	Applications []formats.App `json:"applications"`
	LeftVersions []string      `json:"left_versions"` // of applications, each with the reason
	Left         []Left        `json:"left_behind"`
}

// Left counts things of one kind that stay behind.
type Left struct {
	What  string `json:"what"`
	Count int    `json:"count"`
}

const (
	deletedAccounts  = "accounts that their owners have deleted"
	unusableAccounts = "accounts with an invalid or duplicate key or address"
	lostPasswords    = "passwords in an unknown form; the account keys still work"
	changedNames     = "names that Sheaf must shorten or extend"
	idleHosts        = "computers idle for 90 days; their accounts keep the credit"

	homogeneousVersions = "homogeneous_redundancy; these versions move as inexact, so their jobs need a tolerance, and their version.xml needs <inexact/> before you sign them again"
	lightVersions       = "non_cpu_intensive; each task of these versions occupies a core"
)

// leftTables are the tables whose content volunteers will miss.
var leftTables = map[string]string{
	"post":             "forum posts",
	"private_messages": "private messages",
	"profile":          "user profiles",
	"friend":           "friendships",
	"badge_user":       "users' badges",
	"badge_team":       "teams' badges",
	"credit_user":      "users' credit for single applications",
	"donation_paypal":  "records of donations",
}

func (r *Report) note(what string, count int) {
	i := slices.IndexFunc(r.Left, func(l Left) bool { return l.What == what })
	if i < 0 {
		i, r.Left = len(r.Left), append(r.Left, Left{What: what})
	}
	r.Left[i].Count += count
}

func (r *Report) noteTables(d *database) {
	for _, table := range slices.Sorted(maps.Keys(leftTables)) {
		if d.rows[table] > 0 {
			r.note(leftTables[table], d.rows[table])
		}
	}
}
