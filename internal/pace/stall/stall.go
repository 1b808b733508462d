// Package stall ends transfers that make no progress.
package stall

import (
	"context"
	"errors"
	"io"
	"time"
)

// Err is the cause with which a Watchdog ends its context.
var Err = errors.New("the transfer stalled")

// Watchdog ends a context when nobody has reset it for a while.
type Watchdog struct {
	ctx context.Context
	*time.Timer
	limit time.Duration
}

// Watch returns a context that ends with Err unless the watchdog is reset often enough; stop must be called.
func Watch(ctx context.Context, limit time.Duration) (_ context.Context, w *Watchdog, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	w = &Watchdog{ctx, time.AfterFunc(limit, func() { cancel(Err) }), limit}
	return ctx, w, func() {
		w.Stop()
		cancel(nil)
	}
}

// Reader resets the watchdog whenever something is read, and says why reading failed.
func (w *Watchdog) Reader(r io.Reader) io.Reader { return watchedReader{r, w} }

type watchedReader struct {
	r   io.Reader
	dog *Watchdog
}

func (r watchedReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	if n > 0 {
		r.dog.Reset(r.dog.limit)
	}
	if cause := context.Cause(r.dog.ctx); cause != nil && err != nil && err != io.EOF {
		err = cause
	}
	return n, err
}
