package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// dispute decides a task whose votes disagree: the referee does, or, where there is none, further votes until one
// result leads.
func (s *Trust) dispute(stage task.StageID, i uint64) {
	if _, more := s.nextReferee(stage, i); more {
		s.refer(stage, i)
		return
	}
	if ruling := s.refereeResult(stage, i); ruling != 0 {
		s.settleTask(stage, i, ruling)
		return
	}
	leader, lead, votes := s.leader(stage, i)
	fleet := &s.registry.versions.At(s.work.versionOf(stage)).Fleet
	if lead >= 2 || votes >= mostVotes || lead > 0 && uint64(votes) >= fleet.hosts() { // there is nobody else to ask
		s.settleTask(stage, i, leader)
		return
	}
	s.await(stage, i)
}

// mostVotes is how many hosts are asked about a task at most.
const mostVotes = 8

// leader finds the result with the most votes at a task: the slot of one of them, by how many it leads, and how many
// there are.
func (s *Trust) leader(stage task.StageID, i uint64) (slot uint32, lead, votes int) {
	spread, t := s.work.SpreadOf(stage), s.work.tasks[stage].tasks.At(i)
	best, second := 0, 0
	for k := range s.votesOf(t) {
		votes++
		same, earlier := 0, false
		for m := range s.votesOf(t) {
			if s.vote(k).Agrees(s.vote(m), spread) {
				same++
				earlier = earlier || m != k && same == 1
			}
		}
		switch {
		case earlier: // its group was counted
		case same > best:
			best, second, slot = same, best, k
		default:
			second = max(second, same)
		}
	}
	return slot, best - second, votes
}

// settleTask makes one result at a task the truth: that of the referee, or the one that leads. Hosts that returned
// another one are found out.
func (s *Trust) settleTask(stage task.StageID, i uint64, slot uint32) {
	t, x := s.work.tasks[stage].tasks.Edit(i), s.editAudit(stage, i)
	truth := s.vote(slot)
	s.reopen(stage, i)
	if x.First != 0 && !truth.Agrees(s.vote(x.First), s.work.SpreadOf(stage)) {
		s.foundFirst(stage, i)
	}
	x.Settled = true
	t.Want, t.Disputed, t.Accepted, t.State = 0, false, slot, TaskAccepted
	s.work.stages.Edit(stage).Accepted++
	s.work.decided(stage, i)
	s.judgeBy(stage, i, truth)
	s.resolve(stage, i)
	s.work.noteTask(stage, i, t)
}

// judgeBy judges the results at a task of which the truth is known. It strikes whoever returned something else, unless
// it is the engine's fault (T5).
func (s *Trust) judgeBy(stage task.StageID, i uint64, truth validation.Vote) {
	spread, here := s.work.SpreadOf(stage), s.registry.processor(s.work.attempts.At(s.work.tasks[stage].tasks.At(i).Accepted).Host)
	for slot, a := range s.work.attemptsAt(stage, i) {
		switch {
		case a.State != AttemptReported:
		case s.registry.processor(a.Host) != here && !s.vote(slot).Agrees(truth, spread) && s.reproduced(slot):
			s.excuse(slot)
		default:
			life := s.votes.Of(slot).Life
			s.settle(slot, truth)
			switch wrong := s.work.attempts.At(slot).State == AttemptWrong; {
			case life == 0: // the referee's
			case wrong:
				s.convict(life, s.finding(slot, &truth))
			case s.lives.At(life).State != LifeOver:
				s.confirm(life)
			}
		}
	}
}

// convict ends the life of a host that returned a wrong result, and the one that it has begun since, if any. From now
// on none of its votes counts; the tasks that it voted on are looked at page by page (Void).
func (s *Trust) convict(life uint32, why *Finding) {
	l := *s.lives.At(life)
	if l.State == LifeOver {
		return
	}
	s.endLife(life)
	strikes := l.Strikes
	if present := s.lifeOf(l.Host, l.Version); present != life {
		strikes = max(strikes, s.lives.At(present).Strikes)
		s.endLife(present)
	}
	next := Life{Host: l.Host, Version: l.Version, Strikes: strikes + 1, State: LifeTrial, Trials: trials, Found: why, Fails: l.Fails, Next: l.Next}
	if next.Strikes >= mostStrikes {
		next.State, next.Trials = LifeBarred, 0
	}
	s.beginLife(next)
	s.registry.hosts.Edit(l.Host).Struck = l.Version
}

