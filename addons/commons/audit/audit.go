// Package audit checks what the entries of a cluster's public log say.
//
// That the log is the one that was signed, package publiclog proves. But a cluster can sign what cannot be: that a task
// was final twice, a root that does not follow from its parts, a share that was not what was promised. Audit reads the
// entries in their order, and reports each that contradicts itself, or one before it.
//
// What an entry has to keep to is in the file of its subject. A new kind of entry is a method there, and a case in
// Audit.Read.
//
// The package is pure: no I/O, no clock, no randomness. What it remembers grows with the log: about a hundred bytes for
// each chunk of tasks of a level that is not whole.
package audit

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Contradiction is what an entry says that cannot be.
type Contradiction struct {
	Entry uint64 `json:"entry"`
	Fault string `json:"fault"` // in a few words, always the same ones
	Text  string `json:"text"`
}

// String is a contradiction as people read it.
func (c Contradiction) String() string {
	return fmt.Sprintf("entry %d: %s: %s", c.Entry, c.Fault, c.Text)
}

// The faults that any entry can have.
const (
	FaultUnreadable = "unreadable entry"
	FaultTime       = "time goes back"
)

// Audit reads the entries of a log.
type Audit struct {
	found func(Contradiction)
	whole bool        // it began with the first entry, so whatever is not known is not there
	entry uint64      // that is being read
	now   task.Millis // that the last one was written at

	releases releases
	epochs   epochs
	cluster  restored
	rules    rules
	days     days
	jobs     jobs
	lending  lending
	sites    sites
	versions map[version]bool
	roles    map[task.Key]protocol.Role // of operators, once the log has told of a change
	notices  map[task.JobID]task.Millis // when each ends
	partners protocol.AnnouncedPartners // the latest list
	evidence *Evidence                  // nil: nobody asked for it
	tally    Tally
	wrong    bool // the entry that is being read was reported

	// Unknown is how many entries were of kinds that this program does not know.
	Unknown uint64
}

// New begins with the entry first. Where that is not 0, what only earlier entries can show is left out. Contradictions
// go to found.
func New(first uint64, found func(Contradiction)) *Audit {
	return &Audit{
		found: found, whole: first == 0, entry: first - 1, releases: newReleases(), epochs: newEpochs(), rules: newRules(), jobs: newJobs(),
		lending: newLending(), sites: newSites(), versions: map[version]bool{}, notices: map[task.JobID]task.Millis{},
	}
}

// Read reads the next entry.
func (a *Audit) Read(text []byte) {
	a.entry++
	a.wrong = false
	e, err := protocol.DecodeLogEntry(text)
	if err != nil {
		a.report(FaultUnreadable, "%v", err)
		return
	}
	if e.Time < a.now {
		a.report(FaultTime, "this entry is dated %s, but the previous entry is dated %s", when(e.Time), when(a.now))
	}
	if e.Time > a.now {
		a.settle()
		a.now = e.Time
		a.rules.advance(a.now)
	}
	if a.evidence != nil {
		a.evidence.note(a.entry, e.What)
	}
	switch w := e.What.(type) {
	case *protocol.AnnouncedRelease:
		a.release(w)
	case *protocol.AnnouncedVerdict:
		a.verdict(w)
	case *protocol.AnnouncedErratum:
		a.erratum(w)
	case *protocol.AnnouncedEpoch:
		a.epoch(w)
	case *protocol.AnnouncedRestore:
		a.restore(w)
	case *protocol.AnnouncedPolicy:
		a.policy(w)
	case *protocol.AnnouncedClass:
		a.class(w)
	case *protocol.AnnouncedVersion:
		a.version(w)
	case *protocol.AnnouncedVouch:
		a.vouch(w)
	case *protocol.AnnouncedBorrowed:
		a.borrowed(w)
	case *protocol.AnnouncedLent:
		a.lent(w)
	case *protocol.AnnouncedDay:
		a.day(w)
	case *protocol.AnnouncedAgreement:
		a.agreement(w)
	case *protocol.AnnouncedBill:
		a.bill(w)
	case *protocol.AnnouncedOperator:
		a.operator(w)
	case *protocol.AnnouncedPartners:
		a.partnerList(w)
	case *protocol.AnnouncedSite:
		a.site(w)
	case *protocol.AnnouncedSiteResults:
		a.siteResults(w)
	case *protocol.AnnouncedKnown:
		a.moderated(w.By, "vouched as an operator")
	case *protocol.AnnouncedBan:
		a.moderated(w.By, "changed a ban")
	case *protocol.AnnouncedCancel:
		a.moderated(w.By, "cancelled a job as an operator")
	case *protocol.AnnouncedCommitment:
		a.agreedOn(w.Job, task.JobID{})
	case *protocol.AnnouncedPublication:
		a.agreedOn(w.Job, task.JobID{})
	case *protocol.AnnouncedNotice:
		a.notice(w)
	case *protocol.AnnouncedForget:
		a.forget(w)
	case nil:
		a.Unknown++
	}
}

