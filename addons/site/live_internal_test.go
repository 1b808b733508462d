package site

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// watcher takes events as somebody does whose connection has room for them.
func watcher(t *testing.T, f *feed) (got func() string) {
	t.Helper()
	if !f.join() {
		t.Fatal("it was not let in")
	}
	var mu sync.Mutex
	var events []string
	go func() {
		defer f.leave()
		for {
			event, next, ended := f.latest()
			if ended {
				return
			}
			if event != nil {
				mu.Lock()
				events = append(events, string(event))
				mu.Unlock()
			}
			<-next
		}
	}()
	return func() string {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		defer func() { events = nil }()
		return strings.Join(events, " ")
	}
}

// Viewers get what stands when they come, then each change, once. In a long silence they get
// something that shows that the connection lives.
func TestFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var value, made atomic.Int64
		f := newFeed(func() []byte { made.Add(1); return []byte(fmt.Sprint(value.Load())) })
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- f.run(ctx) }()
		time.Sleep(time.Hour)
		if made.Load() != 0 {
			t.Errorf("made %d events for nobody", made.Load())
		}
		first := watcher(t, f)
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
		if f.watched() || f.join() {
			t.Error("somebody stayed, or came in, after the end")
		}
	})
}

func TestFeedBoundsItsViewers(t *testing.T) {
	f := newFeed(func() []byte { return nil })
	for range maxViewers {
		if !f.join() {
			t.Fatal("turned away too early")
		}
	}
	w := httptest.NewRecorder()
	if f.ServeHTTP(w, httptest.NewRequest("GET", "/", nil)); w.Code != 503 || w.Header().Get("Retry-After") == "" {
		t.Errorf("one too many got %d", w.Code)
	}
}

// BenchmarkViewers is what an event costs with 2,000 viewers, over real connections, with all
// that the viewers do: there is one in liveEvery at most.
func BenchmarkViewers(b *testing.B) {
	const viewers = 2000
	event := []byte("data: " + strings.Repeat("x", 4000) + "\n\n")
	f := newFeed(nil)
	var all, got sync.WaitGroup
	defer all.Wait()
	server := httptest.NewServer(f)
	defer server.Close()
	defer f.end()
	for range viewers {
		c, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			b.Fatal(err)
		}
		if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			b.Fatal(err)
		}
		all.Go(func() {
			defer c.Close()
			for r := bufio.NewReader(c); ; {
				line, err := r.ReadSlice('\n')
				if err != nil {
					return
				}
				if len(line) > 1000 {
					got.Done()
				}
			}
		})
	}
	for joined := 0; joined < viewers; time.Sleep(time.Millisecond) {
		f.mu.Lock()
		joined = f.viewers
		f.mu.Unlock()
	}
	for i := 0; b.Loop(); i++ {
		event[6] = byte('a' + i%2)
		got.Add(viewers)
		f.send(append([]byte(nil), event...))
		got.Wait()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(liveEvery.Nanoseconds())*100, "%core")
}
