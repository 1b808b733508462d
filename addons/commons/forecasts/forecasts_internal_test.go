package forecasts

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/lab/fakenode"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// leader adapts a fake node. Forecasts use only its state and its clock.
type leader struct {
	addon.Node
	fake *fakenode.Leader
}

func (l leader) View(fn func(*state.State)) { l.fake.View(fn) }

func (l leader) Now() task.Millis { return l.fake.Now() }

func serverOf(l *fakenode.Leader) *Server {
	return &Server{addon.Core{Node: leader{fake: l}, Views: &views.Reader{Node: l}}}
}

func TestPinnedClassesCountTogether(t *testing.T) {
	l := fakenode.New(t, 0, 0)
	for i, cpu := range []string{"amd64-v3 GenuineIntel", "amd64-v4 AuthenticAMD", "amd64-v2 GenuineIntel", "amd64-v2 GenuineIntel", "amd64-v2 GenuineIntel"} {
		l.Enrol(t, i, protocol.HostFacts{OS: "linux", Arch: "amd64", CPU: cpu})
	}
	if got := serverOf(l).quote(task.Key{}, "science", 1, 1, task.MeterPinnedAMD64).Able; got != 2 {
		t.Errorf("the quote counts %d accounts, want 2", got)
	}
}

// Anybody may ask for a quote, so this also measures how long one can delay Apply.
func BenchmarkQuote(b *testing.B) {
	for _, size := range []struct{ hosts, jobs int }{{5000, 300}, {20_000, 1000}} {
		l := fakenode.New(b, size.hosts, size.jobs)
		s := serverOf(l)
		b.Run(fmt.Sprintf("hosts=%d/jobs=%d", size.hosts, size.jobs), func(b *testing.B) {
			l.Longest = 0
			for b.Loop() {
				s.quote(task.Key{}, "science", 1000, 1000, 1)
			}
			b.ReportMetric(float64(l.Longest.Microseconds()), "µs-locked")
		})
	}
}
