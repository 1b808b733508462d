package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// A job that is forgotten keeps its record until it is archived (archive.go), and refers to no blob any more
// (references.go): so each node deletes those that nobody else refers to. A job is forgotten when its time has come
// (Holding.Until) and no other one needs its results. The rounds of a chain go with the last chain that has them, and
// examinations with their job.

// Forget is a publisher's wish to have a job or a chain forgotten.
type Forget struct {
	Request `msgpack:"q"`
	Job     task.JobID `msgpack:"j"`
}

// apply forgets it, or has that done as soon as no other job needs it.
func (c *Forget) apply(s *State) Answer {
	h, why := s.forgettable(c.Job)
	switch {
	case why != nil:
		return refusal(why)
	case s.Account(h.Account).Key != c.Request.Key:
		return refuse(notYourJob, c.Job)
	case h.Forgotten != 0 || h.Cause == protocol.ForgetPublisher:
		return Answer{Job: c.Job, Existed: true}
	}
	s.retain(h, Retention{Keep: h.Keep, Cause: protocol.ForgetPublisher, By: c.Request.Key, From: s.cluster.Now})
	s.forgetDue([]task.JobID{c.Job})
	return Answer{Job: c.Job}
}

// GiveNotice is an operator's decision to have jobs and chains forgotten, or not after all.
type GiveNotice struct {
	Request `msgpack:"q"`
	Notice  protocol.GiveNotice `msgpack:"n"`
}

// apply announces it for all of them or for none.
func (c *GiveNotice) apply(s *State) Answer {
	if why := c.refuse(s); why != nil {
		return refusal(why)
	}
	n, changed := &c.Notice, false
	for _, id := range n.Jobs {
		h, _ := s.Holding(id)
		next := Retention{Keep: h.Keep}
		if !n.Withdraw {
			next.Cause, next.By, next.From, next.Reason = protocol.ForgetOperator, c.Request.Key, s.cluster.Now+n.Notice, n.Reason
		}
		if h.Forgotten != 0 || n.Withdraw && h.Cause != protocol.ForgetOperator || !n.Withdraw && h.Cause != protocol.ForgetNever && h.From <= next.From {
			continue
		}
		changed = true
		s.retain(h, next)
		s.Log.add(&protocol.AnnouncedNotice{Job: id, From: next.From, By: c.Request.Key})
	}
	s.forgetDue(n.Jobs)
	return Answer{Existed: !changed}
}

func (c *GiveNotice) refuse(s *State) *Refusal {
	n, role, what := &c.Notice, protocol.RoleModerator, toGiveNotice
	if !n.Withdraw && n.Notice < task.Millis(s.cluster.Policy.Notice)*charter.Day {
		role, what = protocol.RoleAdmin, toGiveShortNotice
	}
	switch why := s.cluster.permit(c.Request.Key, role, what); {
	case why != nil:
		return why
	case len(n.Jobs) > protocol.MaxNoticed:
		return because(noticeTooLarge, len(n.Jobs), protocol.MaxNoticed)
	case n.Notice < 0 || n.Notice > protocol.MaxKeep:
		return because(noticeTooLong)
	case !n.Withdraw && (n.Reason == "" || len(n.Reason) > protocol.MaxReason):
		return because(noticeNeedsReason, protocol.MaxReason)
	}
	for _, id := range n.Jobs {
		if _, why := s.forgettable(id); why != nil {
			return why
		}
	}
	return nil
}

// forgettable finds a job or a chain that has ended, and is no part of another.
func (s *State) forgettable(id task.JobID) (Holding, *Refusal) {
	h, ok := s.Holding(id)
	switch job := s.Archive.byID(id); {
	case ok && h.State == JobRunning:
		return h, because(jobStillRunning, id)
	case ok:
		return h, nil
	case job.ID.IsZero():
		return h, because(noSuchJob, id)
	case job.Kind == StubRound:
		return h, because(forgetChainInstead, id, job.Parent)
	default:
		return h, because(forgetExaminedInstead, id, job.Parent)
	}
}

// ForgetDue forgets those of some jobs and chains whose time has come, and that no other job needs.
type ForgetDue struct {
	Jobs []task.JobID `msgpack:"j,omitempty"`
}

func (c *ForgetDue) apply(s *State) (_ Answer) {
	s.forgetDue(c.Jobs)
	return
}

