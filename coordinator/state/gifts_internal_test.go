package state

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// docs/reference/log.md quotes this size.
func TestYearOfGiftsIsSmall(t *testing.T) {
	var g Gifts
	half := protocol.Given{Results: 5000, Credit: 500 * 3_600_000}
	for month := range Month(12) {
		for turn := range task.ProjectID(6) {
			shared, before := g, g.All()
			g.add(680+month, 200+turn%3, half)
			if !slices.Equal(shared.All(), before) {
				t.Fatal("a copy that a snapshot may share was modified")
			}
		}
	}
	all := g.All()
	if len(all) != 36 || slices.ContainsFunc(all, func(gift Gift) bool { return gift.Given != half.Plus(half) }) {
		t.Errorf("want one gift for each month and project, got %+v", all)
	}
	if size := len(wire.Marshal(g)); size > 500 {
		t.Errorf("a year takes %d bytes, want at most 500", size)
	}
	if n := testing.AllocsPerRun(10, func() { g.add(691, 202, half) }); n != 0 {
		t.Errorf("another result of the same project allocates %v times", n)
	}
}

func TestLargestAnnouncementOfLendersFits(t *testing.T) {
	l := protocol.LenderTotal{Lender: strings.Repeat("k", 86), Given: protocol.Given{Results: math.MaxUint64, Credit: math.MaxUint64}}
	a := protocol.AnnouncedBorrowed{Lenders: slices.Repeat([]protocol.LenderTotal{l}, lendersAfterDay), Earned: math.MaxUint64}
	if size := len(protocol.EncodeAnnouncement(math.MaxInt64, &a)); size > protocol.MaxLogEntry {
		t.Errorf("the entry has %d bytes", size)
	}
}

func FuzzGifts(f *testing.F) {
	f.Add([]byte{1, 2, 3, 4})
	f.Add([]byte{1, 2, 3, 0x80})
	f.Fuzz(func(t *testing.T, past []byte) {
		g := Gifts{Past: past}
		if all, ok := g.decode(); ok && 4*len(all) > len(past) {
			t.Errorf("%d bytes gave %d gifts", len(past), len(all))
		}
	})
}