// finding is what there is to say of a wrong result.
func (s *Trust) finding(slot uint32, truth *validation.Vote) *Finding {
	a := s.work.attempts.At(slot)
	st := s.work.stages.At(a.Stage)
	return &Finding{
		Job: s.work.jobs.At(st.Job).ID, Level: st.Level, Index: uint64(a.Index), Returned: a.Output, Accepted: truth.Output, At: s.cluster.Now,
	}
}

// Struck is the latest finding about a host, with what it may do since: nil where there is none, or the host has made
// up for it.
func (s *Trust) Struck(id task.HostID) (*Finding, Life) {
	l, ok := s.Life(id, s.registry.hosts.At(id).Struck)
	if !ok || l.State != LifeTrial && l.State != LifeBarred {
		return nil, Life{}
	}
	return l.Found, l
}

func (s *Trust) endLife(life uint32) {
	l := s.lives.Edit(life)
	v := s.registry.versions.Edit(l.Version)
	v.Ends++
	l.State, l.End = LifeOver, v.Ends
	s.over.Put(life, l.Last != 0)
}

// A referee is a machine of a publisher's that has the last word where hosts return different results. It is enrolled
// as one, and does nothing else: so it is there when it is needed. Native programs it does not judge, since on another
// kind of machine they may rightly leave other bytes.

const (
	// refereeWait is how long after its last contact a referee is waited for.
	refereeWait task.Millis = 60 * 60 * 1000
	// mostReferees is how many referees of one project are waited for: the latest.
	mostReferees = 8
	// mostReferred is how often referees may leave a task without a result.
	mostReferred = 3
)

// refereeFor finds the project whose referee a host is enrolled as; 0 for a volunteer's.
func (s *Registry) refereeFor(c *Enrol) (task.ProjectID, *protocol.Error) {
	if c.Referee == "" {
		return 0, nil
	}
	id, ok := s.projectOf[c.Referee]
	if !ok {
		return 0, protocol.Refuse(protocol.CodeNotFound, "there is no project %q to be a referee for", c.Referee)
	}
	if owner := s.accounts.At(s.projects.At(id).Owner); owner.Key != c.Account {
		return 0, protocol.Refuse(protocol.CodeNotAllowed, "the project %q belongs to another account, %s (%s...), and only its own machines can be referees for it; name that account's key with --account FILE", c.Referee, owner.Name, owner.Key.String()[:12])
	}
	return id, nil
}

// addReferee makes a host one of those that a project's disputes wait for.
func (s *Registry) addReferee(project task.ProjectID, host task.HostID) {
	p := s.projects.Edit(project)
	p.Referees = append(slices.Clone(p.Referees[max(0, len(p.Referees)+1-mostReferees):]), host)
}

// settles reports whether a host is a referee for a job's project.
func (s *Trust) settles(host task.HostID, job task.JobNumber) bool {
	h := s.registry.hosts.At(host)
	return h.Referee != 0 && h.Referee == s.work.jobs.At(job).Project
}

// isReferees reports whether an attempt is a referee's, with a result.
func (s *Trust) isReferees(a *Attempt) bool {
	return a.State.hasResult() && s.registry.hosts.At(a.Host).Referee != 0
}

// refereeResult is the slot of the referee's result at a task: of the one that was enrolled first, where several have
// spoken. 0: none has.
func (s *Trust) refereeResult(stage task.StageID, i uint64) (ruling uint32) {
	for slot, a := range s.work.attemptsAt(stage, i) {
		if s.isReferees(a) && (ruling == 0 || a.Host < s.work.attempts.At(ruling).Host) {
			ruling = slot
		}
	}
	return ruling
}

// refereed reports whether a stage has a referee that can be waited for: one with a kind of processor, or, where that
// is "", any.
func (s *Trust) refereed(stage task.StageID, processor string) bool {
	st := s.work.stages.At(stage)
	spec := s.work.specs[st.Job]
	if task.PlatformOf(spec.MeterOf(st.Level)).Native() {
		return false
	}
	for _, id := range s.registry.projects.At(s.work.jobs.At(st.Job).Project).Referees {
		h := s.registry.hosts.At(id)
		if s.cluster.Now-h.Seen < refereeWait && (h.Facts.Memory == 0 || h.Facts.Memory >= spec.LimitsOf(st.Level).Memory) &&
			(processor == "" || processor == h.Facts.Arch) {
			return true
		}
	}
	return false
}

// mayRefer reports whether a task can be left to a referee with a kind of processor, or to any. Where they give it back
// again and again they are no help.
func (s *Trust) mayRefer(stage task.StageID, i uint64, processor string) bool {
	if !s.refereed(stage, processor) {
		return false
	}
	failed := 0
	for _, a := range s.work.attemptsAt(stage, i) {
		if a.State != AttemptOpen && a.State != AttemptTold && !a.State.hasResult() && s.registry.hosts.At(a.Host).Referee != 0 {
			failed++
		}
	}
	return failed < mostReferred
}

