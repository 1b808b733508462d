package protocol

import (
	"strings"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// What follows is the JSON that anyone may read. Fields are only added.

// ClusterView is GET /v1/cluster.
type ClusterView struct {
	Cluster  task.ClusterID `json:"cluster"`
	Protocol uint16         `json:"protocol"`
	Version  uint16         `json:"cluster_version"` // what its log may hold; every member's program knows it
	Time     task.Millis    `json:"time_ms"`         // cluster time; a session is opened with it
	Node     task.NodeID    `json:"node"`            // who answered
	Leader   task.NodeID    `json:"leader"`          // "" while the cluster is choosing one
	Members  []Member       `json:"members"`
	Anyone   bool           `json:"anyone_may_publish"`
	Jobs     JobCounts      `json:"jobs"`
	Hosts    int            `json:"hosts"`

	// Supported is the cluster version whose features may be used. Coordinators of version 4 omit it.
	Supported uint16 `json:"supported_version,omitempty"`

	// Programs of cluster version 4 read these fields to learn what a cluster accepts.
	NewestMeter uint16 `json:"newest_meter,omitempty"`
	Setup       bool   `json:"supports_setup,omitempty"`
	Image2      bool   `json:"supports_image2,omitempty"`
	Sites       bool   `json:"supports_trusted_sites,omitempty"`
	Samples     bool   `json:"supports_samples,omitempty"`
	Private     bool   `json:"supports_private,omitempty"`
	Logs        bool   `json:"supports_logs,omitempty"`

	// MembersOnly reports whether reading, submitting and volunteering all need an approved account.
	MembersOnly bool `json:"members_only,omitempty"`

	// Unconfirmed reports whether the cluster was restored, and admits only its first admin and owners until that admin confirms who has access.
	Unconfirmed bool `json:"unconfirmed,omitempty"`

	// Fingerprint is that of the cluster's own certificate authority. A client that remembers it can still connect when
	// a public certificate expires or is removed.
	Fingerprint task.Digest `json:"fingerprint,omitzero"`

	// These fields summarize the cluster's PartnerList, without its signature.
	Partners        int      `json:"partners,omitempty"`
	PartnersVersion uint32   `json:"partners_version,omitempty"`
	Closing         *Closing `json:"closing,omitempty"`

	// MinClient is the oldest version of the client that gets work. It is missing if all versions do.
	MinClient string `json:"min_client,omitempty"`

	// Name is what the cluster calls itself. It is missing if the operator has not chosen a name.
	Name string `json:"name,omitempty"`
}

// JobCounts counts jobs by state.
type JobCounts struct {
	Running   int `json:"running"`
	Done      int `json:"done"`
	Cancelled int `json:"cancelled"`
}

// NodeView is GET /v1/node: how the node that answers stands.
type NodeView struct {
	Node    task.NodeID `json:"node"`
	Leader  task.NodeID `json:"leader"`
	Serving bool        `json:"serving"` // it leads and has caught up
	Term    uint64      `json:"term"`
	Last    uint64      `json:"last_index"`
	Applied uint64      `json:"applied_index"`
}

// DigestView is GET /v1/node/digest: equal on all nodes at the same index (R3).
type DigestView struct {
	Node   task.NodeID `json:"node"`
	Index  uint64      `json:"index"`
	Digest task.Digest `json:"digest"`
}

// JobView is GET /v1/jobs/{id}, and one element of GET /v1/jobs.
type JobView struct {
	Job        task.JobID    `json:"job"`
	Name       string        `json:"name"`
	Project    string        `json:"project"`
	Publisher  task.Key      `json:"publisher"`
	Class      charter.Class `json:"class"`                   // for which it counts now
	State      string        `json:"state"`                   // running, done, cancelled
	Reason     string        `json:"cancel_reason,omitempty"` // for which an operator cancelled it; its publisher and operators see it
	Submitted  task.Millis   `json:"submitted_ms"`
	Finished   task.Millis   `json:"finished_ms,omitempty"`
	Due        task.Millis   `json:"due_ms,omitempty"` // when it is to be done; missing: no time was agreed on
	Late       bool          `json:"late,omitempty"`   // it ended after it was due: the agreement was broken
	Replicate  uint8         `json:"replicate"`
	Bound      uint32        `json:"bound_per_billion,omitempty"` // wrong results that are tolerated among 10⁹ (task.Check); 0: the job has no bound
	Proof      task.Digest   `json:"proof,omitzero"`              // the program that checks each result; zero: there is none
	Compare    task.Digest   `json:"compare,omitzero"`            // the program that says whether results are equal; zero: their bytes are
	Collect    task.Collect  `json:"collect"`
	Continues  task.JobID    `json:"continues,omitzero"`       // the first job of the sweep that it extends or retries
	Levels     []LevelView   `json:"levels"`                   // those opened so far
	Calls      uint64        `json:"calls,omitempty"`          // of a packed job, in all its tasks
	AllLevels  uint8         `json:"all_levels"`               // 1 without a reduction
	ResultRoot task.Digest   `json:"result_root,omitzero"`     // once level 0 is released
	ReduceRoot task.Digest   `json:"reduce_root,omitzero"`     // once the last level is released
	Errata     uint64        `json:"errata,omitempty"`         // released results that turned out to be wrong; the public log corrects them
	Reused     uint64        `json:"reused,omitempty"`         // results that were taken over from earlier jobs, and not computed
	WaitsFor   string        `json:"waits_for,omitempty"`      // why it is not further, in a sentence
	WaitsSince task.Millis   `json:"waits_since_ms,omitempty"` // since when no task was handed out and no result came; for the publisher, and of a job that has not begun
	Helps      string        `json:"helps,omitempty"`          // what would change that, where somebody can do something
	Compiling  string        `json:"compiling,omitempty"`      // for the publisher, until the first result: the app that volunteers are compiling
	Progress   *Progress     `json:"progress,omitempty"`       // for the publisher alone, until the job has ended
	Out        *Outstanding  `json:"outstanding,omitempty"`    // the same; of one job alone, not in lists

	// Blocked is set if a running job cannot proceed: to the kind of the cluster's Problem, or to "no-machines".
	Blocked string `json:"blocked,omitempty"`

	// Sample is missing for chains, and for jobs from before cluster version 4, which only a reader's own sample certifies.
	Sample *Statement `json:"sample,omitempty"`
	Strict bool       `json:"strict_bound,omitempty"` // see Refereeing
	Salt   []byte     `json:"id_salt,omitempty"`      // for task.JobIDOf; missing if the ID does not cover the specification
	Single uint64     `json:"unconfirmed,omitempty"`  // results accepted from one account, because convictions left no other

	// CPUDifference is set if results of a pinned image differed between CPU classes. Until the job has ended, only its
	// publisher sees it. A chain reports one of its jobs.
	CPUDifference *CPUDifference `json:"cpu_difference,omitempty"`

	TrustedSites bool          `json:"trusted_sites,omitempty"`    // the job, or a step of the chain, lets a trusted site's machines confirm each other
	Sites        []SiteResults `json:"confirmed_within,omitempty"` // the final results that were confirmed in that way

	Retention *Retention `json:"retention,omitempty"`    // missing: its results are kept for good, or as long as those of the job that it is part of
	Stored    uint64     `json:"stored_bytes,omitempty"` // of its results and their evidence, from its end until it is forgotten; missing in lists of chains, and before version 2 of the cluster

	Private *PrivateView `json:"private,omitempty"` // missing if it was submitted as a public job

	Chain  *ChainView  `json:"chain,omitempty"`   // it is a chain
	PartOf *ChainPlace `json:"part_of,omitempty"` // it is a job that a chain began; lists show the chain alone
}

// StateText returns the state to show to people, which is "blocked" if the job cannot proceed.
func (j JobView) StateText() string {
	if j.Blocked != "" {
		return "blocked"
	}
	return j.State
}

// ErrorsText counts the final tasks that did not end with 0, in words; "" where there is none. write writes a number.
func (j JobView) ErrorsText(write func(int) string) string {
	var words []string
	add := func(n uint64, one, many string) {
		if n == 1 {
			many = one
		}
		if n > 0 {
			words = append(words, write(int(n))+" "+many)
		}
	}
	reduction := uint64(0)
	for _, l := range j.Levels {
		if l.Level > 0 {
			reduction += l.Errors + l.Failed
			continue
		}
		add(l.Errors, "error", "errors")
		add(l.Failed, "failed", "failed")
	}
	add(reduction, "error in the reduction", "errors in the reduction")
	return strings.Join(words, ", ")
}

// Outstanding is what a level waits for once all of its tasks were handed out.
type Outstanding struct {
	Tasks  uint64      `json:"tasks"`              // that machines have, each counted once for each machine
	Since  task.Millis `json:"since_ms"`           // when the first of them was handed out
	Until  task.Millis `json:"until_ms"`           // what is not back by then goes to others
	Silent uint64      `json:"silent,omitempty"`   // of the tasks: with machines that do not call any more
	Heard  task.Millis `json:"heard_ms,omitempty"` // when the last of those machines called
}

// LevelView is one level of a job. Anyone may see which tasks were begun and which are final; what happened to single
// ones stays hidden until their chunk is released (T3).
type LevelView struct {
	Level    uint8       `json:"level"`
	Tasks    uint64      `json:"tasks"`
	Begun    uint64      `json:"begun"`    // handed out at least once
	Released uint64      `json:"released"` // final
	Failed   uint64      `json:"failed"`   // of the released ones: the attempts ran out
	Errors   uint64      `json:"errors"`   // of the released ones: the program ended with an error or a trap
	Sealed   uint64      `json:"sealed"`   // of the released ones: their results and evidence are in sheaves
	Root     task.Digest `json:"root,omitzero"`
	Evidence task.Digest `json:"evidence,omitzero"` // root over the sheaves' digests, once all tasks are sealed
}

// Progress is what only the publisher sees while a job runs.
type Progress struct {
	Level    uint8  `json:"level"`                       // the current level, which accepted and failed are counted in
	Accepted uint64 `json:"accepted"`                    // tasks of the current level with an accepted result
	Failed   uint64 `json:"failed"`                      // tasks of the current level that ended failed
	Attempts uint64 `json:"attempts"`                    // handed out, all levels
	Returned uint64 `json:"returned"`                    // that brought a result, all levels
	Wrong    uint64 `json:"wrong"`                       // that brought a wrong one, all levels
	Credit   int64  `json:"credit"`                      // granted, all levels
	Disputed uint64 `json:"disputed,omitempty"`          // tasks of the current level that wait for a referee of the project's
	Excluded uint64 `json:"excluded_accounts,omitempty"` // accounts that a referee has convicted over this job's results
	Readable bool   `json:"readable,omitempty"`          // the publisher can read accepted results that are not final
	// WrongAtMost is how many of 10⁹ results may be wrong, at 95 % confidence. It is set for a job with a bound, once a
	// sample has matched. Before cluster version 4 it is an estimate from spot checks, and AssumesHonest is set.
	WrongAtMost   uint32 `json:"wrong_at_most_per_billion,omitempty"`
	AssumesHonest bool   `json:"assumes_honest_checkers,omitempty"` // colluding accounts can make WrongAtMost false
	// What all results took; none while nothing is accepted.
	Energy *Energy `json:"energy,omitempty"`
}

// AttemptPage is GET /v1/jobs/{id}/levels/{level}/attempts?from=N&limit=M: attempts at released tasks, in order.
type AttemptPage struct {
	Attempts []AttemptView `json:"attempts"`
	Next     uint64        `json:"next"` // the task at which the next page begins
	Done     bool          `json:"done"`
}

// ErratumPage is GET /v1/jobs/{id}/errata?from=N&limit=M: released results that turned out to be wrong, level by level.
type ErratumPage struct {
	Errata []ErratumView `json:"errata"`
	Next   uint64        `json:"next"`
	Done   bool          `json:"done"`
}

// ErratumView is one of them.
type ErratumView struct {
	Level uint8    `json:"level"`
	Index uint64   `json:"index"`
	Was   Outcome  `json:"was"`
	Now   Outcome  `json:"now"`
	By    TaskName `json:"by"` // whose released result the right one is, outputs and all
}

// SheafPage is GET /v1/jobs/{id}/levels/{level}/sheaves?from=N&limit=M: sheaves of at most M chunks.
type SheafPage struct {
	Sheaves []SheafView `json:"sheaves"`
	Next    uint64      `json:"next"` // the task at which the next page begins
	Done    bool        `json:"done"`
	Private bool        `json:"private,omitempty"` // the job was submitted as a private one, so the log conceals its digests
}

// SheafView names a sheaf, which is a blob.
type SheafView struct {
	First uint64      `json:"first"`          // number of its first task
	Late  bool        `json:"late,omitempty"` // it has the chunk's late tasks, and follows that of the others
	Sheaf task.Digest `json:"sheaf"`
}

// AttemptView is one attempt at a released task.
type AttemptView struct {
	Index    uint64         `json:"index"`
	Attempt  task.AttemptID `json:"attempt"`
	Host     task.Key       `json:"host"`
	HostName string         `json:"host_name"`
	Account  string         `json:"account,omitempty"` // the name of the host's account
	CPU      string         `json:"cpu,omitempty"`     // the host's CPU class, in a job with a native program
	State    string         `json:"state"`             // valid, wrong, reported, expired, returned, dropped, void, told (a referee's, of others)
	Exit     task.Exit      `json:"exit"`
	Output   task.Digest    `json:"output,omitzero"`
	Work     uint64         `json:"work"`
	Credit   int64          `json:"credit"`
}

// TaskView is GET /v1/operator/jobs/{id}/levels/{level}/tasks/{index}: what the operator alone sees of a task, before
// its release as after.
type TaskView struct {
	Job      task.JobID     `json:"job"`
	Level    uint8          `json:"level"`
	Index    uint64         `json:"index"`
	Released bool           `json:"released"` // its result is final, and hosts need not keep states any more
	Attempts []TrailAttempt `json:"attempts"` // the latest first
}

// TrailAttempt is an attempt, perhaps an open one, with what its program went through (task.Trail).
type TrailAttempt struct {
	AttemptView
	Trail  task.Digest   `json:"trail,omitzero"`
	Every  uint64        `json:"every,omitempty"`  // counted instructions
	States []task.Digest `json:"states,omitempty"` // in their order
}

// HostView is one element of GET /v1/hosts. Its counts move at release.
type HostView struct {
	Host    task.Key    `json:"host"`
	Name    string      `json:"name"`
	Account string      `json:"account"`
	OS      string      `json:"os"`
	Arch    string      `json:"arch"`
	Cores   uint16      `json:"cores"`
	Seen    task.Millis `json:"seen_ms"`
	Valid   uint64      `json:"valid"`
	Wrong   uint64      `json:"wrong"`
	Credit  int64       `json:"credit"`
	Referee string      `json:"referee,omitempty"` // no volunteer's: it settles what others disagree about in this project
	Retired bool        `json:"retired,omitempty"` // it has not called for 30 days, has left, or its batch allocation has ended; its next call brings it back
}

// ProjectView is one element of GET /v1/projects.
type ProjectView struct {
	Name        string        `json:"name"`
	Description string        `json:"description,omitempty"`
	Picture     task.Digest   `json:"picture,omitzero"` // of the file at PicturePath; missing if that is the default picture
	Owner       task.Key      `json:"owner"`
	Credit      int64         `json:"credit"` // granted to its volunteers and final
	Class       charter.Class `json:"class"`
	Until       task.Millis   `json:"until_ms,omitempty"` // when it is an open one again

	// NativeMeter is set if the project has native programs, which need each volunteer's consent. It is the meter of the
	// newest running job that uses one, or else of the newest such program.
	NativeMeter uint16 `json:"native_meter,omitempty"`
	NativeJobs  int    `json:"native_jobs,omitempty"` // running jobs that use native programs
	// Unsandboxed is set if BOINC clients may run the project's own programs, outside the sandbox.
	Unsandboxed bool `json:"unsandboxed,omitempty"`

	Profile *ProjectProfile `json:"profile,omitempty"` // missing if the project has no title, people or links
}

// Where the site's numbers are.
const (
	PathOverview = "/v1/overview" // GET: OverviewView
	PathLive     = "/v1/live"     // GET: the same, each time that it changes, as Server-Sent Events
)

// OverviewView is GET /v1/overview, and the data of each event of GET /v1/live: how the cluster stands, in numbers. It
// is made once for all readers, and at most two seconds old.
type OverviewView struct {
	Time    task.Millis   `json:"time_ms"` // of the last change that is in it
	Node    task.NodeID   `json:"node"`    // who answered
	Leader  task.NodeID   `json:"leader"`  // "" while the cluster is choosing one
	Jobs    JobCounts     `json:"jobs"`
	Fleet   FleetView     `json:"fleet"`
	Tasks   TaskCounts    `json:"tasks"`
	Credit  int64         `json:"credit"`           // granted to volunteers and final
	Entries uint64        `json:"entries"`          // of the public log
	Energy  *Energy       `json:"energy,omitempty"` // that all jobs took that have ended; missing while there is none
	Running []RunningView `json:"running"`          // the newest 100 jobs that run
}

// FleetView counts volunteers' machines.
type FleetView struct {
	Machines int `json:"machines"` // that have ever joined, except those that have signed off
	Active   int `json:"active"`   // heard of in the last 15 minutes
	Cores    int `json:"cores"`    // that the active ones offer
	Retired  int `json:"retired"`  // of Machines: those that have not called for 30 days
}

// TaskCounts counts what is to be computed, over all jobs.
type TaskCounts struct {
	Begun     uint64 `json:"begun"`     // tasks that were given to somebody, and are not final
	Untouched uint64 `json:"untouched"` // tasks that nobody was given yet
}

// RunningView says how far a job is.
type RunningView struct {
	Job     task.JobID   `json:"job"`
	Project string       `json:"project"`
	Levels  []LevelCount `json:"levels"` // those opened so far
}

// LevelCount says how far a level of a job is.
type LevelCount struct {
	Tasks    uint64 `json:"tasks"`
	Begun    uint64 `json:"begun"`    // handed out at least once
	Released uint64 `json:"released"` // final
}

// PathDays is where anybody reads who had how much of the fleet on the last days.
const PathDays = "/v1/days" // GET: DaysView

// DaysView has the last 30 days on which somebody computed, the latest last. SharesView has today.
type DaysView struct {
	Days []AnnouncedDay `json:"days"`
}

// PathPeople is where the list of volunteers is: PeopleView.
const PathPeople = "/v1/people"

// Appear puts an account on the list of volunteers that everybody can read, or takes it off.
type Appear struct {
	Name string `msgpack:"n,omitempty"` // under which it is listed; "": it is not, any more
	Team string `msgpack:"t,omitempty"` // as typed; case, punctuation and Latin accents do not tell teams apart
}

// MaxJobsListed is how many jobs GET /v1/jobs returns at most, newest first.
const MaxJobsListed = 1000

// MaxListed is how many accounts, and how many teams, are listed.
const MaxListed = 1000

// PeopleView is GET /v1/people: volunteers who want to be listed, and their teams, by credit.
type PeopleView struct {
	Accounts []ListedAccount `json:"accounts"`
	Teams    []ListedTeam    `json:"teams"`
	Unlisted int             `json:"unlisted"` // accounts of volunteers who did not ask for it
}

// ListedAccount is somebody who gives their computers' time.
type ListedAccount struct {
	Name     string `json:"name"`
	Team     string `json:"team,omitempty"` // ListedTeam.Team
	TeamName string `json:"team_name,omitempty"`
	Machines int    `json:"machines"`
	Valid    uint64 `json:"valid"` // results that count
	Credit   int64  `json:"credit"`
}

// ListedTeam is what the listed accounts that say they belong to it have together.
type ListedTeam struct {
	Team     string `msgpack:"t" json:"team"` // its key, such as physics-club
	Name     string `msgpack:"n" json:"name"` // as its members spell it, such as Physics Club
	Accounts int    `msgpack:"a" json:"accounts"`
	Machines int    `msgpack:"m" json:"machines"`
	Valid    uint64 `msgpack:"v" json:"valid"`
	Credit   int64  `msgpack:"c" json:"credit"`
}
