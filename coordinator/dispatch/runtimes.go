package dispatch

import (
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Batch hosts report how long their tasks ran, and the leader remembers this for the account's later allocations. The
// times are kept for each account, since sites differ in speed, and so that a false time affects only its sender.

const (
	recentRuns = 5
	maxTimings = 1 << 16
	// A timing expires after timingsKept plus ten times its estimate. A job is then tried again, so a few unusually long
	// tasks cannot shut a site out for good.
	timingsKept task.Millis = 10 * 60_000
	// skipsKept is how long a job's status mentions that its tasks did not fit.
	skipsKept task.Millis = 60 * 60_000
)

type timingKey struct {
	account task.AccountID
	stage   task.StageID
}

// timing holds the latest run times of a stage's tasks.
type timing struct {
	runs     []task.Millis
	estimate task.Millis // their median
	finished bool        // some run has finished; until then, the estimate is only a lower bound
	expires  task.Millis
}

// add records a run. An unfinished run only tells that the task takes longer, so it cannot lower the estimate.
func (t *timing) add(ran task.Millis, finished bool, now task.Millis) {
	if !finished {
		if ran <= t.estimate {
			return
		}
		ran += ran / 4 // or the next allocation of the same length would try again
	}
	if !t.finished {
		t.runs, t.finished = nil, finished
	}
	t.runs = append(t.runs[max(len(t.runs)+1-recentRuns, 0):], ran)
	t.estimate = slices.Sorted(slices.Values(t.runs))[(len(t.runs)-1)/2]
	t.expires = now + timingsKept + 10*t.estimate
}

type skip struct{ takes, at task.Millis }

// runTimes is the leader's memory of task durations. The dispatcher's mu guards it.
type runTimes struct {
	timings map[timingKey]timing
	skips   map[task.StageID]skip
	swept   task.Millis
}

// sweep drops what has expired, at most once a minute.
func (r *runTimes) sweep(now task.Millis) {
	if r.timings == nil {
		r.timings, r.skips = map[timingKey]timing{}, map[task.StageID]skip{}
	}
	if now-r.swept < 60_000 {
		return
	}
	r.swept = now
	maps.DeleteFunc(r.timings, func(_ timingKey, t timing) bool { return now > t.expires })
	maps.DeleteFunc(r.skips, func(_ task.StageID, s skip) bool { return now-s.at > skipsKept })
}

// note records the run times in an exchange.
func (r *runTimes) note(s *state.State, c *contact, now task.Millis) {
	r.sweep(now)
	for _, run := range c.exchange.RunTimes {
		a, ok := s.Attempt(run.Attempt)
		if !ok || a.Host != c.host.ID || a.State != state.AttemptOpen || run.Ran <= 0 {
			continue
		}
		finished := slices.ContainsFunc(c.reports, func(report state.Report) bool {
			return report.Attempt == run.Attempt && report.Failure == protocol.FailureNone
		})
		key := timingKey{c.host.Account, a.Stage}
		if t, known := r.timings[key]; known || len(r.timings) < maxTimings {
			t.add(min(run.Ran, now-s.Given(a)+1), finished, now)
			r.timings[key] = t
		}
	}
}

// limit returns the time limit of the host that calls, or nil. It must follow note.
func (r *runTimes) limit(c *contact, now task.Millis) *schedule.TimeLimit {
	if c.exchange.TimeLeft <= 0 {
		return nil
	}
	return &schedule.TimeLimit{
		Left: c.exchange.TimeLeft, Cores: int(c.exchange.Facts.Cores),
		Measured: func(stage task.StageID) task.Millis { return r.timings[timingKey{c.host.Account, stage}].estimate },
		Skipped:  func(stage task.StageID, takes task.Millis) { r.skips[stage] = skip{takes, now} },
	}
}

// assigned records that some host had time for these tasks.
func (r *runTimes) assigned(picks []schedule.Pick) {
	for _, p := range picks {
		delete(r.skips, p.Stage)
	}
}

// TooLong returns the estimated task duration of each stage that a host has lacked the time for since the stage's last
// assignment.
func (d *Dispatcher) TooLong() map[task.StageID]task.Millis {
	now, stages := d.node.Now(), map[task.StageID]task.Millis{}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.callers.runTimes.sweep(now)
	for stage, s := range d.callers.runTimes.skips {
		stages[stage] = s.takes
	}
	return stages
}
