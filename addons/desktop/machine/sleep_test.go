package machine

import (
	"context"
	"errors"
	"testing"
	"time"
)

// sleeper notes what it is told.
type sleeper struct {
	told  chan string
	still chan struct{} // Sleep returns when it says something
}

func (s *sleeper) Sleep(ctx context.Context) {
	s.told <- "sleep"
	select {
	case <-s.still:
	case <-ctx.Done():
	}
}

func (s *sleeper) Wake() { s.told <- "wake" }

// TestSlept: a machine has slept for some time or none, and not meanwhile.
func TestSlept(t *testing.T) {
	if before, after := Slept(), Slept(); before < 0 || (after-before).Abs() > time.Minute {
		t.Errorf("it slept for %s, and then for %s", before, after)
	}
}

func TestStaysAwakeOnlyWhileComputingOnMains(t *testing.T) {
	type step struct {
		name                                 string
		after                                time.Duration
		off, idle, battery, unknown, refused bool
		held, warnings                       int
	}
	var s step
	held, warnings, now := 0, 0, noon
	k := awakeKeeper{
		power: func(time.Time) (bool, int, bool) { return s.battery, 50, !s.unknown },
		warn:  func(error) { warnings++ },
		prevent: func() (func(), error) {
			if s.refused {
				return nil, errors.New("access denied")
			}
			held++
			return func() { held-- }, nil
		},
	}
	for _, s = range []step{
		{name: "no work yet", idle: true},
		{name: "computing", held: 1},
		{name: "still computing", after: time.Hour, held: 1},
		{name: "between tasks", after: awakeGap / 2, idle: true, held: 1},
		{name: "out of work", after: awakeGap / 2, idle: true},
		{name: "new work", held: 1},
		{name: "unplugged", battery: true},
		{name: "plugged in", held: 1},
		{name: "turned off", off: true},
		{name: "refused", refused: true, warnings: 1},
		{name: "refused again", after: awakeRetry, refused: true, warnings: 1},
		{name: "too early to retry", warnings: 1},
		{name: "retried", after: awakeRetry, held: 1, warnings: 1},
		{name: "unknown power source", unknown: true, warnings: 2},
	} {
		now = now.Add(s.after)
		k.updatedAt = now // the machine has not slept
		k.update(now, !s.off, !s.idle)
		if held != s.held || warnings != s.warnings {
			t.Fatalf("%s: %d requests and %d warnings, want %d and %d", s.name, held, warnings, s.held, s.warnings)
		}
	}
}

func TestRequestToStayAwakeIsRenewedAfterSleep(t *testing.T) {
	requests, releases := 0, 0
	k := awakeKeeper{
		power: func(time.Time) (bool, int, bool) { return false, 0, true },
		prevent: func() (func(), error) {
			requests++
			return func() { releases++ }, nil
		},
	}
	for _, at := range []time.Duration{0, lookEvery, 2 * lookEvery, time.Hour, time.Hour + lookEvery} {
		k.update(noon.Add(at), true, true)
	}
	if requests != 2 || releases != 1 {
		t.Errorf("got %d requests and %d releases, want 2 and 1", requests, releases)
	}
}
