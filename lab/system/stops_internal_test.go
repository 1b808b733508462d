package system

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

// TestStopsWithin reads a clock that jumps: by 0.5 ms a hundred times, and twice by more than
// an interrupt takes.
func TestStopsWithin(t *testing.T) {
	now, calls := time.Duration(0), 0
	got := stopsWithin(100*time.Millisecond, func() time.Duration {
		switch calls++; calls {
		case 20:
			now += 10 * time.Millisecond
		case 40:
			now += 40 * time.Millisecond
		default:
			now += 500 * time.Microsecond
		}
		return now
	})
	if want := (Stops{Percent: 50, Longest: 40 * time.Millisecond}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestStopsOfThisMachine(t *testing.T) {
	began := time.Now()
	got := StopsWithin(20 * time.Millisecond)
	if took := time.Since(began); took < 20*time.Millisecond || got.Longest > took || got.Percent < 0 || got.Percent > 100 {
		t.Errorf("got %+v in %s", got, took)
	}
}

func TestPercents(t *testing.T) {
	from, to := usage.Machine{Stolen: 10, Idle: 820, Low: 10, Total: 1000}, usage.Machine{Stolen: 30, Idle: 840, Low: 10, Total: 1100}
	for what, got := range map[string][2]float64{
		"steal":                        {StealPercent(from, to), 20},
		"busy":                         {BusyPercent(from, to), 60},
		"400 ms":                       {PercentOf(400*time.Millisecond, from, to), 40},
		"between a reading and itself": {StealPercent(to, to), 0},
	} {
		if got[0] != got[1] {
			t.Errorf("%s: got %g %%, want %g", what, got[0], got[1])
		}
	}
}
