package state

import (
	"iter"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// jobTable is the lowest layer of Work: jobs, their stages, and what their specifications say about each stage.
type jobTable struct {
	cluster *Cluster
	jobs    pages.Table[task.JobNumber, Job]
	stages  pages.Table[task.StageID, Stage]

	numbers   map[task.JobID]task.JobNumber
	children  map[task.JobID][]task.JobNumber // the jobs in memory that examine or continue each job, in order
	specs     []*task.JobSpec                 // by JobNumber, decoded
	active    []task.JobNumber                // running, in the order of submission
	private   pages.Set[task.JobNumber]       // see PrivateJobs; it may include archived jobs
	forgotten uint64                          // jobs
}

// Resident iterates over the jobs that are not archived, from a number on.
func (s *jobTable) Resident(from task.JobNumber) iter.Seq2[task.JobNumber, *Job] {
	return s.jobs.From(from)
}

// jobOf returns the job that a stage belongs to.
func (s *jobTable) jobOf(stage task.StageID) *Job { return s.jobs.At(s.stages.At(stage).Job) }

// editJobOf returns the same record, to be changed.
func (s *jobTable) editJobOf(stage task.StageID) *Job { return s.jobs.Edit(s.stages.At(stage).Job) }

// running reports whether a stage's job is running.
func (s *jobTable) running(stage task.StageID) bool { return s.jobOf(stage).State == JobRunning }

// current returns the highest level of a job that was opened, or 0 if the job is archived.
func (s *jobTable) current(n task.JobNumber) task.StageID {
	stages := s.jobs.At(n).Stages
	if len(stages) == 0 {
		return 0
	}
	return stages[len(stages)-1]
}

// versionOf returns the app version that computes a stage.
func (s *jobTable) versionOf(stage task.StageID) task.VersionID {
	st := s.stages.At(stage)
	j := s.jobs.At(st.Job)
	if st.Level > 0 {
		return j.Reduce
	}
	return j.Map
}

// checkOf returns how the tasks of a stage are checked.
func (s *jobTable) checkOf(stage task.StageID) task.Check {
	st := s.stages.At(stage)
	return s.specs[st.Job].CheckOf(st.Level)
}

// limitsOf returns the limits of a stage's tasks.
func (s *jobTable) limitsOf(stage task.StageID) task.Limits {
	st := s.stages.At(stage)
	return s.specs[st.Job].LimitsOf(st.Level)
}

// meterOf returns the meter of a stage's program.
func (s *jobTable) meterOf(stage task.StageID) uint16 {
	st := s.stages.At(stage)
	return s.specs[st.Job].MeterOf(st.Level)
}

// Native reports whether a stage runs a native program rather than WebAssembly.
func (s *jobTable) Native(stage task.StageID) bool { return task.PlatformOf(s.meterOf(stage)).Native() }

// SpreadOf returns by how much the work counts of right results of a stage may differ.
func (s *jobTable) SpreadOf(stage task.StageID) validation.Spread {
	if s.compared(stage) {
		return validation.AnyWork
	}
	return validation.SpreadOf(s.meterOf(stage))
}

// proved reports whether the results of a stage are checked by proofs.
func (s *jobTable) proved(stage task.StageID) bool {
	st := s.stages.At(stage)
	return st.Level == 0 && s.specs[st.Job].Prove != nil
}

// anyClass is task.JobSpec.AnyClass for a stage.
func (s *jobTable) anyClass(stage task.StageID) bool {
	return s.compared(stage) || s.boincApp(stage) != nil
}

// compared reports whether a program compares the results of a stage.
func (s *jobTable) compared(stage task.StageID) bool {
	return s.specs[s.stages.At(stage).Job].Compare != nil
}

func (s *jobTable) stageReleased(id task.StageID) bool {
	st := s.stages.At(id)
	return st.Released == chunksOf(st.Count)
}

// sizeOf returns how many tasks a chunk has.
func (s *jobTable) sizeOf(stage task.StageID, c uint64) uint64 {
	return chunkSize(s.stages.At(stage).Count, c)
}

// ownerOf returns the job whose results an examination checks; any other job is its own.
func (s *jobTable) ownerOf(n task.JobNumber) task.JobNumber {
	if of := s.jobs.At(n).Of; of != 0 {
		return s.stages.At(of).Job
	}
	return n
}

func (s *jobTable) owner(n task.JobNumber) *Job { return s.jobs.At(s.ownerOf(n)) }

// parentOf returns the job that a job examines or continues, if any.
func (s *jobTable) parentOf(n task.JobNumber) task.JobID {
	if s.jobs.At(n).Of != 0 {
		return s.owner(n).ID
	}
	return s.specs[n].Continues
}

// indexJob adds a job to the indexes, once its specification is in specs.
func (s *jobTable) indexJob(n task.JobNumber) {
	j := s.jobs.At(n)
	s.numbers[j.ID] = n
	s.private.Put(n, s.specs[n].Private != nil)
	if j.State == JobRunning {
		s.active = append(s.active, n)
	}
	if parent := s.parentOf(n); !parent.IsZero() {
		insertValue(s.children, parent, n)
	}
}

func (s *jobTable) isForgotten(n task.JobNumber) bool {
	return !s.jobs.Names(n) || s.owner(n).Retention.Forgotten != 0
}
