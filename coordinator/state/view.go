package state

import (
	"iter"
	"math"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// never is after every deadline.
const never = task.Millis(math.MaxInt64)

// What follows reads the state; nothing here changes it, but for Expired. Pointers that are returned are valid until
// the next Apply.

// Cluster is what is true of the cluster as a whole.
func (s *State) Cluster() *Cluster { return &s.cluster }

// All calls fn for each member that was not removed, those that join among them, in the order they were first met.
func (s *Members) All(fn func(*Member)) {
	for _, m := range s.table.From(1) {
		if !m.Removed {
			fn(m)
		}
	}
}

// Removed are the names of those that were removed, in the order in which they were first met.
func (s *Members) Removed() (names []task.NodeID) {
	for _, m := range s.table.From(1) {
		if m.Removed {
			names = append(names, m.Node)
		}
	}
	return names
}

// Get is a coordinator by name, be it joining, admitted or removed.
func (s *Members) Get(node task.NodeID) (*Member, bool) {
	i, ok := s.byNode[node]
	if !ok {
		return nil, false
	}
	return s.table.At(i), true
}

// HostByKey finds a host.
func (s *State) HostByKey(key task.Key) (task.HostID, *Host, bool) {
	id, ok := s.Registry.hostOf[key]
	if !ok {
		return 0, nil, false
	}
	return id, s.Registry.hosts.At(id), true
}

// Host is a host by number.
func (s *State) Host(id task.HostID) *Host { return s.Registry.hosts.At(id) }

// HostCount is how many hosts have enrolled.
func (s *State) HostCount() int { return int(s.Registry.hosts.Len() - 1) }

// Account is an account by number.
func (s *State) Account(id task.AccountID) *Account { return s.Registry.accounts.At(id) }

// AccountByKey finds an account.
func (s *State) AccountByKey(key task.Key) (task.AccountID, bool) {
	id, ok := s.Registry.accountOf[key]
	return id, ok
}

// Project is a project by number.
func (s *State) Project(id task.ProjectID) *Project { return s.Registry.projects.At(id) }

// ProjectByName finds a project.
func (s *State) ProjectByName(name string) (task.ProjectID, bool) {
	id, ok := s.Registry.projectOf[name]
	return id, ok
}

// Projects yields the projects in the order of creation.
func (s *State) Projects() iter.Seq2[task.ProjectID, *Project] { return s.Registry.projects.From(1) }

// Published reports whether a project has a public program with a meter.
func (s *State) Published(project task.ProjectID, program task.Digest, meter uint16) bool {
	id, ok := s.Registry.versionOf[versionKey{project, program, meter}]
	return ok && !s.Registry.versions.At(id).Private
}

// ProgramVersion is an app version with the app it belongs to.
func (s *State) ProgramVersion(id task.VersionID) (*Version, *App) {
	v := s.Registry.versions.At(id)
	return v, s.Registry.apps.At(v.App)
}

// Versions yields the app versions in the order of publishing.
func (s *State) Versions() iter.Seq2[task.VersionID, *Version] { return s.Registry.versions.From(1) }

// JobByID finds a job that is not archived.
func (s *State) JobByID(id task.JobID) (task.JobNumber, bool) {
	n, ok := s.Work.numbers[id]
	return n, ok
}

// Job is a job by number, with its specification. Both are empty if the job is archived.
func (s *State) Job(n task.JobNumber) (*Job, *task.JobSpec) {
	return s.Work.jobs.At(n), s.Work.specs[n]
}

// Jobs is how many jobs there have been; their numbers are 1 to that.
func (s *State) Jobs() task.JobNumber { return s.Work.jobs.Len() - 1 }

// ActiveJobs are the running jobs in the order of submission. The slice is not to be changed, nor kept beyond the next
// Apply.
func (s *State) ActiveJobs() []task.JobNumber { return s.Work.active }

// Changed appends the jobs that changed after a moment to a list, each once, and returns the present moment. After
// moment 0 these are the running jobs. What counts as a change is what the scheduler goes by: that a job began or
// ended, its level, which tasks were touched or want attempts, and which are out. The moments of a replica mean nothing
// to another one.
func (s *State) Changed(since uint64, list []task.JobNumber) ([]task.JobNumber, uint64) {
	if since == 0 {
		return append(list, s.Work.active...), s.Work.changes.moment()
	}
	return s.Work.changes.since(since, list), s.Work.changes.moment()
}

// Stage is a stage by number.
func (s *State) Stage(id task.StageID) *Stage { return s.Work.stages.At(id) }

// JobOf is a stage's job.
func (s *State) JobOf(id task.StageID) task.JobNumber { return s.Work.stages.At(id).Job }

// CurrentStage is the highest level of a job that was opened.
func (s *State) CurrentStage(n task.JobNumber) task.StageID { return s.Work.current(n) }

// StageReleased reports whether all chunks of a stage are released.
func (s *State) StageReleased(id task.StageID) bool { return s.Work.stageReleased(id) }

// Task is the record of a task; there is none at or above the stage's cursor, and none of a sealed one.
func (s *State) Task(stage task.StageID, i uint64) (*Task, bool) {
	if !s.Work.hasRecord(stage, i) {
		return nil, false
	}
	return s.Work.taskAt(stage, i), true
}

// TaskReleased reports whether the result of a task is final.
func (s *State) TaskReleased(stage task.StageID, i uint64) bool {
	return i < s.Work.tasks[stage].tasks.Len() && s.Work.taskReleased(stage, i)
}

// Waiting finds the next task of a stage that wants an attempt of a host of some standing, from a number on. Tasks that
// were never touched are not among them.
func (s *taskTable) Waiting(stage task.StageID, from uint64, standing validation.Standing) (uint64, bool) {
	return s.index[stage].nextWaiting(from, standing)
}

// WaitingCount is how many tasks Waiting goes through.
func (s *State) WaitingCount(stage task.StageID) uint64 { return s.Work.index[stage].wanting }

// Ripe finds the next task of a stage that is to be judged.
func (s *State) Ripe(stage task.StageID, from uint64) (uint64, bool) {
	return s.Work.index[stage].nextRipe(from)
}

// NextRipe finds a stage with tasks to be judged, from a number on.
func (s *State) NextRipe(from task.StageID) (task.StageID, bool) {
	return s.Work.ripe.Next(from)
}

// NextReady finds a stage with chunks to be released, from a number on.
func (s *State) NextReady(from task.StageID) (task.StageID, bool) {
	return s.Work.ready.Next(from)
}

// NextReleased finds a stage, from a number on, all of which is released, and whose job waits for its next level to be
// opened.
func (s *State) NextReleased(from task.StageID) (task.StageID, bool) {
	return s.Work.last.Next(from)
}

// StageOpen is how many attempts of a stage are out.
func (s *State) StageOpen(id task.StageID) int { return s.Work.index[id].open }

// Attempt finds an attempt by the id that its host knows it by.
func (s *State) Attempt(id task.AttemptID) (*Attempt, bool) {
	_, a := s.Work.attempts.find(id)
	return a, a != nil
}

// Attempts calls fn for each attempt at a task, the latest first.
func (s *State) Attempts(stage task.StageID, i uint64, fn func(task.AttemptID, *Attempt)) {
	t, ok := s.Task(stage, i)
	if !ok {
		return
	}
	for slot, a := range s.Work.attempts.of(t) {
		fn(attemptID(slot, a), a)
	}
}

// OpenOf calls fn for each open attempt of a host, in no particular order.
func (s *State) OpenOf(host task.HostID, fn func(task.AttemptID, *Attempt)) {
	for _, slot := range s.Work.held[host] {
		a := s.Work.attempts.At(slot)
		fn(attemptID(slot, a), a)
	}
}

// OpenCount is how many attempts a host holds.
func (s *State) OpenCount(host task.HostID) int { return len(s.Work.held[host]) }

// AcceptedResult is the result of an accepted task.
func (s *State) AcceptedResult(t *Task) *Attempt { return s.Work.attempts.At(t.Accepted) }

// NextReleasable finds a chunk of a stage, from a number on, of which every task has its verdict and that is not
// released.
func (s *State) NextReleasable(stage task.StageID, from uint64) (uint64, bool) {
	return s.Work.index[stage].ready.Next(from)
}

// NextLagging finds a chunk of a stage, from a number on, that may be released without its last few tasks.
func (s *State) NextLagging(stage task.StageID, from uint64) (uint64, bool) {
	return s.Work.index[stage].lagging.Next(from)
}

// DragsOn reports whether some task of a chunk is undecided although the deadline of its first attempt has passed.
func (s *State) DragsOn(stage task.StageID, chunk uint64) bool {
	for _, t := range s.Work.tasks[stage].in(chunk) {
		if t.State != TaskLive {
			continue
		}
		for _, a := range s.Work.attempts.of(t) {
			if a.Deadline <= s.cluster.Now {
				return true
			}
		}
	}
	return false
}

// NextSealable finds a chunk of whose records some may go, from a chunk of a stage on.
func (s *State) NextSealable(from task.StageID, after uint64) (stage task.StageID, chunk uint64, ok bool) {
	for id := range s.Work.sealable.From(from) {
		if id != from {
			after = 0
		}
		if chunk, ok := s.Work.index[id].sealable.Next(after); ok {
			return id, chunk, true
		}
	}
	return 0, 0, false
}

// Chunk is a chunk of a stage that has been touched.
func (s *State) Chunk(stage task.StageID, chunk uint64) (*Chunk, bool) {
	return s.Work.chunk(stage, chunk)
}

// Released is how many tasks of a stage are released.
func (s *State) Released(stage task.StageID) uint64 {
	return s.Work.index[stage].early +
		s.Work.tasksIn(stage, s.Work.stages.At(stage).Released, func(c *Chunk) bool { return c.Released })
}

// Sealed is how many tasks of a stage are sealed, or lie in a chunk that is.
func (s *State) Sealed(stage task.StageID) uint64 {
	return s.Work.index[stage].earlySealed +
		s.Work.tasksIn(stage, s.Work.stages.At(stage).Sealed, func(c *Chunk) bool { return c.Sealed })
}

// tasksIn returns how many tasks lie in some chunks: the last one of the stage has fewer than the others.
func (s *taskTable) tasksIn(stage task.StageID, chunks uint64, among func(*Chunk) bool) uint64 {
	count := s.stages.At(stage).Count
	last := chunksOf(count) - 1
	n := chunks * ChunkTasks
	if k, ok := s.chunk(stage, last); ok && among(k) {
		n -= ChunkTasks - chunkSize(count, last)
	}
	return n
}

// Expired collects up to limit open attempts whose deadline is not after now. It corrects the index's estimates as it
// goes, so only one goroutine may call it, and never at the same time as Apply.
func (s *taskTable) Expired(now task.Millis, limit int) []task.AttemptID {
	var expired []task.AttemptID
	var scanned []deadline
	h := &s.deadlines
	for len(h.order) > 0 && h.order[0].soonest <= now && len(expired) < limit {
		stage := h.order[0].stage
		scanned = append(scanned, deadline{stage, s.scanStage(stage, now, limit, &expired)})
		h.drop(stage)
	}
	for _, d := range scanned {
		h.lower(d.stage, d.soonest)
	}
	return expired[:min(len(expired), limit)]
}

// scanStage adds a stage's expired attempts, up to limit or somewhat more of all, and returns when the next of its
// attempts may expire.
func (s *taskTable) scanStage(stage task.StageID, now task.Millis, limit int, expired *[]task.AttemptID) task.Millis {
	x, soonest := s.index[stage], never
	for n, k := range x.chunks {
		if k == nil || k.attempts == 0 {
			continue
		}
		if k.soonest <= now && len(*expired) < limit {
			k.soonest = s.scanChunk(stage, x.first+uint64(n), now, expired)
		}
		soonest = min(soonest, k.soonest)
	}
	return soonest
}

// scanChunk adds a chunk's expired attempts and returns when the next of its attempts expires. Those it adds count as
// not yet expired, so that they are found again should the entry that ends them be lost.
func (s *taskTable) scanChunk(stage task.StageID, chunk uint64, now task.Millis, expired *[]task.AttemptID) task.Millis {
	soonest := never
	for _, t := range s.tasks[stage].in(chunk) {
		if t.Open == 0 {
			continue
		}
		for slot, a := range s.attempts.of(t) {
			if a.State == AttemptOpen {
				soonest = min(soonest, a.Deadline)
				if a.Deadline <= now {
					*expired = append(*expired, attemptID(slot, a))
				}
			}
		}
	}
	return soonest
}
