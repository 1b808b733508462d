package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Work is the part that owns all jobs, their tasks and their attempts. It carries out their transitions on top of two
// layers, jobTable and taskTable, which know no other part.
type Work struct {
	taskTable
	log      *Log
	registry *Registry
	shares   *Shares
	trust    *Trust

	changes changes // jobs, by when they changed
	events  uint64  // changes that chains may be waiting for; see Chains.Events

	hostClaims    claimIndex[task.HostID]
	accountClaims claimIndex[task.AccountID]

	// Stages by what is to be done with them.
	ripe      pages.Set[task.StageID] // of running jobs, with tasks to be judged
	disputed  pages.Set[task.StageID] // of running jobs, with tasks that wait for a referee
	ready     pages.Set[task.StageID] // with chunks to be released
	sealable  pages.Set[task.StageID] // with chunks whose records may go
	last      pages.Set[task.StageID] // released ones of running jobs, with a level above that is to be opened
	searching pages.Set[task.StageID] // of running jobs, with tasks for which earlier results are to be searched
}

func newWork(s *State) Work {
	jobs := jobTable{cluster: &s.cluster, numbers: map[task.JobID]task.JobNumber{}, children: map[task.JobID][]task.JobNumber{}}
	tasks := taskTable{jobTable: jobs, copies: &s.copies, tasks: []*stageTables{{}}, attempts: Attempts{cluster: &s.cluster}}
	return Work{taskTable: tasks, log: &s.Log, registry: &s.Registry, shares: &s.Shares, trust: &s.Trust}
}

// touch tells the scheduler and Shares that a job's claim on the fleet may have changed.
func (s *Work) touch(job task.JobNumber) {
	s.changes.note(job)
	s.shares.jobChanged(job)
}

// advanced tells Trust and Chains that a job has ended, or that its examination or revision has moved on.
func (s *Work) advanced(job task.JobNumber) {
	s.events++
	s.trust.jobAdvanced(job)
}

// indexTask updates the indexes after a task or its open attempts have changed.
func (s *Work) indexTask(stage task.StageID, i uint64, t *Task) {
	x, running := s.index[stage], s.running(stage)
	x.note(i, t)
	s.ripe.Put(stage, running && x.ripe.Len() > 0)
	s.disputed.Put(stage, running && x.disputes > 0)
	s.touch(s.stages.At(stage).Job)
}

// indexStage updates the sets of stages for which something is due.
func (s *Work) indexStage(stage task.StageID) {
	x, st := s.index[stage], s.stages.At(stage)
	running := s.running(stage)
	s.ripe.Put(stage, running && x.ripe.Len() > 0)
	s.disputed.Put(stage, running && x.disputes > 0)
	s.ready.Put(stage, running && x.ready.Len() > 0)
	s.searching.Put(stage, running && st.Unsearched > 0)
	s.sealable.Put(stage, x.sealable.Len() > 0)
	s.last.Put(stage, s.mayOpenAbove(stage))
}

// mayOpenAbove reports whether the level above a stage is due. A job of which every task counts (Job.Whole) is not
// reduced if a task has failed.
func (s *Work) mayOpenAbove(stage task.StageID) bool {
	st := s.stages.At(stage)
	return s.stageReleased(stage) && s.running(stage) && stage == s.current(st.Job) && s.specs[st.Job].Count(st.Level+1) > 0 &&
		!(s.jobOf(stage).Whole && s.FailedInPart(st.Job))
}

func (s *Work) rebuild() error {
	s.hostClaims, s.accountClaims = claimIndex[task.HostID]{}, claimIndex[task.AccountID]{}
	s.held = make([][]uint32, s.registry.hosts.Len())
	s.specs = slices.Repeat([]*task.JobSpec{{}}, int(s.jobs.Len()))
	s.forgotten = s.cluster.archived().Promises.Ended
	for i, j := range s.jobs.From(1) {
		spec, err := protocol.DecodeSpec(j.Spec)
		if err != nil {
			return err
		}
		s.specs[i] = spec
		s.indexJob(i)
		if j.Retention.Forgotten != 0 {
			s.forgotten++
		}
	}
	s.index = slices.Repeat([]*stageIndex{{}}, int(s.stages.Len()))
	for id := range s.stages.From(1) {
		s.index[id] = &stageIndex{}
		s.rebuildChunks(id)
		s.indexStage(id)
	}
	for _, n := range s.active {
		s.touch(n)
	}
	for slot := uint32(1); slot < s.attempts.Len(); slot++ {
		switch {
		case !s.attempts.Has(slot), s.attempts.At(slot).State == AttemptNone:
			s.attempts.free.Put(slot, true)
		case s.attempts.At(slot).State == AttemptOpen:
			s.opened(slot)
		case s.attempts.At(slot).hasResult() && !s.taskReleased(s.attempts.At(slot).task()):
			s.countClaim(slot, 1)
		}
	}
	return nil
}

