package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Volunteers' votes make wrong results rare enough for a sample to pass, but they guarantee nothing. So anybody may
// check a result, a check that nobody takes is skipped, and losing a vote is no offence. A job with a bound is
// replicated like any other, except that only the tasks drawn for a spot check need a second result.

const (
	// veteranWait is how long a level's last spot checks are left to experienced hosts after one of those was heard.
	veteranWait task.Millis = 10_000
	// redrawnAtOnce bounds how many tasks one Review looks at.
	redrawnAtOnce = 4 * ChunkTasks
)

// spotChecked reports whether only some results of a stage are computed twice.
func (s *jobTable) spotChecked(stage task.StageID) bool {
	return s.checkOf(stage).Bound > 0 && s.sampled(stage)
}

// quorum returns how many results a task needs: 2 if it was drawn for a spot check, 1 if nobody came to confirm its
// result, and 0 if its job decides.
func (s *taskTable) quorum(stage task.StageID, i uint64) uint8 {
	all, at := s.chunkAt(stage, i/ChunkTasks).Quorums, int(i%ChunkTasks/4)
	if at >= len(all) {
		return 0
	}
	return all[at] >> (i % 4 * 2) & 3
}

func (s *taskTable) setQuorum(stage task.StageID, i uint64, quorum uint8) {
	chunk, at := s.tasks[stage].chunks.Edit(i/ChunkTasks), int(i%ChunkTasks/4)
	all := make([]byte, max(at+1, len(chunk.Quorums)))
	copy(all, chunk.Quorums)
	all[at] = all[at]&^(3<<(i%4*2)) | quorum<<(i%4*2)
	chunk.Quorums = all
}

// checkAt returns how one task is checked.
func (s *taskTable) checkAt(stage task.StageID, i uint64) task.Check {
	check := s.checkOf(stage)
	if quorum := s.quorum(stage, i); quorum > 0 {
		check.Replicate, check.MaxAttempts = quorum, max(check.MaxAttempts, quorum)
	}
	return check
}

// tries returns how many of its max_attempts a task has used up. Liars must not be able to make a task fail, so
// convicted accounts' attempts are not counted, as long as a sheaf has room for them.
func (s *Work) tries(stage task.StageID, i uint64) uint8 {
	t := s.taskAt(stage, i)
	if !s.sampled(stage) {
		return t.Tries
	}
	free := mostTries - int(s.checkAt(stage, i).MaxAttempts)
	spared := 0
	if r := s.ruling(stage, i); r != nil {
		spared = int(r.Forgiven)
	}
	for _, a := range s.attempts.of(t) {
		if !a.Excused() && (a.State == AttemptVoid || a.State == AttemptWrong && !s.proved(stage) || s.registry.isReferee(a.Host)) {
			spared++
		}
	}
	return t.Tries - uint8(min(spared, free, int(t.Tries)))
}

// StandingAt returns what a host may do at a stage. Newcomers leave spot checks to experienced hosts while they can, or
// a liar with many new accounts would often check its own results.
func (s *Trust) StandingAt(stage task.StageID, host task.HostID) validation.Standing {
	if !s.work.sampled(stage) {
		return s.legacyStanding(stage, host)
	}
	st := s.work.stages.At(stage)
	switch c := s.ConvictedAt(stage, host); {
	case c != nil && c.Blameless:
		return validation.Unfit
	case c != nil:
		return validation.Barred
	case s.stillErrs(stage, host):
		return validation.Unfit
	case s.stillBarred(stage, host):
		return validation.Barred
	case s.registry.hosts.At(host).Streak < validation.Experienced && s.work.spotChecked(stage) &&
		(st.Cursor < st.Searched() || s.cluster.Now < st.Sampling.Veteran+veteranWait):
		return validation.Computes
	}
	return validation.Checks
}

func (s *Registry) setStreak(host task.HostID, streak uint8) { s.hosts.Edit(host).Streak = streak }

// filter takes a new result, and reports whether that has already settled what becomes of its task.
func (s *Trust) filter(slot uint32) (judged bool) {
	a := s.work.attempts.At(slot)
	stage, i := a.task()
	t, h := s.work.taskAt(stage, i), s.registry.hosts.At(a.Host)
	switch {
	case !s.work.mayReopen(stage, i):
		return false
	case h.Referee != 0:
		s.rule(stage, s.rulingOf(a))
		return true
	case s.work.ruling(stage, i) != nil:
		s.enforce(stage, i)
		return true
	}
	if s.work.spotChecked(stage) {
		streak, onTensors := h.Streak, s.work.onTensors(stage)
		switch {
		case s.work.outvoted(stage, a.Host), onTensors && a.Exit != 0: // no single request can disprove an error
			streak = 0
		case onTensors && s.work.stages.At(stage).Sampling.Round == 0: // a host gets too few such tasks for a streak
			streak = validation.Experienced
		}
		s.drawCheck(slot, streak)
		if h.Streak >= validation.Experienced {
			s.work.setVeteran(stage, s.cluster.Now)
		}
	}
	if h.Streak < validation.Experienced {
		s.registry.setStreak(a.Host, h.Streak+1)
	}
	if !s.contested(stage, i) {
		usual := t.State == TaskLive && !t.Disputed && !s.overturnsFinal(stage, i)
		if usual { // nothing is left for defers to find
			s.countVotes(stage, i)
		}
		return usual
	}
	if s.needsReferee(stage, i) {
		s.rejudge(stage, i)
		return true
	}
	for _, other := range s.votesOf(t) { // nobody knows who is right, so all are checked more often
		s.registry.setStreak(other.Host, 0)
	}
	return false
}

