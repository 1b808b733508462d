package dispatch

import (
	"cmp"
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// View is the state as the scheduler reads it.
type View struct {
	*state.State
	At    task.Millis     // cluster time; 0: that of the last entry
	Power *schedule.Power // nil: nothing is known
}

// Fleet is what a pick must know beside the jobs.
func (v View) Fleet() schedule.Fleet {
	return schedule.Fleet{Floors: v.Shares.Floors(), Power: v.Power}
}

// JobFacts is what a pick must know of a job.
func (v View) JobFacts(n task.JobNumber) schedule.JobFacts {
	j, spec := v.Job(n)
	id := v.CurrentStage(n)
	if id == 0 {
		return schedule.JobFacts{Archived: true}
	}
	st := v.Stage(id)
	limits := spec.LimitsOf(st.Level)
	due := v.Shares.Due(n)
	if st.Level > 0 {
		due = 0 // what is left is little, and one level waits for the other
	}
	used, results, further := j.Use()
	needs := protocol.NeedsOf(spec, st.Level)
	var scratch uint64
	if needs.App != "" {
		scratch = spec.Setup.Space().Scratch
	}
	var weights task.Digest
	if needs.Model.Tensors > 0 && len(spec.Inputs) > 0 {
		weights = slices.MaxFunc(spec.Inputs, func(a, b task.Input) int { return cmp.Compare(a.Size, b.Size) }).Blob
	}
	return schedule.JobFacts{
		Project: j.Project, Owner: v.Project(j.Project).Owner, Class: v.Shares.ClassOf(j.Project), Burden: v.Shares.Burden(j.Project),
		Running: j.State == state.JobRunning && !v.Work.AwaitsUpgrade(id), Waiting: v.WaitingCount(id) > 0,
		Stage: id, Count: st.Searched(), Cursor: st.Cursor, Open: v.StageOpen(id),
		Replicate: int(spec.CheckOf(st.Level).Replicate), AnyClass: spec.AnyClass(st.Level), Pinned: v.Work.Pinned(id), Pool: v.Work.Pool(id),
		Meter: needs.Meter, Stdin: needs.Stdin, Memory: needs.Memory - scratch, Scratch: scratch, App: needs.App, Cores: needs.Cores, Regions: spec.Regions, Private: spec.Private,
		Long: limits.Wall > task.Millis(v.Cluster().Policy.Lent)*60_000, Wall: limits.Wall, Reduces: st.Level > 0,
		Disk: needs.Disk, Setup: needs.Setup, Image3: needs.Image3, Strict: needs.Strict, Sites: spec.Check.TrustedSites,
		Used: used, Results: results, Further: further, Asked: j.Submitted, Due: due, Model: needs.Model, Weights: weights,
	}
}

// HostAt is how many tasks of a stage a host may be given at a time, and what it may do there.
func (v View) HostAt(stage task.StageID, host task.HostID) (room int, standing validation.Standing) {
	return v.Trust.Room(stage, host, max(v.At, v.Cluster().Now)), v.Trust.StandingAt(stage, host)
}

// Waiting finds the first task of a stage, from a number on, that a host of some standing may have.
func (v View) Waiting(stage task.StageID, from uint64, standing validation.Standing) (uint64, bool) {
	return v.Work.Waiting(stage, from, standing)
}

// Wanted is how many further attempts a touched task wants, and whether one may be a host's.
func (v View) Wanted(stage task.StageID, i uint64, h *schedule.Host) (int, schedule.Fit) {
	t, ok := v.Task(stage, i)
	switch {
	case !ok || t.State != state.TaskLive || t.Want == 0:
		return 0, schedule.Fits
	case v.Work.Taken(stage, i, h.ID, h.Voter(true)):
		return int(t.Want), schedule.Taken
	case v.Work.Native(stage) && !v.Work.Alike(stage, i, h.Class):
		return int(t.Want), schedule.Unlike
	case h.Rank == schedule.Second && leftToOthers(v.LossesAt(stage, i), h.Now):
		return int(t.Want), schedule.Left
	}
	return int(t.Want), schedule.Fits
}

// BegunBy returns the classes that should finish a touched task of a pinned image. An attempt keeps the task for its
// class only until its deadline, and anyone may break a tie, so no task waits forever for one class.
func (v View) BegunBy(stage task.StageID, i uint64, now task.Millis) (classes pinned.Set) {
	st := v.Stage(stage)
	_, spec := v.Job(st.Job)
	if t, ok := v.Task(stage, i); !ok || int(t.Reported) >= spec.CheckOf(st.Level).Quorum() {
		return 0
	}
	v.Attempts(stage, i, func(id task.AttemptID, a *state.Attempt) {
		if a.State.Counts() && a.Deadline > now {
			classes |= v.Trust.ClassOf(id)
		}
	})
	return classes
}

// Disputed are the tasks that wait for a referee, as far as a host is the one.
func (v View) Disputed(host task.HostID) iter.Seq2[task.JobNumber, schedule.Pick] {
	return func(yield func(task.JobNumber, schedule.Pick) bool) {
		for stage, ok := v.Trust.NextDisputed(0); ok; stage, ok = v.Trust.NextDisputed(stage + 1) {
			if j, _ := v.Job(v.JobOf(stage)); j.Project != v.Host(host).Referee {
				continue
			}
			for i, ok := v.Work.Waiting(stage, 0, validation.Settles); ok; i, ok = v.Work.Waiting(stage, i+1, validation.Settles) {
				if v.Work.MayHave(stage, i, host) && !yield(v.JobOf(stage), schedule.Pick{Stage: stage, Index: i}) {
					return
				}
			}
		}
	}
}