func (s *Work) rebuildChunks(id task.StageID) {
	x, tables := s.index[id], s.tasks[id]
	for c, chunk := range tables.chunks.From(0) {
		if chunk.Sealed {
			x.chunks = append(x.chunks, nil)
			x.trim()
		} else {
			x.chunk(c)
			for i, t := range tables.in(c) {
				s.indexTask(id, i, t)
			}
		}
		if o := s.overflowed(id, c); o != nil {
			others := s.sizeOf(id, c) - uint64(len(o.Late))
			if !chunk.Released {
				x.early += others
			}
			if o.Sealed && !chunk.Sealed {
				x.earlySealed += others
			}
		}
		s.indexChunk(id, c)
	}
}

// SubmitJob submits a job. The blobs that it names are on a majority of nodes, and its index, where it has one, was
// checked against its file.
type SubmitJob struct {
	Request `msgpack:"q"`
	Project string      `msgpack:"p"`
	Spec    []byte      `msgpack:"s,omitempty"`
	Within  task.Millis `msgpack:"w,omitempty"` // in which it is to be done; 0: no time was agreed on
	Half    uint64      `msgpack:"h,omitempty"` // the leader's forecast of the wait for its first result
	Most    uint64      `msgpack:"m,omitempty"`
	Keep    task.Millis `msgpack:"k,omitempty"` // Retention.Keep

	Refereeing protocol.Refereeing `msgpack:"r,omitempty" since:"4,omit"`
}

func (c *SubmitJob) apply(s *State) Answer {
	project, why := s.Registry.ownProject(c.Request.Key, c.Project)
	why = cmp.Or(why, refuseKeep(c.Keep))
	if why != nil {
		return refusal(why)
	}
	spec, err := protocol.DecodeSpec(c.Spec)
	if err != nil {
		return s.cluster.refuseInvalid(protocol.AsError(err))
	}
	id, salt := s.cluster.identify(c.Request, c.Spec)
	if s.Chains.exists(id) {
		return refuse(jobExists, id)
	}
	if !spec.Continues.IsZero() && s.Archive.byID(spec.Continues).Project != project {
		return refuse(noJobToContinue, c.Project, spec.Continues)
	}
	if why := s.refuseAudience(spec); why != nil {
		return refusal(why)
	}
	job, why := s.Work.newJob(id, s.Registry.accountOf[c.Request.Key], project, spec)
	if why != nil {
		return refusal(why)
	}
	job.Spec, job.Retention.Keep, job.Refereeing = c.Spec, c.Keep, s.cluster.newRefereeing(salt, c.Refereeing)
	switch {
	case c.Within < 0 || c.Within > MaxWithin:
		return refuse(withinTooLong, c.Within/charter.Day)
	case c.Within > 0 && spec.Slack >= c.Within:
		return refuse(slackTooLong, spec.Slack/60_000, c.Within/60_000)
	}
	job.Terms = s.Shares.agree(&job, spec, c)
	s.Work.addJob(job, spec, spec.Split.Index())
	return Answer{Job: job.ID}
}

// newJob returns a record for addJob, without its Spec. It rejects a job whose programs the project has not published.
func (s *Work) newJob(id task.JobID, account task.AccountID, project task.ProjectID, spec *task.JobSpec) (job Job, why *Refusal) {
	version := func(program task.Digest, meter uint16, what phrase) task.VersionID {
		v, ok := s.registry.versionOf[versionKey{project, program, meter}]
		if !ok && why == nil {
			why = because(programNotPublished, program.Short(), what, s.registry.projects.At(project).Name)
		}
		return v
	}
	job = Job{ID: id, Account: account, Project: project, Map: version(spec.Program, spec.Meter, noPhrase)}
	if spec.Reduce != nil {
		job.Reduce = version(spec.Reduce.Program, spec.Reduce.Meter, ofReduction)
	}
	if program, meter := spec.Examiner(); !program.IsZero() {
		job.Examiner = version(program, meter, ofExaminer)
	}
	return job, why
}

// addJob begins a job.
func (s *Work) addJob(job Job, spec *task.JobSpec, index task.Digest) task.JobNumber {
	job.State, job.Submitted, job.LeaptAtStart, job.Rules = JobRunning, s.cluster.Now, s.cluster.Leapt, s.cluster.Version
	if job.Of != 0 && !s.sampled(job.Of) { // an old job's examinations keep the old rules too
		job.Rules = min(job.Rules, sampledSince-1)
	}
	s.notePrivacy(&job, spec)
	number := pages.Append(&s.jobs, job)
	s.specs = append(s.specs, spec)
	s.indexJob(number)
	s.addStage(number, 0, index)
	return number
}

