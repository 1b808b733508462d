package site

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	liveEvery   = 2 * time.Second // how often viewers receive changes
	liveSilence = 10              // after this many checks without a change, the event is repeated to detect dead connections
	maxViewers  = 4096            // leaves connections for volunteers
)

// feed broadcasts server-sent events. One goroutine encodes each event once, and slow viewers skip events.
type feed struct {
	make    func() []byte // returns the current event: the same bytes while nothing has changed
	oneEach func() bool   // reports whether viewers must be admitted again for each event; may be nil

	mu      sync.Mutex
	viewers int
	came    chan struct{} // signals the arrival of the first viewer
	event   []byte        // the latest event, or nil if that may be outdated
	next    chan struct{} // closed at the next event, or when the feed ends
	silent  int           // checks since the last event
	ended   bool
}

func newFeed(fn func() []byte) *feed {
	return &feed{make: fn, came: make(chan struct{}, 1), next: make(chan struct{})}
}

// run feeds viewers until ctx ends. While there are none it does nothing.
func (f *feed) run(ctx context.Context) error {
	defer f.end()
	for {
		pause := f.came
		var tick <-chan time.Time
		if f.watched() {
			f.send(f.make())
			pause, tick = nil, time.After(liveEvery)
		}
		select {
		case <-pause:
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *feed) watched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.viewers > 0
}

func (f *feed) send(event []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent++
	if bytes.Equal(event, f.event) && f.silent < liveSilence {
		return
	}
	f.event, f.silent = event, 0
	close(f.next)
	f.next = make(chan struct{})
}

func (f *feed) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = true
	close(f.next)
}

func (f *feed) join() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended || f.viewers >= maxViewers {
		return false
	}
	f.viewers++
	if f.viewers == 1 {
		f.event = nil // it may be old
		select {
		case f.came <- struct{}{}:
		default:
		}
	}
	return true
}

func (f *feed) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.viewers--
}

func (f *feed) latest() (event []byte, next <-chan struct{}, ended bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.event, f.next, f.ended
}

func (f *feed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !f.join() {
		w.Header().Set("Retry-After", "60")
		http.Error(w, "too many live viewers; the current status is available at "+protocol.PathOverview, http.StatusServiceUnavailable)
		return
	}
	defer f.leave()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // a reverse proxy must not buffer events
	c := http.NewResponseController(w)
	out := answer.Stream(w)
	for sent := false; ; {
		event, next, ended := f.latest()
		if ended || sent && f.oneEach != nil && f.oneEach() {
			return
		}
		if event != nil {
			if _, err := out.Write(event); err != nil || c.Flush() != nil {
				return
			}
			sent = true
		}
		select {
		case <-next:
		case <-r.Context().Done():
			return
		}
	}
}

func (s *Site) membersOnly() (only bool) {
	s.Node.View(func(v *state.State) { only = !v.Registry.Admits(task.Key{}) })
	return only
}

func (s *Site) event() []byte {
	if s.Members.NotYet() != nil {
		return []byte(":\n\n") // a comment: pages keep the numbers that they have
	}
	b, err := json.Marshal(s.summary.Overview())
	if err != nil {
		panic(err) // it has numbers and names alone
	}
	return append(append([]byte("data: "), b...), "\n\n"...)
}
