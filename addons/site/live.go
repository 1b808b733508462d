package site

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	liveEvery   = 2 * time.Second // how often viewers receive changes
	liveSilence = 10              // after this many checks without a change, the event is repeated to detect dead connections
	maxViewers  = 4096            // leaves connections for volunteers
)

// feed sends server-sent events. Each viewer looks for news at its own pace, so a slow one skips events. All of them
// share the encoded event.
type feed struct {
	make    func() []byte // returns the current event: the same bytes while nothing has changed
	oneEach func() bool   // reports whether viewers must be admitted again for each event
	latest  pace.Cached[[]byte]
	viewers chan struct{} // a semaphore
	ended   chan struct{}
}

func newFeed(event func() []byte, oneEach func() bool) *feed {
	return &feed{make: event, oneEach: oneEach, viewers: make(chan struct{}, maxViewers), ended: make(chan struct{})}
}

// run disconnects all viewers when ctx ends.
func (f *feed) run(ctx context.Context) error {
	<-ctx.Done()
	close(f.ended)
	return ctx.Err()
}

func (f *feed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case f.viewers <- struct{}{}:
		defer func() { <-f.viewers }()
	default:
		w.Header().Set("Retry-After", "60")
		http.Error(w, "too many live viewers; the current status is available at "+protocol.PathOverview, http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // a reverse proxy must not buffer events
	var sent []byte
	for silent := 0; ; silent++ {
		event := f.latest.Get(views.FreshFor, f.make)
		if !bytes.Equal(event, sent) || silent == liveSilence {
			if sent != nil && f.oneEach() {
				return
			}
			_, err := answer.Stream(w).Write(event)
			if err != nil || http.NewResponseController(w).Flush() != nil {
				return
			}
			sent, silent = event, 0
		}
		select {
		case <-time.After(liveEvery):
		case <-f.ended:
			return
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
