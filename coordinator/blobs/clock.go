package blobs

import (
	"context"
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/task"
)

// Clock is service time, as far as this node knows. A node's stores keep a blob for a while from the time at which they
// were last asked for it; one that lags behind in the log must not think that this was long ago.
type Clock interface {
	Now() task.Millis
	// Advance tells of a time that a peer knows. Its error is one of the disk.
	Advance(task.Millis) error
}

// headerTime carries the sender's cluster time to peers, in milliseconds.
const headerTime = "Sheaf-Node-Time"

// UseClock makes a Store tell its clock, and its peers', when it is asked for blobs. now is service time by this
// node's state, which may be ahead of the clock.
func (s *Store) UseClock(c Clock, now func() task.Millis) {
	s.clock = c
	s.now = now
}

type timeKey struct{}

// stamped notes that blobs are asked for now. Requests to peers made with the context that it returns say so, too.
func (s *Store) stamped(ctx context.Context) (context.Context, error) {
	if s.clock == nil {
		return ctx, nil
	}
	now := max(s.clock.Now(), s.now())
	return context.WithValue(ctx, timeKey{}, now), s.clock.Advance(now)
}

// stamp copies the time of a request's context into its header.
func stamp(req *http.Request) {
	if now, ok := req.Context().Value(timeKey{}).(task.Millis); ok {
		req.Header.Set(headerTime, strconv.FormatInt(int64(now), 10))
	}
}

// noteTime takes note of a peer's time. What is no number says nothing.
func (s *Store) noteTime(r *http.Request) error {
	now, err := strconv.ParseInt(r.Header.Get(headerTime), 10, 64)
	if s.clock == nil || err != nil {
		return nil
	}
	return s.clock.Advance(task.Millis(now))
}
