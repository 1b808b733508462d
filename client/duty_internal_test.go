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
			go func() { a.makeRoom(ctx, hold, 1); close(done) }()
			moments := int(10 * dutyCycle("").Milliseconds())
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

func TestShortTasksAreThrottledToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Agent{room: roomOf(&Config{}), rules: plan.Rules{Share: 25}}
		began := time.Now()
		for range 100 {
			ctx, stop := context.WithCancel(t.Context())
			hold := &sandbox.Hold{}
			go a.makeRoom(ctx, hold, 1)
			for left := 20; left > 0; time.Sleep(time.Millisecond) {
				synctest.Wait()
				if !hold.Held() {
					left--
				}
			}
			stop()
		}
		if took := time.Since(began); (took - 8*time.Second).Abs() > dutyCycle("") {
			t.Errorf("100 tasks of 20 ms took %v at 25 %%, want 8 s", took)
		}
	})
}

func TestClientsOnOneMachineDoNotRunInStep(t *testing.T) {
	var wanted, served int
	for ms := range int64(60_000) {
		running := 0
		for _, dir := range []string{"v1", "v2", "v3", "v4", "v5", "v6", "v7", "v8", "v9", "v10"} {
			if runs, _ := onDuty(time.UnixMilli(ms), dutyCycle(dir), 10); runs {
				running++
			}
		}
		wanted, served = wanted+running, served+min(running, 2)
	}
	if got := 100 * served / wanted; got < 85 {
		t.Errorf("ten clients at 10 %% get %d %% of their time from two CPUs, want at least 85 %%", got)
	}
}
