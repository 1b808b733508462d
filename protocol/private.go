package protocol

import (
	"net/url"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Paths for private jobs and for clusters that admit only members.
const (
	PathPrivateBlobs = "/v1/private/" // PUT: like PathBlobs, for a private job. GET, signed: HeldView
	PathSignIn       = "/v1/signin"   // GET, signed: SignInView
	PathJoin         = "/join/"       // followed by an invitation's code
)

// HeaderSign marks a refusal of an unsigned read that a signature might change.
const HeaderSign = "Sheaf-Sign"

// Share changes who may read a private job of the sender's, and the other jobs of its sweep.
type Share struct {
	Job     task.JobID `msgpack:"j"`
	Add     []task.Key `msgpack:"a,omitempty"`
	Remove  []task.Key `msgpack:"r,omitempty"`
	Publish bool       `msgpack:"p,omitempty"` // everyone, for good
}

// PrivateView describes a job that was submitted as a private one.
type PrivateView struct {
	Published bool        `json:"published"`          // everyone may read it by now
	Opens     task.Millis `json:"opens_ms,omitempty"` // when it became public, or will; missing if that is up to its owner
	Withheld  bool        `json:"withheld,omitempty"` // this reader may not see it, so the view has only the public facts
	Readers   []task.Key  `json:"readers,omitempty"`  // only its owner sees them

	// Commitment is the number of the public log's AnnouncedCommitment, once all the job's own tasks are final.
	Commitment uint64 `json:"commitment_entry,omitempty"`
}

// WithheldName stands for the name of a private job.
const WithheldName = "private job"

// Hidden reports whether the job is private, and has not been published.
func (j JobView) Hidden() bool { return j.Private != nil && !j.Private.Published }

// Withheld reports whether the view lacks everything that is private.
func (j JobView) Withheld() bool { return j.Private != nil && j.Private.Withheld }

// AnnouncedCommitment binds the cluster to a private job's results without revealing them.
type AnnouncedCommitment struct {
	Job        task.JobID  `json:"job"`
	Commitment task.Digest `json:"commitment"` // task.Privacy.Conceal of the result root
}

// AnnouncedPublication says that the owner of a private job has made it public.
type AnnouncedPublication struct {
	Job task.JobID `json:"job"`
}

func (*AnnouncedCommitment) announces() string  { return "commitment" }
func (*AnnouncedPublication) announces() string { return "publication" }

// SignInView has a code with which a browser can sign in once, within SignInLife.
type SignInView struct {
	Code string `json:"code"`
}

// SignInLife is how long a SignInView's code works.
const SignInLife task.Millis = 2 * 60_000

// SetAccess changes who may use a cluster. Only the fields that are set have an effect.
type SetAccess struct {
	MembersOnly *bool       `msgpack:"m,omitempty"`
	Approve     task.Key    `msgpack:"a,omitempty"`
	Withdraw    task.Key    `msgpack:"w,omitempty"`
	Invitation  task.Digest `msgpack:"i,omitempty"` // of a code
	For         task.Millis `msgpack:"f,omitempty"` // how long that code works; 0 withdraws it

	Confirm bool `msgpack:"c,omitempty" since:"5"` // a restored cluster's members and shares are right
}

// AccessView is GET /v1/operator/access.
type AccessView struct {
	MembersOnly bool        `json:"members_only"`
	Unconfirmed bool        `json:"unconfirmed"` // the cluster was restored, so its members and shares do not count yet
	Operators   []Operator  `json:"operators,omitempty"`
	Members     []PartyView `json:"members,omitempty"`
	Shares      []ShareView `json:"shares,omitempty"`
}

// ShareView says that an account may read a private chain, or a private job and the rest of its sweep.
type ShareView struct {
	Job     task.JobID `json:"job"`
	Project string     `json:"project"`
	Reader  PartyView  `json:"reader"`
}

// Limits on invitations.
const (
	MaxInvitations                = 4096 // that are open at the same time
	MaxInvitationLife task.Millis = 90 * 24 * 3_600_000
)

// Join makes the sender a member, and uses an invitation up. It changes nothing for a member.
type Join struct {
	Code string `msgpack:"c"`
	Name string `msgpack:"n,omitempty"` // used if the account is new
}

// InvitationIn returns the code in an invitation's link, or "" if the text is a plain address.
func InvitationIn(address string) string {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil {
		return ""
	}
	_, code, _ := strings.Cut(u.Path, PathJoin)
	return code
}

// WithInvitation returns the link that invites someone to the cluster at an address.
func (a Address) WithInvitation(code string) string {
	return strings.Replace(strings.Replace(a.String(), "/#", "#", 1), a.Base, a.Base+PathJoin+code, 1)
}
