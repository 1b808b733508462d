package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/protocol"
)

const (
	requestTimeout = 30 * time.Second // how long a signed request may take to arrive
	stallTimeout   = 30 * time.Second // how long an upload may stand still, or the sending of a snapshot
	minUploadRate  = 1 << 10          // bytes a second that an upload needs in the long run: nobody holds a connection for years
	maxSnapshots   = 2                // that are sent at a time: meanwhile changed pages of the state exist twice

	maxBodies = 256 << 20 // bytes of small requests' bodies in memory at a time, beyond the first freeBody of each
	freeBody  = 64 << 10
)

// readBody reads a small request within a limit and a time. The caller must call release, and may call readAgain if
// nobody kept a part of the body.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request, limit int64) (b []byte, release func(), err error) {
	switch {
	case r.ContentLength < 0: // memory would be taken again and again as it grows
		return nil, func() {}, protocol.Refuse(protocol.CodeMalformed, "a request needs a Content-Length")
	case r.ContentLength > limit:
		return nil, func() {}, protocol.Refuse(protocol.CodeTooLarge, "a request of %d bytes, at most %d are allowed", r.ContentLength, limit)
	}
	// Where the connection has no deadlines (in tests) the limit in bytes is left.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(requestTimeout))
	body := &countedBody{r: r.Body, all: &s.bodies}
	room, ok := s.read.Get().(*[]byte)
	if !ok {
		room = new([]byte)
	}
	b, err = readAll(body, r.ContentLength, *room)
	var busy *protocol.Error
	if err != nil && !errors.As(err, &busy) {
		err = protocol.Refuse(protocol.CodeMalformed, "the request did not arrive whole: %v", err)
	}
	return b, body.release, err
}

// readAgain lets a later body be read where this one is.
func (s *Server) readAgain(body []byte) {
	if cap(body) <= freeBody+bytes.MinRead { // who sends slowly holds no more than he would have taken
		s.read.Put(&body)
	}
}

type countedBody struct {
	r    io.Reader
	all  *atomic.Int64
	came int64
}

// Read reads what has come, unless there is too much of all.
func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	before := b.counted()
	b.came += int64(n)
	if more := b.counted() - before; more > 0 && b.all.Add(more) > maxBodies {
		return n, later(1000, "too many large requests are on their way; send this one again in a moment")
	}
	return n, err
}

func (b *countedBody) counted() int64 { return max(0, b.came-freeBody) }

func (b *countedBody) release() { b.all.Add(-b.counted()) }

// readAll reads a body into room if it fits. Memory is taken as bytes come, not as they are announced.
func readAll(r io.Reader, announced int64, room []byte) ([]byte, error) {
	if need := int(min(max(announced, 0), freeBody)) + bytes.MinRead; cap(room) < need {
		room = make([]byte, 0, need)
	}
	b := bytes.NewBuffer(room[:0])
	_, err := b.ReadFrom(r)
	return b.Bytes(), err
}

// movingBody is a body that may take its time, but may neither stall nor trickle. Waiting for the sender uses up its
// patience, and each byte restores some, up to stallTimeout: a fast beginning does not pay for hours of trickling.
type movingBody struct {
	r        io.Reader
	c        *http.ResponseController
	patience time.Duration
	ended    bool
	broke    func(cause error) // is told why the body broke off; may be nil
}

func newMovingBody(w http.ResponseWriter, r io.Reader) *movingBody {
	return &movingBody{r: r, c: http.NewResponseController(w), patience: stallTimeout}
}

// Why a sender is cut off.
var (
	errStalled   = fmt.Errorf("nothing arrived for %s", stallTimeout)
	errTrickling = fmt.Errorf("it arrived at less than %d bytes a second", minUploadRate)
)

// Read reads what has come. Behind the end there is no deadline: net/http reads on there, and would take it for the end
// of the connection and cancel what is done with the body.
func (b *movingBody) Read(p []byte) (int, error) {
	began := time.Now()
	if !b.ended {
		_ = b.c.SetReadDeadline(began.Add(b.patience)) // see readBody
	}
	n, err := b.r.Read(p)
	waited := time.Since(began)
	b.patience = min(b.patience-waited+time.Duration(n)*(time.Second/minUploadRate), stallTimeout)
	b.ended = b.ended || errors.Is(err, io.EOF)
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded):
	case waited > stallTimeout-time.Second:
		err = errStalled
	default:
		err = errTrickling
	}
	if err != nil && !b.ended && b.broke != nil {
		b.broke(err)
	}
	return n, err
}

// uploadBody is the plain bytes of an upload and their announced number. A store reads no more than that.
func (s *Server) uploadBody(w http.ResponseWriter, r *http.Request) (size int64, body io.Reader, done func(), err error) {
	moving := newMovingBody(w, r.Body)
	moving.broke = func(cause error) {
		if s.brokenUploads.Due(time.Now()) {
			s.cfg.Logger.Info("an upload broke off; its sender may resume it", "path", r.URL.Path, "why", cause)
		}
	}
	switch r.Header.Get("Content-Encoding") {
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
	return 0, nil, nil, protocol.Refuse(protocol.CodeMalformed, "an upload may be compressed with zstd, not with %q", r.Header.Get("Content-Encoding"))
}

// Bounds for compressed uploads: each takes about twice its window of memory while it comes.
const (
	maxDecoders   = 64
	decoderWindow = 1 << 20
)

// decoders decompress uploads, so many at a time.
type decoders struct {
	turns chan struct{} // holds one for each that is in use
	idle  *sync.Pool    // of *zstd.Decoder
}

func newDecoders() decoders {
	return decoders{turns: make(chan struct{}, maxDecoders), idle: &sync.Pool{}}
}

// decode is the plain bytes of compressed ones; done must be called.
func (d *decoders) decode(r io.Reader) (plain io.Reader, done func(), err error) {
	select {
	case d.turns <- struct{}{}:
	default:
		return nil, nil, later(2000, "too many compressed uploads are on their way; try again in a moment, or send it as it is")
	}
	z, ok := d.idle.Get().(*zstd.Decoder)
	if ok {
		err = z.Reset(r)
	} else {
		// It starts no goroutine, so that the pool may forget it.
		z, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(decoderWindow), zstd.WithDecoderLowmem(true))
	}
	if err != nil {
		<-d.turns
		return nil, nil, fmt.Errorf("zstd: %w", err)
	}
	return z, func() {
		if z.Reset(nil) == nil { // it holds on to no body
			d.idle.Put(z)
		}
		<-d.turns
	}, nil
}
