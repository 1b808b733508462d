package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/validation"
)

// Cluster is what is true of the cluster as a whole.
type Cluster struct {
	ID         task.ClusterID                 `msgpack:"i"`
	Secret     []byte                         `msgpack:"s,omitempty"` // known to its coordinators alone
	Operator   task.Key                       `msgpack:"o"`           // the account that made it; see Role
	Now        task.Millis                    `msgpack:"n"`           // cluster time of the last entry (R5)
	Attempts   uint64                         `msgpack:"t"`           // handed out, ever
	Anyone     bool                           `msgpack:"a,omitempty"` // anyone may publish
	Publishers []task.Key                     `msgpack:"p,omitempty"` // who may, when not anyone; sorted
	Version    uint16                         `msgpack:"y,omitempty"` // see State.Version
	Serials    uint64                         `msgpack:"e"`           // attempts' serial numbers given out, modulo 2³² in each
	Changes    uint64                         `msgpack:"m,omitempty"` // of its members, counted: who stores a blob says as of which one
	Epoch      uint32                         `msgpack:"k"`           // the present one (Epoch)
	Policy     charter.Policy                 `msgpack:"l"`           // that holds now
	Coming     charter.Policy                 `msgpack:"g"`           // that follows it, if From is set
	From       task.Millis                    `msgpack:"f,omitempty"`
	Day        Day                            `msgpack:"d"`
	Promises   Promises                       `msgpack:"q"`
	Waits      [charter.Classes]charter.Waits `msgpack:"w"` // for first results
	Runs       [runSizes]charter.Waits        `msgpack:"r"` // from those to the end, by size (runSize)
	// Spread is what was announced last of how much a few have.
	Spread  protocol.AnnouncedConcentration `msgpack:"h,omitempty"`
	Mirrors []protocol.Mirror               `msgpack:"b,omitempty"` // of public blobs, that clients hear of
	Asking  [charter.Classes]task.Millis    `msgpack:"j"`           // since when a class has had work waiting; 0: it has none
	// By how much cluster time has leapt over outages, in all, and where the last leap ended.
	Leapt   task.Millis `msgpack:"L,omitempty"`
	Resumed task.Millis `msgpack:"R,omitempty"`
	// Operators are the keys with a role. Until they are first changed there are none, and Operator is the only admin.
	Operators []protocol.Operator `msgpack:"O,omitempty"`
	// Sites are the trusted sites, in the order in which they were added.
	Sites []task.AccountID `msgpack:"TS,omitempty"`

	Profile  Profile               `msgpack:"F,omitempty"`
	Partners protocol.Partnerships `msgpack:"pa,omitempty"` // see setPartners
	// When lenders' totals were last announced, and how many jobs had ended by then.
	BorrowedAt   task.Millis `msgpack:"G,omitempty"`
	BorrowedJobs uint64      `msgpack:"J,omitempty"`

	MinClient        string            `msgpack:"C,omitempty"`            // see SetMinClient; "": all clients get work
	BoincApplication *BoincApplication `msgpack:"B,omitempty"`            // nil: only nodes with --boinc serve BOINC
	BoincOrigin      *BoincOrigin      `msgpack:"BO,omitempty" since:"4"` // nil unless a BOINC project has moved here

	Attendance Attendance `msgpack:"E,omitempty" since:"4"`
	Archived   *Totals    `msgpack:"A,omitempty" since:"4"` // of the jobs in Archive; replaced, but never modified

	HasPrivate  bool         `msgpack:"HP,omitempty" since:"4"` // a private job or program was ever submitted
	MembersOnly bool         `msgpack:"MO,omitempty" since:"4"`
	Invitations []Invitation `msgpack:"IN,omitempty" since:"4"` // replaced, but never modified
	Unconfirmed bool         `msgpack:"UC,omitempty" since:"5"` // see awaitConfirmation
}

