package site

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// screen records the events of one viewer.
type screen struct {
	*httptest.ResponseRecorder
	events chan string
}

func (s screen) Write(event []byte) (int, error) {
	s.events <- string(event)
	return len(event), nil
}

func never() bool { return false }

// watcher takes events as somebody does whose connection has room for them.
func watcher(t *testing.T, f *feed) (got func() string) {
	s := screen{httptest.NewRecorder(), make(chan string, 100)}
	go f.ServeHTTP(s, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil))
	return func() string {
		synctest.Wait()
		var events []string
		for len(s.events) > 0 {
			events = append(events, <-s.events)
		}
		return strings.Join(events, " ")
	}
}

// Viewers get what stands when they come, then each change, once. In a long silence they get
// something that shows that the connection lives.
func TestFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var value, made atomic.Int64
		f := newFeed(func() []byte { made.Add(1); return []byte(fmt.Sprint(value.Load())) }, never)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- f.run(ctx) }()
		time.Sleep(time.Hour)
		if made.Load() != 0 {
			t.Errorf("made %d events for nobody", made.Load())
		}
		first := watcher(t, f)
		synctest.Wait()
		for i := range 10 {
			value.Store(int64(i / 2)) // every second time nothing has changed
			time.Sleep(liveEvery)
			synctest.Wait()
		}
		if got := first(); got != "0 1 2 3 4" {
			t.Errorf("the first viewer got %s", got)
		}
		late := watcher(t, f)
		if got := late(); got != "4" {
			t.Errorf("who came late began with %s", got)
		}
		time.Sleep(2 * liveSilence * liveEvery)
		if got := late(); got != "4 4" {
			t.Errorf("in a long silence %q came, want two events that show it lives", got)
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("it ended with %v", err)
		}
		synctest.Wait()
		watcher(t, f)()
		if len(f.viewers) > 0 {
			t.Error("somebody stayed after the end")
		}
	})
}

func TestFeedBoundsItsViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		made := 0
		f := newFeed(func() []byte { made++; return []byte("event") }, never)
		for range maxViewers {
			if watcher(t, f)() != "event" {
				t.Fatal("turned away too early")
			}
		}
		if made != 1 {
			t.Errorf("the event was made %d times, want once for all viewers", made)
		}
		w := httptest.NewRecorder()
		f.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		if w.Code != 503 || w.Header().Get("Retry-After") == "" {
			t.Errorf("one too many got %d", w.Code)
		}
	})
}