// DueToForget finds at most so many of those.
func (s *State) DueToForget(now task.Millis, most int) (due []task.JobID) {
	needs := s.Needs()
	for h := range s.Holdings() {
		if len(due) < most && h.due(&s.cluster, now) && needs.Of(h).IsZero() {
			due = append(due, h.ID)
		}
	}
	return due
}

func (s *State) forgetDue(ids []task.JobID) {
	needs := s.Needs()
	for _, id := range ids {
		if h, ok := s.Holding(id); ok && h.due(&s.cluster, s.cluster.Now) && needs.Of(h).IsZero() {
			s.forget(h)
		}
	}
}

func (s *State) forget(h Holding) {
	r := h.Retention
	if _, cause := h.Until(&s.cluster); cause != r.Cause {
		r = Retention{Keep: h.Keep, Cause: cause}
	}
	r.Forgotten = max(1, s.cluster.Now)
	jobs := s.OwnJobs(h)
	if h.IsChain {
		s.Chains.retain(h.Chain, r)
		if s.Chains.Hidden(h.Chain) {
			s.Chains.updateRounds(h.Chain)
		}
	}
	s.Log.add(&protocol.AnnouncedForget{Job: h.ID, Cause: r.Cause, By: r.By})
	for _, n := range jobs {
		s.Work.retain(n, r)
		if h.IsChain {
			s.Log.add(&protocol.AnnouncedForget{Job: s.Work.jobs.At(n).ID, Chain: h.ID, Cause: r.Cause, By: r.By})
		}
	}
}

// retain records how long a job is kept, or that it is now forgotten.
func (s *jobTable) retain(n task.JobNumber, r Retention) {
	s.jobs.Edit(n).Retention = r
	if r.Forgotten != 0 {
		s.forgotten++
	}
}

// retain does the same for a chain. Forgetting erases the printed lines, the only results that the state itself holds.
func (s *Chains) retain(number ChainNumber, r Retention) {
	s.chains.Edit(number).Retention = r
	if r.Forgotten == 0 {
		return
	}
	for step := range s.Steps(number) {
		for _, place := range s.index[step].rounds {
			s.rounds.Edit(place).Printed = ""
		}
	}
}

func (s *State) retain(h Holding, r Retention) {
	if h.IsChain {
		s.Chains.retain(h.Chain, r)
	} else {
		s.Work.retain(h.Job, r)
	}
}

// refuseKeep says why a job cannot be kept for some time.
func refuseKeep(keep task.Millis) *Refusal {
	if keep < 0 || keep > protocol.MaxKeep {
		return because(keepTooLong)
	}
	return nil
}

// gone reports whether a job or a chain is forgotten, or only waits for that until others have read it.
func (s *State) gone(id task.JobID) bool {
	if h, ok := s.Holding(id); ok {
		return h.Forgotten != 0 || h.due(&s.cluster, s.cluster.Now)
	}
	return s.Forgotten(s.Work.numbers[id])
}

// Forgotten reports whether the results of a job are gone.
func (s *State) Forgotten(n task.JobNumber) bool { return s.Work.isForgotten(n) }

// RetentionOf is that of a job; an examination has that of the job that it checks.
func (s *State) RetentionOf(n task.JobNumber) Retention { return s.Work.owner(n).Retention }

// ForgottenJobs is how many jobs are forgotten; it only rises.
func (s *State) ForgottenJobs() uint64 { return s.Work.forgotten }

// forgetting: what is forgotten has ended and is needed by nobody, and a round is forgotten exactly if all chains are
// that have it.
func (c *checker) forgetting() {
	s, needs, count := c.s, c.s.Needs(), uint64(0)
	for _, u := range s.Archive.Usage() {
		count += u.Jobs
	}
	for n, j := range s.Work.jobs.From(1) {
		if j.Retention.Forgotten != 0 {
			count++
			c.expect(j.State != JobRunning && needs.ofJob(n).IsZero(), "job %d was deleted while running or still needed (state %d, needed by job %s)", n, j.State, needs.ofJob(n))
		}
		if s.Chains.Began(n) {
			kept := s.Chains.usedBy(n, func(c *Chain) bool { return c.Retention.Forgotten == 0 })
			c.expect(kept != s.Forgotten(n), "job %d is a round, but its deletion status does not match that of its chains", n)
		}
	}
	c.expect(count == s.Work.forgotten, "%d jobs are forgotten, but the counter says %d", count, s.Work.forgotten)
}
