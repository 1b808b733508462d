package sweep

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// How long nothing may move at a level before it makes do with unconfirmed results.
const (
	desertedWait task.Millis = 2_000                     // if no volunteer that calls could confirm them
	ignoredWait  task.Millis = protocol.MaxRest + 30_000 // otherwise
)

// stallsAtOnce bounds the stalled jobs that one review looks into, since each takes a pass over thousands of hosts.
const stallsAtOnce = 32

// review keeps jobs from waiting for a particular volunteer or referee, and draws further spot checks after a failed sample
// or a lost vote. A job that asked for replicas gives them up only if convictions are the cause, and a referee is there to
// sample it.
func (s *Sweeper) review(ctx context.Context) (bool, error) {
	type level struct {
		state.Review
		stall *state.Stall
	}
	var levels []level
	now, first, stalls := s.node.Now(), s.resume, 0
	s.node.View(func(st *state.State) {
		for k, n := range st.ActiveJobs() {
			j, spec := st.Job(n)
			l := level{Review: state.Review{Stage: st.CurrentStage(n)}}
			// An examination that nobody else takes is opened to the accounts whose results it checks.
			yields := spec.CheckOf(st.Stage(l.Stage).Level).Bound > 0 || j.Of != 0 && !j.Few
			idle := (j.Attempts > 0 || j.Of != 0) && now-j.Moved >= desertedWait
			if k >= first && stalls < stallsAtOnce && idle && (yields || st.Work.Attended(l.Stage, now)) {
				l.stall = st.Trust.Stalled(l.Stage)
			}
			if l.stall != nil {
				stalls, s.resume = stalls+1, k+1
			}
			if l.stall != nil && !yields && l.stall.Convicted == 0 {
				l.stall = nil
			}
			l.Newcomers = l.stall != nil
			l.Single = l.stall != nil && yields && now-j.Moved >= ignoredWait
			if j.Sampled() {
				levels = append(levels, l)
			}
		}
	})
	if stalls < stallsAtOnce {
		s.resume = 0
	}
	for k := range levels {
		l := &levels[k]
		l.Single = l.Single || l.stall != nil && (len(l.stall.Takers) == 0 || s.callers != nil && s.callers.Deserted(l.stall))
	}
	return s.finding(func(st *state.State, now task.Millis) (due []state.Command) {
		for _, l := range levels {
			for range st.Trust.ReviewsDue(&l.Review, now) {
				due = append(due, &l.Review)
			}
		}
		return due
	})(ctx)
}

// suspects finds the released results that a convicted account returned, that were reduced from a corrected result, or
// that were reused, since nothing records who returned those. In a converted job it also finds those that rest on a host
// that the old rules caught. Such a job may have no referee, so votes correct these results and its reduction.
func (s *Sweeper) suspects(ctx context.Context, r *revision) error {
	most := task.MaxExams
	if r.level > 0 {
		most = reducedTogether
	}
	for c := r.from / state.ChunkTasks; c*state.ChunkTasks < r.next; c++ {
		sheaf, err := s.archive.Chunk(ctx, r.stage, c)
		if err != nil {
			return err
		}
		s.node.View(func(st *state.State) {
			corrected := withCorrections(st, r.stage).corrected
			j, _ := st.Job(st.JobOf(r.stage))
			refereed := st.Work.Exact(r.stage) && (r.level > 0 || st.Stage(r.stage).Sampling.Doubted)
			convicted := func(a sheaves.Attempt) bool {
				host, _, _ := st.Registry.Author(sheaf.Hosts[a.Host])
				return a.End.Right() && st.Trust.ConvictedAt(r.stage, host) != nil
			}
			for i := max(r.from, sheaf.First); i < min(r.next, sheaf.First+uint64(len(sheaf.Tasks))); i++ {
				t := sheaf.Task(i)
				correction, known := corrected[i]
				doubtful := refereed && (!t.Origin.Job.IsZero() || slices.ContainsFunc(t.Attempts, convicted))
				host, caught := st.Trust.RestsOnCaught(r.stage, sheaf, i)
				switch {
				case t.Fail != 0 || !r.readsCorrection(i) && (known || !doubtful && !caught):
				case len(r.exams) == most:
					r.next = i
				case j.Converted && r.readsCorrection(i):
					r.exams = append(r.exams, state.Exam{Index: i})
				case caught && !doubtful:
					r.exams = append(r.exams, state.Exam{Index: i, Host: host})
				case known:
					r.exams = append(r.exams, state.Exam{Index: i, Was: &correction.Now})
				default:
					r.exams = append(r.exams, state.Exam{Index: i, Was: new(outcomeOf(t))})
				}
			}
		})
	}
	return nil
}
