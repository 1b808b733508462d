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
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/mirror"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// cluster is a Source of a few blobs.
type cluster struct {
	mu    sync.Mutex
	blobs map[string][]byte
	gate  func(offset int64) error // called before a part is sent; may block
	sent  int                      // bytes
	asked int
}

func (c *cluster) find(path string) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked++
	b, ok := c.blobs[path]
	if !ok {
		return nil, protocol.Refuse(protocol.CodeNotFound, "there is no such blob")
	}
	return b, nil
}

func (c *cluster) Size(_ context.Context, d task.Digest) (int64, error) {
	b, err := c.find(protocol.PathBlobs + d.String())
	return int64(len(b)), err
}

func (c *cluster) Fetch(_ context.Context, d task.Digest, offset, length int64, w io.Writer) error {
	b, err := c.find(protocol.PathBlobs + d.String())
	if err == nil && c.gate != nil {
		err = c.gate(offset)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent += int(length)
	_, err = w.Write(b[offset : offset+length])
	return err
}

func (c *cluster) GetSmallJSON(_ context.Context, path string, into any) error {
	b, err := c.find(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, into)
}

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

const mib = protocol.PartSize

func TestResumesAfterARestart(t *testing.T) {
	c, dir := &cluster{}, t.TempDir()
	d, b := c.add(1, 6*mib+5)
	c.gate = func(offset int64) error {
		if offset >= 3*mib {
			return errors.New("the line is dead")
		}
		return nil
	}
	m := open(t, dir, c)
	if code, _ := get(m, protocol.PartPath(d, 3*mib, mib), ""); code != http.StatusNotFound {
		t.Errorf("a part that cannot be fetched: status %d", code)
	}
	if err := m.Close(); err != nil || c.sent == 0 {
		t.Fatalf("%d bytes were fetched, %v", c.sent, err)
	}
	c.gate = nil
	m = open(t, dir, c)
	defer m.Close()
	if code, got := get(m, protocol.PathBlobs+d.String(), ""); code != http.StatusOK || !bytes.Equal(got, b) || c.sent != len(b) {
		t.Errorf("got %d bytes with status %d; the cluster sent %d for a blob of %d", len(got), code, c.sent, len(b))
	}
	if left, err := os.ReadDir(filepath.Join(dir, "unfinished")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// While the cluster withholds one part, readers get every other part. All of them together cost one download.
func TestColdMirrorStreamsOneFetchToAllReaders(t *testing.T) {
	release := make(chan struct{})
	c := &cluster{gate: func(offset int64) error {
		if offset == 2*mib {
			<-release
		}
		return nil
	}}
	d, b := c.add(1, 8*mib)
	m := open(t, t.TempDir(), c)
	defer m.Close()
	var whole, early sync.WaitGroup
	for range 4 {
		whole.Go(func() {
			if code, got := get(m, protocol.PathBlobs+d.String(), ""); code != http.StatusOK || !bytes.Equal(got, b) {
				t.Errorf("the whole blob: %d bytes with status %d", len(got), code)
			}
		})
		early.Go(func() {
			if code, got := get(m, protocol.PartPath(d, 7*mib, mib), ""); code != http.StatusOK || !bytes.Equal(got, b[7*mib:]) {
				t.Errorf("the last part: %d bytes with status %d", len(got), code)
			}
			if code, got := get(m, protocol.PathBlobs+d.String(), "bytes=5-2000004"); code != http.StatusPartialContent || !bytes.Equal(got, b[5:2_000_005]) {
				t.Errorf("a range: %d bytes with status %d", len(got), code)
			}
		})
	}
	early.Wait()
	close(release)
	whole.Wait()
	if s, err := m.Status(); err != nil || s.Fetched != 1 || s.Missed != 0 || c.sent != len(b) {
		t.Errorf("the cluster sent %d bytes for a blob of %d; status %+v, %v", c.sent, len(b), s, err)
	}
}

func TestOnlyVerifiedBytesMayBeCached(t *testing.T) {
	release := make(chan struct{})
	c := &cluster{gate: func(offset int64) error {
		if offset > 0 {
			<-release
		}
		return nil
	}}
	d, _ := c.add(1, 2*mib)
	m := open(t, t.TempDir(), c)
	defer m.Close()
	check := func(want string) {
		for _, path := range []string{protocol.PartPath(d, 0, mib), protocol.PathBlobs + d.String()} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
			r.Header.Set("Range", "bytes=0-9")
			m.ServeHTTP(w, r)
			if got := w.Header().Get("Cache-Control"); w.Code >= 300 || !strings.Contains(got, want) {
				t.Errorf("%s: status %d with Cache-Control %q, want %s", path, w.Code, got, want)
			}
		}
	}
	check("no-store")
	close(release)
	get(m, protocol.PathBlobs+d.String(), "")
	check("immutable")
}

func TestReadersDoNotWaitForADeletion(t *testing.T) {
	c, dir := &cluster{}, t.TempDir()
	d, _ := c.add(1, 100)
	c.blobs[protocol.HeldPath(d)] = []byte(`{"held":true}`)
	m := open(t, dir, c)
	defer m.Close()
	get(m, protocol.PathBlobs+d.String(), "")
	if err := os.WriteFile(filepath.Join(dir, "unfinished", "litter"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	code := 0
	m.BeforeDeleting(func() { code, _ = get(m, protocol.PathBlobs+d.String(), "") }) // deadlocks if readers wait
	if err := m.Prune(t.Context()); err != nil || code != http.StatusOK {
		t.Errorf("status %d during the deletion; %v", code, err)
	}
}

func TestPartsThatReadersWaitForComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{gate: func(offset int64) error {
			time.Sleep(time.Second + time.Duration(offset/mib)) // no two at the same instant
			return nil
		}}
		d, _ := c.add(1, 20*mib)
		m, err := mirror.Open(mirror.Config{Dir: t.TempDir(), Space: 1 << 30, Source: c, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		began := time.Now()
		if code, _ := get(m, protocol.PartPath(d, 18*mib, mib), ""); code != http.StatusOK || time.Since(began) >= 3*time.Second {
			t.Errorf("status %d after %s", code, time.Since(began))
		}
	})
}

func TestInterruptedFetchesDoNotPileUp(t *testing.T) {
	c, dir := &cluster{}, t.TempDir()
	c.gate = func(offset int64) error {
		if offset == 7*mib {
			return errors.New("the line is dead")
		}
		return nil
	}
	m := open(t, dir, c)
	defer m.Close()
	for seed := range uint64(5) {
		d, _ := c.add(seed, 8*mib)
		get(m, protocol.PathBlobs+d.String(), "")
	}
	if size, err := fsutil.Size(filepath.Join(dir, "unfinished")); err != nil || size < 7*mib || size > mirror.MinSpace/4 {
		t.Errorf("%d bytes are left, %v", size, err)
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
		get(m, protocol.PathBlobs+d.String(), "")
		pruned := m.Prune(t.Context())
		status, err := m.Status()
		if err := errors.Join(err, m.Close()); err != nil || (status.Blobs == 1) != stays || (pruned == nil) != json.Valid([]byte(answer)) {
			t.Errorf("answer %q: %d blobs are left, %v, %v", answer, status.Blobs, pruned, err)
		}
	}
}
