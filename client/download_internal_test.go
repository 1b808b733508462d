package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

// fileServer serves one blob by ranges, and announces mirrors.
type fileServer struct {
	*httptest.Server
	blob []byte
	sent atomic.Int64
}

func serveFile(t *testing.T, blob []byte, mirrors ...protocol.Mirror) *fileServer {
	s := &fileServer{blob: blob}
	mux := http.NewServeMux()
	mux.HandleFunc(protocol.PathMirrors, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(mirrors) })
	mux.HandleFunc(protocol.PathBlobs+"{digest}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(s, 0, int64(len(blob))))
	})
	s.Server = httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s
}

func (s *fileServer) ReadAt(p []byte, offset int64) (int, error) {
	s.sent.Add(int64(len(p)))
	return bytes.NewReader(s.blob).ReadAt(p, offset)
}

// downloadingAgent is as much of an agent as take needs.
func downloadingAgent(t *testing.T, dir string, cluster *fileServer, rules plan.Rules, log io.Writer) *Agent {
	t.Helper()
	r, err := remote.Open(remote.Config{URLs: []string{cluster.URL}, Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	a := &Agent{rules: rules, downloader: remote.NewDownloader(r)}
	if a.cache, err = openCache(dir, 1<<30); err != nil {
		t.Fatal(err)
	}
	return a
}

func mustTake(t *testing.T, a *Agent, blob []byte, length int64) {
	t.Helper()
	f, err := a.take(t.Context(), wholeBlob(task.Sum(blob), length))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, err := io.ReadAll(io.NewSectionReader(f, 0, f.size)); err != nil || !bytes.Equal(got, blob) {
		t.Fatalf("got %d of %d bytes, %v", len(got), len(blob), err)
	}
}

// A piece list may name any digest for a piece. That is the job's fault, and must not look like a failing disk.
func TestContentOfAnotherLengthIsAMismatch(t *testing.T) {
	a := downloadingAgent(t, t.TempDir(), serveFile(t, nil), plan.Rules{}, new(strings.Builder))
	_, err := a.take(t.Context(), wholeBlob(task.EmptyDigest, task.PieceSize))
	if !errors.Is(err, errMismatch) {
		t.Errorf("got %v, want a mismatch", err)
	}
}

func TestWrongBytesAreReplacedAndTheirSourceIsNamed(t *testing.T) {
	right := noise(2<<20 + 5)
	stale := bytes.Clone(right)
	stale[len(stale)-1]++
	for name, c := range map[string]struct {
		served []byte
		length int64
	}{
		"stale input":       {stale, int64(len(right))},
		"stale program":     {stale, remote.ToTheEnd},
		"truncated program": {right[:1<<20], remote.ToTheEnd},
		"padded program":    {noise(3 << 20), remote.ToTheEnd},
		"endless program":   {append(bytes.Clone(right), make([]byte, 32<<20)...), remote.ToTheEnd},
	} {
		for _, kind := range []string{"mirror", "cache"} {
			t.Run(kind+" "+name, func(t *testing.T) {
				liar := serveFile(t, c.served)
				cluster, rules := serveFile(t, right, protocol.Mirror{URL: liar.URL}), plan.Rules{}
				if kind == "cache" {
					cluster, rules.Cache = serveFile(t, right), liar.URL
				}
				var log strings.Builder
				a := downloadingAgent(t, t.TempDir(), cluster, rules, &log)
				mustTake(t, a, right, c.length)
				a.cache.resize(0)
				mustTake(t, a, right, c.length)
				if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "a "+kind+" sent corrupt data") || !strings.Contains(got, liar.URL) {
					t.Errorf("the log says %q", got)
				}
				if sent := cluster.sent.Load(); sent != 2*int64(len(right)) {
					t.Errorf("the cluster sent %d bytes for two downloads of %d", sent, len(right))
				}
			})
		}
	}
}

// interrupt leaves in a cache what a download leaves that was stopped after some bytes.
func interrupt(t *testing.T, c *cache, d task.Digest, size int, received []byte) {
	t.Helper()
	_, err := c.take(t.Context(), d, int64(size), func(_ int64, w io.Writer) error {
		_, err := w.Write(received)
		return errors.Join(err, context.Canceled)
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

func TestDownloadResumesAfterARestart(t *testing.T) {
	blob := noise(3<<20 + 5)
	for name, c := range map[string]struct {
		received []byte
		sent     int
	}{
		"half":                {blob[:2<<20+9], len(blob) - (2<<20 + 9)},
		"all but the rename":  {blob, 0},
		"too little to keep":  {blob[:1000], len(blob)},
		"damaged on the disk": {make([]byte, 2<<20), len(blob) - 2<<20 + len(blob)},
	} {
		for _, length := range []int64{int64(len(blob)), remote.ToTheEnd} {
			t.Run(fmt.Sprint(name, " ", length), func(t *testing.T) {
				dir, cluster := t.TempDir(), serveFile(t, blob)
				interrupt(t, downloadingAgent(t, dir, cluster, plan.Rules{}, io.Discard).cache, task.Sum(blob), len(blob), c.received)
				a := downloadingAgent(t, dir, cluster, plan.Rules{}, io.Discard)
				mustTake(t, a, blob, length)
				files, err := os.ReadDir(dir)
				if sent := cluster.sent.Load(); sent != int64(c.sent) || err != nil || len(files) != 1 || a.cache.size != int64(len(blob)) {
					t.Errorf("%d bytes were sent, want %d; the cache counts %d bytes in %v", sent, c.sent, a.cache.size, files)
				}
			})
		}
	}
}

func TestADamagedDownloadOfFullLengthLeavesBothTries(t *testing.T) {
	blob, wrong := noise(2<<20), make([]byte, 2<<20)
	a := downloadingAgent(t, t.TempDir(), serveFile(t, blob), plan.Rules{Cache: serveFile(t, wrong).URL}, io.Discard)
	interrupt(t, a.cache, task.Sum(blob), len(blob), wrong)
	mustTake(t, a, blob, int64(len(blob)))
	if a.cache.size != int64(len(blob)) {
		t.Errorf("the cache counts %d bytes", a.cache.size)
	}
}

func TestInterruptedDownloadsDoNotPileUp(t *testing.T) {
	c, received := newCache(t, 3<<20), make([]byte, 1<<20)
	for i := range 10 {
		interrupt(t, c, task.Digest{byte(i)}, 2<<20, received)
	}
	check := func(c *cache, want int) {
		t.Helper()
		if files, err := os.ReadDir(c.dir); err != nil || len(files) != want || len(c.entries) != want || c.size != int64(want)<<20 {
			t.Errorf("%d files and %d entries of %d bytes, want %d MiB; %v", len(files), len(c.entries), c.size, want, err)
		}
	}
	check(c, 3)
	old := time.Now().Add(-keepPartial - time.Hour)
	if err := os.Chtimes(c.partialPath(task.Digest{9}), old, old); err != nil {
		t.Fatal(err)
	}
	again, err := openCache(c.dir, 3<<20)
	if err != nil {
		t.Fatal(err)
	}
	check(again, 2)
	again.resize(1 << 20)
	check(again, 1)
}