// End ends the audit of the log of a cluster.
func (a *Audit) End(cluster string) {
	a.settle()
	a.goesOn(cluster)
	a.overdue()
}

// report reports the entry that is being read.
func (a *Audit) report(fault, format string, args ...any) {
	a.wrong = true
	a.reportAt(a.entry, fault, format, args...)
}

func (a *Audit) reportAt(entry uint64, fault, format string, args ...any) {
	a.found(contradiction(entry, fault, format, args...))
}

func contradiction(entry uint64, fault, format string, args ...any) Contradiction {
	return Contradiction{entry, fault, fmt.Sprintf(format, args...)}
}

// Tally is how much an audit has looked at, and found right.
type Tally struct {
	Bills    uint64 `json:"bills"`             // that follow from the agreement and what was counted
	Kept     uint64 `json:"agreements_kept"`   // jobs that were due at some time, and done by then
	Broken   uint64 `json:"agreements_broken"` // jobs that were not, those that still run included
	Days     uint64 `json:"days"`              // that have an account
	Floors   uint64 `json:"floors_kept"`       // of them, those on which each class got its floor
	Releases uint64 `json:"releases"`          // that contradict nothing before them
	Keys     uint64 `json:"lottery_keys"`      // that are the ones chosen before lots were drawn
	// Results that a trusted site confirmed itself, in jobs that allowed it.
	WithinSites uint64 `json:"confirmed_within_sites,omitempty"`
	// Bills, days and keys that rest on entries that were not read. They are in none of the above.
	Unsure uint64 `json:"unsure,omitempty"`
	// Jobs, chains and rounds whose results are deleted.
	Forgotten uint64 `json:"forgotten,omitempty"`
	// Entries about lent and borrowed machines that contradict nothing before them.
	Loans uint64 `json:"loans,omitempty"`
}

// Tally is complete after End.
func (a *Audit) Tally() Tally { return a.tally }

// right counts the entry that is being read, if nothing is wrong with it.
func (a *Audit) right(n *uint64) {
	if !a.wrong {
		*n++
	}
}

// promised counts an ended job as an agreement kept or broken. One cancelled in time is neither.
func (t *Tally) promised(due, ended task.Millis, b *protocol.AnnouncedBill) {
	switch {
	case due == 0:
	case ended > due:
		t.Broken++
	case !b.Cancelled:
		t.Kept++
	}
}

// overdue counts the jobs that still run, and were to be done before the log's last entry.
func (a *Audit) overdue() {
	for _, g := range a.jobs.agreed {
		if g.Due != 0 && a.now > g.Due {
			a.tally.Broken++
		}
	}
}

// when is a time of the cluster's as people read it.
func when(t task.Millis) string {
	return time.UnixMilli(int64(t)).UTC().Format("2006-01-02 15:04:05.000")
}

func whenOr(t task.Millis, none string) string {
	if t == 0 {
		return none
	}
	return when(t)
}

func permille(n uint16) string { return fmt.Sprintf("%d.%d %%", n/10, n%10) }
