package control

import (
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Status is what a client does, and why.
type Status struct {
	Account      string         `json:"account"`
	Host         string         `json:"host"`
	Owner        task.Key       `json:"account_key"`
	Cluster      task.ClusterID `json:"cluster,omitzero"`  // missing: none has answered yet
	Members      []string       `json:"members,omitempty"` // URLs of the cluster's coordinators
	Enrolled     bool           `json:"enrolled"`
	Code         plan.Code      `json:"reason"`  // why it computes, or why not
	Text         string         `json:"text"`    // the same as a sentence
	Busy         bool           `json:"busy"`    // it computes, or did so just now and is between two tasks
	Notices      bool           `json:"notices"` // it may show some on the desktop
	Rules        Rules          `json:"rules"`
	Tasks        []Task         `json:"tasks"`
	Card         *Card          `json:"gpu,omitempty"`           // missing: none is allowed
	Computed     uint64         `json:"computed"`                // since it was started: brought a result
	Failed       uint64         `json:"failed"`                  // brought none
	Accepted     uint64         `json:"accepted"`                // reports that counted
	Mistake      string         `json:"mistake,omitempty"`       // in the rules' file: what held before goes on
	Offline      bool           `json:"offline,omitempty"`       // some cluster is not answering, or the owner's limits forbid asking it
	CacheFailure string         `json:"cache_failure,omitempty"` // why downloads last avoided the owner's cache
	Page         string         `json:"page,omitempty"`          // the address of its page
	Clusters     []Cluster      `json:"clusters"`                // that it computes for; what is above is of the first, or of all together

	Partners []Partner `json:"partners,omitempty"` // of those clusters, whether they are served or not

	Latest *Task `json:"latest_task,omitempty"` // the last task that brought a result since the client started

	RefusedProtections []string `json:"refused_protections,omitempty"` // optional isolation that some task has run without
}

// Card is what the graphics card does.
type Card struct {
	offload.Info // missing: none is chosen

	InUse    bool   `json:"in_use"`
	Failed   bool   `json:"failed,omitempty"` // there is none to use, or it was dropped
	Products uint64 `json:"products"`         // since the client was started
	Text     string `json:"text"`             // what it does and why, in sentences
}

type Cluster struct {
	Name    string         `json:"cluster"`           // its address; its projects are named PROJECT@ADDRESS, but those of the first
	ID      task.ClusterID `json:"id,omitzero"`       // missing: it has not answered yet
	First   bool           `json:"first,omitempty"`   // the client began with it
	Weight  int            `json:"weight"`            // of its part of the cores, against the others
	Members []string       `json:"members,omitempty"` // URLs of its coordinators
	Site    string         `json:"site,omitempty"`    // the address of its public pages
	Runs    int            `json:"runs"`              // tasks
	Seconds float64        `json:"seconds"`           // that processors computed for it in the last seven days
	Part    int            `json:"percent"`           // of what they computed for all
	Code    plan.Code      `json:"reason"`            // why it computes for it, or why not
	Text    string         `json:"text"`              // the same as a sentence

	Profile *protocol.Profile `json:"profile,omitempty"` // what the cluster says about itself, with its latest news item

	Totals *protocol.Totals `json:"totals,omitempty"` // missing before the cluster's first reply

	Closing  *Closing       `json:"closing,omitempty"`  // set if it has named a successor
	Referrer remote.Network `json:"referrer,omitempty"` // set if its address came from a list; see remote.Config
}

// Key returns the name by which a Change refers to the cluster.
func (k Cluster) Key() string {
	if k.First {
		return First
	}
	return k.Name
}

// Rules are what the owner allows.
type Rules struct {
	All         bool               `json:"all"` // every project
	Projects    []string           `json:"projects"`
	Native      []string           `json:"native,omitempty"`
	Weights     map[string]int     `json:"weights,omitempty"` // parts of the work, by project; 1 where nothing is said
	Settings    []settings.Setting `json:"settings"`          // limits and conditions
	Presets     []Preset           `json:"presets"`
	Missing     string             `json:"missing,omitempty"` // what these settings depend on and this machine cannot tell: nothing runs
	Unfelt      string             `json:"unfelt,omitempty"`  // what this machine cannot tell, so that no condition can depend on it
	Paused      bool               `json:"paused"`
	PausedUntil *time.Time         `json:"paused_until,omitempty"`
	Finishing   bool               `json:"finishing"`
	Partners    bool               `json:"partners"`         // the machine also computes for its clusters' partners
	Denied      []string           `json:"denied,omitempty"` // projects of partners
}

type Preset struct {
	Name  string `json:"name"`
	About string `json:"about"`
	Holds bool   `json:"holds"` // the limits are these now
}

type Task struct {
	Project  string     `json:"project"`
	App      string     `json:"app"`
	Job      task.JobID `json:"job"`
	Level    uint8      `json:"level"`
	Index    uint64     `json:"index"`
	Runs     bool       `json:"runs"`
	Code     plan.Code  `json:"reason"`
	Text     string     `json:"text"`
	Seconds  float64    `json:"seconds,omitempty"` // since it began to run
	Done     float64    `json:"done,omitempty"`    // how much of its work it says that it has done, up to 1
	Left     *float64   `json:"left,omitempty"`    // seconds that it must still compute; missing: nobody can say
	Deadline time.Time  `json:"deadline"`
	Page     string     `json:"page,omitempty"` // the address of its job on the cluster's site

	Resumable bool `json:"resumable,omitempty"` // it continues from a recent checkpoint after a stop
	Compiling bool `json:"compiling,omitempty"` // it runs, but its program is still being compiled

	JobName string `json:"job_name,omitempty"`
	About   string `json:"about,omitempty"` // its project's description
}

type Project struct {
	Name    string `json:"name"`
	About   string `json:"about,omitempty"`
	Class   string `json:"class,omitempty"` // for whom it counts in its cluster: charter.Class
	Known   bool   `json:"known"`           // the cluster has it
	Allowed bool   `json:"allowed"`
	Native  bool   `json:"native,omitempty"` // its native programs, too
	Weight  int    `json:"weight,omitempty"` // parts of this machine's work, as its owner said; missing: nothing was said
	Part    int    `json:"part,omitempty"`   // what that makes while all have work, in percent; missing: the cluster divides it
	Credit  int64  `json:"credit"`           // that all its volunteers have earned
	Page    string `json:"page,omitempty"`   // its address on the cluster's site

	Owner task.Key `json:"owner,omitzero"` // the publisher's account

	Partner bool `json:"partner,omitempty"` // it belongs to a partner

	protocol.ProjectProfile

	Request *NativeRequest `json:"native_request,omitempty"` // missing if the project has no native programs
}

// Active reports whether the client is computing or between tasks. Both have the same colour, so that it does not
// flicker during a series of short tasks.
func (s Status) Active() bool { return s.Busy && !s.Rules.Paused && s.Code != plan.CodeCrowded }

// NeedsCluster reports whether the client is waiting for its owner to choose a cluster.
func (s Status) NeedsCluster() bool { return s.Code == CodeSetup || s.Code == CodeLeft }

// Running returns the tasks that are running.
func (s Status) Running() []Task {
	return slices.DeleteFunc(slices.Clone(s.Tasks), func(t Task) bool { return !t.Runs })
}

// Waiting returns the other tasks.
func (s Status) Waiting() []Task {
	return slices.DeleteFunc(slices.Clone(s.Tasks), func(t Task) bool { return t.Runs })
}

// Percent is how much of a running task is done, as it says or by its time. 0: nobody can say.
func (t Task) Percent() int {
	if t.Done == 0 && t.Left != nil && t.Seconds > 0 {
		return int(100 * t.Seconds / (t.Seconds + *t.Left))
	}
	return int(100 * t.Done)
}

// MaxText is how much of a cluster's own text is shown, in bytes.
const MaxText = 1000

// Short returns the project's name without its cluster.
func (p Project) Short() string {
	name, _, _ := strings.Cut(p.Name, "@")
	return name
}

// Undecided reports whether a project belongs to a partner, and the owner has neither allowed nor denied it.
func (r Rules) Undecided(p Project) bool {
	_, partner, _ := strings.Cut(p.Name, "@")
	return p.Partner && !p.Allowed && !slices.Contains(r.Denied, p.Name) && !slices.Contains(r.Denied, Full(All, partner))
}