// Member is a coordinator that the cluster has had, or is about to have. What Raft makes of it, a voter or not, is
// Raft's to know.
type Member struct {
	Node    task.NodeID `msgpack:"n"`
	URL     string      `msgpack:"u"` // where clients reach it, with the fingerprint that they go by, if any (protocol.Address)
	Raft    string      `msgpack:"r"` // where its peers reach it
	Removed bool        `msgpack:"x,omitempty"`
	Version uint16      `msgpack:"v,omitempty"` // see Member.Knows
	Key     task.Digest `msgpack:"k"`           // fingerprint of the key that proves it is this node; its name belongs to it for good
	Token   uint64      `msgpack:"t,omitempty"` // number of the token that let it join, used up by that; 0: it made the cluster, or joined without
	// Joining: it may have the cluster's keys, copies what the others have, and gets its vote when enough is there.
	// Clients do not hear of it yet.
	Joining bool `msgpack:"j,omitempty"`
	// Leaving: it is to be removed; blobs must be on a majority without it.
	Leaving bool `msgpack:"l,omitempty"`
	// Replaces is, while it joins, a lost member that goes when it gets its vote.
	Replaces task.NodeID `msgpack:"p,omitempty"`
}

// Account is a person or an institution.
type Account struct {
	Key     task.Key    `msgpack:"k"`
	Name    string      `msgpack:"n"`
	Created task.Millis `msgpack:"c"`
	// Who vouched for it, and when it vouched for others, the latest times. The operator vouches alone.
	Known    bool             `msgpack:"v,omitempty"`
	Vouchers []task.AccountID `msgpack:"b,omitempty"`
	Vouched  []task.Millis    `msgpack:"g,omitempty"`
	// Under which name it is on the list of volunteers, and the team that it says it belongs to. "": its owner did not
	// ask to be listed.
	Listed string `msgpack:"l,omitempty"`
	Team   string `msgpack:"t,omitempty"`
	Ban    *Ban   `msgpack:"x,omitempty"` // the last one, which may have ended
	// TeamName is how the team with the key Team is spelled, if that is more than a handle.
	TeamName string `msgpack:"T,omitempty"`
	// Site is its name as a trusted site. It outlasts the trust (Cluster.Sites), because jobs still name the site.
	Site string `msgpack:"TS,omitempty"`
	// Approved lets it use the cluster even if that is for members only.
	Approved bool `msgpack:"A,omitempty" since:"4"`
	// SignOuts counts how often it has signed out of the website. A cookie works only while this stays the same.
	SignOuts uint64 `msgpack:"SO,omitempty" since:"5"`
}

// Host is one volunteer machine. Its counts of results move at release only, so that nobody can watch a verdict being
// made (T3).
type Host struct {
	Key     task.Key           `msgpack:"k"`
	Account task.AccountID     `msgpack:"a"`
	Name    string             `msgpack:"n"`
	Created task.Millis        `msgpack:"c"`
	Seen    task.Millis        `msgpack:"s"` // its last logged exchange, or later by an outage that began soon after
	Facts   protocol.HostFacts `msgpack:"f"`
	Valid   uint64             `msgpack:"v"`           // its correct results in released chunks and cancelled jobs
	Wrong   uint64             `msgpack:"w"`           // released results of it that were wrong
	Pending int64              `msgpack:"p"`           // credit of verdicts not yet released
	Earned  int64              `msgpack:"e"`           // credit
	Changed task.Millis        `msgpack:"t,omitempty"` // when it last turned out to be a machine of another class
	Struck  task.VersionID     `msgpack:"b,omitempty"` // the program for which it returned a wrong result, the latest; 0: none
	Network uint32             `msgpack:"g,omitempty"` // a keyed hash of its network, which old jobs with a bound used; 0: none
	Referee task.ProjectID     `msgpack:"r,omitempty"` // the project of its owner's whose disputes it settles, and does nothing else; 0: none
	Grams   uint16             `msgpack:"m,omitempty"` // of CO2e that a kWh costs there, about; 0: not known
	// Ban is the last one of its own, which may have ended. See Registry.HostBanned.
	Ban *Ban `msgpack:"x,omitempty"`
	// Lender is the cluster that referred it at its last enrolment, or nil.
	Lender *Referral `msgpack:"R,omitempty"`
	// Leapt is Cluster.Leapt as it was at Seen, so Seen - Leapt is service time. Older versions leave it 0, which can only
	// delay the host's retirement.
	Leapt task.Millis `msgpack:"L,omitempty"`
	// Closed is set from a farewell or CloseHosts until the next exchange. The host does not count as online meanwhile.
	Closed bool `msgpack:"C,omitempty"`
	// Streak counts its results since it last disagreed with another host, up to validation.Experienced.
	Streak uint8 `msgpack:"S,omitempty" since:"4"`
	// Folded marks a record that stands for batch hosts that have ended. See FoldHosts.
	Folded bool `msgpack:"F,omitempty" since:"4"`
}

