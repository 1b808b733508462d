package image

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// archive is the files in which a tool saved an image: a folder, or a tar archive of one.
type archive interface {
	// open returns an error that wraps fs.ErrNotExist for a file that is not there.
	open(ctx context.Context, name string) (io.ReadCloser, error)
	size(name string) (int64, bool)
}

// Is reports whether a file or folder looks like an image, or like an archive that may hold one.
func Is(file string) bool {
	has := func(name string) bool { return fsutil.Exists(filepath.Join(file, name)) }
	if has("oci-layout") || has("manifest.json") && (has("version") || has("repositories")) || has("etc/passwd") { // OCI, skopeo, Docker, a root
		return true
	}
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // to open a pipe may take for ever
		return false
	}
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	const magic, at = "ustar", 257
	b := make([]byte, at+len(magic))
	_, _ = io.ReadFull(f, b) // what is missing stays zero
	if bytes.HasPrefix(b, []byte("\x00asm")) || bytes.HasPrefix(b, []byte("\x7fELF")) {
		return false
	}
	name := strings.ToLower(filepath.Base(file))
	return string(b[at:]) == magic || isSIF(file) || strings.HasSuffix(name, ".tar") || strings.HasSuffix(name, ".tgz") || strings.Contains(name, ".tar.")
}

// layout is an archive that is a directory: the prefix of its files' paths, including any final separator.
type layout string

func (l layout) open(_ context.Context, name string) (io.ReadCloser, error) {
	if _, ok := l.size(name); !ok {
		return nil, fs.ErrNotExist
	}
	return os.Open(string(l) + filepath.Clean(name))
}

func (l layout) size(name string) (int64, bool) {
	info, err := os.Stat(string(l) + filepath.Clean(name))
	if err != nil || !info.Mode().IsRegular() || !filepath.IsLocal(name) {
		return 0, false
	}
	return info.Size(), true
}

// tarFile is an archive in one file. It is read from its beginning for each member: that skips, unless it is compressed.
type tarFile struct {
	path    string
	sizes   map[string]int64
	aliases map[string]string // docker save links a layer that occurs twice
	top     string            // the directory that holds the image, for an archive made with tar -cf image.tar DIR
	foreign bool              // some names are not those of any known tool, so this may be a root file system
}

// rootName matches directories that identify a root file system, which saves reading the whole archive.
var rootName = lazyregexp.New(`^(bin|etc|lib|usr)/`)

// savedName matches what known tools put at the top of a saved image. An archive with only these names and no list of
// images is truncated.
var savedName = lazyregexp.New(`^(\.|blobs|index\.json|oci-layout|manifest\.json|repositories|version|(sha256:)?[0-9a-f]{64}[.a-z]*)(/|$)`)

// errRootFolder: the archive is no saved image, and may hold a root folder.
var errRootFolder = errors.New("the archive is not a saved image")

// maxMembers bounds the files of a saved image; each layer has up to four.
const maxMembers = 10_000

func listTar(ctx context.Context, file string) (*tarFile, error) {
	a := &tarFile{path: file, sizes: map[string]int64{}, aliases: map[string]string{}}
	entries, err := a.entries(ctx)
	if err != nil {
		return nil, err
	}
	defer entries.Close()
	for all, members := int64(0), 0; ; members++ {
		h, err := entries.Next()
		switch {
		case err == io.EOF:
			a.findTop()
			return a, nil
		case members == 0 && (errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF)):
			return nil, errNoImage
		case err != nil:
			return nil, damaged(err)
		}
		name := memberName(h.Name)
		a.foreign = a.foreign || !savedName.MatchString(name)
		if rootName.MatchString(name) || members > maxMembers {
			return nil, errRootFolder
		}
		all += min(h.Size, 1<<62)
		if all > maxPlain {
			return nil, tooLarge(all)
		}
		switch h.Typeflag {
		case tar.TypeReg:
			a.sizes[name] = h.Size
		case tar.TypeSymlink:
			a.aliases[name] = path.Join(path.Dir(name), h.Linkname)
		case tar.TypeLink:
			a.aliases[name] = memberName(h.Linkname)
		}
	}
}

func memberName(name string) string { return path.Clean(strings.TrimLeft(name, "/")) }

// findTop sets top if all files are in one directory.
func (a *tarFile) findTop() {
	top := ""
	for name := range a.sizes {
		dir, _, nested := strings.Cut(name, "/")
		if strings.HasPrefix(dir, "._") { // macOS's tar adds these
			continue
		}
		if !nested || top != "" && dir != top {
			return
		}
		top = dir
	}
	a.top = top
}

var errNoImage = refuse("is not a tar archive of a container image or root file system; create one with: docker save -o image.tar NAME")

// openTar reads the entries of a tarFile.
type openTar struct {
	*tar.Reader
	plain, file io.Closer
}

func (t openTar) Close() error {
	_ = t.plain.Close() // Read has reported any error
	return t.file.Close()
}

func (a *tarFile) entries(ctx context.Context) (*openTar, error) {
	f, err := os.Open(a.path)
	if err != nil {
		return nil, err
	}
	plain, compressed, err := decompress(source{ctx, f})
	if err == nil && compressed {
		return &openTar{tar.NewReader(&bounded{Reader: plain, most: maxPlain}), plain, f}, nil
	}
	if err = damaged(err); err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = f.Close() // it was only read
		return nil, err
	}
	return &openTar{tar.NewReader(f), plain, f}, nil
}

func (a *tarFile) member(name string) string {
	name = path.Join(a.top, memberName(name))
	return cmp.Or(a.aliases[name], name)
}

func (a *tarFile) size(name string) (int64, bool) {
	size, ok := a.sizes[a.member(name)]
	return size, ok
}

func (a *tarFile) open(ctx context.Context, name string) (io.ReadCloser, error) {
	if _, ok := a.size(name); !ok {
		return nil, fs.ErrNotExist
	}
	entries, err := a.entries(ctx)
	if err != nil {
		return nil, err
	}
	for {
		h, err := entries.Next()
		if err != nil {
			_ = entries.Close() // it was only read
			return nil, damaged(err)
		}
		if h.Typeflag == tar.TypeReg && memberName(h.Name) == a.member(name) {
			return entries, nil
		}
	}
}
