package views

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// changing is a node whose state changes after every view.
type changing struct {
	Node
	change func()
}

func (c changing) View(fn func(*state.State)) {
	c.Node.View(fn)
	c.change()
}

func TestUsageCountsEachJobOnceWhileJobsAreArchived(t *testing.T) {
	const jobs = 3 * perView
	s, l := leading(t, 0, jobs)
	owner, views := l.State.Cluster().Operator, task.JobNumber(0)
	s.Node = changing{l, func() {
		for _, n := range []task.JobNumber{1 + views, jobs - views} { // one has been counted, and one has not
			id := l.State.Archive.Job(n).ID
			l.Apply(t, &state.CancelJob{Request: l.Request(owner), Job: id})
			l.Apply(t, &state.Forget{Request: l.Request(owner), Job: id})
			l.Apply(t, &state.ArchiveJobs{Holdings: []task.JobID{id}, Pages: []state.ArchivePage{{Records: 1}}})
		}
		views++
	}}
	if got := s.Usage(); len(got) != 1 || got[0].Jobs != jobs || views < 2 || l.State.Cluster().Archived == nil {
		t.Errorf("%d views gave %+v, want %d jobs from several views, and some of them archived", views, got, jobs)
	}
}
