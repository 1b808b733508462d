package referee

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

func TestARulingThatTakesTooLongIsLeftToTheVotes(t *testing.T) {
	spec := &task.JobSpec{Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 10, Step: 1}}}
	for age, want := range map[time.Duration]time.Duration{time.Second: 5 * time.Minute, time.Hour: 4 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			r := New(&account.Account{Remote: &remote.Remote{}}, Config{Cores: 1})
			r.cores <- struct{}{} // another task keeps the only core
			h := &hearing{view: protocol.JobView{Finished: task.Millis(age.Milliseconds())}}
			h.job = r.newJob(task.JobID{}, spec, nil)
			began := time.Now()
			got, err := h.rulings(t.Context(), 7, nil)
			if took := time.Since(began); took != want || got != nil || !errors.Is(err, errOutOfTime) {
				t.Errorf("a job of %v: got %+v and %v after %v, want no ruling after %v", age, got, err, took, want)
			}
		})
	}
}
