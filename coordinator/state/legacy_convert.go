package state

import (
	"iter"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// Jobs from before cluster version 4 had other rules. The files named legacy hold what is needed to replay their logs and
// to read their records, and must never change what a log leads to. No leader drives those rules any more: an unfinished
// old job waits until the cluster reaches version 5, and is then converted.

// convertedSince is the cluster version that converts unfinished old jobs.
const convertedSince = 5

// convertOldJobs puts every old job that is running, or is being searched for errata, under the current rules. Released
// results and their credit stay as they are, and so do the verdicts that the current rules allow.
func (s *Trust) convertOldJobs() {
	s.void(&Void{Most: math.MaxUint32}) // the votes of hosts that were caught must not become ordinary ones
	var stages []task.StageID
	var bounded pages.Set[task.StageID]
	for n, j := range s.work.jobs.From(1) {
		if j.Sampled() {
			continue
		}
		s.work.revise(&Revise{Stage: j.Stages[0], Again: true}) // if a host was caught since the last search, as the old leader would have
		if j.State != JobRunning && !s.Revising(n) {
			continue
		}
		for _, stage := range j.Stages {
			stages = append(stages, stage)
			bounded.Put(stage, s.HasBound(stage))
			s.dropLottery(stage)
		}
		s.work.adoptRules(n)
	}
	for _, stage := range stages { // last, because a ruling can reach into any of the publisher's jobs
		for i := range s.work.unsealed(stage) {
			if s.work.mayReopen(stage, i) {
				s.recount(stage, i, bounded.Has(stage))
			}
		}
	}
}

// unsealed iterates over the tasks of a stage that have records.
func (s *taskTable) unsealed(stage task.StageID) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for i, t := range s.tasks[stage].tasks.From(0) {
			if t.State != TaskGone && !yield(i) {
				return
			}
		}
	}
}

// dropLottery removes a stage's bound, if it has one. A lottery key is published when its last vote is dropped.
func (s *Trust) dropLottery(stage task.StageID) {
	if !s.HasBound(stage) {
		return
	}
	for i := range s.work.unsealed(stage) {
		if !s.work.taskReleased(stage, i) {
			s.keepChecks(stage, i)
		}
		for slot := range s.work.attemptsAt(stage, i) {
			s.forgetVote(slot)
		}
	}
	pages.Remove(&s.bounds, s.work.stages.At(stage).Bound)
	s.forgetCases(stage)
	tables, empty := s.work.tasks[stage], newStageTables(s.work.copies)
	tables.audits, tables.cases = empty.audits, empty.cases
}

// keepChecks turns a task's spot check or dispute into a quorum, and its referee's result into a ruling.
func (s *Trust) keepChecks(stage task.StageID, i uint64) {
	t, audit := s.work.taskAt(stage, i), s.auditAt(stage, i)
	valid := 0
	for _, a := range s.work.attempts.of(t) {
		if a.State == AttemptValid {
			valid++
		}
	}
	if valid > 1 || !audit.Settled && (audit.Need > 1 || t.Reported > 1) {
		s.work.setQuorum(stage, i, 2)
	}
	slot := s.refereeResult(stage, i)
	if a := s.work.attempts.At(slot); a.State == AttemptValid || a.State == AttemptReported && t.State == TaskLive {
		s.work.setRuling(stage, s.rulingOf(a))
	}
}

// adoptRules gives an old job the rules of version 4. Those of version 5 would expect receipts for its earlier uploads.
func (s *Work) adoptRules(n task.JobNumber) {
	j := s.jobs.Edit(n)
	if !j.countsAccepted() {
		j.Counted = j.Returned
	}
	for _, stage := range j.Stages {
		s.stages.Edit(stage).Bound = 0
		for i := range s.unsealed(stage) {
			for slot, a := range s.attemptsAt(stage, i) {
				if a.hasResult() && s.SpreadOf(stage) != 0 { // its pending credit must not change (T3)
					s.claims.Set(slot, s.claimOf(slot))
				}
				if a.State == AttemptReported && !j.countsAccepted() { // its verdict will count it
					s.uncountUse(a)
				}
			}
		}
		for c := range s.tasks[stage].chunks.Len() {
			s.indexChunk(stage, c)
		}
	}
	j.Converted, j.Unmeasured = true, !j.Measured()
	j.Rules = sampledSince
	s.touch(n)
	s.advanced(n)
}

// recount judges a converted task by its results, unless it has a verdict that can stand or still awaits its first count.
func (s *Trust) recount(stage task.StageID, i uint64, hadBound bool) {
	withdrawn := false
	for slot, a := range s.votesOf(s.work.taskAt(stage, i)) {
		if s.ConvictedAt(stage, a.Host) != nil { // in a newer job of the same publisher
			s.work.revive(stage, i)
			s.work.void(slot)
			withdrawn = true
		}
	}
	switch t := s.work.taskAt(stage, i); {
	case t.State != TaskLive:
	case s.work.ruling(stage, i) != nil:
		s.enforce(stage, i)
	case withdrawn, hadBound, t.Ripe && !s.work.Pinned(stage):
		s.rejudge(stage, i)
	}
}

// stillErrs reports whether a stage belongs to a converted job, or examines one, and the old rules found that a host's
// kind of CPU computes its program wrongly.
func (s *Trust) stillErrs(stage task.StageID, host task.HostID) bool {
	return s.work.owner(s.work.stages.At(stage).Job).Converted && s.registry.errsOn(s.work.versionOf(stage), host)
}

// stillBarred reports whether a stage belongs to a converted job, or examines one, and the old rules barred a host from
// its program.
func (s *Trust) stillBarred(stage task.StageID, host task.HostID) bool {
	return s.work.owner(s.work.stages.At(stage).Job).Converted && s.lives.At(s.lifeAt(stage, host)).State == LifeBarred
}

// RestsOnCaught reports whether a released result of a converted job was returned only by a host that the old rules
// caught, and which host that is. Sheaves that were sealed after the conversion do not say in which life a result was
// returned, so there it is enough that the host was ever caught with the program.
func (s *Trust) RestsOnCaught(stage task.StageID, kept *sheaves.Sheaf, i uint64) (task.HostID, bool) {
	t := kept.Task(i)
	if !s.work.jobOf(stage).Converted || kept.Bound == 0 || t.Agreed() != 1 {
		return 0, false
	}
	a := t.Attempts[slices.IndexFunc(t.Attempts, func(a sheaves.Attempt) bool { return a.End.Right() })]
	host, _, _ := s.registry.Author(kept.Hosts[a.Host])
	if s.lives.Names(a.Vote.Life) {
		return host, s.lives.At(a.Vote.Life).State == LifeOver
	}
	return host, s.lives.At(s.lifeAt(stage, host)).Strikes > 0 || s.stillErrs(stage, host)
}

// AwaitsUpgrade reports whether a stage belongs to an old job that has yet to be converted. None of its tasks is handed
// out meanwhile, but the results of open attempts are still recorded.
func (s *jobTable) AwaitsUpgrade(stage task.StageID) bool {
	return s.running(stage) && !s.sampled(stage)
}
