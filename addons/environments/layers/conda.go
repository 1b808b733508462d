package layers

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/archive"
	"github.com/sheafgrid/sheaf/task"
)

// condaArchive is a .conda or .tar.bz2 file.
type condaArchive struct {
	recipe
	path        string
	files       map[string]condaFile
	noarch      bool // it is pure Python, and its paths do not include Python's version
	entryPoints []string
}

// condaFile is an entry of info/paths.json.
type condaFile struct {
	Path        string `json:"_path"`
	Size        int64  `json:"size_in_bytes"`
	Type        string `json:"path_type"`
	Placeholder string `json:"prefix_placeholder"` // stands for the prefix in the file's content
	Mode        string `json:"file_mode"`          // text or binary
}

func openConda(ctx context.Context, file string, r recipe) (*condaArchive, error) {
	a := &condaArchive{recipe: r, path: file, files: map[string]condaFile{}}
	var paths *struct{ Paths []condaFile }
	var index struct{ Noarch any } // a string, or a Boolean in old packages
	var link struct {
		Noarch struct {
			EntryPoints []string `json:"entry_points"`
		}
	}
	wanted := map[string]any{"info/paths.json": &paths, "info/index.json": &index, "info/link.json": &link}
	err := archive.WalkConda(ctx, file, archive.Metadata, func(h *tar.Header, content io.Reader) error {
		if wanted[h.Name] == nil {
			return nil
		}
		err := json.NewDecoder(io.LimitReader(content, maxText)).Decode(wanted[h.Name])
		delete(wanted, h.Name)
		if h.Name == "info/index.json" && index.Noarch != "python" {
			delete(wanted, "info/link.json")
		}
		if err == nil && len(wanted) == 0 {
			return fs.SkipAll
		}
		return err
	})
	a.noarch, a.entryPoints = index.Noarch == "python", link.Noarch.EntryPoints
	switch {
	case err != nil:
		return nil, err
	case paths == nil:
		return nil, errors.New("it has no info/paths.json; choose a build from 2017 or later")
	case a.noarch && a.Site == "":
		return nil, errNoPython
	}
	for _, f := range paths.Paths {
		a.files[path.Clean(f.Path)] = f
	}
	return a, nil
}

func (a *condaArchive) size() (total int64) {
	for name, f := range a.files {
		if f.Type != "softlink" && a.keeps(a.destination(name)) {
			total += diskSize(min(f.Size, task.MaxImage))
		}
	}
	return total
}

func isLicense(name string) bool {
	return strings.HasPrefix(name, "info/licenses/") || name == "info/LICENSE.txt"
}

func (a *condaArchive) destination(name string) string {
	top, rest, _ := strings.Cut(name, "/")
	switch {
	case isLicense(name):
		return path.Join(licenses, a.Name, strings.TrimPrefix(rest, "licenses/"))
	case a.noarch && top == "site-packages":
		return path.Join(a.Site, rest)
	case a.noarch && top == "python-scripts":
		return path.Join(bin, rest)
	}
	return path.Join(prefix, name)
}

func (a *condaArchive) install(ctx context.Context, w *partWriter) error {
	err := archive.WalkConda(ctx, a.path, archive.All, func(h *tar.Header, content io.Reader) error {
		f, listed := a.files[h.Name]
		wanted := listed || isLicense(h.Name) && h.Typeflag == tar.TypeReg
		name := a.destination(h.Name)
		if !wanted || !a.keeps(name) {
			return nil
		}
		if err := checkPath(h.Name); err != nil {
			return err
		}
		switch h.Typeflag {
		case tar.TypeDir:
			return w.directory(name)
		case tar.TypeSymlink:
			return w.symlink(name, h.Linkname)
		case tar.TypeLink:
			return w.hardLink(name, a.destination(path.Clean(h.Linkname)))
		}
		if f.Placeholder == "" && !a.strips() && !isActivation(name) {
			return w.copyFile(name, isExecutable(h), h.Size, content)
		}
		return withContent(ctx, h, content, maxEdited, func(data []byte) error { return a.installEdited(w, name, h, data) })
	})
	if err != nil {
		return err
	}
	return writeLaunchers(w, a.entryPoints)
}

func (a *condaArchive) installEdited(w *partWriter, name string, h *tar.Header, data []byte) error {
	if a.strips() {
		data = stripDebug(data)
	}
	data, err := a.files[h.Name].relocate(data)
	if err != nil {
		return err
	}
	if isActivation(name) {
		w.activation += len(data)
		if w.activation > maxActivation {
			return fmt.Errorf("its activation scripts are larger than %d KiB", maxActivation>>10)
		}
		w.part.Activation[name] = string(data)
	}
	return w.file(name, isExecutable(h), data)
}

// relocate replaces the placeholder with the image's prefix. In a binary file it edits each C string in place, and pads
// the string with zeros.
func (f condaFile) relocate(data []byte) ([]byte, error) {
	from, to := []byte(f.Placeholder), []byte("/"+prefix)
	switch {
	case len(from) == 0:
		return data, nil
	case len(from) < len(to):
		return nil, fmt.Errorf("its file %.200q has no room for the path %s", f.Path, to)
	case f.Mode != "binary":
		return bytes.ReplaceAll(data, from, to), nil
	}
	for rest := data; ; {
		start := bytes.Index(rest, from)
		if start < 0 {
			return data, nil
		}
		var text []byte
		text, rest, _ = bytes.Cut(rest[start:], []byte{0})
		n := copy(text, bytes.ReplaceAll(text, from, to))
		clear(text[n:])
	}
}
