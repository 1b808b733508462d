package state

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Where a job's results come with proofs (task.Prove), no two of them are compared. The leader has batches of them
// examined: each batch is a job of the cluster's own, whose tasks run the checking program, and whose results say which
// are right. A result that is not is refused, and its task goes to somebody else. Where a program compares results
// (task.Compare), pairs of them are examined in the same way.

// Exam is a result that an examination checks, or compares with another one.
type Exam struct {
	Index   uint64         `msgpack:"i"`
	Attempt task.AttemptID `msgpack:"a,omitempty"` // 0: it is released already (Revise)
	Host    task.HostID    `msgpack:"h"`           // that returned it
	First   task.AttemptID `msgpack:"f,omitempty"` // that returned what it is compared with; 0: it is checked by itself
	Other   task.HostID    `msgpack:"o,omitempty"` // whose attempt that is

	Was *protocol.Outcome `msgpack:"w,omitempty" since:"4"` // the released result, which only a referee can overturn
}

// Examine begins an examination of results of a stage. One of a job goes on at a time.
type Examine struct {
	Stage task.StageID `msgpack:"s"`
	Exams []Exam       `msgpack:"e,omitempty"`
	Index task.Digest  `msgpack:"x"` // of the pages with its tasks (task.EncodeExams)
}

// Conclude says what an examination has come to. Without verdicts it is given up: its results are examined again, but for
// released ones whose examination was cancelled.
type Conclude struct {
	Job    task.JobNumber `msgpack:"j"`           // the examination
	Right  []byte         `msgpack:"r,omitempty"` // for each task of one with a program, what it said (ExamWrong, ...)
	Errata []Erratum      `msgpack:"e,omitempty"` // of one of released results: those that are wrong
}

// What an examination with a program says of a result.
const (
	ExamWrong  byte = iota // it is wrong, or not equal to the other one
	ExamRight              // it is right, or equal
	ExamUnsaid             // the program was not run to its end
)

// provable reports whether a task has a result whose proof is to be checked. Where programs end with an error there is
// nothing to prove: then two accounts must say the same.
func (s *Trust) provable(t *Task) bool {
	for _, a := range s.work.attempts.of(t) {
		if a.State == AttemptReported && a.Exit == 0 {
			return true
		}
	}
	return false
}

func (c *Examine) apply(s *State) (_ Answer) {
	n := len(c.Exams)
	if !s.Work.stages.Names(c.Stage) || n == 0 || n > task.MaxExams || c.Index.IsZero() {
		return
	}
	number := s.JobOf(c.Stage)
	j := s.Work.jobs.At(number)
	if j.State != JobRunning || j.Exam != 0 {
		return
	}
	if s.Work.proved(c.Stage) && s.Trust.areProofs(c.Stage, c.Exams) || s.Work.compared(c.Stage) && s.Trust.areUnsorted(c.Stage, c.Exams) {
		s.Work.beginExam(c.Stage, j.Examiner, c.Exams, c.Index)
	}
	return
}

// areProofs reports whether results wait for being checked one by one.
func (s *Trust) areProofs(stage task.StageID, exams []Exam) bool {
	for _, e := range exams {
		if _, a := s.work.attempts.find(e.Attempt); a == nil || a.State != AttemptReported || a.Exit != 0 || a.Stage != stage || uint64(a.Index) != e.Index || a.Host != e.Host || e.First != 0 {
			return false
		}
	}
	return true
}

// beginExam begins a job that checks results of a stage with a program.
func (s *Work) beginExam(stage task.StageID, program task.VersionID, exams []Exam, index task.Digest) {
	number := s.stages.At(stage).Job
	j := s.jobs.At(number)
	spec := s.specs[number].Examine(s.stages.At(stage).Level, task.Exams{Count: uint32(len(exams)), Index: index})
	if exams[0].Was != nil && !j.Converted { // votes alone can correct some results of a converted job
		spec.Check.Replicate = 1 // the released result or a referee confirms it
	}
	id := task.Sum(binary.BigEndian.AppendUint64(append([]byte("sheaf examination\n"), j.ID[:]...), uint64(s.jobs.Len())))
	exam := Job{
		ID: task.JobID(id[:len(task.JobID{})]), Account: j.Account, Project: j.Project, Map: program,
		Spec: protocol.EncodeSpec(spec), Of: stage, Exams: slices.Clone(exams), Few: s.registry.few(),
	}
	s.setExam(number, s.addJob(exam, spec, index))
}

// setExam records which job examines another job's results; 0 means none.
func (s *Work) setExam(job, exam task.JobNumber) {
	s.jobs.Edit(job).Exam = exam
	s.advanced(job)
}

// endExam detaches an examination from the job that it checks, and cancels it if it is still running.
func (s *Work) endExam(exam task.JobNumber) {
	if s.jobs.At(exam).State == JobRunning {
		s.stopJob(exam)
	}
	s.jobs.Edit(exam).Exams = nil
	s.setExam(s.ownerOf(exam), 0)
}

