package state

import (
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// BenchmarkConcentration is how long Apply stands still for it at the end of a day, with a
// million machines of 300,000 accounts.
func BenchmarkConcentration(b *testing.B) {
	s := New()
	for range 300_000 {
		pages.Append(&s.Registry.accounts, Account{})
	}
	regions := []task.Region{"", "DE", "DE-BY", "FR", "US-CAL-CISO", "GB", "SE", "IN", "BR", "JP"}
	for i := range 1_000_000 {
		pages.Append(&s.Registry.hosts, Host{
			Account: task.AccountID(1 + i*7919%300_000), Seen: 1, Valid: uint64(i), Earned: int64(i),
			Facts: protocol.HostFacts{Region: regions[i%len(regions)]},
		})
	}
	if err := s.rebuild(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		s.Shares.announceConcentration()
		s.Registry.holdings.newDay()
	}
}

func TestSumOfSquares(t *testing.T) {
	many := make([]holding, 1000)
	for i := range many {
		many[i][0] = math.MaxUint64 / 1001
	}
	for _, c := range []struct {
		name string
		all  []holding
		want uint16
	}{
		{"nobody", nil, 0},
		{"nothing", []holding{{0}, {0}}, 0},
		{"one has all", []holding{{7}, {0}}, 10_000},
		{"two the same", []holding{{1}, {1}}, 5000},
		{"ten the same", []holding{{3}, {3}, {3}, {3}, {3}, {3}, {3}, {3}, {3}, {3}}, 1000},
		{"60 % and 40 %", []holding{{6}, {4}}, 5200},
		{"large numbers", many, 10},
	} {
		if got := squares(c.all, 0); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
