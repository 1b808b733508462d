package uploads

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// An attempt uploads what its task may leave, as often as it likes, and not without end.
func TestUploadsOfAnAttemptAreBounded(t *testing.T) {
	u := newAttemptQuota()
	open := func(task.AttemptID) bool { return true }
	for i, x := range []struct {
		attempt task.AttemptID
		digest  byte
		size    int64
		refused bool
	}{
		{1, 1, 100, false},
		{1, 1, 100, false}, // its answer was lost
		{1, 2, 60, false},
		{1, 3, 41, true}, // of 200 bytes
		{1, 3, 1, false},
		{1, 3, 41, true}, // it said less before
		{1, 4, 0, false},
		{1, 5, 0, true}, // of 4 files
		{1, 2, 60, false},
		{2, 5, 100, false}, // another attempt's do not count
	} {
		err := u.announce(x.attempt, task.Digest{x.digest}, x.size, 2, 100, open)
		if protocol.HasCode(err, protocol.CodeTooLarge) != x.refused || (err != nil) != x.refused {
			t.Errorf("upload %d, %+v: %v", i, x, err)
		}
	}
}

// Attempts that upload no more are forgotten while others come.
func TestUploadsOfClosedAttemptsAreForgotten(t *testing.T) {
	u := newAttemptQuota()
	const all, live = 20_000, 100
	for id := range task.AttemptID(all) {
		open := func(other task.AttemptID) bool { return other+live > id }
		if err := u.announce(id, task.Digest{1}, 1, 1, 1, open); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(u.by); n < live || n > 10*live {
		t.Errorf("%d attempts are remembered, %d of them are open", n, live)
	}
}