func (s *jobTable) setVeteran(stage task.StageID, heard task.Millis) {
	s.editSampling(stage).Veteran = heard
}

// drawCheck decides whether another account checks the only result at a task, and reports whether that is new. A result
// keeps its random number, so a higher rate only adds checks.
func (s *Trust) drawCheck(slot uint32, streak uint8) bool {
	a := s.work.attempts.At(slot)
	t := s.work.taskAt(a.task())
	if _, votes := s.earliest(t); votes != 1 || s.work.quorum(a.task()) == 2 || s.work.ruling(a.task()) != nil {
		return false
	}
	var room [128]byte
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append(room[:0], s.cluster.Secret...), uint64(attemptID(slot, a))))
	if validation.Rate(binary.BigEndian.Uint32(sum[:])>>2) >= s.work.stages.At(a.Stage).Sampling.Round.CheckRate(streak) {
		return false
	}
	s.work.setQuorum(a.Stage, uint64(a.Index), 2)
	return true
}

// tighten raises a stage's rate of spot checks after a sample has found wrong results.
func (s *Work) tighten(stage task.StageID, round validation.Round) {
	st := s.stages.At(stage)
	if round <= st.Sampling.Round {
		return
	}
	x := s.editSampling(stage)
	x.Round = min(round, maxRound)
	if s.spotChecked(stage) && !s.certified(stage) && !s.stageReleased(stage) {
		x.Undrawn = st.Cursor
	}
}

// rejudge withdraws the verdict on a task, if it has one, and judges the task by the results that count now.
func (s *Trust) rejudge(stage task.StageID, i uint64) {
	s.work.revive(stage, i)
	s.work.setRipe(stage, i, false)
	s.work.want(stage, i, 0, false)
	for slot := range s.work.attemptsAt(stage, i) {
		s.clearWinner(slot)
	}
	s.weighResults(stage, i)
}

func (s *ballots) clearWinner(slot uint32) {
	if s.classes.Of(slot).Wins {
		s.classes.Edit(slot).Wins = false
	}
}

// revive withdraws any verdict on a task. Results that were only outvoted count again.
func (s *Work) revive(stage task.StageID, i uint64) {
	t, st := s.editTask(stage, i), s.stages.Edit(stage)
	switch {
	case t.State == TaskLive:
		return
	case t.State == TaskFailed:
		t.State, t.Fail = TaskLive, FailNone
		st.Failed--
		s.countDecided(stage, i, -1)
	case t.reused():
		chunk := s.tasks[stage].chunks.Edit(i / ChunkTasks)
		k, _ := slices.BinarySearchFunc(chunk.Reused, i, func(r Reused, i uint64) int { return cmp.Compare(r.Index, i) })
		chunk.Reused = append(chunk.Reused[:k:k], chunk.Reused[k+1:]...) // a snapshot may share the old list
		st.Reused--
	}
	st.Sampling.Reopened++
	s.reopen(stage, i)
	for slot, a := range s.attempts.of(t) {
		if a.State == AttemptWrong && !s.proved(stage) && s.trust.ConvictedAt(stage, a.Host) == nil {
			s.attempts.Edit(slot).State = AttemptReported
			s.editJobOf(stage).Wrong--
		}
	}
}

// Stall describes a stage that wants attempts while none is running.
type Stall struct {
	Takers    []task.HostID // online hosts that could take its first task
	Many      bool          // there may be more, since too many hosts are online to look at all
	Convicted task.Millis   // the latest conviction that excludes an online host, or 0

	// Only the leader knows whether the takers' owners allow these.
	Project string
	Native  bool
	Memory  uint64
	App     *task.BOINCApp
}

// Stalled describes a running stage if it is stalled, and otherwise returns nil.
func (s *Trust) Stalled(stage task.StageID) *Stall {
	st, x := s.work.stages.At(stage), s.work.index[stage]
	i, waits := x.nextWaiting(0, validation.Checks)
	if !s.work.sampled(stage) || x.open > 0 || x.disputes > 0 || !waits && st.Cursor >= st.Searched() {
		return nil
	}
	stall := &Stall{
		Project: s.registry.projects.At(s.work.jobOf(stage).Project).Name,
		Native:  s.work.Native(stage),
		Memory:  s.work.limitsOf(stage).TotalMemory(),
		App:     s.work.boincApp(stage),
	}
	seen := 0
	for id, h := range s.registry.sampleOnline {
		seen++
		switch c := s.ConvictedAt(stage, id); {
		case c != nil:
			stall.Convicted = max(stall.Convicted, c.Finding.At)
		case h.Closed, waits && (s.work.Taken(stage, i, id, s.cluster.Voter(h.Account, h.Facts.Machine)) || !s.work.mayCompute(stage, i, id)):
		default:
			stall.Takers = append(stall.Takers, id)
		}
	}
	stall.Many = seen == lookedAt
	return stall
}

