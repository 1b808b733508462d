package mirror

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxFetches = 32 // blobs that are fetched at once
	workers    = 4  // parts of one blob that are fetched at once
	// verifyFirst is the size up to which the part that completes a blob is withheld until the blob is verified and
	// stored. Readers of a larger blob would give up waiting; they verify it themselves in any case.
	verifyFirst = 64 << 20
	// keepUnfinished is how long the parts of an interrupted fetch are kept.
	keepUnfinished = 7 * 24 * time.Hour
)

// fetch is the one download of a blob that all its readers share. Each part is a file in dir until the blob is whole.
// Parts that readers wait for come first, and the rest in order.
type fetch struct {
	digest task.Digest
	dir    string

	started chan struct{} // closed once parts can be read; never, if the fetch fails before or has only one part
	size    int64
	arrived []chan struct{} // for each part, closed once its file can be read
	done    chan struct{}
	err     error // once done; nil: the blob is in the store

	mu      sync.Mutex
	claimed []bool  // for each part, whether a worker has taken it
	wanted  []int64 // parts that readers wait for, each once
	next    int64   // no part before it is unclaimed
	missing int     // parts that have not arrived
}

// fetch returns the running fetch of a blob, and starts it if there is none.
func (m *Mirror) fetch(d task.Digest) (*fetch, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.fetches[d]; f != nil {
		return f, nil
	}
	if len(m.fetches) >= maxFetches {
		return nil, busy(d)
	}
	f := &fetch{digest: d, dir: filepath.Join(m.unfinished(), d.String()), started: make(chan struct{}), done: make(chan struct{})}
	m.fetches[d] = f
	m.work.Go(func() { m.finish(f, m.download(m.ctx, f)) })
	return f, nil
}

func busy(d task.Digest) error {
	return protocol.Refuse(protocol.CodeNotFound, "blob %s is not cached, and this mirror is busy fetching other blobs; download it from the cluster", d.Short())
}

func (m *Mirror) unfinished() string { return filepath.Join(m.cfg.Dir, "unfinished") }

