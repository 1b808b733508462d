package client

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// What a machine learns of its days counts the time that it was asleep or off, and outlasts a
// restart.
func TestLearnsItsDays(t *testing.T) {
	at := time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	var l learned
	watch := func(d time.Duration, free bool) {
		for end := at.Add(d); at.Before(end); at = at.Add(learnEvery) {
			l.note(at, free)
		}
		l.note(at, free)
	}
	for range 10 {
		watch(2*time.Hour, true)
		watch(6*time.Hour, false) // somebody works with it
		at = at.Add(7 * time.Hour)
		kept := journal.Learned{At: task.Millis(l.at.UnixMilli()), Habits: l.habits, Paces: l.paces.All()}
		l = learned{}
		l.restore(kept, nil)
		at = at.Add(9 * time.Hour) // off
	}
	h := l.habits
	if share := h.Free * 1000 / h.Watched; share < 80 || share > 90 {
		t.Errorf("two hours of 24 are %d of a thousand: %+v", share, h)
	}
	if h.Ahead < 50*time.Minute || h.Ahead > 70*time.Minute {
		t.Errorf("within stretches of two hours, %s lie ahead on average", h.Ahead)
	}
}

// A task that went on from a state is learned as a whole.
func TestLearnsFromParts(t *testing.T) {
	work := task.Task{Program: task.Digest{1}, Limits: task.Limits{Work: 5000}}
	h := held{attempt: protocol.Attempt{Task: work}}
	if took, known := h.pace(plan.Progress{}, 1000, true); known {
		t.Errorf("it ended before anybody knew from where it went on, and took %+v", took)
	}
	want := plan.Pace{Program: work.Program, Took: 4 * time.Hour, Work: 1000, Limit: 5000}
	if took, _ := h.pace(plan.Progress{Ran: time.Hour, From: plan.Mark{Work: 750}}, 1000, true); took != want {
		t.Errorf("a quarter took an hour, all of it %+v", took)
	}
}
