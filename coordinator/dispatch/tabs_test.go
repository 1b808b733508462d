package dispatch

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestWhatATabFinishesIsLearned(t *testing.T) {
	var f callers
	result, back := state.Report{Work: 8e9}, state.Report{Failure: protocol.FailureAbandoned}
	for _, step := range []struct {
		what    string
		system  string
		at      task.Millis
		reports []state.Report
		dropped []task.AttemptID
		reach   uint64
		unfit   int
	}{
		{what: "an installed client", system: "linux", reports: []state.Report{back, back}},
		{what: "a new tab", system: "js", reach: firstReach},
		{what: "it finishes two", system: "js", reports: []state.Report{result, result}, reach: firstReach + 16_000},
		{what: "it is closed", system: "js", dropped: []task.AttemptID{1, 2}, reach: firstReach + 8000},
		{what: "not two in a row", system: "js", reports: []state.Report{back, result, back}, reach: firstReach + 16_000},
		{what: "two in a row", system: "js", reports: []state.Report{back}, reach: firstReach + 16_000, unfit: 1},
		{what: "later", system: "js", at: unfitFor + 1, reach: firstReach + 16_000},
		{what: "days later", system: "js", at: 2 * tabsKept, reach: firstReach},
	} {
		c, h := &contact{reports: step.reports, dropped: step.dropped}, schedule.Host{ID: 1}
		c.exchange.Facts.OS = step.system
		for range step.reports {
			c.returned = append(c.returned, returned{known: true, task: assigned{stage: 7}})
		}
		if f.suit(c, &h, step.at); h.Reach != step.reach || len(h.Unfit) != step.unfit {
			t.Errorf("%s: a reach of %d, unfit for %v; want %d, and %d jobs", step.what, h.Reach, h.Unfit, step.reach, step.unfit)
		}
	}
}
