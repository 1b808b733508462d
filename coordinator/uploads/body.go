package uploads

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/protocol"
)

const minUploadRate = 1 << 10 // bytes a second, on average, so that no sender holds a connection for years

// timedBody is a body that may be slow, but may neither stall nor trickle. Waiting for the sender uses up its patience,
// and each byte restores some, up to answer.StallTimeout, so a fast start does not pay for hours of trickling.
type timedBody struct {
	r        io.Reader
	c        *http.ResponseController
	patience time.Duration
	ended    bool
	broke    func(cause error) // called when the body breaks off; may be nil
}

func newTimedBody(w http.ResponseWriter, r io.Reader) *timedBody {
	return &timedBody{r: r, c: http.NewResponseController(w), patience: answer.StallTimeout}
}

// Why a sender is cut off.
var (
	errStalled   = fmt.Errorf("nothing arrived for %s", answer.StallTimeout)
	errTrickling = fmt.Errorf("data arrived at less than %d bytes a second", minUploadRate)
)

// Read sets no deadline after the end of the body. net/http keeps reading there, and would treat a timeout as a closed
// connection and cancel the request.
func (b *timedBody) Read(p []byte) (int, error) {
	began := time.Now()
	if !b.ended {
		_ = b.c.SetReadDeadline(began.Add(b.patience)) // connections in tests have no deadlines
	}
	n, err := b.r.Read(p)
	waited := time.Since(began)
	b.patience = min(b.patience-waited+time.Duration(n)*(time.Second/minUploadRate), answer.StallTimeout)
	b.ended = b.ended || errors.Is(err, io.EOF)
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded):
	case waited > answer.StallTimeout-time.Second:
		err = errStalled
	default:
		err = errTrickling
	}
	if err != nil && !b.ended && b.broke != nil {
		b.broke(err)
	}
	return n, err
}

// uploadBody returns an upload's announced size and its decompressed bytes. A store reads no more than that size.
func (s *Server) uploadBody(u *upload) (size int64, body io.Reader, done func(), err error) {
	r := u.r
	moving := newTimedBody(u.w, r.Body)
	moving.broke = func(cause error) {
		if s.brokenUploads.Due(time.Now()) {
			s.Logger.Info("an upload was interrupted; the sender can resume it", "path", r.URL.Path, "why", cause)
		}
	}
	encoding := r.Header.Get("Content-Encoding")
	switch encoding {
	case "":
		if r.ContentLength < 0 {
			return 0, nil, nil, protocol.Refuse(protocol.CodeMalformed, "an upload needs a Content-Length")
		}
		return r.ContentLength, moving, func() {}, nil
	case "zstd":
		size, err := strconv.ParseInt(r.Header.Get(protocol.HeaderSize), 10, 64)
		if err != nil || size < 0 {
			return 0, nil, nil, protocol.Refuse(protocol.CodeMalformed, "a compressed upload needs the header %s", protocol.HeaderSize)
		}
		plain, done, err := s.decoders.decode(moving)
		return size, plain, done, err
	}
	return 0, nil, nil, protocol.Refuse(protocol.CodeMalformed, "an upload may be compressed with zstd, not with %q", encoding)
}

// Limits for compressed uploads. Each needs about twice its window in memory.
const (
	maxDecoders   = 64
	decoderWindow = 1 << 20
)

// decoders decompress up to maxDecoders uploads at a time.
type decoders struct {
	turns chan struct{} // semaphore
	idle  *sync.Pool    // of *zstd.Decoder
}

func newDecoders() decoders {
	return decoders{turns: make(chan struct{}, maxDecoders), idle: &sync.Pool{}}
}

// decode returns a reader that decompresses r. The caller must call done.
func (d *decoders) decode(r io.Reader) (plain io.Reader, done func(), err error) {
	select {
	case d.turns <- struct{}{}:
	default:
		return nil, nil, answer.Later(2000, "too many compressed uploads are in progress; try again in a moment, or upload without compression")
	}
	z, ok := d.idle.Get().(*zstd.Decoder)
	if ok {
		err = z.Reset(r)
	} else {
		// This decoder starts no goroutine, so the pool may drop it without closing it.
		z, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(decoderWindow), zstd.WithDecoderLowmem(true))
	}
	if err != nil {
		<-d.turns
		return nil, nil, fmt.Errorf("zstd: %w", err)
	}
	return z, func() {
		if z.Reset(nil) == nil { // drops the reference to the body
			d.idle.Put(z)
		}
		<-d.turns
	}, nil
}
