package sweep

import (
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// What follows finds in the state what is due, as commands. Nothing is lost if one of them is not carried out: it is
// found again.

// maxPerCommand bounds the attempts or hosts that one command names, so that it fits into a log entry.
const maxPerCommand = 8192

// expired ends attempts whose deadline has passed. With none, it still tells the log the time now and then: followers
// need it to open sessions, and a new leader to go on from it.
func (s *Sweeper) expired(st *state.State, now task.Millis) []state.Command {
	const silence = task.Millis(10 * time.Minute / time.Millisecond)
	var overdue []task.AttemptID
	if !s.lenient {
		overdue = st.Work.Expired(now, maxPerCommand)
	}
	if len(overdue) == 0 && now-st.Cluster().Now < silence {
		return nil
	}
	return []state.Command{&state.Expire{Attempts: overdue}}
}

// releases makes chunks final whose tasks are all decided, unless a referee is going to sample them.
func releases(st *state.State, now task.Millis) (due []state.Command) {
	for stage, ok := st.NextReady(0); ok; stage, ok = st.NextReady(stage + 1) {
		if st.Work.AwaitsUpgrade(stage) {
			continue
		}
		for c, ok := st.NextReleasable(stage, 0); ok && !st.Work.Held(stage, c, now); c, ok = st.NextReleasable(stage, c+1) {
			due = append(due, &state.Release{Stage: stage, Chunk: c})
		}
	}
	return due
}

// lagging releases chunks without the few tasks that drag on: their level has gone on well beyond them, or a task is
// past the deadline of its first attempt.
func lagging(st *state.State, now task.Millis) (due []state.Command) {
	for _, n := range st.ActiveJobs() {
		stage := st.CurrentStage(n)
		if st.Work.AwaitsUpgrade(stage) {
			continue
		}
		for c, ok := st.NextLagging(stage, 0); ok; c, ok = st.NextLagging(stage, c+1) {
			if !st.Work.Held(stage, c, now) && worthwhile(st, stage, c) {
				due = append(due, &state.Overflow{Stage: stage, Chunk: c})
			}
		}
	}
	return due
}

func worthwhile(st *state.State, stage task.StageID, chunk uint64) bool {
	const (
		share  = 64 // this part of a chunk may drag on: with more, most of what is to be gained would be left
		behind = 16 // chunks must have been begun after one whose last tasks may only be slow
	)
	k, _ := st.Chunk(stage, chunk)
	level := st.Stage(stage)
	size := min(state.ChunkTasks, level.Count-chunk*state.ChunkTasks)
	if (size-uint64(k.Decided))*share > size {
		return false
	}
	return level.Cursor > (chunk+behind)*state.ChunkTasks || st.DragsOn(stage, chunk)
}

// maxSettled is how many waiting tasks one command settles.
const maxSettled = 1024

// deserted goes on with what waits for somebody who does not come.
func deserted(st *state.State, now task.Millis) []state.Command {
	const stale = 60_000 // the cluster's time may lag by so much while somebody is waited for
	stage, ok := st.Trust.Stuck()
	if !ok && now-st.Cluster().Now > stale {
		stage, ok = st.Trust.Idles() // which lets the cluster's time go on
	}
	if !ok {
		return nil
	}
	return []state.Command{&state.StopWaiting{Stage: stage, Most: maxSettled}}
}

func oldSessions(_ *state.State, now task.Millis) []state.Command {
	return []state.Command{&state.ForgetSessions{Before: now - state.SessionKept}}
}

// jobsToForget forgets the jobs whose time is over.
func jobsToForget(st *state.State, now task.Millis) []state.Command {
	const most = 256 // a chain writes an entry into the public log for each of its rounds
	if due := st.DueToForget(now, most); len(due) > 0 {
		return []state.Command{&state.ForgetDue{Jobs: due}}
	}
	return nil
}

// lendersTotals publishes what lent machines have earned.
func lendersTotals(st *state.State, now task.Millis) []state.Command {
	if !st.Giving.AnnouncementDue(now) {
		return nil
	}
	return []state.Command{&state.AnnounceBorrowed{}}
}
