package mirror

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
)

// Windows reports a part that is being deleted as inaccessible rather than missing.
func TestReaderOfAnUnreadablePartWaitsForTheFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fetch{dir: t.TempDir(), size: 1, done: make(chan struct{}), err: errors.New("the outcome of the fetch")}
		f.start()
		close(f.arrived[0])
		err := os.Mkdir(f.path(0), 0o700)
		if err != nil {
			t.Fatal(err)
		}
		go func() { _, err = new(Mirror).arriving(t.Context(), f).ReadAt(make([]byte, 1), 0) }()
		synctest.Wait()
		close(f.done)
		synctest.Wait()
		if !errors.Is(err, f.err) {
			t.Errorf("got %v, want %v", err, f.err)
		}
	})
}
