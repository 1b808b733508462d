package protocol

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Role is what an operator's key may do. Each may do all that those below it may.
type Role uint8

// The roles. The log holds their numbers.
const (
	RoleNone      Role = 0 // not an operator
	RoleReadOnly  Role = 1 // sees coordinators, machines, publishers and bans
	RoleModerator Role = 2 // bans, cancels jobs, lists publishers, vouches, and sees results before their release
	RoleAdmin     Role = 3 // does everything, backups included: they hold the cluster's secret
)

var roleNames = [...]string{"none", "read-only", "moderator", "admin"}

func (r Role) String() string {
	if r > RoleAdmin {
		return fmt.Sprint("role ", uint8(r))
	}
	return roleNames[r]
}

// MarshalText is the role's name.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads a role's name.
func (r *Role) UnmarshalText(text []byte) error {
	i := slices.Index(roleNames[:], string(text))
	if i < 0 {
		return fmt.Errorf("unknown role %q; expected admin, moderator or read-only", text)
	}
	*r = Role(i)
	return nil
}

// Lacks is the refusal of an operator whose role is below the one that is needed for something.
func (r Role) Lacks(needed Role, what string) *Error {
	return Refuse(CodeNotAllowed, "your key has the role %s, and it takes the role %s to %s; sheaf operator keys lists whom to ask", r, needed, what)
}

// Limits on what operators write down.
const (
	MaxOperators              = 64
	MaxPublishers             = 4096                       // on the list
	MaxReason                 = 200                        // bytes, of a ban or a cancellation
	MaxBan        task.Millis = 3650 * 24 * 60 * 60 * 1000 // ten years
)

// Paths about the people of a cluster. All but the first are for operators of any role.
const (
	PathOperators  = "/v1/operators"           // GET: []Operator
	PathPublishers = "/v1/operator/publishers" // GET: PublishersView
	PathBans       = "/v1/operator/bans"       // GET: []BanView
	PathAccess     = "/v1/operator/access"     // GET: AccessView
	PathNamed      = "/v1/operator/named"      // GET, with ?name=: []PartyView
	PathAccounts   = "/v1/operator/accounts"   // GET, with ?from=: AccountsPage
	PathMachines   = "/v1/operator/machines"   // GET, with ?from= and perhaps ?retired=1: MachinesPage
)

// AccountsPage is a part of the list of accounts, in the order of their creation.
type AccountsPage struct {
	Accounts []AccountView `json:"accounts"`
	Next     uint32        `json:"next,omitempty"` // the value of from for the next page; missing on the last page
}

// AccountView is what operators see of an account.
type AccountView struct {
	Key      task.Key    `json:"key"`
	Name     string      `json:"name"`
	Created  task.Millis `json:"created_ms"`
	Machines int         `json:"machines"` // without retired ones
	Credit   int64       `json:"credit"`
	Vouched  bool        `json:"vouched,omitempty"`
	BOINC    bool        `json:"boinc,omitempty"`
	Banned   bool        `json:"banned,omitempty"`
	Approved bool        `json:"approved,omitempty"` // as a member
}

// MachinesPage is a part of the list of machines, in the order of their enrolment.
type MachinesPage struct {
	Machines []MachineView `json:"machines"`
	Next     uint32        `json:"next,omitempty"` // the value of from for the next page; missing on the last page
}

// MachineView is what operators see of a machine.
type MachineView struct {
	HostView
	AccountKey task.Key `json:"account_key"`
	Client     string   `json:"client"`             // its version, as the machine reports it
	Outdated   bool     `json:"outdated,omitempty"` // below the cluster's minimum version
	Banned     bool     `json:"banned,omitempty"`
}