// Paid reports whether a result of the host was accepted.
func (h *Host) Paid() bool { return h.Earned+h.Pending > 0 }

// Project is what a publisher runs. Its balances are the other side of its volunteers' credit: never positive, and
// together with theirs zero (C1).
type Project struct {
	Name        string         `msgpack:"n"`
	Description string         `msgpack:"d"`
	Owner       task.AccountID `msgpack:"o"`
	Created     task.Millis    `msgpack:"c"`
	Pending     int64          `msgpack:"p"`
	Spent       int64          `msgpack:"s"`
	Referees    []task.HostID  `msgpack:"r,omitempty"` // the latest of its machines that settle disputes
	Class       charter.Class  `msgpack:"k,omitempty"` // that it was admitted to; see State.ClassOf
	Until       task.Millis    `msgpack:"u,omitempty"` // when it is an open one again; 0: never
	Used        uint64         `msgpack:"e,omitempty"` // of the fleet, in credits: halved in usageHalves days, up to the present one
	Today       uint64         `msgpack:"t,omitempty"` // on the present one

	Picture *Picture                 `msgpack:"P,omitempty"`
	Profile *protocol.ProjectProfile `msgpack:"F,omitempty"` // replaced, but never modified

	Attendance Attendance `msgpack:"E,omitempty" since:"4"`
	Imported   int64      `msgpack:"I,omitempty" since:"4"` // the other side of the credit that came from a BOINC server
}

// App is a named program of a project.
type App struct {
	Project task.ProjectID `msgpack:"p"`
	Name    string         `msgpack:"n"`
}

// Version is one immutable build of an app.
type Version struct {
	App       task.AppID  `msgpack:"a"`
	Program   task.Digest `msgpack:"p"`
	Meter     uint16      `msgpack:"m"`
	Signature []byte      `msgpack:"g,omitempty"`
	Published task.Millis `msgpack:"t"`
	Fleet     Fleet       `msgpack:"w"`
	Ends      uint32      `msgpack:"e,omitempty"` // lives of hosts with it that are over
	Erring    []string    `msgpack:"x,omitempty"` // processors (HostFacts.Arch) on which it leaves wrong results

	Archived bool `msgpack:"A,omitempty" since:"4"` // an archived job ran it
	Private  bool `msgpack:"P,omitempty" since:"4"` // only private jobs have used it, so its program is not a public blob

	Concealed bool   `msgpack:"C,omitempty" since:"5"` // the public log has its Alias in the entries about private jobs
	Size      uint64 `msgpack:"z,omitempty" since:"5"` // of a concealed program, for announcing it later
}

// JobState is how far a job is.
type JobState uint8

// The states of a job.
const (
	JobRunning   JobState = 1
	JobDone      JobState = 2 // every level is released
	JobCancelled JobState = 3
)