// nextReferee says which referee a task waits for next: any ("") as long as none has spoken. Then, for each host that
// found something else on another kind of processor, one with the same, to tell whether it is the host that errs.
func (s *Trust) nextReferee(stage task.StageID, i uint64) (processor string, more bool) {
	ruling := s.refereeResult(stage, i)
	if ruling == 0 {
		return "", s.mayRefer(stage, i, "")
	}
	truth, spread := s.work.attempts.At(ruling), s.work.SpreadOf(stage)
	for slot, a := range s.work.attemptsAt(stage, i) {
		if p := s.registry.processor(a.Host); s.inForce(slot, a) && p != s.registry.processor(truth.Host) && !s.vote(slot).Agrees(s.vote(ruling), spread) &&
			!s.refereedOn(stage, i, p) && s.mayRefer(stage, i, p) {
			return p, true
		}
	}
	return "", false
}

// refereedOn reports whether a referee with a kind of processor has spoken at a task.
func (s *Trust) refereedOn(stage task.StageID, i uint64, processor string) bool {
	for _, a := range s.work.attemptsAt(stage, i) {
		if s.isReferees(a) && s.registry.processor(a.Host) == processor {
			return true
		}
	}
	return false
}

// awaitsReferee reports whether a task waits for a certain referee.
func (s *Trust) awaitsReferee(stage task.StageID, i uint64, host task.HostID) bool {
	processor, more := s.nextReferee(stage, i)
	return more && s.settles(host, s.work.stages.At(stage).Job) && (processor == "" || processor == s.registry.processor(host))
}

// refer makes a task wait for a referee's ruling.
func (s *Trust) refer(stage task.StageID, i uint64) {
	s.reopen(stage, i)
	t := s.work.tasks[stage].tasks.Edit(i)
	t.Disputed, t.Want = true, 1
	for _, a := range s.work.attempts.of(t) {
		if a.State == AttemptOpen && s.awaitsReferee(stage, i, a.Host) {
			t.Want = 0
		}
	}
	s.work.noteTask(stage, i, t)
}

// Disputed are the results in force at a task, if hosts with the processor of a referee that was given the task
// returned them, and they differ; otherwise none.
func (s *Trust) Disputed(attempt task.AttemptID) (results []task.AttemptID) {
	_, a := s.work.attempts.find(attempt)
	if a == nil || a.State != AttemptOpen || !s.HasBound(a.Stage) || s.registry.hosts.At(a.Host).Referee == 0 || s.work.compared(a.Stage) {
		return nil
	}
	i, differ := uint64(a.Index), false
	for slot, other := range s.work.attemptsAt(a.Stage, i) {
		if s.inForce(slot, other) {
			if s.registry.processor(other.Host) != s.registry.processor(a.Host) {
				return nil // it may be the engine that errs, and then who is right must be known
			}
			results = append(results, attemptID(slot, other))
			differ = differ || s.vote(slot) != s.VoteOf(results[0])
		}
	}
	if !differ {
		return nil
	}
	return results
}

// refuted reports whether an attempt at a released task was shown to be wrong by a referee that left no result, and is.
func (s *Trust) refuted(slot uint32, a *Attempt) bool {
	t := s.work.tasks[a.Stage].tasks.At(uint64(a.Index))
	return a.State == AttemptVoid && s.votes.Of(slot).Refuted && t.State == TaskAccepted && !s.vote(slot).Agrees(s.vote(t.Accepted), s.work.SpreadOf(a.Stage))
}

// refute takes a referee's ruling that results of others at the task are wrong. Their hosts are found out. What is right
// it does not say: the others' votes go on.
func (s *Trust) refute(slot uint32, wrong []task.AttemptID) protocol.Ack {
	a := s.work.attempts.At(slot)
	if a.State != AttemptOpen || !s.HasBound(a.Stage) || !s.settles(a.Host, s.work.stages.At(a.Stage).Job) {
		return s.work.giveBack(slot, protocol.FailureProgram, protocol.AckRefused)
	}
	first := s.work.tasks[a.Stage].audits.At(uint64(a.Index)).First
	checked, agreed := s.checkedFirst(a.Stage, uint64(a.Index))
	for _, id := range wrong {
		if k, other := s.work.attempts.find(id); other != nil && other.Stage == a.Stage && other.Index == a.Index && s.inForce(k, other) {
			v := s.votes.Edit(k)
			v.Refuted, v.Differed = true, k == first && checked && !agreed
			s.convict(s.votes.Of(k).Life, s.finding(k, &validation.Vote{}))
		}
	}
	s.work.closeAttempt(slot, AttemptTold)
	return protocol.AckAccepted
}

