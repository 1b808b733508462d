package doctor

import (
	"testing"
	"time"
)

// A cluster's time lags after a day without a leader or without requests. That does not make the local clock wrong.
func TestDoctorBelievesTheClock(t *testing.T) {
	here := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	for behind, want := range map[time.Duration]bool{-24 * time.Hour: true, 0: true, maxClockLag: true, maxClockLag + time.Second: false, time.Hour: false} {
		if f := checkClock(here, here.Add(behind)); f.OK != want {
			t.Errorf("a clock that is %s behind the cluster's: %+v", behind, f)
		}
	}
}
