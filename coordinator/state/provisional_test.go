package state_test

import (
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// copiesNothing is T3: once the publisher could read a task's result, its machines add none there. read has how many
// they had returned by then.
func (w *world) copiesNothing(read map[place]int) {
	own, _ := w.s.AccountByKey(publisher)
	for _, n := range w.s.ActiveJobs() {
		stage := w.s.CurrentStage(n)
		shown := w.s.Work.Provisional(stage, 0, w.s.Stage(stage).Cursor, &w.room)
		for i := range w.s.Stage(stage).Cursor {
			results := 0
			w.s.Attempts(stage, i, func(_ task.AttemptID, a *state.Attempt) {
				if h := w.s.Host(a.Host); h.Account == own && h.Referee == 0 && !a.Output.IsZero() {
					results++
				}
			})
			if before, ok := read[place{stage, i}]; ok && results > before {
				w.t.Fatalf("T3: the publisher returned a result of task %d of stage %d after it could read one", i, stage)
			}
			if t := shown.Task(i); t != nil && t.Fail == 0 {
				read[place{stage, i}] = results
			} else if _, was := read[place{stage, i}]; was {
				read[place{stage, i}] = math.MaxInt // its machines may be the only honest ones left to replace a withdrawn result
			}
		}
	}
}

func TestPublisherEarnsNothingWithAResultThatItCouldRead(t *testing.T) {
	w := newWorld(t)
	own := key(1)
	w.must(&state.Enrol{Request: w.request(own), Account: publisher, HostName: "own"})
	w.submit(spec(2, 3))
	held := w.give(own, 1, 0, 1)
	for _, h := range []task.Key{w.host(10), w.host(20)} {
		w.report(h, result(w.give(h, 1, 0)[0], 1))
	}
	if w.s.Work.Provisional(1, 0, 2, &w.room).Task(0) == nil {
		t.Fatal("the publisher cannot read the accepted result")
	}
	wantAcks(t, w.report(own, result(held[0], 1), result(held[1], 1)), protocol.AckUnneeded, protocol.AckAccepted)
	w.wantHost(own, 0, 0, 0, 0)
}
