package image

import (
	"archive/tar"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/hashing"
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
	t, err := newTree(&folder{root, make([]byte, 256<<10)}, m.Unpacked)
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
	return nil
}

func (t *tree) addBlob(l Layer, from io.Reader) error {
	read := hashing.New()
	plain, _, err := decompress(io.TeeReader(from, read))
	if err != nil {
		return damaged(err)
	}
	defer plain.Close()
	if _, err := t.addLayer(plain); err != nil {
		return err
	}
	if read.Digest() != l.Blob || read.Size != l.Size {
		return fmt.Errorf("layer %s does not match its digest: has the image changed since it was read?", l.Blob.Short())
	}
	return nil
}

// everybody may enter folders and run programs: they run as another user than root, who may have unpacked them. Rights
// do not depend on the owner's umask, since programs can see them.
const everybody = 0o755

// folder is a disk. os.Root holds even where a file system takes two names for one, as the tree does not.
type folder struct {
	*os.Root
	buffer []byte
}

// blame tells names that cannot be from a disk that fails.
func blame(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, fs.ErrExist), errors.Is(err, syscall.EMLINK):
		return refuse("contains a file name that this machine's file system cannot store (%v)", err)
	}
	return ownError{err}
}

func (d *folder) folder(path string) error {
	if err := d.Mkdir(path, everybody); err != nil {
		return blame(err)
	}
	return blame(d.Chmod(path, everybody))
}

func (d *folder) file(path string, h *tar.Header, content io.Reader) error {
	mode := fs.FileMode(0o644)
	if isExecutable(h) {
		mode = everybody
	}
	f, err := d.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return blame(err)
	}
	if _, err := io.CopyBuffer(ownFile{f}, content, d.buffer); err != nil {
		_ = f.Close() // the folder goes
		return err
	}
	// Python takes compiled modules only with the times of their sources.
	return blame(errors.Join(f.Chmod(mode), f.Close(), d.Chtimes(path, time.Time{}, h.ModTime)))
}

// ownFile is a file whose errors are this machine's.
type ownFile struct{ file *os.File }

func (f ownFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	return n, blame(err)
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
