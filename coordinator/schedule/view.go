package schedule

import (
	"iter"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/validation"
)

// View is what a pick reads of the cluster's state.
type View interface {
	// Changed appends the jobs that changed after a moment to a list, each of them once, and returns the present
	// moment, which is not 0. After moment 0 these are the running jobs. A job changes when it begins or ends, when
	// anything that JobFacts tells of it does.
	Changed(since uint64, list []task.JobNumber) ([]task.JobNumber, uint64)
	// JobFacts is what a pick must know of a job.
	JobFacts(task.JobNumber) JobFacts
	// ProjectByName finds a project.
	ProjectByName(name string) (task.ProjectID, bool)
	// Fleet is what holds for all jobs.
	Fleet() Fleet
	// HostAt is how many tasks of a stage a host may be given at a time, few where its program fails on it, and what it
	// may do there.
	HostAt(stage task.StageID, host task.HostID) (room int, standing validation.Standing)
	// Waiting finds the first task of a stage, from a number on, that was touched before and that a host of some
	// standing may have.
	Waiting(stage task.StageID, from uint64, standing validation.Standing) (uint64, bool)
	// Disputed are the tasks that wait for a referee, as far as a host is the one.
	Disputed(host task.HostID) iter.Seq2[task.JobNumber, Pick]
	// Wanted is how many further attempts a touched task wants, and whether one may be the host's.
	Wanted(stage task.StageID, index uint64, host *Host) (int, Fit)
	// Lands says whether attempts that count at a touched task are of hosts in a country, and whether any are of hosts
	// elsewhere.
	Lands(stage task.StageID, index uint64, country task.Region) (here, elsewhere bool)
	// BegunBy returns the classes that should finish a touched task of a pinned image. It is empty if any class may.
	BegunBy(stage task.StageID, index uint64, now task.Millis) pinned.Set
}

// Fleet is what a pick must know beside the jobs.
type Fleet struct {
	// Floors are the parts of the fleet, in ‰, that classes get whenever they have work; none for a class without
	// projects.
	Floors [charter.Classes]uint16
	Power  *Power // how clean power is where hosts are; nil: nothing is known
}

// Fit says whether a host may have a task that waits.
type Fit uint8

// How a host fits.
const (
	Fits   Fit = iota
	Taken      // an attempt of its account counts there
	Unlike     // its results cannot be compared with those of the others' machines
	Left       // others have lost it lately, and it is left to hosts of a better Rank
)

// Rank says whether a host may have tasks that others have lost lately.
type Rank uint8

// The ranks.
const (
	First   Rank = iota // it may
	Untried             // as its first pick
	Second              // it leaves them to others
)

// JobFacts describes a job and its current stage.
type JobFacts struct {
	Archived  bool // nothing else is known about it
	Project   task.ProjectID
	Running   bool
	Waiting   bool   // touched tasks want further attempts
	Meter     uint16 // of the stage's program: what it runs on
	Stdin     bool   // its tasks have a standard input
	Setup     bool   // its tasks have a task.Setup
	Image3    bool   // its program is an image of version 3
	Strict    bool   // its program is an image with task.Image.Strict
	Sites     bool   // each machine of a trusted site has a vote
	Stage     task.StageID
	Count     uint64     // tasks of the stage, as far as they may be handed out by now
	Cursor    uint64     // tasks below it have been touched
	Open      int        // attempts of the stage that are out
	Replicate int        // attempts that an untouched task wants
	Memory    uint64     // bytes that a task needs
	Scratch   uint64     // with an App: bytes that are not part of Memory, because BOINC clients keep them on disk
	App       string     // see protocol.Needs
	Cores     int        // see protocol.Needs
	Disk      uint64     // see protocol.Needs
	AnyClass  bool       // results of different machines can be compared, be they of a native program
	Pinned    bool       // it is judged by the rules for pinned images
	Pool      pinned.Set // if so: the classes that check each other
	Regions   *task.Regions
	Private   *task.Privacy
	Long      bool // a task may run for longer than a floor may be lent
	Reduces   bool // the stage is a level of the reduction
	Wall      task.Millis
	// What the project's share goes by.
	Owner   task.AccountID
	Class   charter.Class
	Burden  uint64 // ‰ that its use counts for: more than 1000 where it used more than others in the last days
	Used    uint64 // of the fleet by the job, in credits
	Results uint64 // that took that
	Further uint64 // results of which it is not known yet what they took
	// When a job that has slack was submitted, and when it is to be done; 0: it has none.
	Asked, Due task.Millis

	Model   protocol.Model
	Weights task.Digest // names the model: the largest input of tasks with tensors
}

// Host is who asks.
type Host struct {
	ID         task.HostID
	Account    task.AccountID
	Key        task.Key // its account's
	Site       bool     // that account is a trusted site
	Private    bool     // its client can download the files of private jobs
	Machine    uint64   // which machine of a trusted site it runs on; 0 for other accounts
	Open       int      // attempts it holds
	MayHold    int      // attempts it may hold
	Memory     uint64   // bytes it offers to one task; 0: not said
	Cores      int      // that it offers in all
	Widest     int      // see protocol.Exchange
	Allow      []string // projects that its owner allows
	AllowAll   bool     // all projects, but no native program
	Native     []string // projects whose native programs its owner allows
	Late       []Pick   // tasks that it still computes, though others may have them
	Rank       Rank
	Reach      uint64                       // credits of a task that it will probably stay for; such come first. 0: it stays for any
	Unfit      []task.StageID               // whose tasks it gives back
	Unreadable map[task.StageID]task.Millis // stages whose index is lost, and until when they are passed over
	Limit      *TimeLimit                   // nil if it has none
	Apps       []string                     // see protocol.Exchange
	GPUs       []protocol.GPU
	Class      task.Class
	Prefer     []protocol.Preference // of these projects first; they must be allowed, too
	Region     task.Region           // where its owner says that it is
	Now        task.Millis           // when it asks, in cluster time
	Referee    task.ProjectID        // it settles the disputes of this project, and does nothing else; 0: a volunteer's
	CardWant   *uint16               // see protocol.Exchange
	Place      int                   // of View.Power, from 1 on, whose power it takes; 0: that is not known
	Meter      uint16                // the newest version that its client knows; 0: the first
	ImageRoom  uint64                // bytes of its disk that an image may take
	TensorRoom uint64                // see protocol.Exchange
	Strict     bool                  // its client knows task.Image.Strict

	protocol.Hardware
}

// Voter returns who the host votes as, in jobs that do or do not ask for trusted sites.
func (h *Host) Voter(sites bool) voters.Voter {
	if !sites {
		return voters.Voter{Account: h.Account}
	}
	return voters.Voter{Account: h.Account, Machine: h.Machine}
}
