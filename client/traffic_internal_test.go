package client

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
)

// TestTraffic: a day's volume goes on after a new start, and begins anew at midnight. Little of it
// is lost when the program is killed, and it is not written down all the time.
func TestTraffic(t *testing.T) {
	evening := time.Date(2026, 12, 20, 23, 0, 0, 0, time.Local)
	earlier := journal.Traffic{Day: "2026-12-20", Bytes: 5 << 20}
	k := traffic{Traffic: earlier, recorded: earlier}
	for _, c := range []struct {
		after        time.Duration
		moved, bytes uint64
		due          bool
	}{
		{0, 0, 5 << 20, false},
		{0, 1000, 5<<20 + 1000, false},
		{time.Minute, 1 << 20, 6 << 20, true},
		{2 * time.Hour, 1 << 20, 0, false},
		{2 * time.Hour, 1<<20 + 7, 7, true},
		{3 * time.Hour, 1<<20 + 8, 8, false},
	} {
		k.note(evening.Add(c.after), c.moved)
		if k.Bytes != c.bytes || k.due() != c.due {
			t.Errorf("after %s and %d bytes: %+v, to be recorded %v", c.after, c.moved, k.Traffic, k.due())
		}
		if k.due() {
			k.recorded = k.Traffic
		}
	}
}
