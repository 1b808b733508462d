package container

import (
	"archive/tar"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// A checkpoint is the CPU time so far, as eight bytes of nanoseconds, followed by a tar archive of the directories,
// regular files and symbolic links under /out. Unchanged copies of inputs and of the image's files are left out, and
// those that the program has deleted come first, as entries of typeDeleted.

// typeDeleted is also what overlayfs leaves in place of a deleted file.
const typeDeleted = tar.TypeChar

// maxSavedDepth bounds the time that a save takes, which grows with each file's depth.
const maxSavedDepth = 32

var errNotPaused = errors.New("the program did not pause in time")

// save answers a request for a checkpoint. paused says whether all of the program's threads have stopped.
func (c *Container) save(paused bool, work uint64) {
	c.parent.Save(func(w io.Writer) error {
		if !paused {
			return errNotPaused
		}
		if err := binary.Write(w, binary.BigEndian, c.carried+work); err != nil {
			return err
		}
		return c.pack(tar.NewWriter(w))
	})
}

func (c *Container) packDeleted(archive *tar.Writer) error {
	for name := range c.work {
		name = path.Join(path.Base(image.WorkFolder), name)
		if _, err := c.out.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := archive.WriteHeader(&tar.Header{Typeflag: typeDeleted, Name: name}); err != nil {
			return err
		}
	}
	return nil
}

func (c *Container) pack(archive *tar.Writer) error {
	if err := c.packDeleted(archive); err != nil {
		return err
	}
	room, _ := c.outRoom()
	err := fs.WalkDir(c.out.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." || d.Type()&(fs.ModeNamedPipe|fs.ModeSocket) != 0 {
			return err
		}
		if strings.Count(name, "/") > maxSavedDepth {
			return fmt.Errorf("directories are nested more than %d deep", maxSavedDepth)
		}
		inWork, found := strings.CutPrefix("/out/"+name, image.WorkFolder+"/")
		if found && c.work[inWork].untouched(imageRoot+"/out/"+name, d) {
			return nil
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		h := &tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
		if d.Type() == fs.ModeSymlink {
			h.Typeflag = tar.TypeSymlink
			h.Linkname, err = c.out.Readlink(name)
		}
		if !d.Type().IsRegular() {
			return cmp.Or(err, archive.WriteHeader(h))
		}
		if uint64(info.Size()) > room { // sparse files and hard links would not fit when they are unpacked
			return fmt.Errorf("with %.80q (%s), the files are larger than the working directory; raise limits.scratch", name, quantity.BytesText(info.Size()))
		}
		room -= uint64(info.Size())
		f, err := c.out.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		h.Typeflag, h.Size = tar.TypeReg, info.Size()
		if err = archive.WriteHeader(h); err == nil {
			_, err = io.CopyN(archive, f, h.Size)
		}
		return err
	})
	if err != nil {
		return err
	}
	return archive.Close()
}

// restore unpacks a checkpoint into a directory, and returns its CPU time. It cannot write anywhere else, and the
// directory's file system limits its size.
func restore(out *os.Root, checkpoint io.Reader) (work uint64, err error) {
	if err := binary.Read(checkpoint, binary.BigEndian, &work); err != nil {
		return 0, err
	}
	archive := tar.NewReader(checkpoint)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, checkpoint) // the parent's next frame follows it
			return work, err
		}
		if err == nil {
			err = restoreEntry(out, h, archive)
		}
		if err != nil {
			return 0, err
		}
	}
}

func restoreEntry(out *os.Root, h *tar.Header, content io.Reader) error {
	if old, err := out.Lstat(h.Name); err == nil && old.IsDir() && h.Typeflag == tar.TypeDir {
		return nil
	}
	if err := out.RemoveAll(h.Name); err != nil { // the program has replaced what the directory starts with
		return err
	}
	mode := fs.FileMode(h.Mode).Perm()
	switch h.Typeflag {
	case typeDeleted:
		return nil
	case tar.TypeDir:
		return out.Mkdir(h.Name, mode)
	case tar.TypeSymlink:
		return out.Symlink(h.Linkname, h.Name)
	case tar.TypeReg:
		f, err := out.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		return errors.Join(err, f.Close(), out.Chtimes(h.Name, time.Time{}, h.ModTime))
	}
	return fmt.Errorf("%.80q has the unknown type %q", h.Name, h.Typeflag)
}

// report tells the parent how far the program is.
func (c *Container) report(work uint64) {
	if done, ok := c.readProgress(); ok { // otherwise the file may be in the middle of a rewrite
		c.done = done
	}
	c.parent.Progress(c.carried+work, c.done)
}

// readProgress returns the last word of the task's progress file, if that is a number from 0 to 1.
func (c *Container) readProgress() (done float64, ok bool) {
	name := c.space.Progress
	if name == "" {
		return 0, false
	}
	if c.image != nil {
		name = path.Join(path.Base(image.WorkFolder), name)
	}
	f, err := c.out.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0) // it may be a pipe
	if err != nil {
		return 0, false
	}
	defer f.Close()
	words := bytes.Fields(tail(f, make([]byte, 128)))
	if len(words) == 0 {
		return 0, false
	}
	done, err = strconv.ParseFloat(string(words[len(words)-1]), 64)
	return done, err == nil && done >= 0 && done <= 1
}

// tail reads the end of a file into b, and returns the part that it has filled.
func tail(f *os.File, b []byte) []byte {
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	n, _ := f.ReadAt(b, max(0, info.Size()-int64(len(b))))
	return b[:n]
}
