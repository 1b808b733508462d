package protocol

import (
	"bytes"
	"net/url"
	"unicode"

	"github.com/sheafgrid/sheaf/task"
)

// Briefing is what a client shows its volunteer. It comes with the reply to an exchange that asks for it, and has no
// effect on what the client computes.
type Briefing struct {
	Totals Totals     `msgpack:"t"`
	Jobs   []JobBrief `msgpack:"j,omitempty"` // of the host's attempts, except Exchange.KnownJobs; at most MaxBriefs

	// Profile is the cluster's profile with only its latest news item. It is nil if Exchange.KnownProfile is current.
	Profile *Profile `msgpack:"p,omitempty"`
}

// Limits of briefings and of what they describe.
const (
	MaxBriefs       = 16       // jobs in one reply; the rest follow in later replies
	MaxKnownJobs    = 256      // in Exchange.KnownJobs
	MaxNameLength   = 64       // characters in the name of a volunteer or a team
	MaxDescription  = 1000     // bytes in a project's description
	MaxPictureBytes = 64 << 10 // of a project's picture
	MaxPictureSide  = 512      // its width and its height, in pixels
)

// JobBrief describes a job and its project. Everything in it is public.
type JobBrief struct {
	Job         task.JobID  `msgpack:"j"`
	Name        string      `msgpack:"n,omitempty"`
	Description string      `msgpack:"d,omitempty"` // of the project
	Picture     task.Digest `msgpack:"p"`           // of the project; zero if it has the default picture
	Title       string      `msgpack:"t,omitempty"` // of the project
	People      string      `msgpack:"w,omitempty"` // behind the project
}

// Totals is what a volunteer has contributed.
type Totals struct {
	Name    string      `msgpack:"n,omitempty" json:"name,omitempty"` // on the public list; "" if the account is not listed
	Host    Tally       `msgpack:"h" json:"host"`                     // this machine
	Account Tally       `msgpack:"a" json:"account"`                  // all of the account's machines, except referees
	Team    *ListedTeam `msgpack:"t,omitempty" json:"team,omitempty"`
}

// Tally counts results and their credit. A result is pending, with the credit that its host claimed, from its delivery
// until its task is released or its job is cancelled. A verdict changes none of these numbers (T3).
type Tally struct {
	Valid          uint64 `msgpack:"v,omitempty" json:"valid"`
	Credit         int64  `msgpack:"c,omitempty" json:"credit"`
	PendingResults uint64 `msgpack:"r,omitempty" json:"pending_results"`
	PendingCredit  int64  `msgpack:"p,omitempty" json:"pending_credit"`
}

// SetPicture sets or removes the picture of one of the sender's projects. A moderator may remove any project's picture.
type SetPicture struct {
	Project string `msgpack:"p"`
	Picture []byte `msgpack:"b,omitempty"` // a PNG or JPEG file; empty removes the picture
}

// PicturePath is the path of a project's picture. A project that has not set one has a generated picture there.
func PicturePath(project string) string { return PathProjects + "/" + project + "/picture" }

// PictureType returns the media type of a file that starts like a PNG or a JPEG, and "" for any other file.
func PictureType(file []byte) string {
	switch {
	case bytes.HasPrefix(file, []byte("\x89PNG\r\n\x1a\n")):
		return "image/png"
	case bytes.HasPrefix(file, []byte("\xff\xd8\xff")):
		return "image/jpeg"
	}
	return ""
}

// TeamPath is the path of a team's page on the website. The key is ListedTeam.Team.
func TeamPath(key string) string { return "/teams/" + url.PathEscape(key) }

// IsNameRune reports whether a name may contain a character. Besides printable characters, it accepts the zero-width
// joiner and non-joiner, which Persian and the Indic scripts need.
func IsNameRune(r rune) bool { return unicode.IsPrint(r) || unicode.Is(unicode.Join_Control, r) }