// Review judges tasks again that would otherwise wait for somebody who does not come.
type Review struct {
	Stage task.StageID `msgpack:"s"`
	// Newcomers lets them take the spot checks, because no experienced host has come for those.
	Newcomers bool `msgpack:"n,omitempty"`
	// Single accepts unconfirmed results, because nobody has come to confirm them.
	Single bool `msgpack:"1,omitempty"`
}

// ReviewsDue returns how often a Review should be applied now. It is 0 if a Review would change nothing.
func (s *Trust) ReviewsDue(c *Review, now task.Millis) int {
	x := &s.work.stages.At(c.Stage).Sampling
	pages := (x.Undrawn + redrawnAtOnce - 1) / redrawnAtOnce
	if c.Newcomers && x.Veteran != 0 || s.needsSelfChecks(c) {
		pages = max(pages, 1)
	}
	return max(int(pages), x.Rechecks, len(s.overdue(c, now, 1)))
}

// needsSelfChecks reports whether an examination has nobody left but the volunteers whose results it is about.
func (s *Trust) needsSelfChecks(c *Review) bool {
	j := s.work.jobOf(c.Stage)
	return c.Single && j.Of != 0 && !j.Few
}

// overdue returns tasks whose referee has left, and with c.Single also those that lack only a confirmation, or that a
// referee could now decide.
func (s *Trust) overdue(c *Review, now task.Millis, most int) (tasks []uint64) {
	x, attended := s.work.index[c.Stage], s.work.Attended(c.Stage, now)
	for i, ok := x.nextWaiting(0, validation.Settles); ok && len(tasks) < most && !attended; i, ok = x.nextWaiting(i+1, validation.Settles) {
		if !s.HostMayRule(c.Stage, i) {
			tasks = append(tasks, i)
		}
	}
	for i, ok := x.nextWaiting(0, validation.Checks); ok && len(tasks) < most && c.Single; i, ok = x.nextWaiting(i+1, validation.Checks) {
		if s.unopposed(c.Stage, i) || s.needsReferee(c.Stage, i) {
			tasks = append(tasks, i)
		}
	}
	return tasks
}

// unopposed reports whether a task has results, all of which agree, and could make do with them.
func (s *Trust) unopposed(stage task.StageID, i uint64) bool {
	t := s.work.taskAt(stage, i)
	first, votes := s.earliest(t)
	_, agree := s.votesAt(t, first)
	return votes > 0 && agree && s.work.quorum(stage, i) != 1 && !t.Ripe && !s.work.proved(stage)
}

func (c *Review) apply(s *State) (_ Answer) {
	if s.Work.stages.Names(c.Stage) && s.Work.sampled(c.Stage) && s.Work.running(c.Stage) {
		s.Trust.review(c)
	}
	return
}

func (s *Trust) review(c *Review) {
	if c.Newcomers {
		s.work.setVeteran(c.Stage, 0)
	}
	if s.needsSelfChecks(c) {
		s.work.allowSelfChecks(c.Stage)
		return
	}
	if s.work.stages.At(c.Stage).Sampling.Rechecks > 0 { // skipping checks meanwhile could undo this work for ever
		s.recheck(c.Stage)
		return
	}
	for _, i := range s.overdue(c, s.cluster.Now, redrawnAtOnce) {
		if c.Single && s.unopposed(c.Stage, i) {
			s.work.makeDo(c.Stage, i)
		}
		s.rejudge(c.Stage, i)
	}
	from, to := s.work.nextUndrawn(c.Stage)
	for i := from; i < to; i++ {
		if !s.work.mayReopen(c.Stage, i) {
			continue
		}
		if t := s.work.taskAt(c.Stage, i); t.Accepted != 0 && s.drawCheck(t.Accepted, validation.Experienced) {
			s.rejudge(c.Stage, i)
		}
	}
}

// makeDo lowers a task's quorum to one result. That is worth counting only if the publisher asked for replicas.
func (s *Work) makeDo(stage task.StageID, i uint64) {
	s.setQuorum(stage, i, 1)
	if !s.spotChecked(stage) {
		s.editSampling(stage).Single++
	}
}

// nextUndrawn returns the next tasks to be drawn at a raised rate, and counts them as drawn.
func (s *jobTable) nextUndrawn(stage task.StageID) (from, to uint64) {
	x := s.editSampling(stage)
	to = x.Undrawn
	x.Undrawn -= min(to, redrawnAtOnce)
	return x.Undrawn, to
}