// Job is one submitted workload.
type Job struct {
	ID        task.JobID     `msgpack:"i"`
	Account   task.AccountID `msgpack:"a"`
	Project   task.ProjectID `msgpack:"p"`
	Map       task.VersionID `msgpack:"v"`           // the program of level 0
	Reduce    task.VersionID `msgpack:"r"`           // the program of the levels above, or 0
	Examiner  task.VersionID `msgpack:"h,omitempty"` // the program that checks its results, or compares them; 0: their bytes are compared
	Exam      task.JobNumber `msgpack:"x,omitempty"` // the job that does so now; 0: none
	Of        task.StageID   `msgpack:"o,omitempty"` // of an examination: the stage whose results it checks
	Exams     []Exam         `msgpack:"q,omitempty"` // of one that was not concluded: the results, by task
	Few       bool           `msgpack:"u,omitempty"` // of one: volunteers may check their own results, as too few others are there
	Unsaid    uint32         `msgpack:"y,omitempty"` // examinations in a row that said nothing of any of its results
	Spec      []byte         `msgpack:"s,omitempty"` // as submitted
	State     JobState       `msgpack:"t"`
	Submitted task.Millis    `msgpack:"b"`
	Finished  task.Millis    `msgpack:"f"`
	Stages    []task.StageID `msgpack:"l,omitempty"` // its levels opened so far
	Attempts  uint64         `msgpack:"n"`           // handed out
	Returned  uint64         `msgpack:"e"`           // that brought a result
	Wrong     uint64         `msgpack:"w"`           // that brought a wrong one
	Credit    int64          `msgpack:"c"`           // granted, pending or earned
	Used      uint64         `msgpack:"z,omitempty"` // of the fleet, in credits: what its results took (Job.Use)
	Work      uint64         `msgpack:"g,omitempty"` // of all its results, in credits, examinations included
	Carbon    uint64         `msgpack:"k,omitempty"` // the same, each credit times Host.Grams
	Terms     Terms          `msgpack:"j"`
	Moved     task.Millis    `msgpack:"m"` // when a task of it was last handed out, or brought a result
	// Rules is the cluster's version when the job was submitted, or 0 for the first. A converted job has 4.
	Rules uint16 `msgpack:"d,omitempty"`
	// Whole: it is a round, so its reduction begins only if every task ended with 0.
	Whole bool `msgpack:"A,omitempty"`
	// Cluster.Leapt when it was submitted, and when it ended.
	LeaptAtStart task.Millis `msgpack:"L,omitempty"`
	LeaptAtEnd   task.Millis `msgpack:"M,omitempty"`
	// Excused is how many of Attempts were.
	Excused uint64 `msgpack:"E,omitempty"`
	// Where results count once they are accepted: how many of Returned are, and how many came from hosts with credit.
	Counted  uint64 `msgpack:"C,omitempty"`
	Credible uint64 `msgpack:"D,omitempty"`
	// Reason is why an operator cancelled it.
	Reason string `msgpack:"R,omitempty"`
	// Retention is how long its results are kept. That of a round is its chain's, once that is forgotten.
	Retention Retention `msgpack:"K,omitempty"`
	// Stored is the bytes of its sheaves, packs and large outputs, with those of its examinations.
	Stored uint64 `msgpack:"S,omitempty"`
	// Classes is set once results of its pinned image have differed between CPU classes.
	Classes ClassDifference `msgpack:"P,omitempty"`
	// Sites counts its final results that were confirmed within a trusted site.
	Sites []SiteCount `msgpack:"TS,omitempty"`

	Refereeing Refereeing `msgpack:"F,omitempty" since:"4"`
	Access     Access     `msgpack:"X,omitempty" since:"4"`
	Converted  bool       `msgpack:"V,omitempty" since:"5"` // it began under the rules before version 4 (legacy_convert.go)
	Unmeasured bool       `msgpack:"U,omitempty" since:"5"` // it was converted from version 1; see Measured
}

// Measured reports whether Stored has all of a job's results: Seal did not always say their size.
func (j *Job) Measured() bool { return j.Rules >= 2 && !j.Unmeasured }

// Stage is one level of a job: its split, or a level of its reduction. Its tasks below Cursor have records; the others
// have not been touched.
type Stage struct {
	Job      task.JobNumber `msgpack:"j"`
	Level    uint8          `msgpack:"l"`
	Count    uint64         `msgpack:"n"`
	Cursor   uint64         `msgpack:"c"`
	Index    task.Digest    `msgpack:"x"` // list of index pages, for levels that have one
	Accepted uint64         `msgpack:"a"`
	Failed   uint64         `msgpack:"f"`
	Errors   uint64         `msgpack:"e"` // released tasks whose program ended with an error or a trap
	Released uint64         `msgpack:"r"` // chunks
	Root     task.Digest    `msgpack:"t"` // of the result tree, once all chunks are released
	Sealed   uint64         `msgpack:"s"` // chunks whose records have gone
	Evidence task.Digest    `msgpack:"v"` // of the tree over the sheaves, once all chunks are sealed
	// What the attempts of sealed chunks came to; the others are counted from their records.
	SealedAttempts uint64 `msgpack:"m"`
	SealedCredit   int64  `msgpack:"k"`
	Revised        uint64 `msgpack:"i,omitempty"` // since its job has ended, the released results of so many tasks were looked through for wrong ones
	Before         uint32 `msgpack:"o,omitempty"` // they are looked through for lives that ended after so many (Version.Ends)
	AsOf           uint32 `msgpack:"u,omitempty"` // so many had ended when that began
	Bound          uint32 `msgpack:"b,omitempty"` // place of what there is of its bound on wrong results; 0: it has none
	// Of a job that takes over earlier results: for how many of its last tasks none were searched yet, how many of
	// Accepted it took over, and how many others were handed out.
	Unsearched uint64 `msgpack:"w,omitempty"`
	Reused     uint64 `msgpack:"y,omitempty"`
	Given      uint64 `msgpack:"g,omitempty"`

	Sampling Sampling `msgpack:"S,omitempty" since:"4"`
}