func (m *Mirror) download(ctx context.Context, f *fetch) error {
	if has, _ := m.store.Has(ctx, f.digest); has {
		return nil // another fetch ended between the reader's look and this one's start
	}
	size, err := m.cfg.Source.Size(ctx, f.digest)
	if err != nil {
		return err
	}
	if err := m.admit(f, size); err != nil {
		return err
	}
	if err := m.trimUnfinished(); err != nil {
		return err
	}
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	f.start()
	group, fetching := errgroup.WithContext(ctx)
	for range workers {
		group.Go(func() error {
			for n, ok := f.claim(); ok; n, ok = f.claim() {
				if err := f.fetchPart(fetching, m.cfg.Source, n); err != nil {
					return err
				}
				f.announce(n)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := m.makeRoom(ctx); err != nil {
		return err
	}
	if err := m.store.Put(ctx, f.digest, size, io.NewSectionReader(readerAt(f.readPart), 0, size)); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts.Fetched++
	return nil
}

// admit sets aside space for a blob's parts. One blob may take an eighth of the mirror's space, and all together a quarter.
func (m *Mirror) admit(f *fetch, size int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case size > m.cfg.Space/8:
		return protocol.Refuse(protocol.CodeNotFound, "blob %s is %d MiB, which is too large for this mirror; download it from the cluster", f.digest.Short(), size>>20)
	case m.fetching+size > m.cfg.Space/4:
		return busy(f.digest)
	}
	f.size = size
	m.fetching += size
	return nil
}

// trimUnfinished deletes what interrupted fetches left, if it is old or running fetches need the space. Readers do not
// wait for it. A fetch that starts meanwhile does, in its own call, before it touches its directory.
func (m *Mirror) trimUnfinished() error {
	m.trimming.Lock()
	defer m.trimming.Unlock()
	m.mu.Lock()
	running, spare := maps.Clone(m.fetches), m.cfg.Space/4-m.fetching
	m.mu.Unlock()
	entries, err := os.ReadDir(m.unfinished())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if d, err := task.ParseDigest(e.Name()); err == nil && running[d] != nil {
			continue
		}
		path := filepath.Join(m.unfinished(), e.Name())
		info, noInfo := e.Info()
		size, noSize := fsutil.Size(path)
		if noInfo == nil && noSize == nil && e.IsDir() && size <= spare && time.Since(info.ModTime()) < keepUnfinished {
			spare -= size
		} else if err := m.removeAll(path); err != nil {
			return err
		}
	}
	return nil
}

// finish ends a fetch. Its parts stay only if another fetch can resume with them.
func (m *Mirror) finish(f *fetch, err error) {
	wrong := errors.Is(err, storage.ErrMismatch)
	if err == nil || wrong {
		_ = fsutil.RemoveAll(f.dir) // trimUnfinished removes what stays
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		m.used[f.digest] = time.Now()
	case wrong:
		m.counts.Wrong++
		m.cfg.Logger.Error("the cluster sent bytes that do not match the blob's digest; they were discarded", "blob", f.digest, "of", m.cfg.Of)
	case !protocol.HasCode(err, protocol.CodeNotFound) && m.ctx.Err() == nil:
		m.cfg.Logger.Warn("a blob could not be fetched", "blob", f.digest, "error", err)
	}
	delete(m.fetches, f.digest)
	m.fetching -= f.size
	f.err = err
	close(f.done)
}

func (f *fetch) start() {
	parts := int((f.size + protocol.PartSize - 1) / protocol.PartSize)
	f.claimed = make([]bool, parts)
	f.missing = parts
	for range parts {
		f.arrived = append(f.arrived, make(chan struct{}))
	}
	if parts > 1 { // otherwise there is nothing to send before the end
		close(f.started)
	}
}

// claim returns the next part to fetch.
func (f *fetch) claim() (n int64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.next < int64(len(f.claimed)) {
		if len(f.wanted) > 0 {
			n, f.wanted = f.wanted[0], f.wanted[1:]
		} else {
			n, f.next = f.next, f.next+1
		}
		if !f.claimed[n] {
			f.claimed[n] = true
			return n, true
		}
	}
	return 0, false
}

// want moves a part ahead of those that nobody waits for.
func (f *fetch) want(n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.claimed[n] && !slices.Contains(f.wanted, n) {
		f.wanted = append(f.wanted, n)
	}
}

// announce wakes the readers of a part.
func (f *fetch) announce(n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.missing--
	if f.missing > 0 || f.size > verifyFirst {
		close(f.arrived[n])
	}
}

func (f *fetch) path(n int64) string { return filepath.Join(f.dir, strconv.FormatInt(n, 10)) }

// fetchPart downloads a part, unless an earlier fetch left it.
func (f *fetch) fetchPart(ctx context.Context, from Source, n int64) error {
	offset := n * protocol.PartSize
	length := min(protocol.PartSize, f.size-offset)
	if info, err := os.Stat(f.path(n)); err == nil && info.Size() == length {
		return nil
	}
	var data bytes.Buffer
	if err := from.Fetch(ctx, f.digest, offset, length, &data); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(f.path(n), data.Bytes(), 0o600)
}

// readPart reads from the file of the part that holds a byte of the blob, up to that part's end.
func (f *fetch) readPart(p []byte, offset int64) (int, error) {
	file, err := os.Open(f.path(offset / protocol.PartSize))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	within := offset % protocol.PartSize
	return file.ReadAt(p[:min(int64(len(p)), protocol.PartSize-within)], within)
}

// readerAt makes an io.ReaderAt of a function that may read less than it was asked for.
type readerAt func(p []byte, offset int64) (int, error)

func (read readerAt) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = read(p[n:], offset+int64(n))
		n += more
	}
	return n, err
}
