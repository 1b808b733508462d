package protocol

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Limits on forgetting.
const (
	MaxKeep    task.Millis = 36500 * 24 * 60 * 60 * 1000 // a hundred years; also of a notice
	MaxNoticed             = 1000                        // jobs in one GiveNotice, and in one KeptPage
)

// Paths about what a cluster keeps.
const (
	PathKept  = "/v1/kept"           // GET, with ?project=, publisher=, ended_before=, goes_before= and from=: KeptPage
	PathUsage = "/v1/operator/usage" // GET: []Usage, for operators of any role
)

// HeldPath is where a mirror asks whether a public blob is still there: HeldView.
func HeldPath(blob task.Digest) string { return PathBlobs + blob.String() + "/held" }

// HeldView is GET /v1/blobs/{digest}/held. Unlike a download, asking brings back nothing that is being deleted.
type HeldView struct {
	Held bool `json:"held"` // by the coordinator that answers, or in its bucket
}

// Forget has the cluster delete the results and inputs of a job or a chain of the sender's that has ended.
type Forget struct {
	Job task.JobID `msgpack:"j"`
}

// GiveNotice has anybody's jobs and chains forgotten after some time. A moderator may; a shorter notice than the
// policy's takes an admin. It never puts off what was announced before.
type GiveNotice struct {
	Jobs     []task.JobID `msgpack:"j,omitempty"`
	Notice   task.Millis  `msgpack:"n,omitempty"`
	Reason   string       `msgpack:"r,omitempty"` // for their publishers
	Withdraw bool         `msgpack:"w,omitempty"` // takes their notices back instead
}

// ForgetCause is why a job is forgotten.
type ForgetCause uint8

// The causes. The log holds their numbers.
const (
	ForgetNever     ForgetCause = 0
	ForgetPublisher ForgetCause = 1 // its publisher asked for it
	ForgetOperator  ForgetCause = 2 // an operator did
	ForgetKeep      ForgetCause = 3 // the time is over that it was submitted with
	ForgetPolicy    ForgetCause = 4 // the time is over that the cluster's policy allows
)

var causeNames = []string{"never", "publisher", "operator", "keep", "policy"}

// MarshalText is the cause's name.
func (c ForgetCause) MarshalText() ([]byte, error) {
	if int(c) >= len(causeNames) {
		return fmt.Append(nil, "cause ", uint8(c)), nil
	}
	return []byte(causeNames[c]), nil
}

// UnmarshalText reads a cause's name.
func (c *ForgetCause) UnmarshalText(text []byte) error {
	i := slices.Index(causeNames, string(text))
	if i < 0 {
		return fmt.Errorf("unknown reason %q for deleting a job", text)
	}
	*c = ForgetCause(i)
	return nil
}

// Retention says until when the results of a job are kept, or since when they are gone.
type Retention struct {
	Cause     ForgetCause `json:"cause"`
	Keep      task.Millis `json:"keep_ms,omitempty"`      // while it runs: for how long after its end
	Until     task.Millis `json:"until_ms,omitempty"`     // once it has ended, until it is forgotten
	NeededBy  task.JobID  `json:"needed_by,omitzero"`     // the job that keeps it beyond that, by reading or correcting its results; not in lists
	Forgotten task.Millis `json:"forgotten_ms,omitempty"` // when it was
	By        task.Key    `json:"by,omitzero"`            // the publisher or the operator who asked for it
	Operator  string      `json:"operator,omitempty"`     // that one's name, while the key has a role
	Reason    string      `json:"reason,omitempty"`       // the operator's; the publisher and operators see it
}

// Why says who wants it, as the end of a sentence.
func (r *Retention) Why() string {
	switch r.Cause {
	case ForgetPublisher:
		return "at its publisher's request"
	case ForgetKeep:
		return "as set in its job file"
	case ForgetPolicy:
		return "under the cluster's policy"
	}
	who := cmp.Or(r.Operator, r.By.String())
	if r.Reason == "" {
		return fmt.Sprintf("at an operator's request (%s)", who)
	}
	return fmt.Sprintf("at an operator's request (%s: %q)", who, r.Reason)
}

// Forgotten reports whether the job's results are deleted.
func (j JobView) Forgotten() bool { return j.Retention != nil && j.Retention.Forgotten != 0 }

// CheckKept is what somebody is told who asks for the results of the job; nil while they are there.
func (j JobView) CheckKept() error {
	if !j.Forgotten() {
		return nil
	}
	r := j.Retention
	return Refuse(CodeNotFound, "job %s was forgotten on %s UTC, %s. Its results have been deleted; submit it again to recompute them. Results that were fetched earlier can still be verified",
		j.Job, time.UnixMilli(int64(r.Forgotten)).UTC().Format("2006-01-02 15:04"), r.Why())
}

// KeptPage is GET /v1/kept: jobs and chains that have ended and are not forgotten: the jobs, the oldest first, then
// the chains.
type KeptPage struct {
	Jobs []JobView `json:"jobs"`
	Next int       `json:"next"`
	Done bool      `json:"done"`
}

// Usage is one element of GET /v1/operator/usage: what the jobs of a project took that ended in one month. Those that
// still run count for the present month.
type Usage struct {
	Month   string   `json:"month,omitempty"` // such as 2026-12, in UTC
	Account task.Key `json:"account,omitzero"`
	Name    string   `json:"account_name,omitempty"` // that it gave itself
	Project string   `json:"project,omitempty"`
	Jobs    uint64   `json:"jobs"`         // each round of a chain is one
	Work    uint64   `json:"work_credits"` // that volunteers earned with them, checks included
	// Transfer is what bills count: the bytes of inputs that a task reads, for each time that one was handed out.
	Transfer uint64 `json:"transfer_bytes"`
	// Disk is what they hold now: results, evidence and inputs. It is one copy, before compression,
	// and what several jobs share counts for each.
	Disk       uint64 `json:"disk_bytes"`
	Unmeasured uint64 `json:"unmeasured_jobs,omitempty"` // from before version 2 of the cluster: their results are missing in Disk
}

// Add adds the numbers of another one. None wraps around.
func (u *Usage) Add(more Usage) {
	add := func(to *uint64, n uint64) { *to += min(n, math.MaxUint64-*to) }
	add(&u.Jobs, more.Jobs)
	add(&u.Work, more.Work)
	add(&u.Transfer, more.Transfer)
	add(&u.Disk, more.Disk)
	add(&u.Unmeasured, more.Unmeasured)
}

// AnnouncedNotice says that an operator has a job or a chain forgotten. The reason is not here, as with a ban.
type AnnouncedNotice struct {
	Job  task.JobID  `json:"job"`
	From task.Millis `json:"from,omitempty"` // when, at the earliest; 0: the notice is taken back
	By   task.Key    `json:"by"`
}

// AnnouncedForget says that the results of a job or a chain, and the evidence for them, are deleted.
type AnnouncedForget struct {
	Job   task.JobID  `json:"job"`
	Chain task.JobID  `json:"chain,omitzero"` // with which it goes, as one of its rounds
	Cause ForgetCause `json:"cause"`
	By    task.Key    `json:"by,omitzero"` // the publisher or the operator who asked for it
}

func (*AnnouncedNotice) announces() string { return "notice" }
func (*AnnouncedForget) announces() string { return "forget" }
