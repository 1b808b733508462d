package remote_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// beginnings is a coordinator that keeps what arrives of an upload, and breaks
// connections after so many bytes of each.
type beginnings struct {
	t          *testing.T
	breakAfter int64
	got        []byte
	came       int64 // bytes that were sent, those that were sent twice included
	stored     bool
}

func (s *beginnings) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	size, err := strconv.Atoi(r.Header.Get(protocol.HeaderSize))
	if err != nil {
		s.t.Errorf("an upload in parts without its size: %v", err)
	}
	offset := r.Header.Get(protocol.HeaderOffset)
	body := io.Reader(r.Body)
	if r.Header.Get("Content-Encoding") == "zstd" {
		z, err := zstd.NewReader(body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20))
		if err != nil {
			s.t.Error(err)
			return
		}
		defer z.Close()
		body = z
	}
	if offset == protocol.OffsetUnknown {
		w.Header().Set(protocol.HeaderOffset, strconv.Itoa(len(s.got)))
		w.WriteHeader(http.StatusAccepted)
		return
	}
	if offset != strconv.Itoa(len(s.got)) && (offset != "" || len(s.got) > 0) {
		s.t.Errorf("it goes on at %s, %d bytes are here", offset, len(s.got))
	}
	b, err := io.ReadAll(io.LimitReader(body, s.breakAfter))
	s.got, s.came = append(s.got, b...), s.came+int64(len(b))
	if err == nil && len(s.got) == size {
		s.stored = true
		w.WriteHeader(http.StatusNoContent)
		return
	}
	if _, more := body.Read(make([]byte, 1)); err == nil && errors.Is(more, io.EOF) {
		w.Header().Set(protocol.HeaderOffset, strconv.Itoa(len(s.got)))
		w.WriteHeader(http.StatusAccepted)
		return
	}
	panic(http.ErrAbortHandler)
}

// A large upload that breaks off again and again is sent once, not anew each
// time.
func TestLargeUploadGoesOnWhereItStopped(t *testing.T) {
	b, digest := content(10 << 20)
	for name, c := range map[string]struct {
		seeks bool
		most  int64
	}{
		"breaks off":              {most: 10 << 20},
		"breaks off, from a file": {seeks: true, most: 10 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				defer n.close()
				s := &beginnings{t: t, breakAfter: 1 << 20}
				n.serve("a:80", s.ServeHTTP)
				open := func() (io.ReadCloser, error) {
					if c.seeks {
						return seeking{bytes.NewReader(b)}, nil
					}
					return io.NopCloser(io.MultiReader(bytes.NewReader(b))), nil
				}
				err := n.open("http://a").Upload(t.Context(), key, protocol.PathBlobs, digest, int64(len(b)), open)
				if err != nil || !s.stored || task.Sum(s.got) != digest {
					t.Fatalf("got %v, stored %t, %d bytes", err, s.stored, len(s.got))
				}
				if s.came > c.most {
					t.Errorf("%d bytes were sent for a blob of %d", s.came, len(b))
				}
			})
		})
	}
}

type seeking struct{ *bytes.Reader }

func (seeking) Close() error { return nil }

// An upload whose process ended goes on at the coordinator that has most of it,
// whoever would be asked first.
func TestLargeUploadGoesOnWhereMostOfItIs(t *testing.T) {
	b, digest := content(10 << 20)
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		defer n.close()
		nodes := map[string]*beginnings{"a:80": {t: t}, "b:80": {t: t, got: bytes.Clone(b[:7<<20])}, "c:80": {t: t, got: bytes.Clone(b[:1<<20])}}
		for host, s := range nodes {
			s.breakAfter = 1 << 30
			n.serve(host, s.ServeHTTP)
		}
		err := n.open("http://a", "http://b", "http://c").Upload(t.Context(), key, protocol.PathBlobs, digest, int64(len(b)), func() (io.ReadCloser, error) {
			return io.NopCloser(bytes.NewReader(b)), nil
		})
		if s := nodes["b:80"]; err != nil || !s.stored || s.came != 3<<20 {
			t.Errorf("got %v, stored %t after %d bytes, want the last 3 MiB to be sent", err, s.stored, s.came)
		}
	})
}

// A blob that takes long to store is waited for, and what became of it is known: the
// coordinator says something now and then, since proxies give up where nobody does.
func TestUploadThatTakesLongToStore(t *testing.T) {
	b, digest := content(5 << 20)
	for outcome, c := range map[string]struct {
		code protocol.Code
		sent int
	}{
		`{"code":0,"error":""}`:             {sent: 1},
		`{"code":12,"error":"wrong bytes"}`: {code: protocol.CodeInvalid, sent: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			defer n.close()
			sent := 0
			n.serve("a:80", func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if r.Header.Get(protocol.HeaderOffset) == protocol.OffsetUnknown {
					w.Header().Set(protocol.HeaderOffset, "0")
					w.WriteHeader(http.StatusAccepted)
					return
				}
				sent++
				if r.Header.Get(protocol.HeaderAlive) != protocol.AliveWanted {
					t.Error("it does not say that it can wait")
				}
				w.Header().Set(protocol.HeaderAlive, protocol.AliveWanted)
				w.WriteHeader(http.StatusAccepted)
				for range 40 { // ten minutes
					_, _ = io.WriteString(w, " ")
					_ = http.NewResponseController(w).Flush()
					time.Sleep(15 * time.Second)
				}
				_, _ = io.WriteString(w, outcome)
			})
			err := n.open("http://a").Upload(t.Context(), key, protocol.PathBlobs, digest, int64(len(b)), func() (io.ReadCloser, error) {
				return io.NopCloser(bytes.NewReader(b)), nil
			})
			if c.code == 0 && err != nil || c.code != 0 && !protocol.HasCode(err, c.code) || sent != c.sent {
				t.Errorf("%s: got %v after %d sendings, want code %d after %d", outcome, err, sent, c.code, c.sent)
			}
		})
	}
}
