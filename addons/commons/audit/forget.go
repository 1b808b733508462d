package audit

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// FaultForget: results were taken away that the cluster had to keep.
const FaultForget = "forgotten too early"

// notice: moderators give the policy's notice, and only admins a shorter one.
func (a *Audit) notice(n *protocol.AnnouncedNotice) {
	a.moderated(n.By, "changed a deletion notice")
	if n.From == 0 {
		delete(a.notices, n.Job)
		return
	}
	a.notices[n.Job] = n.From
	if p := a.rules.now(); p != nil && n.From < a.now+task.Millis(p.Notice)*charter.Day && a.roles[n.By] == protocol.RoleModerator {
		a.report(FaultRole, "key %s gave less than %d days' notice, but is not an admin key", n.By, p.Notice)
	}
}

// forget: a job has ended before it is forgotten. An operator waits for the end of the notice, and a policy that keeps
// results for good forgets none.
func (a *Audit) forget(f *protocol.AnnouncedForget) {
	a.tally.Forgotten++
	if a.jobs.agreed[f.Job].AnnouncedAgreement != nil {
		a.report(FaultForget, "job %s has not ended", f.Job)
	}
	from, told := a.notices[f.Job]
	delete(a.notices, f.Job)
	switch p := a.rules.now(); {
	case !f.Chain.IsZero(): // the entry of its chain was looked at
	case f.Cause == protocol.ForgetOperator && (told && from > a.now || !told && a.whole):
		a.report(FaultForget, "an operator deleted job %s before its notice period was over (end of notice: %s)", f.Job, whenOr(from, "no notice given"))
	case f.Cause == protocol.ForgetPolicy && p != nil && p.Keep == 0:
		a.report(FaultForget, "job %s was deleted under the retention policy, but that policy keeps results forever", f.Job)
	}
}

// Forgotten reports whether the log says that the evidence for a job is deleted.
func (e *Evidence) Forgotten(job task.JobID) bool {
	return e.forgotten[job] || e.forgotten[e.checks[job]]
}
