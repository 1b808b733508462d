package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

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
func (s *Registry) refereeFor(c *Enrol) (task.ProjectID, *Refusal) {
	if c.Referee == "" {
		return 0, nil
	}
	id, ok := s.projectOf[c.Referee]
	if !ok {
		return 0, because(noProjectToReferee, c.Referee)
	}
	if owner := s.accounts.At(s.projects.At(id).Owner); owner.Key != c.Account {
		return 0, because(refereeOfOtherAccount, c.Referee, owner.Name, owner.Key.String()[:12])
	}
	return id, nil
}

// isReferee reports whether a host is enrolled as a referee.
func (s *Registry) isReferee(host task.HostID) bool { return s.hosts.At(host).Referee != 0 }

// settles reports whether a host is a referee for a job's project.
func (s *Trust) settles(host task.HostID, job task.JobNumber) bool {
	h := s.registry.hosts.At(host)
	return h.Referee != 0 && h.Referee == s.work.jobs.At(job).Project
}

// isReferees reports whether an attempt is a referee's, with a result.
func (s *Trust) isReferees(a *Attempt) bool {
	return a.hasResult() && s.registry.isReferee(a.Host)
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
	if s.work.Native(stage) || s.work.onTensors(stage) {
		return false
	}
	wait := refereeWait
	if s.work.sampled(stage) {
		wait = away
	}
	for _, id := range s.registry.projects.At(s.work.jobOf(stage).Project).Referees {
		h := s.registry.hosts.At(id)
		if s.cluster.Now-h.Seen < wait && (h.Facts.Memory == 0 || h.Facts.Memory >= s.work.limitsOf(stage).TotalMemory()) &&
			(processor == "" || processor == h.Facts.Arch) && !s.stillErrs(stage, id) {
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
		if a.State != AttemptOpen && a.State != AttemptTold && !a.hasResult() && s.registry.isReferee(a.Host) {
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
	truth := s.work.attempts.At(ruling)
	for slot, a := range s.work.attemptsAt(stage, i) {
		if p := s.registry.processor(a.Host); s.inForce(slot, a) && p != s.registry.processor(truth.Host) && !s.agree(slot, ruling) &&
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
	s.work.reopen(stage, i)
	want := uint8(1)
	for _, a := range s.work.attemptsAt(stage, i) {
		if a.State == AttemptOpen && s.awaitsReferee(stage, i, a.Host) {
			want = 0
		}
	}
	s.work.want(stage, i, want, true)
}

// Disputed are the results in force at a task, if hosts with the processor of a referee that was given the task
// returned them, and they differ; otherwise none.
func (s *Trust) Disputed(attempt task.AttemptID) (results []task.AttemptID) {
	_, a := s.work.attempts.find(attempt)
	if a == nil || a.State != AttemptOpen || !s.registry.isReferee(a.Host) || s.work.compared(a.Stage) {
		return nil
	}
	differ := false
	for slot, other := range s.votesOf(s.work.taskAt(a.task())) {
		if s.registry.processor(other.Host) != s.registry.processor(a.Host) {
			return nil // it may be the engine that errs, and then who is right must be known
		}
		results = append(results, attemptID(slot, other))
		differ = differ || s.vote(slot) != s.VoteOf(results[0])
	}
	if !differ {
		return nil
	}
	return results
}

// refute takes a referee's ruling that results of others at the task are wrong. Their hosts are found out. What is right
// it does not say: the others' votes go on.
func (s *Trust) refute(slot uint32, wrong []task.AttemptID) protocol.Ack {
	a := s.work.attempts.At(slot)
	if a.State != AttemptOpen || !s.settles(a.Host, s.work.stages.At(a.Stage).Job) {
		return s.work.giveBack(slot, protocol.FailureProgram, protocol.AckRefused)
	}
	var refuted []uint32
	for _, id := range wrong {
		if k, other := s.work.attempts.find(id); other != nil && other.Stage == a.Stage && other.Index == a.Index && !slices.Contains(refuted, k) {
			refuted = append(refuted, k)
		}
	}
	if s.HasBound(a.Stage) {
		s.refuteVotes(a, refuted)
	} else if s.work.taskAt(a.task()).State == TaskLive {
		refuted = slices.DeleteFunc(refuted, func(k uint32) bool { return s.work.attempts.At(k).State != AttemptReported })
		s.condemn(refuted, &Ruling{Arch: s.registry.processor(a.Host)})
	}
	s.work.closeAttempt(slot, AttemptTold)
	return protocol.AckAccepted
}

// Disputes is how many tasks of a stage wait for a referee.
func (s *Trust) Disputes(stage task.StageID) uint64 { return s.work.index[stage].disputes }

// processor is what kind of it a host has, as it says.
func (s *Registry) processor(host task.HostID) string { return s.hosts.At(host).Facts.Arch }

// NextDisputed finds the first stage, from one on, with tasks that wait for a referee.
func (s *Trust) NextDisputed(from task.StageID) (task.StageID, bool) {
	return s.work.disputed.Next(from)
}
