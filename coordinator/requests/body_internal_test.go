package requests

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

// stuck is a body whose last byte does not come.
type stuck struct {
	left    int
	waiting chan struct{}
	end     chan struct{}
}

func (s *stuck) Read(p []byte) (int, error) {
	if s.left == 0 {
		close(s.waiting)
		<-s.end
		return 0, errors.New("the connection has ended")
	}
	n := min(len(p), s.left)
	s.left -= n
	return n, nil
}

// Large bodies on their way take so much memory together; then small requests
// are still read, and large ones when the others have gone.
func TestBodiesTakeSoMuchMemory(t *testing.T) {
	s := &Server{}
	read := func(body io.Reader) error {
		r := httptest.NewRequest(http.MethodPost, "/", body)
		r.ContentLength = protocol.MaxEnvelope
		_, release, err := s.ReadBody(httptest.NewRecorder(), r, protocol.MaxEnvelope)
		release()
		return err
	}
	const many = 2
	const others = maxBodies - many*(protocol.MaxEnvelope-freeBody)
	s.bodies.Store(others)
	end, gone := make(chan struct{}), make(chan error, many)
	for range many {
		b := &stuck{left: protocol.MaxEnvelope, waiting: make(chan struct{}), end: end}
		go func() { gone <- read(b) }()
		<-b.waiting
	}
	large := func() io.Reader { return bytes.NewReader(make([]byte, protocol.MaxEnvelope)) }
	if err := read(large()); !protocol.HasCode(err, protocol.CodeOverloaded) {
		t.Errorf("a large request too many: %v", err)
	}
	if err := read(bytes.NewReader(make([]byte, freeBody))); err != nil {
		t.Errorf("a small request meanwhile: %v", err)
	}
	close(end)
	for range many {
		if err := <-gone; !protocol.HasCode(err, protocol.CodeMalformed) {
			t.Errorf("a request that broke off: %v", err)
		}
	}
	if err := read(large()); err != nil {
		t.Errorf("a large request after that: %v", err)
	}
	if n := s.bodies.Load(); n != others {
		t.Errorf("%d bytes are counted in the end, want %d", n, others)
	}
}

// A request that does not say how long it is, or is too long, is not read.
func TestBodiesAreAnnounced(t *testing.T) {
	s := &Server{}
	for _, k := range []struct {
		announced int64
		want      protocol.Code
	}{{-1, protocol.CodeMalformed}, {protocol.MaxEnvelope + 1, protocol.CodeTooLarge}, {1 << 62, protocol.CodeTooLarge}} {
		r := httptest.NewRequest(http.MethodPost, "/", io.MultiReader())
		r.Body, r.ContentLength = nil, k.announced
		if _, _, err := s.ReadBody(httptest.NewRecorder(), r, protocol.MaxEnvelope); !protocol.HasCode(err, k.want) {
			t.Errorf("a body of %d bytes: %v", k.announced, err)
		}
	}
}

// A body that is read where an earlier one was is what was sent, whichever of them
// is longer; and nobody keeps the memory of a long one.
func TestBodiesAreReadAgain(t *testing.T) {
	s := &Server{}
	for _, size := range []int{10, 5000, 3, 0, 5001, freeBody / 2, 7, freeBody, 100, 2 * freeBody, 20} {
		sent := bytes.Repeat([]byte{byte(size)}, size)
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(sent))
		got, release, err := s.ReadBody(httptest.NewRecorder(), r, protocol.MaxEnvelope)
		if err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%d bytes were sent, got %d (%v)", size, len(got), err)
		}
		if size < freeBody && cap(got) > freeBody+bytes.MinRead {
			t.Errorf("a body of %d bytes has room for %d", size, cap(got))
		}
		s.recycle(got)
		release()
	}
}
