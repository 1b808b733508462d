// Package mirror keeps copies of a cluster's public blobs near those who read them. Any institution can run one: a
// mirror is not trusted by anybody. Whoever reads there compares digests, and so does the mirror before it keeps
// anything.
//
// It fetches what it is asked for, as a whole, and goes on with a download where that broke off. Whoever asks for what
// is not here yet is told so after a moment, and reads elsewhere. Its folder has a size that it does not exceed: what
// nobody read for the longest time goes, and so does what the cluster has deleted (Run).
//
// A Mirror starts one goroutine for each download, which ends with Close.
package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/task"
)

// Source is the cluster that is mirrored (remote.Remote).
type Source interface {
	// Open opens what is at a path from an offset on, and says how many bytes there are to the end.
	Open(ctx context.Context, path string, offset int64) (left int64, body io.ReadCloser, err error)
}

// Config says what a mirror is made of.
type Config struct {
	Dir    string // its own; made when there is none
	Space  int64  // bytes that it may take there, at least MinSpace
	Of     string // address of the cluster, for people
	Region task.Region
	Source Source
	Logger *slog.Logger
}

// MinSpace is the least room that makes sense, in bytes.
const MinSpace = 64 << 20

const (
	// downloads are how many blobs are fetched at once. Each may take an eighth of the room, and a quarter is kept for
	// those that are on their way.
	downloads = 2
	// moment is how long somebody who asks for what is not here yet is kept waiting.
	moment = 2 * time.Second
	// keepUnfinished is how long a download that broke off is worth going on with.
	keepUnfinished = 7 * 24 * time.Hour
)

// Mirror is a copy of what was asked for lately. It is an http.Handler.
type Mirror struct {
	cfg    Config
	store  *dir.Store
	begun  *partial.Store
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	work   sync.WaitGroup
	slots  chan struct{}
	routes http.Handler

	mu      sync.Mutex
	fetches map[task.Digest]*fetch
	used    map[task.Digest]time.Time // when a blob that is here was last asked for
	counts  Counts
}

// Counts are what a mirror has done since it was opened.
type Counts struct {
	Served  uint64 `json:"served"`  // blobs, or parts of them, that were read here
	Missed  uint64 `json:"missed"`  // that had to be read elsewhere
	Fetched uint64 `json:"fetched"` // brought from the cluster
	Wrong   uint64 `json:"wrong"`   // bytes came that are not the blob's
}

// fetch is one download on its way, for all who ask for it.
type fetch struct {
	done chan struct{}
	err  error // once done
}

