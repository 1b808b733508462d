package requests

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/protocol"
)

const (
	requestTimeout = 30 * time.Second // how long a request may take to arrive
	maxBodies      = 256 << 20        // total bytes of request bodies in memory, not counting the first freeBody bytes of each
	freeBody       = 64 << 10
)

// ReadBody reads a request body into memory, within a size limit and a timeout. Memory is allocated as bytes arrive,
// not as they are announced. The caller must call release, even after an error.
func (s *Server) ReadBody(w http.ResponseWriter, r *http.Request, limit int64) (b []byte, release func(), err error) {
	switch {
	case r.ContentLength < 0: // the buffer would be reallocated repeatedly
		return nil, func() {}, protocol.Refuse(protocol.CodeMalformed, "a request needs a Content-Length")
	case r.ContentLength > limit:
		return nil, func() {}, protocol.Refuse(protocol.CodeTooLarge, "the request is %d bytes; the limit is %d", r.ContentLength, limit)
	}
	// Connections in tests have no deadlines; the size limit still applies to them.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(requestTimeout))
	body := &countedBody{r: r.Body, all: &s.bodies}
	room := *s.buffers.get()
	if need := int(min(r.ContentLength, freeBody)) + bytes.MinRead; cap(room) < need {
		room = make([]byte, 0, need)
	}
	buffer := bytes.NewBuffer(room[:0])
	_, err = buffer.ReadFrom(body)
	var busy *protocol.Error
	if err != nil && !errors.As(err, &busy) {
		err = protocol.Refuse(protocol.CodeMalformed, "the request was incomplete: %v", err)
	}
	return buffer.Bytes(), body.release, err
}

// recycle offers the buffer of a body that is no longer referenced to later requests.
func (s *Server) recycle(body []byte) {
	if cap(body) <= freeBody+bytes.MinRead { // a slow sender must not get hold of a large buffer
		s.buffers.Put(&body)
	}
}

// countedBody adds the bytes of a body to the total of all bodies in memory.
type countedBody struct {
	r    io.Reader
	all  *atomic.Int64
	came int64
}

// Read fails once the total exceeds maxBodies.
func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	before := b.counted()
	b.came += int64(n)
	if more := b.counted() - before; more > 0 && b.all.Add(more) > maxBodies {
		return n, answer.Later(1000, "too many large requests are in progress; try again in a moment")
	}
	return n, err
}

func (b *countedBody) counted() int64 { return max(0, b.came-freeBody) }

func (b *countedBody) release() { b.all.Add(-b.counted()) }
