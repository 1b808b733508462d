package container

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// mirror describes a writable directory that starts out with the contents of read-only ones. Small files are copied,
// and the rest are symbolic links. Keys are relative to the directory.
//
// overlayfs would avoid the copies, but it needs a newer kernel, behaves differently between kernels, and has a record
// of privilege escalations.
type mirror map[string]*mirrored

type mirrored struct {
	source string // relative to the image's root; empty for a real directory
	info   fs.FileInfo
	copied bool
}

func (e *mirrored) isDir() bool { return e != nil && e.source == "" }

// Commands can observe these limits, so they are part of version 2.
const (
	maxCopy        = 16 << 20 // bytes of one file
	copyBlock      = 4096     // each copy counts as a multiple of this size
	optionalMirror = 2000     // entries of an image, after which its subdirectories become links
)

// addDir adds a directory and its parents, unless a file has the name.
func (m mirror) addDir(name string) {
	for ; name != "." && m[name] == nil; name = path.Dir(name) {
		m[name] = &mirrored{}
	}
}

// addImage adds the contents of one of the image's directories, breadth first. Files that are already in the mirror
// take precedence; it returns the names of those that replace a regular file.
func (m mirror) addImage(root *os.Root, top string) (replaced []string, err error) {
	if err := checkImageDir(root, top); err != nil {
		return nil, err
	}
	required, optional := 0, 0
	for queue := []string{"."}; len(queue) > 0; queue = queue[1:] {
		dir := queue[0]
		isRequired := dir == "." || m[dir].isDir()
		room := optionalMirror - optional
		if isRequired {
			room = image.MaxMirrored - required
		}
		entries, fits, err := readDir(root, path.Join(top, dir), room)
		switch {
		case err != nil:
			return nil, err
		case isRequired && !fits:
			return nil, fmt.Errorf("%w: the image has more than %d files in %.80q; move them to a subdirectory", child.ErrBadProgram, image.MaxMirrored, path.Join("/", top, dir))
		case isRequired:
			required += len(entries)
		case fits:
			optional += len(entries)
			m[dir] = &mirrored{}
		}
		for _, info := range entries {
			name := path.Join(dir, info.Name())
			known := m[name]
			if known == nil {
				m[name] = &mirrored{source: path.Join(top, name), info: info}
			} else if !known.isDir() && info.Mode().IsRegular() {
				replaced = append(replaced, name)
			}
			if info.IsDir() && (known == nil || known.isDir()) {
				queue = append(queue, name)
			}
		}
	}
	return replaced, nil
}

// checkImageDir refuses a path with a symbolic link in it, which the supervisor must not follow.
func checkImageDir(root *os.Root, dir string) error {
	for part := dir; part != "."; part = path.Dir(part) {
		if info, err := root.Lstat(part); err != nil || !info.IsDir() {
			return fmt.Errorf("%w: its manifest names %.80q, which is not a directory in the image", child.ErrBadProgram, "/"+dir)
		}
	}
	return nil
}

// readDir returns the entries of a directory, sorted by name, unless there are more than limit.
func readDir(root *os.Root, dir string, limit int) (entries []fs.FileInfo, fits bool, err error) {
	f, err := root.Open(dir)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	entries, err = f.Readdir(limit + 1)
	if err != nil && !errors.Is(err, io.EOF) || len(entries) > limit {
		return nil, false, err
	}
	slices.SortFunc(entries, func(a, b fs.FileInfo) int { return cmp.Compare(a.Name(), b.Name()) })
	return entries, true, nil
}

// chooseCopies spends a budget of bytes on the preferred files, and then on the others, smallest first.
func (m mirror) chooseCopies(budget int64, preferred []string) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(name string) bool { return m[name].isDir() })
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(m[a].info.Size(), m[b].info.Size()) })
	for _, name := range slices.Concat(preferred, names) {
		e := m[path.Clean(name)]
		if e == nil || e.isDir() || e.copied || !e.info.Mode().IsRegular() {
			continue
		}
		if cost := roundUp(e.info.Size(), copyBlock); cost <= min(budget, maxCopy) {
			e.copied = true
			budget -= cost
		}
	}
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// size returns the bytes that the mirror takes in a tmpfs.
func (m mirror) size() (total uint64) {
	const shortLink = 127 // tmpfs stores longer targets in a page
	page := int64(os.Getpagesize())
	for _, e := range m {
		if e.copied {
			total += uint64(roundUp(e.info.Size(), page))
		} else if len("/"+e.source) > shortLink {
			total += uint64(page)
		}
	}
	return total
}

// create makes dir, which is relative to the image's root, and fills it.
func (m mirror) create(root *os.Root, dir string) error {
	if err := root.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(m)) { // parents come first
		if err := m[name].create(root, path.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func (e *mirrored) create(root *os.Root, name string) error {
	switch {
	case e.isDir():
		return root.Mkdir(name, 0o755)
	case !e.copied:
		return root.Symlink("/"+e.source, name)
	}
	from, err := root.Open(e.source)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, e.info.Mode().Perm()|0o200)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close(), root.Chtimes(name, time.Time{}, e.info.ModTime()))
}

// untouched reports whether the file at location is still what create made. e may be nil.
func (e *mirrored) untouched(location string, d fs.DirEntry) bool {
	switch {
	case e == nil:
		return false
	case e.isDir():
		return d.IsDir()
	case !e.copied:
		target, _ := os.Readlink(location)
		return target == "/"+e.source
	}
	info, err := d.Info()
	if err != nil || !info.Mode().IsRegular() || info.Size() != e.info.Size() || !info.ModTime().Equal(e.info.ModTime()) {
		return false
	}
	// Neither cp -p nor a write through mmap has to change the date.
	now, err := os.ReadFile(location)
	before, err2 := os.ReadFile(imageRoot + "/" + e.source)
	return err == nil && err2 == nil && bytes.Equal(now, before)
}
