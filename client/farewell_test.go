package client_test

import (
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/protocol"
)

// A tab may be closed on any day. Its farewell opens a session then, holds nothing that it has not saved, and is not signed
// anew at each step.
func TestTheFarewellIsAlwaysReady(t *testing.T) {
	story(t, func(w *world) {
		var mu sync.Mutex
		var signed [][]byte
		farewell := func(request []byte) {
			mu.Lock()
			defer mu.Unlock()
			signed = append(signed, request)
		}
		w.change = func(c *client.Config) { c.Farewell = farewell }
		w.c.task(w.program, nil, "say", "50s", "x")
		w.start()
		w.until("it runs", func() bool { return w.running() == 1 })
		time.Sleep(20 * time.Minute)
		w.stop()
		e, err := protocol.ReadEnvelope(signed[len(signed)-1], cluster)
		var x protocol.Exchange
		if err == nil {
			err = e.Decode(&x)
		}
		if err != nil {
			t.Fatal(err)
		}
		if age := w.c.now() - e.Opened; age > 15*60_000 || e.Number != 1 || len(x.Held) != 0 || len(signed) > 5 {
			t.Errorf("the last of %d is %d ms old, has the number %d and holds %v", len(signed), age, e.Number, x.Held)
		}
	})
}

// A tab that is closed right after its first checkpoint must not hand that task back.
func TestTheFarewellHoldsATaskFromItsFirstCheckpoint(t *testing.T) {
	story(t, func(w *world) {
		var started, held time.Time
		w.change = func(c *client.Config) {
			c.Observe = func(e client.Event) {
				if e.Kind == client.EventStarted {
					started = time.Now()
				}
			}
			c.Farewell = func(request []byte) {
				var x protocol.Exchange
				e, err := protocol.ReadEnvelope(request, cluster)
				if err == nil {
					err = e.Decode(&x)
				}
				if err == nil && len(x.Held) == 1 && held.IsZero() {
					held = time.Now()
				}
			}
		}
		w.c.task(w.program, nil, "say", "50s", "checkpoint")
		w.start()
		w.until("it runs", func() bool { return w.running() == 1 })
		time.Sleep(30 * time.Second)
		w.stop()
		if got := held.Sub(started); got != firstCheckpoint {
			t.Errorf("the farewell held the task after %s, want %s", got, firstCheckpoint)
		}
	})
}
