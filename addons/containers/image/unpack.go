package image

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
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
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
)

// RootName is the subdirectory of an unpacked image that holds its files.
const RootName = "root"

// Unpack makes the folder dir, with the image's files under RootName: whole and on the disk, or not at all. It takes
// layers from open, one at a time. Errors wrap ErrImage where the image is to blame.
func Unpack(ctx context.Context, m *Manifest, dir string, open imagedir.OpenLayer) error {
	work, err := os.MkdirTemp(filepath.Dir(dir), imagedir.Unfinished+"*")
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

// Describe decodes a manifest for a client's cache.
func Describe(manifest []byte) (*imagedir.Image, error) {
	m, err := Decode(manifest)
	if err != nil {
		return nil, err
	}
	return &imagedir.Image{
		Name: m.Files(), Layers: m.Layers, Unpacked: m.Unpacked, Disk: m.Needs().Disk,
		Unpack: func(ctx context.Context, dir string, open imagedir.OpenLayer) error { return Unpack(ctx, m, dir, open) },
	}, nil
}

// UnpackBriefly is Unpack for a folder that goes again at once, whatever becomes of this.
func UnpackBriefly(ctx context.Context, m *Manifest, dir string, open imagedir.OpenLayer) error {
	if err := os.Mkdir(dir, everybody); err != nil {
		return err
	}
	return fill(ctx, m, dir, open)
}

func fill(ctx context.Context, m *Manifest, dir string, open imagedir.OpenLayer) error {
	files := filepath.Join(dir, RootName)
	err := errors.Join(os.Mkdir(files, everybody), os.Chmod(files, everybody), os.Chmod(dir, everybody),
		os.WriteFile(filepath.Join(dir, imagedir.SizeName), strconv.AppendInt(nil, m.Unpacked, 10), 0o600))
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