// ChunkTasks is how many consecutive tasks are released together.
const ChunkTasks = 4096

// Chunk is a group of ChunkTasks tasks, or of what is left at the end.
type Chunk struct {
	Decided  uint32      `msgpack:"d"`
	Failed   uint32      `msgpack:"f"`           // tasks that ended failed, once released or sealed
	Errors   uint32      `msgpack:"e"`           // accepted results with an exit above 0, once released
	Overflow uint32      `msgpack:"o,omitempty"` // place in the overflow table, if it was released without some tasks; 0: none
	Released bool        `msgpack:"r,omitempty"` // all of it
	Sealed   bool        `msgpack:"s,omitempty"` // its tasks' records have gone, all of them
	Root     task.Digest `msgpack:"t"`           // of the result tree's part, once released
	Pack     task.Digest `msgpack:"p"`           // holds lists of outputs, small outputs and trails, once sealed; none if there were none
	Sheaf    task.Digest `msgpack:"h"`           // holds results and evidence, once sealed; of an unreleased chunk, the provisional ones, if any
	Begun    uint64      `msgpack:"b,omitempty"` // with a bound: the app version's first results (Fleet.Firsts) when the last task was begun
	// Results that its tasks have from earlier jobs, in order, until they are sealed.
	Reused []Reused `msgpack:"u,omitempty"`
	// Rulings on its tasks, in order, until they are sealed. The list is replaced, but never modified.
	Rulings []Ruling `msgpack:"R,omitempty" since:"4"`
	// Quorums has two bits for each task, and is kept in the same way. See taskTable.quorum.
	Quorums []byte `msgpack:"Q,omitempty" since:"4"`
}

// MaxOverflow is how many tasks of a chunk may drag on when it is released without them.
const MaxOverflow = 64

// Overflowed is what there is beside a chunk that was released without the tasks that dragged on, its late ones. They
// stay where they are, in the stage's table of tasks, and are released and sealed together once each has its verdict:
// then the chunk's own fields say so, its root, pack and sheaf, the one of the late ones.
type Overflowed struct {
	Stage  task.StageID  `msgpack:"g"`
	Chunk  uint64        `msgpack:"c"`
	Late   []uint16      `msgpack:"l,omitempty"` // their places in the chunk, ascending
	Hashes []task.Digest `msgpack:"h,omitempty"` // of the others' leaves (task.Prune), until the chunk's root is known
	Sealed bool          `msgpack:"s,omitempty"` // the others' records have gone
	Pack   task.Digest   `msgpack:"p"`           // of the others, once sealed
	Sheaf  task.Digest   `msgpack:"e"`           // of the others, once sealed
}

// isLate reports whether a task drags on, by its number in the stage.
func (o *Overflowed) isLate(i uint64) bool {
	return o.anyLate(i, i+1)
}

// isEarly reports whether a task was released without waiting for the late tasks.
func (o *Overflowed) isEarly(i uint64) bool { return !o.isLate(i) }

// anyLate reports whether one of some consecutive tasks of the chunk drags on.
func (o *Overflowed) anyLate(from, to uint64) bool {
	k, _ := slices.BinarySearch(o.Late, uint16(from%ChunkTasks))
	return k < len(o.Late) && uint64(o.Late[k]) < from%ChunkTasks+to-from
}

// TaskState is what is known of a task.
type TaskState uint8

// The states of a task that has a record.
const (
	TaskLive     TaskState = 0
	TaskAccepted TaskState = 1
	TaskFailed   TaskState = 2
	TaskGone     TaskState = 3 // sealed: it has no record, though a late task near it has
)

// FailReason says why a task ended failed.
type FailReason uint8

// The reasons, recorded at the verdict.
const (
	FailNone     FailReason = 0
	FailDisagree FailReason = 1 // results came, too few of them equal
	FailNoResult FailReason = 2 // no attempt brought a result
	FailProof    FailReason = 3 // results came, and the proof of none held
)

