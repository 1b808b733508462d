package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// TestTasksTakeTheirPartOfTheTime: a task has as much of the time as its owner gives, never stands
// still for a second, and goes on when it is to end.
func TestTasksTakeTheirPartOfTheTime(t *testing.T) {
	for share, want := range map[int]int{0: 100, 100: 100, 25: 25, 90: 90, 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			a, hold := &Agent{room: roomOf(&Config{}), rules: plan.Rules{Share: share}}, &sandbox.Hold{}
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() { a.makeRoom(ctx, hold); close(done) }()
			const moments = 4000 // of a millisecond: ten cycles
			went, still := 0, 0
			for range moments {
				time.Sleep(time.Millisecond)
				synctest.Wait()
				if still++; !hold.Held() {
					went++
					still = 0
				}
				if still > 500 {
					t.Fatal("it stands still for half a second")
				}
			}
			if got := 100 * went / moments; got < want-1 || got > want+1 {
				t.Errorf("%d %% of the time: it went on in %d %%", share, got)
			}
			stop()
			<-done
			if hold.Held() {
				t.Error("it is still throttled")
			}
		})
	}
}
