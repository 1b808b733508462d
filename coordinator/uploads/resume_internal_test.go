package uploads

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/storage/reserve"
	"github.com/sheafgrid/sheaf/task"
)

// An upload in parts that is announced and does not come keeps no other one out.
func TestPartsTakeRoomAsTheyCome(t *testing.T) {
	kept, err := partial.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer kept.Close()
	const size = 8 << 20
	disk := reserve.NewDisk(1, func() (int64, error) { return size + 4<<20, nil })
	s := &Server{Config: Config{Logger: slog.New(slog.DiscardHandler), Partial: kept, Room: func(n int64) (func(), error) { return disk.Take(1, n) }}}
	part := func(id byte, size int64, body io.Reader) (int64, error) {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/", body)
		r.ContentLength = size
		return s.appendPart(&upload{w: httptest.NewRecorder(), r: r, file: partial.Owner{Digest: task.Digest{id}, Size: size}}, 0)
	}
	in, out := io.Pipe()
	slow := make(chan error, 1)
	go func() {
		_, err := part(1, size, in)
		slow <- err
	}()
	if _, err := out.Write(make([]byte, 8<<10)); err != nil {
		t.Fatal(err)
	}
	if n, err := part(2, size, bytes.NewReader(make([]byte, size))); n != size || err != nil {
		t.Errorf("beside a slow upload: %d bytes, %v", n, err)
	}
	if n, err := part(3, 2*size, bytes.NewReader(nil)); n != 0 || !errors.Is(err, storage.ErrNoSpace) {
		t.Errorf("more than there is room for: %d bytes, %v, want ErrNoSpace", n, err)
	}
	_ = out.CloseWithError(errCut)
	if err := <-slow; !errors.Is(err, errCut) {
		t.Errorf("the slow upload: %v, want %v", err, errCut)
	}
}

// Who stores for long says so to senders that can read it, and to no others.
func TestStoringForLong(t *testing.T) {
	wrong := protocol.Refuse(protocol.CodeInvalid, "wrong bytes")
	for name, c := range map[string]struct {
		alive  bool
		takes  time.Duration
		err    error
		status int // of the response
		sent   int // spaces
		says   string
	}{
		"soon":                 {alive: true, takes: time.Second, status: http.StatusNoContent},
		"soon, and refused":    {alive: true, takes: time.Second, err: wrong, status: wrong.Code.HTTPStatus()},
		"long":                 {alive: true, takes: 100 * time.Second, status: http.StatusAccepted, sent: 6, says: `{"code":0,"error":""}`},
		"long, and refused":    {alive: true, takes: 20 * time.Second, err: wrong, status: http.StatusAccepted, sent: 1, says: `{"code":12,"error":"wrong bytes"}`},
		"to an earlier client": {takes: 100 * time.Second, status: http.StatusNoContent},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{Config: Config{Refusal: protocol.AsError}}
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/", nil)
			if c.alive {
				r.Header.Set(protocol.HeaderAlive, protocol.AliveWanted)
			}
			err := s.storing(&upload{w: w, r: r}, func() error {
				time.Sleep(c.takes)
				return c.err
			})
			if err != nil {
				w.WriteHeader(protocol.AsError(err).Code.HTTPStatus())
			}
			status := w.Code
			said := strings.TrimSpace(w.Body.String())
			if status != c.status || status != http.StatusAccepted && !errors.Is(err, c.err) || said != c.says || strings.Count(w.Body.String(), " ")-strings.Count(said, " ") != c.sent {
				t.Errorf("%s: got %d, %v, %q", name, status, err, w.Body)
			}
		})
	}
}

// A part that is sent again, because its answer was lost, is refused unread and takes nothing of the ration.
func TestAPartAtAWrongOffsetCostsNothing(t *testing.T) {
	kept, err := partial.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer kept.Close()
	const size = 1 << 20
	s := &Server{Config: Config{Partial: kept}, quota: newQuota(func() (int64, error) { return 16 * size, nil }, time.Now)}
	for try := range 20 {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/", bytes.NewReader(make([]byte, size/2)))
		n, err := s.appendPart(&upload{w: httptest.NewRecorder(), r: r, file: partial.Owner{Size: size}, by: untrusted{account: task.Key{1}}}, 0)
		if n != size/2 || try > 0 && !errors.Is(err, partial.ErrOffset) {
			t.Fatalf("try %d: %d bytes, %v", try, n, err)
		}
	}
}
