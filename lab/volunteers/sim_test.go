package volunteers

import (
	"reflect"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// Six weeks of some machines of all kinds: the rules hold, no deadline is missed that could have
// been met, nothing spins, everything has a reason, and little is wasted.
func TestVolunteers(t *testing.T) {
	slow.Test(t)
	var all Tally
	kinds := map[string]bool{}
	for n := range 24 {
		all.Add(Live(t.Context(), 1, n, 42, 0))
		kinds[Kind(n)] = true
	}
	for _, v := range all.Violations {
		t.Error(v)
	}
	if share := all.Wasted * 1000 / all.Computed; share > 50 {
		t.Errorf("of a thousand hours, %d were computed in vain", share)
	}
	if all.Computed < all.Free/10*9 {
		t.Errorf("cores might have computed for %.0f hours, and did for %.0f", all.Free.Hours(), all.Computed.Hours())
	}
	if all.Done < 2000 || all.Crashes == 0 || all.Missed == 0 || all.TooLong == 0 || len(kinds) != len(Kinds()) {
		t.Errorf("too little happened to say anything: %+v, to %d kinds", all, len(kinds))
	}
}

// Where owners want the cleanest hours, tasks run in those alone, deadlines are met all the same, and
// power is cleaner than where they take all.
func TestCleanHours(t *testing.T) {
	needsLong(t)
	grams := map[int]float64{}
	for _, hours := range []int{6, 24} {
		var all Tally
		for n := range 8 {
			all.Add(Live(t.Context(), 1, n, 14, hours))
		}
		for _, v := range all.Violations {
			t.Errorf("%d hours: %s", hours, v)
		}
		if all.Done < 50 {
			t.Errorf("%d hours: %d tasks done", hours, all.Done)
		}
		grams[hours] = all.Grams()
	}
	if grams[6] > grams[24]*0.75 {
		t.Errorf("a kWh costs %.0f g in the 6 cleanest hours, and %.0f g in all", grams[6], grams[24])
	}
}

func TestTheSameEachTime(t *testing.T) {
	if a, b := Live(t.Context(), 7, 3, 30, 0), Live(t.Context(), 7, 3, 30, 0); !reflect.DeepEqual(a, b) {
		t.Errorf("one seed, two lives:\n%+v\n%+v", a, b)
	}
	if a, b := Live(t.Context(), 7, 3, 30, 0), Live(t.Context(), 8, 3, 30, 0); reflect.DeepEqual(a, b) {
		t.Error("two seeds, one life")
	}
}

// A million machines live longer than 64 bits have nanoseconds.
func TestManyYears(t *testing.T) {
	var all Tally
	one := &Tally{Free: spanOf(8 * 365 * day)}
	for range 1_000_000 {
		all.Add(one)
	}
	if got := all.Free.Hours(); got != 8*365*24*1e6 {
		t.Errorf("a million machines computed for %.0f hours", got)
	}
}

// What must not be is noticed.
func TestChecks(t *testing.T) {
	running := func(m *machine) *work {
		w := m.deal(m.now)
		w.a.Stage = plan.StageRunning
		m.held = append(m.held, w)
		return w
	}
	for name, spoil := range map[string]func(m *machine){
		"it runs while it is paused": func(m *machine) {
			m.rules.Paused, m.rules.PausedUntil = true, m.now.Add(time.Hour)
			running(m)
			m.checkRules(m.now)
		},
		"it runs more than are allowed": func(m *machine) {
			for range m.life.cores + 1 {
				running(m)
			}
			m.checkRules(m.now)
		},
		"a deadline could have been met": func(m *machine) {
			w := running(m)
			w.a.Stage = plan.StageReady
			m.account(w.need * 2)
			m.account(time.Hour)
			m.miss(w)
		},
		"there is no reason": func(m *machine) { m.checkReasons(&plan.Decision{}) },
		"it calls all the time": func(m *machine) {
			for range mostCalls {
				m.call(0)
			}
		},
		"it thinks all the time": func(m *machine) {
			for range mostDecisions {
				m.decide()
			}
		},
	} {
		m := born(1, 0, 10, 0) // a server: it may always compute
		m.checkRules(m.now)
		if m.tally.Violated > 0 {
			t.Fatalf("a machine that does nothing: %v", m.tally.Violations)
		}
		if spoil(m); m.tally.Violated != 1 {
			t.Errorf("%s: that was noticed %d times", name, m.tally.Violated)
		}
	}
}
