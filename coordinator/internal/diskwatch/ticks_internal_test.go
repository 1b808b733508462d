package diskwatch

import (
	"testing"
	"testing/synctest"
	"time"
)

// A process that is stopped in the middle of a write sees no ticks meanwhile.
func TestTimeWithoutTicksDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New()
		w.Begin("the log", "/data")
		time.Sleep(time.Hour)
		for i := range Hangs / time.Second {
			if err := w.tick(); err != nil {
				t.Fatalf("tick %d: %v", i, err)
			}
		}
		if w.tick() == nil {
			t.Error("the write does not count as hung")
		}
	})
}
