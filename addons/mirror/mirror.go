package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/parts"
	"github.com/sheafgrid/sheaf/task"
)

// Source is the cluster that is mirrored. Its methods retry and resume by themselves.
type Source interface {
	Size(ctx context.Context, blob task.Digest) (int64, error)
	// Fetch writes exactly length bytes of a blob to w.
	Fetch(ctx context.Context, blob task.Digest, offset, length int64, w io.Writer) error
	// GetSmallJSON decodes the JSON at a path.
	GetSmallJSON(ctx context.Context, path string, into any) error
}

// Config says what a mirror is made of.
type Config struct {
	Dir    string      // its own; made when there is none
	Space  int64       // bytes that it may take there, at least MinSpace
	Of     string      // address of the cluster, for people
	Region task.Region // empty: it serves everybody
	Source Source
	Logger *slog.Logger
}

// MinSpace is the least room that makes sense, in bytes.
const MinSpace = 64 << 20

// Mirror is a copy of what was asked for lately. It is an http.Handler.
type Mirror struct {
	http.Handler // answers GET and HEAD of public blobs, as a coordinator does, and of PathStatus

	cfg    Config
	store  *dir.Store
	sender *parts.Sender
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	work   sync.WaitGroup

	trimming  sync.Mutex              // held by trimUnfinished; taken before mu
	removeAll func(path string) error // os.RemoveAll, except in tests

	mu       sync.Mutex
	fetches  map[task.Digest]*fetch
	fetching int64                     // bytes of the blobs that are being fetched
	used     map[task.Digest]time.Time // when a blob that is here was last asked for
	counts   Counts
}

// Counts are what a mirror has done since it was opened.
type Counts struct {
	Served  uint64 `json:"served"`  // blobs, or parts of them, that were read here
	Missed  uint64 `json:"missed"`  // that had to be read elsewhere
	Fetched uint64 `json:"fetched"` // brought from the cluster
	Wrong   uint64 `json:"wrong"`   // bytes came that are not the blob's
}

// Open opens a mirror's folder. The caller must Close it.
func Open(cfg Config) (*Mirror, error) {
	if cfg.Space < MinSpace {
		return nil, fmt.Errorf("a mirror needs at least %d MiB, but was given %d MiB", MinSpace>>20, cfg.Space>>20)
	}
	ctx, cancel := context.WithCancel(context.Background())
	store, err := dir.Open(ctx, dir.Config{Path: filepath.Join(cfg.Dir, "blobs"), Quota: cfg.Space / 4 * 3, MaxBlob: min(cfg.Space/8, storage.MaxBlobSize)})
	if err != nil {
		cancel()
		return nil, err
	}
	m := &Mirror{cfg: cfg, ctx: ctx, cancel: cancel, store: store, sender: parts.NewSender(), fetches: map[task.Digest]*fetch{}, used: map[task.Digest]time.Time{}}
	m.Handler, m.removeAll = m.handler(), os.RemoveAll
	err = store.List(m.ctx, func(d task.Digest, _ int64) error {
		m.used[d] = time.Time{}
		return nil
	})
	if err = errors.Join(err, os.MkdirAll(m.unfinished(), 0o700)); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Close ends all downloads and gives the folder back. Nobody may be reading.
func (m *Mirror) Close() error {
	m.cancel()
	m.work.Wait()
	return m.store.Close()
}

// open returns a blob that is here or on its way. ctx must live as long as the blob is read.
func (m *Mirror) open(ctx context.Context, d task.Digest) (storage.Blob, error) {
	b, err := m.store.Open(ctx, d)
	if err == nil {
		m.touch(d)
		return b, nil
	}
	m.dropIfDamaged(d, err)
	if !storage.IsMissingOrDamaged(err) {
		return nil, err
	}
	f, err := m.fetch(d)
	if err != nil {
		return nil, err
	}
	select {
	case <-f.started:
		return m.arriving(ctx, f), nil
	case <-f.done:
		if f.err != nil {
			return nil, f.err
		}
		return m.store.Open(ctx, d)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (m *Mirror) touch(d task.Digest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used[d] = time.Now()
}

// makeRoom deletes what was not asked for for the longest time, until all blobs that are being fetched fit.
func (m *Mirror) makeRoom(ctx context.Context) error {
	m.mu.Lock()
	size := m.fetching
	m.mu.Unlock()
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

func (m *Mirror) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+protocol.PathBlobs+"{digest}", m.serveBlob)
	mux.HandleFunc("GET "+protocol.PartPattern, m.servePart)
	mux.HandleFunc("GET "+PathStatus, func(w http.ResponseWriter, _ *http.Request) {
		s, err := m.Status()
		if err != nil {
			fail(w, err)
			return
		}
		answer.SendJSON(w, http.StatusOK, s)
	})
	return mux
}

func (m *Mirror) serveBlob(w http.ResponseWriter, r *http.Request) {
	d, err := answer.PathDigest(r)
	if err != nil {
		fail(w, err)
		return
	}
	m.serve(w, r, d, func(b storage.Blob) error {
		parts.SetHeaders(w.Header(), b)
		w.Header().Set("ETag", `"`+d.String()+`"`)
		checked := readerAt(func(p []byte, off int64) (int, error) {
			n, err := b.ReadAt(p, off)
			m.dropIfDamaged(d, err) // ServeContent does not return the error
			return n, err
		})
		http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(checked, 0, b.Size()))
		return nil
	})
}

// dropIfDamaged deletes a blob if a read found it damaged, so that the next request fetches it again.
func (m *Mirror) dropIfDamaged(d task.Digest, readErr error) {
	if !errors.Is(readErr, storage.ErrCorrupt) {
		return
	}
	err := m.store.Delete(m.ctx, d)
	m.cfg.Logger.Warn("a blob is damaged and will be fetched again; check this mirror's disk", "error", errors.Join(readErr, err))
}

// partTimeout bounds how long a reader may take over one part, which can hold memory meanwhile.
const partTimeout = 10 * time.Minute

func (m *Mirror) servePart(w http.ResponseWriter, r *http.Request) {
	q, err := parts.Parse(r)
	if err != nil {
		fail(w, err)
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(partTimeout)) // fails only without a connection
	m.serve(w, r, q.Blob, func(b storage.Blob) error { return m.sender.Send(w, q, b) })
}

// serve opens a blob for send, which returns an error only if it has written nothing.
func (m *Mirror) serve(w http.ResponseWriter, r *http.Request, d task.Digest, send func(storage.Blob) error) {
	b, err := m.open(r.Context(), d)
	if err == nil {
		defer b.Close()
		err = send(b)
		m.dropIfDamaged(d, err)
	}
	if err != nil {
		fail(w, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		m.counts.Served++
	} else {
		m.counts.Missed++
	}
}

// fail says what a mirror could not do. Whatever it is, the cluster has the blob.
func fail(w http.ResponseWriter, err error) {
	e := &protocol.Error{}
	if !errors.As(err, &e) || e.Code != protocol.CodeMalformed && e.Code != protocol.CodeInvalid && e.Code != protocol.CodeNotFound {
		text := "this mirror cannot serve the request right now; download from the cluster instead"
		if errors.Is(err, storage.ErrNoSpace) {
			text = "this mirror has no disk space for the blob; download it from the cluster"
		}
		e = protocol.Refuse(protocol.CodeNotFound, "%s", text)
	}
	answer.SendJSON(w, e.Code.HTTPStatus(), e)
}
