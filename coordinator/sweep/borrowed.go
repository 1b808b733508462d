package sweep

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// lendersTotals publishes what lent machines have earned.
func lendersTotals(st *state.State, now task.Millis) []state.Command {
	if !st.Giving.AnnouncementDue(now) {
		return nil
	}
	return []state.Command{&state.AnnounceBorrowed{}}
}
