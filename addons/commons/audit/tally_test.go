package audit_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// What is counted was looked at and found right: an agreement is broken as soon as its time
// is over, and who begins to read in the middle does not vouch for what stands before.
func TestTally(t *testing.T) {
	key, prices := task.Digest{7}, charter.Default().Prices
	agrees := func(job byte, due task.Millis) protocol.Announcement {
		return &protocol.AnnouncedAgreement{Job: task.JobID{job}, Project: "p", Prices: prices, Due: due}
	}
	bills := func(job byte, ms uint64, cancelled, late bool) protocol.Announcement {
		b := &protocol.AnnouncedBill{Job: task.JobID{job}, Cancelled: cancelled, Late: late, Counted: charter.Job{Millis: ms}}
		b.Bill = prices.Bill(b.Counted)
		return b
	}
	entries := []struct {
		at   task.Millis
		what protocol.Announcement
	}{
		{0, &protocol.AnnouncedPolicy{Policy: charter.Default()}},
		{0, &protocol.AnnouncedEpoch{Epoch: 1, Hash: task.Sum(key[:])}},
		{0, &protocol.AnnouncedEpoch{Epoch: 2}},
		{0, &protocol.AnnouncedEpoch{Epoch: 3}},
		{10, agrees(1, 0)},
		{10, agrees(2, 20)},
		{10, agrees(3, 20)},
		{10, agrees(4, 20)},
		{10, agrees(5, 20)}, // it goes on
		{10, agrees(6, 99)}, // so does this one, and has time
		{15, &protocol.AnnouncedRelease{Job: task.JobID{1}, Tasks: 4096, Root: key}},
		{20, bills(1, 10, false, false)},
		{20, bills(2, 10, false, false)},
		{20, bills(3, 10, true, false)}, // cancelled in time
		{21, bills(4, 11, false, true)},
		{21, &protocol.AnnouncedEpoch{Epoch: 1, Hash: task.Sum(key[:]), Key: key}},
	}
	for _, c := range []struct {
		first int
		want  audit.Tally
	}{
		{0, audit.Tally{Bills: 4, Kept: 1, Broken: 2, Releases: 1, Keys: 1}},
		{7, audit.Tally{Bills: 1, Broken: 2, Releases: 1, Unsure: 4}},
		{len(entries), audit.Tally{}},
	} {
		a := audit.New(uint64(c.first), func(c audit.Contradiction) { t.Error(c) })
		for _, e := range entries[c.first:] {
			a.Read(protocol.EncodeAnnouncement(e.at, e.what))
		}
		a.End("")
		if got := a.Tally(); got != c.want {
			t.Errorf("from entry %d on: %+v, want %+v", c.first, got, c.want)
		}
	}
}
