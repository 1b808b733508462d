package web

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// BoincFormKind says what a BoincForm is for.
type BoincFormKind string

// The forms that lead to the page of a BOINC account.
const (
	BoincLogIn    BoincFormKind = "log-in"
	BoincSignUp   BoincFormKind = "sign-up"
	BoincPassword BoincFormKind = "password"
)

// BoincForm asks a BOINC volunteer who they are.
type BoincForm struct {
	Top
	Kind        BoincFormKind
	Problem     string // with what was sent
	Email, Name string // as they were sent
	MinPassword int    // characters

	// For a new account:
	Terms        []string // paragraphs
	TermsID      string   // identifies them
	ByInvitation bool
}

// BoincAccount is what a BOINC volunteer sees after logging in. Credit is in cobblestones.
type BoincAccount struct {
	Top
	Closed        bool   // nothing else is known of it any more
	Pass          string // proves the log-in in each form
	AccountKey    string // only right after the log-in
	WeakKey       string // likewise
	Done, Problem string // what came of the last form
	MovedURL      string // see Give

	Name, Team     string
	Listed         bool
	PublicID       [16]byte
	BannedUntil    task.Millis
	BanReason      string
	Credit, Recent float64
	Imported       float64 // the part of Credit that came from the project's old server
	Valid          uint64  // results
	Computers      int
	Hosts          []BoincHost    // those seen last
	Projects       []BoincProject // the newest first
	LastProject    task.ProjectID
}

// BoincHost is a computer of a BoincAccount.
type BoincHost struct {
	Name, System string
	Seen         task.Millis
	Valid        uint64
	Credit       float64
}

// BoincProject is one that a BoincAccount may allow.
type BoincProject struct {
	ID                       task.ProjectID
	Name, Title, Description string
	Allowed                  bool
	New                      bool // its owner has not been asked yet
	Unsandboxed              bool // see protocol.ProjectView
	Trusted                  bool // the account has agreed to that
}

// Cobblestones writes credit with two decimals, as BOINC Manager does.
func (BoincAccount) Cobblestones(credit float64) string {
	whole, part, _ := strings.Cut(fmt.Sprintf("%.2f", credit), ".")
	return count(whole) + "." + part
}
