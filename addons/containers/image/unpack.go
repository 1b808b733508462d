package image

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
)

// What an unpacked image's folder holds.
const (
	RootName = "root" // the files
	sizeName = "size" // Manifest.Unpacked, in decimal
)

// Unfinished begins the name of a folder that is being unpacked or removed. Only a killed process leaves one.
const Unfinished = "new-"

// Unpack makes the folder dir, with the image's files under RootName: whole and on the disk, or not at all. It takes
// layers from open, one at a time. Errors wrap ErrImage where the image is to blame.
func Unpack(ctx context.Context, m *Manifest, dir string, open func(Layer) (io.ReadCloser, error)) error {
	work, err := os.MkdirTemp(filepath.Dir(dir), Unfinished+"*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := fill(ctx, m, work, open); err != nil {
		return err
	}
	// Nothing checks these files later, so none may be missing after a power cut.
	if err := fsutil.SyncAll(work); err != nil {
		return err
	}
	if err := os.Rename(work, dir); !errors.Is(err, fs.ErrExist) { // or another process was faster
		return err
	}
	return nil
}

// UnpackBriefly is Unpack for a folder that goes again at once, whatever becomes of this.
func UnpackBriefly(ctx context.Context, m *Manifest, dir string, open func(Layer) (io.ReadCloser, error)) error {
	if err := os.Mkdir(dir, everybody); err != nil {
		return err
	}
	return fill(ctx, m, dir, open)
}

// Discard takes a folder's name from it at once, so that half an image is never taken for a whole one. The caller
// removes the folder that it returns, which takes seconds.
func Discard(dir string) (string, error) {
	to := filepath.Join(filepath.Dir(dir), Unfinished+rand.Text())
	return to, os.Rename(dir, to)
}

// Size is how many bytes a folder that Unpack made takes, at most.
func Size(dir string) (int64, error) {
	text, err := os.ReadFile(filepath.Join(dir, sizeName))
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(text), 10, 64)
}

func fill(ctx context.Context, m *Manifest, dir string, open func(Layer) (io.ReadCloser, error)) error {
	files := filepath.Join(dir, RootName)
	err := errors.Join(os.Mkdir(files, everybody), os.Chmod(files, everybody), os.Chmod(dir, everybody),
		os.WriteFile(filepath.Join(dir, sizeName), strconv.AppendInt(nil, m.Unpacked, 10), 0o600))
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(files)
	if err != nil {
		return err
	}
	defer root.Close()
	to := &folder{Root: root, buffer: make([]byte, 256<<10)}
	defer to.leave()
	t, err := newTree(to, m.Unpacked, m.IsVersion2())
	if err != nil {
		return damaged(err)
	}
	for _, l := range m.Layers {
		blob, err := open(l)
		if err != nil {
			return err
		}
		if err := errors.Join(t.addBlob(l, source{ctx, blob}), blob.Close()); err != nil {
			return err
		}
	}
	if !m.IsVersion2() {
		return nil
	}
	return errors.Join(to.RemoveAll(asideDir), to.folder(asideDir), fixDates(ctx, root, ".", t.Root))
}

func (t *tree) addBlob(l Layer, from io.Reader) error {
	read := hashing.New()
	plain, _, err := decompress(io.TeeReader(from, read))
	if err != nil {
		return damaged(err)
	}
	defer plain.Close()
	ahead, stop := readAhead(plain)
	defer stop()
	if _, err := t.addLayer(ahead); err != nil {
		return err
	}
	if read.Digest() != l.Blob || read.Size != l.Size {
		return fmt.Errorf("layer %s does not match its digest: has the image changed since it was read?", l.Blob.Short())
	}
	return nil
}

// readAhead reads from r in the background, so that decompressing and writing can use a core each. After stop returns,
// r is no longer in use.
func readAhead(r io.Reader) (ahead io.Reader, stop func()) {
	const chunk = 1 << 20
	out, in := io.Pipe()
	var running sync.WaitGroup
	running.Go(func() {
		w := bufio.NewWriterSize(in, chunk)
		_, err := w.ReadFrom(r)
		in.CloseWithError(cmp.Or(w.Flush(), err))
	})
	return bufio.NewReaderSize(out, chunk), func() {
		_ = out.Close()
		running.Wait()
	}
}

// nowhere is a disk for a tree that is only looked at.
type nowhere struct{}

func (nowhere) folder(string) error          { return nil }
func (nowhere) Symlink(string, string) error { return nil }
func (nowhere) Link(string, string) error    { return nil }
func (nowhere) RemoveAll(string) error       { return nil }

func (nowhere) file(_ string, _ *tar.Header, content io.Reader) error {
	_, err := io.Copy(io.Discard, content)
	return err
}
