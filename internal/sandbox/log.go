package sandbox

import (
	"errors"
	"io"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// A child can be killed at any moment, so it keeps its parent up to date with the end of what the program has printed.
const (
	logInterval = 100 * time.Millisecond
	logTail     = task.MaxLogStream + 1 // the extra byte tells Log.Clean that the beginning is missing

)

// tailFunc fills b with the end of a stream, and returns the number of bytes and the size of the whole stream.
type tailFunc func(stream string, b []byte) (n int, size int64)

// follow starts sending the log of a program that has begun.
func (h *heartbeat) follow(tail tailFunc) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tail, h.logFrame = tail, make([]byte, frameHead+logTail)
}

// sendLog sends the streams that have grown. Like beat, it leaves no garbage.
func (h *heartbeat) sendLog() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tail == nil {
		return
	}
	for i, stream := range [...]string{task.OutputStdout, task.OutputStderr} {
		n, size := h.tail(stream, h.logFrame[frameHead:])
		if size != h.logged[i] {
			h.logged[i] = size
			_ = h.replies.send(frameStdout+frameKind(i), h.logFrame[:frameHead+n]) // beat notices if the parent is gone
		}
	}
}

// receiveTrap completes the outcome of a trap. The result stands even if the rejected files cannot be read.
func (r *run) receiveTrap(replies io.Reader, buffer *[]byte, o *Outcome) {
	rejected := &Outcome{Outputs: o.Outputs}
	if len(o.Outputs) > 0 && r.Output == nil && receiveContents(replies, buffer, rejected, nil) == nil {
		o.Rejected = rejected
	}
	if o.Exit >= task.ExitBadOutput { // the diagnostic's last line names the file, or the operation on tensors
		text := strings.TrimSpace(o.Diagnostic)
		r.logReason(text[strings.LastIndexByte(text, '\n')+1:])
	}
	o.Outputs, o.Log = nil, r.log.Clean()
}

// logAfter returns the log of a run that ended with an error, or nil if the program was not the cause.
func (r *run) logAfter(err error) *task.Log {
	switch {
	case errors.Is(err, ErrWallLimit), errors.Is(err, ErrOutgrown):
		r.logReason(strings.TrimPrefix(err.Error(), "sandbox: "))
	case !errors.Is(err, ErrChildDied): // its text may describe this machine, so it stays out of the log
		return nil
	}
	return r.log.Clean()
}

// logReason adds a line to the log's standard error.
func (r *run) logReason(reason string) {
	r.log.Stderr = strings.TrimPrefix(strings.TrimSuffix(r.log.Stderr, "\n")+"\nsheaf: "+reason+"\n", "\n")
}