// Operator is a key with a role. As a request, which only an admin may make, it gives the key that role; RoleNone takes
// it back.
type Operator struct {
	Key  task.Key `json:"key" msgpack:"k"`
	Name string   `json:"name" msgpack:"n,omitempty"` // unique among operators (task.CheckHandle); "" in a request: it stays
	Role Role     `json:"role" msgpack:"r,omitempty"`

	Referee bool `json:"referee,omitempty" msgpack:"f,omitempty" since:"4"` // the key may rule on the results of every job
}

// ReplaceOperator gives the name and the role of a lost key to the sender's. A coordinator's own key allows it: that
// never leaves its machine, is in no backup, and counts no more once the coordinator is removed.
type ReplaceOperator struct {
	Lost      task.Key    `msgpack:"l"`
	Name      string      `msgpack:"n,omitempty"` // the lost key's name or text, from a sender who may not list the operators
	At        task.Millis `msgpack:"t"`           // cluster time; it is good for ReadWindow
	NodeKey   []byte      `msgpack:"k,omitempty"` // the public one, as SubjectPublicKeyInfo
	Signature []byte      `msgpack:"g,omitempty"`
}

// ChangePublishers puts accounts on the list of publishers, and takes others off it. A moderator may.
type ChangePublishers struct {
	Add    []task.Key `msgpack:"a,omitempty"`
	Remove []task.Key `msgpack:"r,omitempty"`
}

// PublishersView is GET /v1/operator/publishers.
type PublishersView struct {
	Anyone bool        `json:"anyone"` // may publish, listed or not
	Listed []PartyView `json:"listed"` // admins may publish without being listed
}

// PartyView is an account or a volunteer's machine.
type PartyView struct {
	Key     task.Key `json:"key"`
	Name    string   `json:"name,omitempty"`   // that it gave itself, so others may have it too; missing: the cluster has not heard of it
	Account task.Key `json:"account,omitzero"` // that the machine belongs to; missing: it is an account
}

// Ban keeps an account or a host out for some time, in place of any ban that it has. A moderator may.
type Ban struct {
	Key        task.Key    `msgpack:"k"`
	For        task.Millis `msgpack:"f,omitempty"` // 0 lifts its ban
	Reason     string      `msgpack:"r,omitempty"`
	CancelJobs bool        `msgpack:"c,omitempty"` // without it, the ban of an account with running jobs is refused
}

// BanView is one element of GET /v1/operator/bans: a ban that holds now.
type BanView struct {
	Banned PartyView   `json:"banned"`
	Reason string      `json:"reason"`
	Since  task.Millis `json:"since_ms"`
	Until  task.Millis `json:"until_ms"`
	By     task.Key    `json:"by"`
}

// AnnouncedOperator says which role a key has from now on. The first one names the key that made the cluster, and has
// neither By nor Node.
type AnnouncedOperator struct {
	Key  task.Key    `json:"key"`
	Role Role        `json:"role"`
	By   task.Key    `json:"by,omitzero"`    // the admin who decided it
	Node task.NodeID `json:"node,omitempty"` // or the coordinator on whose machine a lost key was replaced
}

// AnnouncedKnown is AnnouncedVouch by an operator who did not make the cluster. It is a kind of its own because older
// auditors allow only one account to vouch without limit.
type AnnouncedKnown struct {
	Account task.Key `json:"account"`
	By      task.Key `json:"by"`
}

// AnnouncedBan says that an account or a host is kept out. The reason is not here: an accusation should not be public
// for good.
type AnnouncedBan struct {
	Key   task.Key    `json:"key"`
	Until task.Millis `json:"until,omitempty"` // 0: its ban is lifted
	By    task.Key    `json:"by"`
}

// AnnouncedCancel says that an operator cancelled a job or a chain.
type AnnouncedCancel struct {
	Job task.JobID `json:"job"`
	By  task.Key   `json:"by"`
}

func (*AnnouncedOperator) announces() string { return "operator" }
func (*AnnouncedKnown) announces() string    { return "known" }
func (*AnnouncedBan) announces() string      { return "ban" }
func (*AnnouncedCancel) announces() string   { return "cancel" }