// countUnsaid counts a job's consecutive examinations that gave no verdict at all.
func (s *jobTable) countUnsaid(job task.JobNumber, verdicts []byte) {
	j := s.jobs.Edit(job)
	j.Unsaid++
	if slices.ContainsFunc(verdicts, func(said byte) bool { return said != ExamUnsaid }) {
		j.Unsaid = 0
	}
}

// allowSelfChecks lets volunteers check their own results in an examination, because too few others are left.
func (s *jobTable) allowSelfChecks(exam task.StageID) { s.editJobOf(exam).Few = true }

// apply takes the verdicts of an examination.
func (c *Conclude) apply(s *State) (_ Answer) {
	if !s.Work.jobs.Names(c.Job) || s.Work.jobs.At(c.Job).Of == 0 {
		return
	}
	exam := s.Work.jobs.At(c.Job)
	stage, exams, late := exam.Of, exam.Exams, exam.State == JobRunning
	number := s.JobOf(stage)
	revision := len(exams) > 0 && exams[0].Attempt == 0
	done := exam.State == JobDone && (revision || len(c.Right) == len(exams))
	if s.Work.jobs.At(number).Exam != c.Job || !done && len(c.Right)+len(c.Errata) > 0 {
		return
	}
	s.Work.endExam(c.Job)
	if revision {
		if late {
			s.Work.setRevised(stage, exams[0].Index)
		}
		known := s.Trust.errata.Len()
		s.Trust.correct(stage, c.Job, exams, c.Errata)
		if s.Trust.errata.Len() > known {
			s.Chains.mark(number)
		}
	}
	if !done || revision || s.Work.jobs.At(number).State != JobRunning {
		return
	}
	s.Work.countUnsaid(number, c.Right)
	if s.Work.proved(stage) {
		s.Trust.takeProofs(stage, exams, c.Right)
		return
	}
	s.Trust.sorted(stage, exams, c.Right)
	return
}

// takeProofs accepts the results whose proofs hold, and refuses the others.
func (s *Trust) takeProofs(stage task.StageID, exams []Exam, right []byte) {
	for k, e := range exams {
		slot, a := s.work.attempts.find(e.Attempt)
		if a == nil || a.State != AttemptReported || s.work.taskAt(stage, e.Index).State != TaskLive {
			continue
		}
		t := s.work.taskAt(stage, e.Index)
		switch right[k] {
		case ExamRight:
			if s.holds(Verdict{Stage: stage, Index: e.Index, Winner: e.Attempt}, t) {
				s.work.accept(stage, e.Index, slot, s.settleAll)
			}
		case ExamWrong:
			s.work.reject(slot)
			if t.Want == 0 && t.Open == 0 && s.work.tries(stage, e.Index) < s.work.checkOf(stage).MaxAttempts {
				s.work.retry(stage, e.Index, 1)
			} else if t.Ripe {
				s.weighResults(stage, e.Index)
			}
		default:
			s.unsaid(stage, e.Index)
		}
	}
}

// mostUnsaid is how many examinations of a job in a row may bring no verdict at all: its program does not come to an end,
// or somebody keeps it from that.
const mostUnsaid = 5

// unsaid leaves a result to a further examination. After many the task ends without a result, and nobody is to blame.
// It reports false where the task has its result already.
func (s *Trust) unsaid(stage task.StageID, i uint64) bool {
	switch t := s.work.taskAt(stage, i); {
	case s.work.jobOf(stage).Unsaid < mostUnsaid:
	case t.State != TaskLive:
		return false
	case t.Open == 0:
		s.work.failTask(stage, i, FailDisagree)
	}
	return true
}

// examinee reports whether a task of an examination checks a result of the account's. It may not say what is right of
// it, unless too few others are there, or too few are left (StopWaiting): then no verdict counts without somebody
// else's.
func (s *Trust) examinee(stage task.StageID, i uint64, account task.AccountID) bool {
	j := s.work.jobOf(stage)
	if i >= uint64(len(j.Exams)) || j.Few {
		return false
	}
	e := j.Exams[i]
	return s.registry.hosts.At(e.Host).Account == account || s.registry.hosts.At(e.Other).Account == account
}

// Examined calls fn for each job whose results are being examined, with the examination.
func (s *reviser) Examined(fn func(job, exam task.JobNumber)) {
	for n := range s.examined.From(0) {
		fn(n, s.work.jobs.At(n).Exam)
	}
}

// Where a program compares results (task.Compare), two may be equal although their bytes differ. Each result at a task
// is held against the first ones that came of every kind, and is of the kind of the one that it is equal to, or the
// first of another. What is of one kind counts as equal: so nothing depends on who is compared with whom, and equal
// results lie no further from each other than two tolerances.

