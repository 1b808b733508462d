package account

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// listEvery is how often an account that watches many jobs asks for the list of its running jobs.
const listEvery = 250 * time.Millisecond

// Pause stretches the time between two questions about one job if many jobs are watched, to bound the load on the cluster.
func (a *Account) Pause(least time.Duration) time.Duration {
	return least * time.Duration(1+a.Watched.Load()/32)
}

// Pacer returns a function that waits between two questions about a job, and reports whether ctx is still alive. It waits
// for Pause(least), but stops early once the job has ended, has reached its next level, or needs its referee. It learns
// that from one list, which all pacers share.
func (a *Account) Pacer(ctx context.Context, job task.JobID, least time.Duration) func() bool {
	began, seen := time.Now(), protocol.RunningJob{Job: job}
	return func() bool {
		for until := time.Now().Add(a.Pause(least)); pace.Sleep(ctx, least); {
			if !time.Now().Before(until) {
				return true
			}
			// An earlier list may lack the job merely because it is new.
			if list := a.listRunning(ctx); list != nil && list.asked.After(began) && list.jobs[job] != seen {
				seen = list.jobs[job]
				return true
			}
		}
		return false
	}
}

// runningJobs shares the latest list of an account's running jobs.
type runningJobs struct {
	latest atomic.Pointer[runningList]

	asking sync.Mutex
	next   time.Time // when to ask again
}

type runningList struct {
	asked time.Time
	jobs  map[task.JobID]protocol.RunningJob
}

// listRunning returns the latest list, or nil if there is none yet. One caller at a time renews it,
// and the others do not wait for that.
func (a *Account) listRunning(ctx context.Context) *runningList {
	r := &a.running
	if !r.asking.TryLock() {
		return r.latest.Load()
	}
	defer r.asking.Unlock()
	if asked := time.Now(); !asked.Before(r.next) {
		var jobs []protocol.RunningJob
		if a.Remote.GetSignedJSON(ctx, protocol.PathRunning, &jobs, a.Key) == nil {
			list := &runningList{asked, make(map[task.JobID]protocol.RunningJob, len(jobs))}
			for _, j := range jobs {
				list.jobs[j.Job] = j
			}
			r.latest.Store(list)
		}
		r.next = time.Now().Add(listEvery)
	}
	return r.latest.Load()
}