// Task is the record of a task that was handed out at least once, or lies below one that was.
type Task struct {
	Last     uint32     `msgpack:"l"` // its latest attempt's slot; 0: none
	Accepted uint32     `msgpack:"a"` // slot of an attempt whose result is the task's; 0 if that is reused
	State    TaskState  `msgpack:"s"`
	Fail     FailReason `msgpack:"f"`
	Want     uint8      `msgpack:"w"` // further attempts to hand out
	Open     uint8      `msgpack:"o"` // attempts that are out
	Reported uint8      `msgpack:"r"` // results that count
	Tries    uint8      `msgpack:"t"` // attempts ever handed out, but for excused ones
	Ripe     bool       `msgpack:"p"` // to be judged
	Disputed bool       `msgpack:"q"` // only a referee can say what is right
}

// AttemptState is how far an attempt is.
type AttemptState uint8

// The states of an attempt; none is that of a free slot. Only open ones and those with a result count for T2: the
// others left their place to somebody else.
const (
	AttemptNone     AttemptState = 0
	AttemptOpen     AttemptState = 1
	AttemptReported AttemptState = 2 // its result waits for a verdict
	AttemptValid    AttemptState = 3
	AttemptWrong    AttemptState = 4
	AttemptExpired  AttemptState = 5 // the deadline passed
	AttemptReturned AttemptState = 6 // the host gave it back without a result
	AttemptDropped  AttemptState = 7 // the host lost it, or nobody waits for it
	AttemptVoid     AttemptState = 8 // its result does not count: the host was found out elsewhere
	AttemptTold     AttemptState = 9 // a referee's, that told which results of others are wrong
)

// Counts reports whether the attempt holds its account's one place at a task.
func (s AttemptState) Counts() bool {
	return s >= AttemptOpen && s <= AttemptWrong || s == AttemptVoid
}

// Attempt is one task given to one host.
type Attempt struct {
	Serial   uint32           `msgpack:"s"` // tells this attempt from others that had its slot
	Previous uint32           `msgpack:"p"` // slot of the task's attempt before it; 0: none
	Stage    task.StageID     `msgpack:"g"`
	Index    uint32           `msgpack:"i"`
	Host     task.HostID      `msgpack:"h"`
	State    AttemptState     `msgpack:"t"`
	Failure  protocol.Failure `msgpack:"f"` // of a valid one: its engine counted other work than the accepted result has; of an expired one: it was overtaken; see Excused
	Exit     task.Exit        `msgpack:"x"`
	Work     uint64           `msgpack:"w"` // as reported; that of the accepted result once the attempt is valid
	Deadline task.Millis      `msgpack:"d"`
	Output   task.Digest      `msgpack:"o"`
}

// Credit is what was granted for the attempt: nothing unless it is valid.
func (a *Attempt) Credit() int64 {
	if a.State != AttemptValid {
		return 0
	}
	return validation.Credit(a.Work)
}

func (a *Attempt) outcome() protocol.Outcome { return protocol.Outcome{Exit: a.Exit, Output: a.Output} }

func (a *Attempt) vote() validation.Vote {
	return validation.Vote{Exit: a.Exit, Output: a.Output, Work: a.Work}
}

// task returns the stage and the number of the attempt's task.
func (a *Attempt) task() (task.StageID, uint64) { return a.Stage, uint64(a.Index) }

// Session is a sender's run of numbered requests, with what rebuilds the answer to the last one (R2).
type Session struct {
	Key     task.Key       `msgpack:"k"`
	ID      task.SessionID `msgpack:"i"`
	Opened  task.Millis    `msgpack:"o"`
	Touched task.Millis    `msgpack:"t"` // in service time
	Last    uint64         `msgpack:"l"` // number of the last request
	Sum     task.Digest    `msgpack:"s"` // of the last request
	Answer  Answer         `msgpack:"a"`
	Closed  bool           `msgpack:"c,omitempty"` // forgotten; its place may be taken by another
}

// Answer is what a request was told, as far as it cannot be computed again.
type Answer struct {
	Error    *protocol.Error  `msgpack:"e,omitempty"` // a refusal; nothing else was done
	Job      task.JobID       `msgpack:"j"`
	Existed  bool             `msgpack:"x,omitempty"`
	Acks     []byte           `msgpack:"k,omitempty"` // one protocol.Ack for each report
	Attempts []task.AttemptID `msgpack:"a,omitempty"` // handed out

	// Refusal is how commands return an Error, and how sessions store it. It is always nil in a Result.
	Refusal *Refusal `msgpack:"r,omitempty" since:"4"`
}