// sort finds the kind of a result that came, as far as bytes can tell.
func (s *ballots) sort(slot uint32) {
	a := s.work.attempts.At(slot)
	if !s.work.compared(a.Stage) {
		return
	}
	first := slot
	for k, other := range s.work.attemptsAt(a.task()) {
		if k != slot && other.hasResult() && other.Exit == a.Exit {
			first = 0
			if (other.Output == a.Output || s.work.sameFiles(slot, k)) && s.kinds.Of(k) != 0 {
				s.kinds.Set(slot, s.kinds.Of(k))
				return
			}
		}
	}
	s.kinds.Set(slot, first)
}

// Unsorted returns the comparisons that find the kind of a result at a task: one with the first result of each kind
// that it may belong to. It returns nothing if all kinds are known.
func (s *ballots) Unsorted(stage task.StageID, i uint64) (pairs []Exam) {
	if !s.work.compared(stage) || !s.work.hasRecord(stage, i) {
		return nil
	}
	new := uint32(0)
	for slot, a := range s.work.attemptsAt(stage, i) {
		if a.hasResult() && s.kinds.Of(slot) == 0 {
			new = slot
		}
	}
	if new == 0 {
		return nil
	}
	a := s.work.attempts.At(new)
	for slot, other := range s.work.attemptsAt(stage, i) {
		if other.Exit == a.Exit && s.kinds.Of(slot) == slot {
			pairs = append(pairs, Exam{Index: i, Attempt: attemptID(new, a), Host: a.Host, First: attemptID(slot, other), Other: other.Host})
		}
	}
	return pairs
}

// unsorted reports whether the kind of a result at a task is not known yet.
func (s *ballots) unsorted(stage task.StageID, i uint64) bool { return len(s.Unsorted(stage, i)) > 0 }

// areUnsorted reports whether results are to be compared as an examination has it.
func (s *ballots) areUnsorted(stage task.StageID, exams []Exam) bool {
	for i := uint64(0); len(exams) > 0; {
		want := s.Unsorted(stage, exams[0].Index)
		if exams[0].Index < i || len(want) == 0 || len(want) > len(exams) || !slices.Equal(want, exams[:len(want)]) || s.work.taskReleased(stage, exams[0].Index) {
			return false
		}
		i, exams = exams[0].Index+1, exams[len(want):]
	}
	return true
}

// hold makes a task wait until the kinds of its results are known.
func (s *Trust) hold(stage task.StageID, i uint64) {
	if t := s.work.taskAt(stage, i); t.State == TaskAccepted && s.HasBound(stage) && !s.auditAt(stage, i).Settled {
		s.work.reopen(stage, i)
	}
	s.work.setRipe(stage, i, true)
}

// sorted takes the verdicts of an examination on which results are equal, and goes on with their tasks.
func (s *Trust) sorted(stage task.StageID, pairs []Exam, equal []byte) {
	for k := 0; k < len(pairs); {
		result, first, said := pairs[k], pairs[k].Attempt, true
		for ; k < len(pairs) && pairs[k].Attempt == result.Attempt; k++ {
			switch equal[k] {
			case ExamRight:
				first = pairs[k].First // the last one of these came first
			case ExamUnsaid:
				said = false
			}
		}
		slot, a := s.work.attempts.find(result.Attempt)
		like, b := s.work.attempts.find(first)
		if a == nil || b == nil || s.kinds.Of(slot) != 0 || s.work.taskReleased(stage, result.Index) {
			continue
		}
		if s.conflicts(slot, like) {
			like = slot
		}
		if !said {
			if s.unsaid(stage, result.Index) {
				continue // it is looked at once more
			}
			// Nobody can say so late that it is wrong.
			like = s.kinds.Of(s.work.taskAt(stage, result.Index).Accepted)
		}
		s.kinds.Set(slot, like)
		if !s.unsorted(stage, result.Index) {
			s.goOn(stage, result.Index)
		}
	}
}

// goOn judges a task whose results' kinds are known again.
func (s *Trust) goOn(stage task.StageID, i uint64) {
	s.work.setRipe(stage, i, false)
	switch t := s.work.taskAt(stage, i); {
	case s.HasBound(stage):
		s.judgeVotes(stage, i)
	case t.State == TaskLive:
		s.weighResults(stage, i)
	case t.State == TaskAccepted:
		s.settleAll(t)
	}
}

// kindsFit: a kind is named after a result at the same task, which is of that kind.
func (s *ballots) kindsFit() error {
	for slot, a := range s.work.attempts.all {
		first := s.kinds.Of(slot)
		if first == 0 {
			continue
		}
		if !s.work.attempts.Has(first) || s.kinds.Of(first) != first || s.work.attempts.At(first).Stage != a.Stage || s.work.attempts.At(first).Index != a.Index {
			return fmt.Errorf("attempt %d is grouped with attempt %d, which does not head a valid group", slot, first)
		}
	}
	return nil
}