func (s *Work) addStage(number task.JobNumber, level uint8, index task.Digest) {
	spec := s.specs[number]
	id := pages.Append(&s.stages, Stage{Job: number, Level: level, Count: spec.Count(level), Index: index})
	if spec.CheckOf(level).Bound > 0 && !s.sampled(id) {
		s.stages.Edit(id).Bound = s.trust.addBound(id, spec.Count(level))
	}
	if level == 0 && spec.Reuse {
		s.stages.Edit(id).Unsearched = spec.Count(0)
	}
	s.addStageTables()
	s.index = append(s.index, &stageIndex{})
	j := s.jobs.Edit(number)
	j.Stages = append(slices.Clone(j.Stages), id)
	for _, below := range j.Stages {
		s.indexStage(below)
	}
	s.touch(number)
}

// OpenStage begins the next level of a job's reduction, once the level below is released. The pages that Index lists
// are on a majority of nodes.
type OpenStage struct {
	Job   task.JobNumber `msgpack:"j"`
	Level uint8          `msgpack:"l"`
	Index task.Digest    `msgpack:"x"`
}

// apply begins the next level of a reduction. It does nothing unless the level below is released and this one is next.
func (c *OpenStage) apply(s *State) (_ Answer) {
	w := &s.Work
	if w.jobs.Names(c.Job) && int(c.Level) == len(w.jobs.At(c.Job).Stages) && w.mayOpenAbove(w.current(c.Job)) {
		w.addStage(c.Job, c.Level, c.Index)
	}
	return
}

// CancelJob ends a job, or a chain.
type CancelJob struct {
	Request `msgpack:"q"`
	Job     task.JobID `msgpack:"j"`
	Reason  string     `msgpack:"r,omitempty"` // with one, the sender acts as an operator, and the job may be anybody's
}

// apply ends a job of the sender's. Attempts that are out are told so at their hosts' next contact. Work whose verdict
// is in is paid when the records go, although its chunk will never be released. Cancelling what has ended changes
// nothing.
func (c *CancelJob) apply(s *State) Answer {
	if c.Reason != "" {
		if why := s.cluster.permit(c.Request.Key, protocol.RoleModerator, toCancelJobs); why != nil {
			return refusal(why)
		}
	}
	return s.cancel(c.Job, c.Request.Key, c.Reason)
}

// cancel ends a job or a chain. With a reason, the key acts as an operator, and the public log says so.
func (s *State) cancel(id task.JobID, by task.Key, reason string) Answer {
	h, _ := s.Holding(id) // rounds and examinations can be named, too
	operator := reason != ""
	switch {
	case !s.Chains.exists(id):
		return refuse(noSuchJob, id)
	case !operator && s.Account(h.Account).Key != by:
		return refuse(notYourJob, id)
	case s.Archive.byID(id).Kind == StubExam && (!operator || h.State == JobRunning):
		return refuse(examEndsItself, id)
	case h.State != JobRunning:
		return Answer{Job: id, Existed: true}
	case operator:
		s.Log.add(&protocol.AnnouncedCancel{Job: id, By: by})
	}
	if h.IsChain {
		s.Chains.cancel(h.Chain, reason)
	} else {
		s.Work.cancelJob(h.Job, reason)
	}
	return Answer{Job: id}
}

// cancelJob ends a job that runs, with its examination, and bills it. The reason is an operator's, or empty.
func (s *Work) cancelJob(number task.JobNumber, reason string) {
	s.jobs.Edit(number).Reason = reason
	if exam := s.jobs.At(number).Exam; exam != 0 && s.jobs.At(exam).State == JobRunning {
		s.stopJob(exam)
	}
	s.stopJob(number)
	s.shares.bill(number)
}

// stopJob cancels a job that runs.
func (s *Work) stopJob(number task.JobNumber) {
	s.endJob(number, JobCancelled)
	for _, id := range s.jobs.At(number).Stages {
		for c := range s.tasks[id].chunks.Len() {
			s.indexChunk(id, c) // what is left of them may go
		}
		s.indexStage(id) // it may have no chunk yet
	}
}

func (s *Work) endJob(number task.JobNumber, end JobState) {
	j := s.jobs.Edit(number)
	j.State, j.Finished, j.LeaptAtEnd = end, s.cluster.Now, s.cluster.Leapt
	if j.Of != 0 && s.running(j.Of) {
		s.editJobOf(j.Of).Terms.Checks += uint64(j.Credit)
	}
	if k, ok := slices.BinarySearch(s.active, number); ok {
		s.active = slices.Delete(s.active, k, k+1)
	}
	s.touch(number)
	s.advanced(number)
}

// chunksOf is how many chunks n tasks make.
func chunksOf(n uint64) uint64 { return (n + ChunkTasks - 1) / ChunkTasks }

// chunkSize is how many tasks chunk c of a stage of n tasks has.
func chunkSize(n, c uint64) uint64 { return min(ChunkTasks, n-c*ChunkTasks) }
