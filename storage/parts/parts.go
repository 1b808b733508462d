// Package parts answers requests for parts of blobs (protocol.PartPath), for coordinators and mirrors alike.
//
// A part is compressed with zstd if the client accepts that and it saves bytes. A chunk that the store keeps
// compressed is sent as it is; other parts are compressed on demand, within a fixed amount of memory. The package starts
// no goroutine.
package parts

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Request is a validated request for a part.
type Request struct {
	Blob           task.Digest
	offset, length int64
	zstd           bool // the client accepts it
}

// Parse reads a request that matched protocol.PartPattern. Its error is a *protocol.Error.
func Parse(r *http.Request) (Request, error) {
	blob, err := task.ParseDigest(r.PathValue("digest"))
	if err != nil {
		return Request{}, protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	offset, badOffset := strconv.ParseUint(r.PathValue("offset"), 10, 62)
	length, badLength := strconv.ParseUint(r.PathValue("length"), 10, 62)
	if badOffset != nil || badLength != nil || length == 0 || length > protocol.PartSize {
		return Request{}, protocol.Refuse(protocol.CodeMalformed, "expected an offset and a length of 1 to %d bytes after /parts/", protocol.PartSize)
	}
	return Request{blob, int64(offset), int64(length), acceptsZstd(r.Header.Get("Accept-Encoding"))}, nil
}

// Range returns the bytes from ≤ i < to that the request asks for.
func (q Request) Range() (from, to int64) { return q.offset, q.offset + q.length }

func acceptsZstd(header string) bool {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		name, weight, weighted := strings.Cut(strings.ReplaceAll(item, " ", ""), ";q=")
		if name == "zstd" {
			q, err := strconv.ParseFloat(weight, 64)
			return !weighted || err == nil && q > 0
		}
	}
	return false
}

// Limits on compressing on demand.
const (
	maxCompressing = 32      // parts in memory, being compressed or sent; further ones are sent uncompressed
	minCompressed  = 1 << 10 // bytes below which the headers outweigh any gain
	sampleSize     = 8 << 10 // bytes that are compressed to predict the rest
)

// Sender sends parts. Its methods may be called from any goroutine.
type Sender struct {
	slots   chan struct{} // holds a token for each part in memory
	encoder func() (*zstd.Encoder, error)
}

// NewSender returns a Sender, which allocates its compressor on first use.
func NewSender() *Sender {
	return &Sender{slots: make(chan struct{}, maxCompressing), encoder: sync.OnceValues(func() (*zstd.Encoder, error) {
		// Two encoders, so that downloads never take more than two cores for compression.
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(2), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithWindowSize(protocol.PartSize), zstd.WithLowerEncoderMem(true))
	})}
}

// Send answers a request with a part of b. If it returns an error, it has written nothing.
func (s *Sender) Send(w http.ResponseWriter, q Request, b storage.Blob) error {
	if q.offset > b.Size() {
		return protocol.Refuse(protocol.CodeInvalid, "blob %s is %d bytes long, so offset %d is out of range", q.Blob.Short(), b.Size(), q.offset)
	}
	body := io.NewSectionReader(b, q.offset, min(q.length, b.Size()-q.offset))
	if frame := s.compressed(q, b, body); frame != nil {
		defer frame.release()
		w.Header().Set("Content-Encoding", "zstd")
		body = frame.SectionReader
	} else if _, err := body.ReadAt(make([]byte, 1), 0); err != nil && err != io.EOF {
		return err // once the status is sent, the cause cannot be reported
	}
	SetHeaders(w.Header(), b)
	w.Header().Add("Vary", "Accept-Encoding")
	w.Header().Set(protocol.HeaderSize, strconv.FormatInt(b.Size(), 10))
	w.Header().Set("Content-Length", strconv.FormatInt(body.Size(), 10))
	_, _ = io.Copy(w, body) // after a failure the client sees too few bytes, and resumes elsewhere
	return nil
}

// Unverified marks a blob whose bytes have not been checked against its digest yet.
type Unverified interface{ Unverified() }

// SetHeaders marks a response as bytes of b, which a browser must not display. Caches may keep them unless b is
// Unverified, or the response already says otherwise.
func SetHeaders(h http.Header, b storage.Blob) {
	if _, unverified := b.(Unverified); unverified {
		ForbidCaching(h)
	} else if h.Get("Cache-Control") == "" {
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", "attachment")
}

// ForbidCaching marks a response that no cache may keep.
func ForbidCaching(h http.Header) {
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Expires", "0") // deploy/nginx-mirror.conf ignores Cache-Control
}

// frame is a compressed part.
type frame struct {
	*io.SectionReader
	release func() // must be called once it is sent
}

// compressed returns a part as a zstd frame, or nil if it is to be sent uncompressed.
func (s *Sender) compressed(q Request, b storage.Blob, part *io.SectionReader) *frame {
	if !q.zstd || part.Size() < minCompressed {
		return nil
	}
	wholeChunk := q.offset%storage.ChunkSize == 0 && part.Size() == min(storage.ChunkSize, b.Size()-q.offset)
	if c, ok := b.(storage.Compressed); ok && wholeChunk {
		if stored := c.CompressedChunk(q.offset / storage.ChunkSize); stored != nil {
			return &frame{stored, func() {}}
		}
	}
	select {
	case s.slots <- struct{}{}:
	default:
		return nil
	}
	release := func() { <-s.slots }
	packed := s.compress(part)
	if packed == nil {
		release()
		return nil
	}
	return &frame{io.NewSectionReader(bytes.NewReader(packed), 0, int64(len(packed))), release}
}

// compress returns nil unless a sample from the middle of the part, and then all of it, shrinks by an eighth.
func (s *Sender) compress(part *io.SectionReader) (packed []byte) {
	encoder, err := s.encoder()
	if err != nil {
		return nil
	}
	sizes := []int64{sampleSize, part.Size()}
	if part.Size() <= 2*sampleSize {
		sizes = sizes[1:]
	}
	for _, size := range sizes {
		plain := make([]byte, size)
		if n, _ := part.ReadAt(plain, (part.Size()-size)/2); n < len(plain) {
			return nil // the error is met again when the part is sent uncompressed
		}
		packed = encoder.EncodeAll(plain, nil)
		if len(packed) > len(plain)-len(plain)/8 {
			return nil
		}
	}
	return packed
}
