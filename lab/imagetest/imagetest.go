// Package imagetest makes small container images for tests.
package imagetest

import (
	"archive/tar"
	"bytes"
	"context"
	"debug/elf"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/task"
)

// Entry is a file, folder or link of a layer.
type Entry struct {
	tar.Header
	Content []byte
}

// File is a file that cannot be executed.
func File(name, text string) Entry {
	return Entry{tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o600, Size: int64(len(text))}, []byte(text)}
}

// Program is a file that can.
func Program(name string, content []byte) Entry {
	return Entry{tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o4700, Size: int64(len(content))}, content}
}

// Folder is one that not even its owner may write to.
func Folder(name string) Entry {
	return Entry{Header: tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o500}}
}

// Symlink is a symbolic link.
func Symlink(name, target string) Entry {
	return Entry{Header: tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}}
}

// Link is a hard link.
func Link(name, target string) Entry {
	return Entry{Header: tar.Header{Name: name, Typeflag: tar.TypeLink, Linkname: target}}
}

// Modified is when all files were changed last.
var Modified = time.Date(2020, 2, 2, 0, 0, 0, 0, time.UTC)

// Tar is an archive of entries. It ends early at one whose header promises more than it has.
func Tar(entries ...Entry) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		e.ModTime = Modified
		_ = w.WriteHeader(&e.Header)
		_, _ = w.Write(e.Content)
	}
	_ = w.Close()
	return b.Bytes()
}

// Save writes a file into a temporary folder, and returns its path.
func Save(t testing.TB, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Copy is one of this machine's programs under another name, with the libraries that it needs.
func Copy(name, program string) ([]Entry, error) {
	content, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	entries := []Entry{Program(name, content)}
	if f, err := elf.NewFile(bytes.NewReader(content)); err != nil || f.Section(".interp") == nil {
		return entries, err
	}
	list, err := exec.Command("ldd", program).Output()
	if err != nil {
		return nil, err
	}
	for _, found := range regexp.MustCompile(`\s(/\S+) \(`).FindAllSubmatch(list, -1) {
		if content, err = os.ReadFile(string(found[1])); err != nil {
			return nil, err
		}
		entries = append(entries, Program(string(found[1]), content))
	}
	return entries, nil
}

// Tools are some of this machine's programs in /bin, with their libraries.
func Tools(names ...string) (entries []Entry, err error) {
	known := map[string]bool{}
	for _, name := range names {
		path, err := exec.LookPath(name)
		if err != nil {
			return nil, err
		}
		files, err := Copy("/bin/"+name, path)
		if err != nil {
			return nil, err
		}
		for _, e := range files {
			if !known[e.Name] {
				known[e.Name], entries = true, append(entries, e)
			}
		}
	}
	return entries, nil
}

// Unpack makes the folder dir of an image with one layer, which is not compressed, and returns its manifest.
func Unpack(dir, arch string, entries ...Entry) (*image.Manifest, error) {
	layer := Tar(entries...)
	m := Manifest(arch, layer)
	return m, image.UnpackBriefly(context.Background(), m, dir, func(image.Layer) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(layer)), nil
	})
}

// Manifest names layers as they are, and leaves them room.
func Manifest(arch string, layers ...[]byte) *image.Manifest {
	m := &image.Manifest{Arch: arch, Unpacked: 1 << 20}
	for _, l := range layers {
		m.Layers = append(m.Layers, image.Layer{Blob: task.Sum(l), Size: int64(len(l))})
		m.Unpacked += int64(len(l))
	}
	return m
}
