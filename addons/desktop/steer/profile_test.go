package steer

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestCreditIsNeverBothPendingAndFinal(t *testing.T) {
	totals := &protocol.Totals{Host: protocol.Tally{Valid: 1, Credit: 10, PendingResults: 3, PendingCredit: 30}}
	for name, c := range map[string]struct {
		totals *protocol.Totals
		public protocol.HostView
		want   protocol.Tally
	}{
		"old coordinator":     {nil, protocol.HostView{Valid: 1, Credit: 10}, protocol.Tally{Valid: 1, Credit: 10}},
		"newer exchange":      {totals, protocol.HostView{}, totals.Host},
		"same age":            {totals, protocol.HostView{Valid: 1, Credit: 10}, totals.Host},
		"some released since": {totals, protocol.HostView{Valid: 3, Credit: 30}, protocol.Tally{Valid: 3, Credit: 30, PendingResults: 1, PendingCredit: 10}},
		"all released since":  {totals, protocol.HostView{Valid: 4, Credit: 39}, protocol.Tally{Valid: 4, Credit: 39}},
	} {
		if got := reconcile(c.totals, &c.public); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
