package mirror_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage/mirror"
	"github.com/sheafgrid/sheaf/task"
)

// cluster is a Source of a few blobs.
type cluster struct {
	mu     sync.Mutex
	blobs  map[string][]byte
	breaks int // the next so many downloads break off in their middle
	sent   int // bytes
	asked  int
}

func (c *cluster) Open(_ context.Context, path string, offset int64) (int64, io.ReadCloser, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked++
	b, ok := c.blobs[path]
	if !ok {
		return 0, nil, protocol.Refuse(protocol.CodeNotFound, "there is no such blob")
	}
	b = b[offset:]
	r := io.Reader(&counting{c, bytes.NewReader(b)})
	if c.breaks > 0 {
		c.breaks--
		r = io.MultiReader(io.LimitReader(r, int64(len(b)/2)), broken{})
	}
	return int64(len(b)), io.NopCloser(r), nil
}

type counting struct {
	c *cluster
	r io.Reader
}

func (c *counting) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.c.mu.Lock()
	defer c.c.mu.Unlock()
	c.c.sent += n
	return n, err
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, errors.New("the line is dead") }

func (c *cluster) add(seed uint64, size int) (task.Digest, []byte) {
	b := make([]byte, size)
	rnd := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)})
	_, _ = rnd.Read(b)
	d := task.Sum(b)
	if c.blobs == nil {
		c.blobs = map[string][]byte{}
	}
	c.blobs[protocol.PathBlobs+d.String()] = b
	return d, b
}

func open(t *testing.T, dir string, c *cluster) *mirror.Mirror {
	t.Helper()
	m, err := mirror.Open(mirror.Config{Dir: dir, Space: mirror.MinSpace, Of: "http://cluster.example", Region: "DE", Source: c, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func get(m *mirror.Mirror, path, part string) (int, []byte) {
	r := httptest.NewRequest("GET", path, nil)
	if part != "" {
		r.Header.Set("Range", part)
	}
	w := httptest.NewRecorder()
	m.ServeHTTP(w, r)
	return w.Code, w.Body.Bytes()
}

func TestServesWhatTheClusterHas(t *testing.T) {
	c, dir := &cluster{}, t.TempDir()
	d, b := c.add(1, 3_000_000)
	empty, _ := c.add(2, 0)
	m := open(t, dir, c)
	if code, got := get(m, protocol.PathBlobs+d.String(), ""); code != http.StatusOK || !bytes.Equal(got, b) {
		t.Fatalf("got %d bytes with status %d, want all %d", len(got), code, len(b))
	}
	if code, got := get(m, protocol.PathBlobs+empty.String(), ""); code != http.StatusOK || len(got) != 0 {
		t.Errorf("of the empty blob came %q with status %d", got, code)
	}
	if code, _ := get(m, protocol.PathBlobs+task.Sum([]byte("nobody's")).String(), ""); code != http.StatusNotFound {
		t.Errorf("a blob that nobody has: status %d", code)
	}
	if code, _ := get(m, protocol.PathBlobs+"../../etc/passwd", ""); code == http.StatusOK {
		t.Error("what is no digest was served")
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}

	// The next start has it, and asks the cluster for nothing.
	m = open(t, dir, c)
	defer m.Close()
	before := c.asked
	if code, got := get(m, protocol.PathBlobs+d.String(), "bytes=1000000-1000099"); code != http.StatusPartialContent || !bytes.Equal(got, b[1_000_000:1_000_100]) || c.asked != before {
		t.Errorf("a part: %d bytes with status %d, %d questions to the cluster", len(got), code, c.asked-before)
	}
}

func TestGoesOnWhereADownloadBrokeOff(t *testing.T) {
	c := &cluster{breaks: 4}
	d, b := c.add(1, 4_000_000)
	m := open(t, t.TempDir(), c)
	defer m.Close()
	if code, got := get(m, protocol.PathBlobs+d.String(), ""); code != http.StatusOK || !bytes.Equal(got, b) {
		t.Fatalf("got %d bytes with status %d, want all %d", len(got), code, len(b))
	}
	if c.sent > len(b)+len(b)/10 {
		t.Errorf("the cluster sent %d bytes for a blob of %d", c.sent, len(b))
	}
}

func TestKeepsNoOtherBytes(t *testing.T) {
	c := &cluster{}
	d, _ := c.add(1, 100_000)
	path := protocol.PathBlobs + d.String()
	right := c.blobs[path]
	c.blobs[path] = bytes.Repeat([]byte("x"), len(right))
	m := open(t, t.TempDir(), c)
	defer m.Close()
	if code, got := get(m, path, ""); code != http.StatusNotFound || strings.Contains(string(got), "xxx") {
		t.Errorf("other bytes were served with status %d", code)
	}
	if s, err := m.Status(); err != nil || s.Wrong != 1 || s.Blobs != 0 {
		t.Errorf("status %+v, %v", s, err)
	}
	c.blobs[path] = right
	if code, got := get(m, path, ""); code != http.StatusOK || !bytes.Equal(got, right) {
		t.Errorf("when the cluster had the right ones again: status %d", code)
	}
}

// It never takes more than its room, and what was read lately stays.
func TestRoomIsBounded(t *testing.T) {
	c := &cluster{}
	m := open(t, t.TempDir(), c)
	defer m.Close()
	often, _ := c.add(0, 4<<20)
	for seed := range uint64(20) {
		d, _ := c.add(1+seed, 4<<20)
		for _, one := range []task.Digest{often, d} {
			if code, _ := get(m, protocol.PathBlobs+one.String(), ""); code != http.StatusOK {
				t.Fatalf("blob %d: status %d", seed, code)
			}
		}
	}
	s, err := m.Status()
	if err != nil || s.Bytes > mirror.MinSpace/4*3 || s.Blobs < 5 {
		t.Errorf("status %+v, %v", s, err)
	}
	if s.Fetched != 21 {
		t.Errorf("%d downloads for 21 blobs: what was read all the time went", s.Fetched)
	}
	large, _ := c.add(99, mirror.MinSpace/8+1)
	if code, _ := get(m, protocol.PathBlobs+large.String(), ""); code != http.StatusNotFound {
		t.Errorf("a blob that is too large: status %d", code)
	}
}

// Only a plain no deletes a copy: an older cluster knows no such question, and something in between may answer anything.
func TestPruneDeletesOnlyWhatIsGone(t *testing.T) {
	for answer, stays := range map[string]bool{`{"held":false}`: false, `{"held":true}`: true, `{}`: true, `<html>`: true, "": true} {
		c := &cluster{}
		d, _ := c.add(1, 100)
		if answer != "" {
			c.blobs[protocol.HeldPath(d)] = []byte(answer)
		}
		m, err := mirror.Open(mirror.Config{Dir: t.TempDir(), Space: mirror.MinSpace, Source: c, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		for got := (&httptest.ResponseRecorder{}); got.Code != http.StatusOK; { // a slow download is not waited for
			got = httptest.NewRecorder()
			m.ServeHTTP(got, httptest.NewRequest(http.MethodGet, protocol.PathBlobs+d.String(), nil))
		}
		pruned := m.Prune(t.Context())
		status, err := m.Status()
		if err := errors.Join(err, m.Close()); err != nil || (status.Blobs == 1) != stays || (pruned == nil) != json.Valid([]byte(answer)) {
			t.Errorf("answer %q: %d blobs are left, %v, %v", answer, status.Blobs, pruned, err)
		}
	}
}
