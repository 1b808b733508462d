package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// stallTimeout is how long a transfer between two nodes may make no progress. Nothing limits its total time.
const stallTimeout = time.Minute

// errStalled is wrapped by the error of a request that a peer left unanswered or unfinished.
var errStalled = errors.New("the peer has stalled")

// watchdog cancels a request that makes no progress.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

// newWatchdog allows a request the given time for its first progress, and stallTimeout from then on. The caller must
// call stop.
func newWatchdog(parent context.Context, first time.Duration) *watchdog {
	w := &watchdog{}
	w.ctx, w.cancel = context.WithCancelCause(parent)
	w.timer = time.AfterFunc(first, func() { w.cancel(errStalled) })
	return w
}

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// explain replaces an error that the watchdog caused with errStalled.
func (w *watchdog) explain(err error) error {
	if err != nil && !errors.Is(err, io.EOF) && errors.Is(context.Cause(w.ctx), errStalled) {
		return fmt.Errorf("%w: timed out waiting for data or a response", errStalled)
	}
	return err
}

// requestBody counts the transport's asking for more bytes as progress. It asks for up to 256 KiB at a time, so a
// connection must carry about 4 KiB a second.
type requestBody struct {
	io.Reader
	watchdog *watchdog
}

// Read implements io.Reader. Time spent waiting for the source is not the peer's.
func (b requestBody) Read(p []byte) (int, error) {
	b.watchdog.timer.Stop()
	n, err := b.Reader.Read(p)
	if b.watchdog.ctx.Err() == nil {
		b.watchdog.timer.Reset(stallTimeout)
	}
	return n, err
}

// responseBody fails a Read that gets no bytes for stallTimeout. Time between reads is not the peer's.
type responseBody struct {
	io.ReadCloser
	watchdog *watchdog
}

// Read implements io.Reader.
func (b responseBody) Read(p []byte) (int, error) {
	b.watchdog.timer.Reset(stallTimeout)
	n, err := b.ReadCloser.Read(p)
	b.watchdog.timer.Stop()
	return n, b.watchdog.explain(err)
}

// Close ends the request.
func (b responseBody) Close() error {
	defer b.watchdog.stop()
	return b.ReadCloser.Close()
}

// movingWriter fails an answer that the peer stops reading.
type movingWriter struct {
	w       io.Writer
	control *http.ResponseController
}

func newMovingWriter(w http.ResponseWriter) movingWriter {
	return movingWriter{w, http.NewResponseController(w)}
}

// Write implements io.Writer.
func (m movingWriter) Write(p []byte) (n int, err error) {
	const piece = 64 << 10
	for n < len(p) && err == nil {
		_ = m.control.SetWriteDeadline(time.Now().Add(stallTimeout)) // simulated connections have no deadlines
		var k int
		k, err = m.w.Write(p[n:min(len(p), n+piece)])
		n += k
	}
	return n, err
}