// Disputes is how many tasks of a stage wait for a referee.
func (s *Trust) Disputes(stage task.StageID) uint64 { return s.work.index[stage].disputes }

// A wrong result may be no fault of the host: what runs the programs may err on one kind of processor. That is known
// where the project has a referee on such a one, and it finds the same as the host. Then nobody is struck (T5). The
// program goes to no such processor any more, and what these returned is computed again elsewhere.

// processor is what kind of it a host has, as it says.
func (s *Registry) processor(host task.HostID) string { return s.hosts.At(host).Facts.Arch }

// errsOn reports whether a program is known to go wrong on a host's processor.
func (s *Registry) errsOn(version task.VersionID, host task.HostID) bool {
	erring := s.versions.At(version).Erring
	return len(erring) > 0 && slices.Contains(erring, s.processor(host))
}

// reproduced reports whether a referee with the same processor as a host found the same at a task.
func (s *Trust) reproduced(slot uint32) bool {
	a := s.work.attempts.At(slot)
	for k, other := range s.work.attemptsAt(a.Stage, uint64(a.Index)) {
		if s.isReferees(other) && s.registry.processor(other.Host) == s.registry.processor(a.Host) && s.vote(k).Agrees(s.vote(slot), s.work.SpreadOf(a.Stage)) {
			return true
		}
	}
	return false
}

// excuse takes a wrong result out that is the engine's fault.
func (s *Trust) excuse(slot uint32) {
	a := s.work.attempts.Edit(slot)
	a.State = AttemptVoid
	s.work.tasks[a.Stage].tasks.Edit(uint64(a.Index)).Reported--
	s.distrust(s.work.versionOf(a.Stage), s.registry.processor(a.Host))
	if life := s.votes.Of(slot).Life; life != 0 {
		s.votes.Edit(slot).Resolved = true
		if s.lives.At(life).State != LifeOver {
			s.endLife(life)
		}
	}
}

// distrust takes a program from a kind of processor. The lives of all such hosts with it end, as if each had been found
// out, but without a strike.
func (s *Trust) distrust(version task.VersionID, processor string) {
	v := s.registry.versions.Edit(version)
	if slices.Contains(v.Erring, processor) {
		return
	}
	v.Erring = append(slices.Clone(v.Erring), processor)
	for i, l := range s.lives.From(1) {
		if l.Version == version && l.State != LifeOver && s.registry.processor(l.Host) == processor {
			s.endLife(i)
		}
	}
}

// Tasks of a job with a bound may wait for somebody who does not come: for a referee that is not there any more; or, in
// a small fleet, for one more host to confirm a result, when all that are there have returned theirs. So may an
// examination, for somebody else than those whose results it is about. The leader looks for such tasks now and then.

// StopWaiting goes on with such tasks of a stage.
type StopWaiting struct {
	Stage task.StageID `msgpack:"s"`
	Most  uint32       `msgpack:"m"` // tasks of each kind
}

func (c *StopWaiting) apply(s *State) (_ Answer) {
	if !s.Work.stages.Names(c.Stage) || s.Work.jobs.At(s.Work.stages.At(c.Stage).Job).State != JobRunning {
		return
	}
	if s.Trust.fewerLeft(c.Stage) {
		s.Work.jobs.Edit(s.Work.stages.At(c.Stage).Job).Few = true
	}
	i, ok := s.Trust.refereeLeft(c.Stage, 0)
	for n := uint32(0); ok && n < c.Most; n++ {
		s.Trust.judgeVotes(c.Stage, i)
		i, ok = s.Trust.refereeLeft(c.Stage, i+1)
	}
	i, ok = s.Trust.nobodyLeft(c.Stage, 0)
	for n := uint32(0); ok && n < c.Most; n++ {
		s.Trust.settleForLess(c.Stage, i)
		i, ok = s.Trust.nobodyLeft(c.Stage, i+1)
	}
	return
}

// fewerLeft reports whether a stage is an examination that was begun when more volunteers were there.
func (s *Trust) fewerLeft(stage task.StageID) bool {
	j := s.work.jobs.At(s.work.stages.At(stage).Job)
	return j.Of != 0 && !j.Few && s.few()
}

// refereeLeft finds the first task of a stage, from a number on, that waits for a referee that is not there.
func (s *Trust) refereeLeft(stage task.StageID, from uint64) (uint64, bool) {
	i, ok := s.work.Waiting(stage, from, validation.Settles)
	for ok {
		if _, more := s.nextReferee(stage, i); !more {
			return i, true
		}
		i, ok = s.work.Waiting(stage, i+1, validation.Settles)
	}
	return 0, false
}