// Open opens a mirror's folder. The caller must Close it.
func Open(cfg Config) (*Mirror, error) {
	if cfg.Space < MinSpace {
		return nil, fmt.Errorf("a mirror needs %d MiB at least, %d are too few", MinSpace>>20, cfg.Space>>20)
	}
	ctx, cancel := context.WithCancel(context.Background())
	store, err := dir.Open(ctx, dir.Config{Path: filepath.Join(cfg.Dir, "blobs"), Quota: cfg.Space / 4 * 3, MaxBlob: min(cfg.Space/8, storage.MaxBlobSize)})
	if err != nil {
		cancel()
		return nil, err
	}
	begun, err := partial.Open(filepath.Join(cfg.Dir, "unfinished"))
	if err != nil {
		cancel()
		return nil, errors.Join(err, store.Close())
	}
	m := &Mirror{cfg: cfg, ctx: ctx, cancel: cancel, store: store, begun: begun, slots: make(chan struct{}, downloads), fetches: map[task.Digest]*fetch{}, used: map[task.Digest]time.Time{}}
	m.routes = m.handler()
	err = store.List(m.ctx, func(d task.Digest, _ int64) error {
		m.used[d] = time.Time{}
		return nil
	})
	if err = errors.Join(err, begun.Expire(time.Now().Add(-keepUnfinished))); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Close ends all downloads and gives the folder back. Nobody may be reading.
func (m *Mirror) Close() error {
	m.cancel()
	m.work.Wait()
	return errors.Join(m.store.Close(), m.begun.Close())
}

// open returns a blob that is here, or is within a moment.
func (m *Mirror) open(ctx context.Context, d task.Digest) (storage.Blob, error) {
	b, err := m.store.Open(ctx, d)
	if errors.Is(err, storage.ErrCorrupt) { // the disk is at fault: another copy is a download away
		err = errors.Join(m.store.Delete(ctx, d), storage.ErrNotFound)
	}
	if err == nil {
		m.touch(d)
		return b, nil
	}
	if !errors.Is(err, storage.ErrNotFound) {
		return nil, err
	}
	f := m.fetch(d)
	wait := time.NewTimer(moment)
	defer wait.Stop()
	select {
	case <-f.done:
		if f.err != nil {
			return nil, f.err
		}
		m.touch(d)
		return m.store.Open(ctx, d)
	case <-wait.C:
		return nil, protocol.Refuse(protocol.CodeNotFound, "blob %s is on its way here; read it from the cluster meanwhile", d.Short())
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (m *Mirror) touch(d task.Digest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used[d] = time.Now()
}

// fetch brings a blob here, once for all who ask.
func (m *Mirror) fetch(d task.Digest) *fetch {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.fetches[d]; f != nil {
		return f
	}
	f := &fetch{done: make(chan struct{})}
	select {
	case m.slots <- struct{}{}:
	default:
		f.err = protocol.Refuse(protocol.CodeNotFound, "blob %s is not here, and this mirror is fetching others; read it from the cluster", d.Short())
		close(f.done)
		return f
	}
	m.fetches[d] = f
	m.work.Go(func() {
		f.err = m.bring(m.ctx, d)
		m.mu.Lock()
		delete(m.fetches, d)
		m.mu.Unlock()
		<-m.slots
		close(f.done)
	})
	return f
}

// tries is how often a download that breaks off is taken up again before whoever asks next has to begin it anew, where
// it stopped.
const tries = 5

// stall is how long a download may stand still before it is taken up anew.
const stall = 30 * time.Second

// bring downloads a blob, verifies it and keeps it.
func (m *Mirror) bring(ctx context.Context, d task.Digest) error {
	err := m.download(ctx, d)
	m.mu.Lock()
	defer m.mu.Unlock()
	var refused *protocol.Error
	switch {
	case err == nil:
		m.counts.Fetched++
		m.used[d] = time.Now()
		return nil
	case errors.As(err, &refused):
		return err
	case errors.Is(err, storage.ErrMismatch):
		m.counts.Wrong++
		m.cfg.Logger.Error("the cluster sent other bytes than those that were asked for; they were thrown away", "blob", d, "of", m.cfg.Of)
	case ctx.Err() == nil:
		m.cfg.Logger.Warn("a blob could not be brought here", "blob", d, "error", err)
	}
	return fmt.Errorf("blob %s: %w", d.Short(), err)
}

func (m *Mirror) download(ctx context.Context, d task.Digest) error {
	size, body, err := m.part(ctx, d, 0)
	if err != nil {
		return err
	}
	defer func() { body.Close() }()
	if size > m.cfg.Space/8 {
		return protocol.Refuse(protocol.CodeNotFound, "blob %s has %d MiB, which is too large for this mirror; read it from the cluster", d.Short(), size>>20)
	}
	o := partial.Owner{Area: "mirror", Digest: d, Size: size}
	at, err := m.begun.Length(o)
	if err != nil {
		return err
	}
	for try, follows := 0, at == 0; at < size || size == 0; try++ {
		if !follows { // it goes on where it stopped, now or the last time
			body.Close()
			if _, body, err = m.part(ctx, d, at); err != nil {
				return err
			}
		}
		if at, err = m.begun.Append(ctx, o, at, body); at == size && err == nil {
			break
		}
		if err != nil && !errors.Is(err, storage.ErrSource) || try == tries || ctx.Err() != nil {
			return errors.Join(err, context.Cause(ctx), io.ErrUnexpectedEOF)
		}
		follows = false
	}
	if err := m.makeRoom(ctx, size); err != nil {
		return err
	}
	return m.begun.Finish(o, func(r io.Reader) error { return m.store.Put(ctx, d, size, r) })
}

// part opens a blob from an offset on. Reading it fails when nothing comes for some time.
func (m *Mirror) part(ctx context.Context, d task.Digest, at int64) (left int64, _ io.ReadCloser, err error) {
	ctx, cancel := context.WithCancel(ctx)
	left, body, err := m.cfg.Source.Open(ctx, protocol.PathBlobs+d.String(), at)
	if err != nil {
		cancel()
		return 0, nil, err
	}
	return left, &watched{ReadCloser: body, timer: time.AfterFunc(stall, cancel), cancel: cancel}, nil
}

// watched ends a download that stands still.
type watched struct {
	io.ReadCloser
	timer  *time.Timer
	cancel context.CancelFunc
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.ReadCloser.Read(b)
	if n > 0 {
		w.timer.Reset(stall)
	}
	return n, err
}

func (w *watched) Close() error {
	w.timer.Stop()
	w.cancel()
	return w.ReadCloser.Close()
}

// makeRoom deletes what was not asked for for the longest time, until so many bytes fit.
func (m *Mirror) makeRoom(ctx context.Context, size int64) error {
	for {
		u, err := m.store.Usage(ctx)
		if err != nil || u.Bytes+size+size/1000+1<<20 <= u.Quota {
			return err
		}
		oldest, at, found := task.Digest{}, time.Time{}, false
		m.mu.Lock()
		for d, used := range m.used {
			if !found || used.Before(at) {
				oldest, at, found = d, used, true
			}
		}
		delete(m.used, oldest)
		m.mu.Unlock()
		if !found {
			return storage.ErrNoSpace
		}
		if err := m.store.Delete(ctx, oldest); err != nil {
			return err
		}
	}
}

// PathStatus is where a mirror tells how it stands.
const PathStatus = "/v1/mirror"

// Status is GET PathStatus.
type Status struct {
	Of     string      `json:"of"`
	Region task.Region `json:"region"`
	Blobs  int64       `json:"blobs"`
	Bytes  int64       `json:"bytes"` // on the disk
	Space  int64       `json:"space"`
	Counts
}

// Status says how the mirror stands.
func (m *Mirror) Status() (Status, error) {
	u, err := m.store.Usage(m.ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	return Status{Of: m.cfg.Of, Region: m.cfg.Region, Blobs: u.Blobs, Bytes: u.Bytes, Space: m.cfg.Space, Counts: m.counts}, err
}

// ServeHTTP answers GET and HEAD of public blobs, as a coordinator does, and of PathStatus.
func (m *Mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) { m.routes.ServeHTTP(w, r) }

func (m *Mirror) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+protocol.PathBlobs+"{digest}", m.serveBlob)
	mux.HandleFunc("GET "+PathStatus, func(w http.ResponseWriter, _ *http.Request) {
		s, err := m.Status()
		if err != nil {
			fail(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s)
	})
	return mux
}

func (m *Mirror) serveBlob(w http.ResponseWriter, r *http.Request) {
	d, err := task.ParseDigest(r.PathValue("digest"))
	if err != nil {
		fail(w, protocol.Refuse(protocol.CodeMalformed, "%v", err))
		return
	}
	b, err := m.open(r.Context(), d)
	m.mu.Lock()
	if err == nil {
		m.counts.Served++
	} else {
		m.counts.Missed++
	}
	m.mu.Unlock()
	if err != nil {
		fail(w, err)
		return
	}
	defer b.Close()
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment") // never to be shown by a browser
	w.Header().Set("ETag", `"`+d.String()+`"`)
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(b, 0, b.Size()))
}

// fail says what a mirror could not do. Whatever it is, the cluster has the blob.
func fail(w http.ResponseWriter, err error) {
	e := &protocol.Error{}
	if !errors.As(err, &e) || e.Code != protocol.CodeMalformed && e.Code != protocol.CodeNotFound {
		text := "this mirror cannot read it at the moment; read it from the cluster"
		if errors.Is(err, storage.ErrNoSpace) {
			text = "this mirror has no room for it; read it from the cluster"
		}
		e = protocol.Refuse(protocol.CodeNotFound, "%s", text)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.Code.HTTPStatus())
	_ = json.NewEncoder(w).Encode(e)
}
