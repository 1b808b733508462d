// Package logcopy makes verified copies of a cluster's public log, and reads them from a directory or a web server.
package logcopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sort"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Files of a copy beside those of the log.
const (
	pathNext     = "checkpoint.next" // the checkpoint of an unfinished copy
	pathLock     = "mirror.lock"
	pathEvidence = "evidence/" // files from the log that contradict the copy
)

// Mirrored is the result of Mirror.
type Mirrored struct {
	*publiclog.Reader
	Before uint64 // entries that the copy had
}

// Mirror brings a copy of a log up to the log's newest checkpoint. Every file is proved before it is written, and the
// checkpoint comes last, so the copy is always whole; an interrupted copy is resumed.
//
// If the log contradicts the copy, the copy is left unchanged, and the evidence is saved in a subdirectory that the
// error names.
func Mirror(ctx context.Context, source publiclog.Source, key string, dir Folder, tell func(done, all uint64)) (m Mirrored, err error) {
	if err := fsutil.MkdirAllSync(string(dir), 0o755); err != nil {
		return m, err
	}
	unlock, err := fsutil.Lock(dir.path(pathLock))
	if err != nil {
		return m, err
	}
	defer unlock()
	if err := dir.claim(ctx, key); err != nil {
		return m, err
	}
	seen := &recorder{source, map[string][]byte{publiclog.PathKey: []byte(key + "\n")}}
	if m.Reader, err = publiclog.Open(ctx, seen, key); err != nil {
		return m, err
	}
	from, err := dir.resume(ctx, &m, key)
	if errors.Is(err, publiclog.ErrWrong) {
		return m, fmt.Errorf("%w; %w", err, dir.saveEvidence(seen, m.Checkpoint))
	}
	if err != nil {
		return m, err
	}
	seen.files = nil // no evidence is needed
	if err := dir.replace(pathNext, m.Signed); err != nil {
		return m, err
	}
	if err := dir.copy(ctx, m.Reader, from, m.Before, tell); err != nil {
		return m, err
	}
	if err := dir.replace(publiclog.PathCheckpoint, m.Signed); err != nil {
		return m, err
	}
	return m, errors.Join(dir.remove(pathNext), dir.tidy(m.Before, m.Size))
}

// claim stores the key in a new directory, or checks that an existing copy has the same key.
func (f Folder) claim(ctx context.Context, key string) error {
	b, err := f.Read(ctx, publiclog.PathKey, publiclog.MaxCheckpoint)
	switch had := strings.TrimSpace(string(b)); {
	case errors.Is(err, fs.ErrNotExist):
		if f.has(publiclog.PathCheckpoint) || f.has(publiclog.PathTiles) {
			return fmt.Errorf("%s contains a log, but no %s file to identify it; specify an empty directory", f, publiclog.PathKey)
		}
		return f.replace(publiclog.PathKey, []byte(key+"\n"))
	case err != nil:
		return err
	case had != key:
		return publiclog.Wrongf(publiclog.FaultOther, "%s contains the log with the key %s, but this log has the key %s. A cluster's log gets a new key after a restore from a backup: copy the new log into a separate directory", f, had, key)
	}
	return nil
}

// resume checks that the log extends both the copy and any interrupted update of the copy. It returns the first bundle
// that may be missing.
func (f Folder) resume(ctx context.Context, m *Mirrored, key string) (from uint64, err error) {
	for _, name := range []string{publiclog.PathCheckpoint, pathNext} {
		signed, err := f.Read(ctx, name, publiclog.MaxCheckpoint)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, err
		}
		old, err := publiclog.OpenCheckpoint(signed, key)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", f.path(name), err)
		}
		if err := f.checkExtends(ctx, m.Reader, old, key); err != nil {
			return 0, err
		}
		if name == publiclog.PathCheckpoint {
			m.Before, from = old.Size, old.Size/protocol.BundleEntries
			continue
		}
		for from < old.Size/protocol.BundleEntries && f.has(tileFile(bundleTile(from))) {
			from++
		}
	}
	return from, nil
}

// checkExtends is like Reader.Extends, but its error names the first entry that changed, if possible.
func (f Folder) checkExtends(ctx context.Context, now *publiclog.Reader, old publiclog.Checkpoint, key string) error {
	err := now.Extends(ctx, old)
	if !errors.Is(err, publiclog.ErrWrong) || !f.has(publiclog.PathCheckpoint) {
		return err
	}
	before, wrongCopy := publiclog.Open(ctx, f, key)
	if wrongCopy != nil {
		return err
	}
	i, unread := firstDifference(ctx, before, now)
	if unread == nil && i < min(before.Size, now.Size) {
		return publiclog.Wrongf(publiclog.FaultFork, "entry %d has changed. The log had %d entries before and has %d now, and both versions are signed", i, before.Size, now.Size)
	}
	return err
}