const (
	// away is how long after its last contact a host is not counted on any more.
	away task.Millis = 15 * 60 * 1000
	// smallFleet is how many hosts are few enough to ask about each of them.
	smallFleet = 64
)

// nobodyLeft finds the first task of a stage, from a number on, that waits for a further result which nobody who is
// there may bring. Several have returned theirs; where as many say one thing as another, somebody may still come until
// a day after their deadlines.
func (s *Trust) nobodyLeft(stage task.StageID, from uint64) (uint64, bool) {
	st, x := s.work.stages.At(stage), &s.work.index[stage]
	if st.Bound == 0 || st.Cursor < st.Count || x.open > 0 || x.wanting == 0 {
		return 0, false // there is something to do
	}
	there, few := s.there(stage)
	for i, ok := s.work.Waiting(stage, from, validation.Checks); ok && few; i, ok = s.work.Waiting(stage, i+1, validation.Checks) {
		if _, lead, votes := s.leader(stage, i); votes < 2 || lead == 0 && !s.undecidable(stage, i) {
			continue
		}
		somebody := false
		for _, host := range there {
			somebody = somebody || s.work.MayHave(stage, i, host)
		}
		if !somebody {
			return i, true
		}
	}
	return 0, false
}

// tieWait is how long after the deadlines somebody is waited for who decides.
const tieWait task.Millis = 24 * 60 * 60 * 1000

// undecidable reports whether nobody has come to decide a task for long.
func (s *Trust) undecidable(stage task.StageID, i uint64) bool {
	for _, a := range s.work.attemptsAt(stage, i) {
		if s.cluster.Now < a.Deadline+tieWait {
			return false
		}
	}
	return true
}

// Tied reports whether a task of a stage waits for a further result since as many hosts returned one as another.
func (s *Trust) Tied(stage task.StageID) bool {
	i, ok := s.work.Waiting(stage, 0, validation.Checks)
	if !ok || !s.HasBound(stage) {
		return false
	}
	_, lead, votes := s.leader(stage, i)
	return votes > 1 && lead == 0
}

// there are the hosts that may confirm results of a stage and called lately, where they are few.
func (s *Trust) there(stage task.StageID) (hosts []task.HostID, few bool) {
	for i := s.registry.hosts.Len() - 1; i > 0 && i+lookedAt >= s.registry.hosts.Len(); i-- {
		h := s.registry.hosts.At(i)
		if h.Referee == 0 && s.cluster.Now-h.Seen < away && s.StandingAt(stage, i) == validation.Checks {
			hosts = append(hosts, i)
		}
	}
	return hosts, len(hosts) <= smallFleet
}

// settleForLess takes the results that there are of a task for enough.
func (s *Trust) settleForLess(stage task.StageID, i uint64) {
	slot, lead, votes := s.leader(stage, i)
	s.editAudit(stage, i).Need = uint8(votes)
	switch lead {
	case 0:
		s.failTask(stage, i, FailDisagree)
	case votes:
		s.judgeVotes(stage, i)
	default:
		s.settleTask(stage, i, slot)
	}
}

// NextDisputed finds the first stage, from one on, with tasks that wait for a referee.
func (s *Trust) NextDisputed(from task.StageID) (task.StageID, bool) {
	stage, ok := s.disputed.Next(from)
	return stage, ok
}

// Stuck finds a stage with tasks that wait for somebody who does not come. It looks at all that wait for a referee.
func (s *Trust) Stuck() (task.StageID, bool) {
	for stage, ok := s.NextDisputed(0); ok; stage, ok = s.NextDisputed(stage + 1) {
		if _, found := s.refereeLeft(stage, 0); found {
			return stage, true
		}
	}
	for _, n := range s.work.active {
		stage := s.work.current(n)
		if _, found := s.nobodyLeft(stage, 0); found {
			return stage, true
		}
	}
	for _, n := range s.examined {
		if stage := s.work.current(s.work.jobs.At(n).Exam); s.fewerLeft(stage) {
			return stage, true
		}
	}
	return 0, false
}

// Idles finds a stage that waits for further results while nobody computes any. Then nothing is written, and the
// cluster's time stands still, by which is known who is there.
func (s *Trust) Idles() (task.StageID, bool) {
	for _, n := range s.work.active {
		stage := s.work.current(n)
		if x := &s.work.index[stage]; x.open == 0 && x.wanting > 0 {
			return stage, true
		}
	}
	return 0, false
}
