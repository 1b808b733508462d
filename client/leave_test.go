package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A machine that is switched off has its results delivered, and leaves the rest to others, if any
// are there: at once, and whatever the network does within moments.
func TestLeaving(t *testing.T) {
	for name, test := range map[string]struct {
		others  bool
		trouble func(w *world) // from when it is told to end
		took    time.Duration  // at most
		taken   []task.AttemptID
		again   []task.AttemptID // what goes on at the next start
	}{
		"others are there":            {others: true, took: time.Second, taken: []task.AttemptID{2, 3, 4}},
		"nobody else is there":        {took: time.Second, again: []task.AttemptID{2, 3, 4}},
		"no coordinator answers then": {others: true, trouble: func(w *world) { w.net.cut("a:80") }, took: 4 * time.Second, taken: []task.AttemptID{2, 3, 4}},
		"an answer is lost": {others: true, trouble: func(w *world) {
			w.c.lose = func(*protocol.Envelope) bool { lost := w.c.lose != nil; w.c.lose = nil; return lost }
		}, took: 3 * time.Second, taken: []task.AttemptID{2, 3, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				w.c.others, w.leaves = test.others, true
				done := w.c.task(w.program, nil, "large", "20s")
				w.start()
				w.until("it runs", func() bool { return w.running() == 1 })
				for range 3 {
					w.c.task(w.program, nil, "say", "1m", "x")
				}
				w.until("one is computed", func() bool { return w.happened(client.EventComputed) == 1 })
				if test.trouble != nil {
					test.trouble(w)
				}
				began := time.Now()
				w.stop()
				if took := time.Since(began); took > test.took {
					t.Errorf("it took %v to end, want %v at most", took, test.took)
				}
				if test.trouble == nil && w.c.reported(done) == nil {
					t.Error("what was done is not delivered")
				}
				w.net.serve("a:80", w.c)
				w.start()
				w.untilReported(append(test.again, done)...)
				if slices.Sort(w.c.taken); !slices.Equal(w.c.taken, test.taken) {
					t.Errorf("others took %v, want %v", w.c.taken, test.taken)
				}
				if n := len(w.c.lostAttempts()); n != 0 {
					t.Errorf("%d attempts were lost", n)
				}
			})
		})
	}
}

func TestBatchHostSignsOffWhenItsDiskFails(t *testing.T) {
	for program, results := range map[string]uint64{"full": 0, "say": 1} {
		story(t, func(w *world) {
			var got client.Outcome
			w.change = func(c *client.Config) { c.Batch = &client.Batch{Ended: func(o client.Outcome) { got = o }} }
			w.c.task(w.program, nil, program, "20s", "x")
			w.c.task(w.program, nil, "say", "1m", "x")
			w.c.after, w.c.next = 30_000, 30_000
			w.start()
			w.until("both run", func() bool { return w.running() == 2 })
			if program == "say" {
				_ = w.agent.BreakJournal()
			}
			time.AfterFunc(time.Hour, w.cancel)
			err := w.ended()
			if err == nil || got.Disk == nil || !got.SignedOff || got.Failed != 0 || got.Acknowledged != results || got.Returned != 2-int(results) {
				t.Errorf("%s: got %+v, %v", program, got, err)
			}
		})
	}
}
