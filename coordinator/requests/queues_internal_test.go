package requests

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// While guests have much read, they hold up only other guests who have, and each of those by one submission.
func TestGuestsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := queuesForFiles(), time.Now()
		ctx, stop := context.WithCancel(t.Context())
		for i := range 30 {
			go func() {
				if done, err := l.take(ctx, sender{task.Key{byte(i % 3)}, true}, 1<<30); err == nil {
					time.Sleep(25 * time.Second)
					done()
				}
			}()
		}
		synctest.Wait()
		for _, c := range []struct {
			by    sender
			bytes int64
			at    time.Duration
		}{
			{sender{task.Key{10}, false}, 1 << 30, 0},
			{sender{task.Key{10}, false}, 100, 0},
			{sender{task.Key{11}, true}, small, 0},
			{sender{task.Key{11}, true}, small + 1, 3 * 25 * time.Second},
		} {
			done, err := l.take(ctx, c.by, c.bytes)
			if err != nil {
				t.Fatal(err)
			}
			if done(); time.Since(began) != c.at {
				t.Errorf("guest %v, %d bytes: it waited %v, want %v", c.by.guest, c.bytes, time.Since(began), c.at)
			}
		}
		stop()
		time.Sleep(time.Hour)
		if l.guestsLarge.mu.Lock(); len(l.guestsLarge.accounts)+len(l.guestsLarge.inside) > 0 {
			t.Error("somebody who went away is still in the lane")
		}
	})
}