// firstDifference finds the first entry that differs in two logs, or the size of the smaller one.
func firstDifference(ctx context.Context, a, b *publiclog.Reader) (i uint64, err error) {
	root := func(r *publiclog.Reader, n int) tlog.Hash {
		h, failed := r.RootAt(ctx, int64(n))
		err = errors.Join(err, failed)
		return h
	}
	n := sort.Search(int(min(a.Size, b.Size)), func(n int) bool { return root(a, n+1) != root(b, n+1) })
	if err == nil && uint64(n) < min(a.Size, b.Size) { // read the entry, so that the evidence includes it
		_, err = b.Bundle(ctx, uint64(n)/protocol.BundleEntries)
	}
	return uint64(n), err
}

func (f Folder) copy(ctx context.Context, r *publiclog.Reader, from, before uint64, tell func(done, all uint64)) error {
	for n := from; n*protocol.BundleEntries < r.Size; n++ {
		entries, err := r.Bundle(ctx, n)
		if err != nil {
			return err
		}
		var hashes, bundle []byte
		for _, e := range entries {
			h := task.LeafHash(e)
			hashes, bundle = append(hashes, h[:]...), protocol.AppendBundled(bundle, e)
		}
		t := bundleTile(n)
		t.W = len(entries)
		if err := f.add(tileFile(tlog.Tile{H: publiclog.TileHeight, N: t.N, W: t.W}), hashes); err != nil {
			return err
		}
		if err := f.add(tileFile(t), bundle); err != nil { // written last, because resume looks only for the bundle
			return err
		}
		tell(n*protocol.BundleEntries+uint64(len(entries)), r.Size)
	}
	for _, t := range tlog.NewTiles(publiclog.TileHeight, int64(before), int64(r.Size)) {
		if t.L == 0 {
			continue
		}
		b, err := r.Tile(ctx, t)
		if err != nil {
			return err
		}
		if err := f.add(tileFile(t), b); err != nil {
			return err
		}
	}
	return nil
}

func tileFile(t tlog.Tile) string { return publiclog.PathTiles + publiclog.TilePath(t) }

// bundleTile returns package tlog's name for a full bundle.
func bundleTile(n uint64) tlog.Tile {
	return tlog.Tile{H: publiclog.TileHeight, L: -1, N: int64(n), W: protocol.BundleEntries}
}

// tidy removes the partial tiles and bundles that full files have replaced.
func (f Folder) tidy(before, size uint64) error {
	for level := range 64/publiclog.TileHeight - 1 {
		n := before >> (publiclog.TileHeight * (level + 1)) // the tile that was the last one
		if n == size>>(publiclog.TileHeight*(level+1)) {
			continue // and still is
		}
		for _, l := range []int{level, -1} {
			if l < 0 && level > 0 {
				continue
			}
			if err := f.remove(tileFile(tlog.Tile{H: publiclog.TileHeight, L: l, N: int64(n), W: 1 << publiclog.TileHeight}) + ".p"); err != nil {
				return err
			}
		}
	}
	return nil
}

// saveEvidence saves the files that contradict the copy in a directory that can be read as a log. It always returns an
// error, which says where they are.
func (f Folder) saveEvidence(seen *recorder, c publiclog.Checkpoint) error {
	name := path.Join(pathEvidence, fmt.Sprintf("%d-%s", c.Size, c.Root.Short()))
	dir := Folder(f.path(name))
	for path, b := range seen.files {
		if err := dir.add(path, b); err != nil {
			return fmt.Errorf("saving the evidence: %w", err)
		}
	}
	return fmt.Errorf("the copy was left unchanged. The signed evidence from the log is in %s; show the evidence and the copy to other users of the cluster", dir)
}

// recorder remembers the files that were read from a Source.
type recorder struct {
	publiclog.Source
	files map[string][]byte // set to nil to stop recording
}

func (r *recorder) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	b, err := r.Source.Read(ctx, path, limit)
	if err == nil && r.files != nil {
		r.files[path] = b
	}
	return b, err
}

// Folder is a directory with a copy of a log's files. Any web server can serve the log from it.
type Folder string

func (f Folder) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	b, err := fsutil.ReadSmall(ctx, f.path(path), limit)
	if errors.Is(err, fsutil.ErrTooLarge) {
		err = publiclog.Wrongf(publiclog.FaultCopy, "%v", err)
	}
	return b, err
}

func (f Folder) path(path string) string { return filepath.Join(string(f), filepath.FromSlash(path)) }

func (f Folder) has(path string) bool { return fsutil.Exists(f.path(path)) }

func (f Folder) replace(path string, b []byte) error {
	if err := fsutil.MkdirAllSync(filepath.Dir(f.path(path)), 0o755); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(f.path(path), b, 0o644)
}

// add writes an immutable file. If the file exists with other contents, add fails and leaves it for inspection.
func (f Folder) add(path string, b []byte) error {
	old, err := os.ReadFile(f.path(path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return f.replace(path, b)
	case err != nil:
		return err
	case string(old) != string(b):
		return publiclog.Wrongf(publiclog.FaultCopy, "%s differs from the log's version, and was left unchanged. If the file was corrupted on disk, remove it and try again", f.path(path))
	}
	return nil
}

func (f Folder) remove(path string) error {
	if err := os.RemoveAll(f.path(path)); err != nil {
		return fmt.Errorf("cleaning up the copy: %w", err)
	}
	return nil
}
