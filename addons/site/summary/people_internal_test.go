package summary

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/lab/fakenode"
	"github.com/sheafgrid/sheaf/protocol"
)

// counting is a leader that counts the views that readers take.
type counting struct {
	views.Node
	views int
}

func (c *counting) View(fn func(*state.State)) {
	c.views++
	c.Node.View(fn)
}

func TestReadingsDoNotScanHosts(t *testing.T) {
	cost := func(hosts int) (int, float64) {
		node := &counting{Node: fakenode.New(t, hosts, 1)}
		s := &Reader{Reader: &views.Reader{Node: node}}
		allocations := testing.AllocsPerRun(1, func() { s.everybody() })
		return node.views, allocations
	}
	taken, allocations := cost(100)
	if v, a := cost(5000); v != taken || a > 2*allocations {
		t.Errorf("with 5,000 hosts: %d views and %.0f allocations; with 100: %d and %.0f", v, a, taken, allocations)
	}
}

func TestRetiredHostsLeaveTheLists(t *testing.T) {
	const hosts = 258 // more than views.Scan reads at a time
	l := fakenode.New(t, hosts, 0)
	s := &Reader{Reader: &views.Reader{Node: l}}
	for i := range uint64(hosts - 1) {
		l.Apply(t, &state.Appear{Request: l.Request(fakenode.Key(2*i + 1)), Name: fmt.Sprint("volunteer ", i)})
	}
	l.State.Apply(2*state.RetiredAfter, nil)
	l.Apply(t, &state.Exchange{Request: l.Request(fakenode.Key(0))})

	if got, want := fleet(l.State, l.Now()), (protocol.FleetView{Machines: hosts, Retired: hosts - 1, Active: 1}); got != want {
		t.Errorf("the fleet is %+v, want %+v", got, want)
	}
	if p := s.everybody(); len(p.Accounts) != hosts-1 || p.Unlisted != 0 || len(p.Systems) != 1 || p.Systems[0].Machines != 1 {
		t.Errorf("%d accounts are listed, %d are not, and their systems are %+v", len(p.Accounts), p.Unlisted, p.Systems)
	}
}
