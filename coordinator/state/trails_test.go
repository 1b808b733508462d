package state_test

import (
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// A trail binds its sender as the result does that it came with, is there as long
// as the attempt's record, and passes to the sheaf.
func TestTrailStaysWithItsResult(t *testing.T) {
	slow.Test(t)
	w := newWorld(t)
	w.submit(spec(1000, 2))
	a, b := w.host(1), w.host(11)
	var all []uint64
	for i := range uint64(1000) {
		all = append(all, i)
	}
	of, others := w.give(a, 1, all...), w.give(b, 1, all...)
	trail := task.Digest{7}
	with := result(of[999], 1)
	with.Trail = trail
	again := with
	again.Trail = task.Digest{8}
	failed := state.Report{Attempt: of[998], Failure: protocol.FailureEngine, Trail: trail}
	if acks := w.report(a, with, again, failed); acks[0] != protocol.AckAccepted || acks[1] != protocol.AckDuplicate {
		t.Fatalf("acknowledged %v", acks)
	}
	if got := w.s.Work.TrailOf(of[999]); got != trail {
		t.Errorf("the trail is %s, want %s", got.Short(), trail.Short())
	}
	for _, id := range []task.AttemptID{of[998], of[0], others[999], 12345} {
		if got := w.s.Work.TrailOf(id); !got.IsZero() {
			t.Errorf("attempt %d has the trail %s, and brought none", id, got.Short())
		}
	}
	if got := w.copied().Work.TrailOf(of[999]); got != trail {
		t.Errorf("a restored replica has the trail %s, want %s", got.Short(), trail.Short())
	}
	w.report(a, result(w.give(w.host(21), 1, 998)[0], 1)) // of another host: nothing
	for host, attempts := range map[task.Key][]task.AttemptID{a: of[:998], b: others} {
		for some := range slices.Chunk(attempts, 100) {
			var reports []state.Report
			for _, id := range some {
				reports = append(reports, result(id, 1))
			}
			w.report(host, reports...)
		}
	}
	w.s.Attempts(1, 998, func(id task.AttemptID, at *state.Attempt) {
		if at.State == state.AttemptOpen {
			w.report(w.s.Host(at.Host).Key, result(id, 1))
		}
	})
	w.lead()
	kept, _ := w.s.Collect(1, 0, new(state.SheafRoom))
	if last := kept.Tasks[999]; len(last.Trails()) != 1 || last.Trails()[0] != trail || len(kept.Tasks[998].Trails()) != 0 {
		t.Errorf("the sheaf has %+v", last)
	}
	if _, err := sheaves.Decode(kept.Encode()); err != nil {
		t.Error(err)
	}
	w.apply(w.sealing(1, 0))
	if !w.s.Work.TrailOf(of[999]).IsZero() {
		t.Error("the trail of a sealed attempt is still there")
	}
	w.copied()
}
