// Package download is what a coordinator offers to people who have no sheaf yet: the files of a release, or the program
// that it runs itself, and the commands that install them.
//
// Files are opened once and stay open, so an upgrade that replaces them changes nothing under a digest that a page has
// shown; one that writes into them makes the commands fail until a restart. Nothing is offered that the release does not
// name. The package has no goroutine.
package download

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"aead.dev/minisign"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// Names in a release's folder.
const (
	SumsName      = "SHA256SUMS"
	SignatureName = "SHA256SUMS.minisig"
	KeyName       = "minisign.pub" // the key that signed
)

// updateNames are what clients read to update themselves. They check the signature.
var updateNames = []string{"sheaf.json", "sheaf.json.minisig"}

const maxText = 64 << 10 // bytes of a list, a signature or a key

// Kind is the form in which a file holds the program.
type Kind string

// The kinds.
const (
	Program   Kind = "program"
	Tarball   Kind = "tarball"
	Package   Kind = "package"   // for Debian
	Installer Kind = "installer" // for Windows

	extra Kind = "extra" // not the program: what updates and licenses need
)

// File is sheaf for one system.
type File struct {
	Name     string
	Kind     Kind
	OS, Arch string // as Go calls them
	Size     int64  // bytes
	SHA256   task.Digest
}

// Catalog is what a page says of an offer.
type Catalog struct {
	Release bool   // false: the coordinator's own program, or nothing
	Key     string // of minisign, that signed the digests; "": nobody did
	Files   []File
	Extras  []string // the names of other files that are served
}

// Offer is the files that a coordinator gives away. A nil one has none.
type Offer struct {
	open    map[string]*os.File
	catalog func() (Catalog, error)
}

// Running offers the program of this process.
func Running() (*Offer, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	own := File{Name: "sheaf-" + runtime.GOOS + "-" + runtime.GOARCH, Kind: Program, OS: runtime.GOOS, Arch: runtime.GOARCH}
	if own.OS == "windows" {
		own.Name += ".exe"
	}
	// The first visitor waits for the digest, so that a coordinator that restarts does not.
	return &Offer{open: map[string]*os.File{own.Name: f}, catalog: sync.OnceValues(func() (_ Catalog, err error) {
		own.Size, own.SHA256, err = hashing.Read(f)
		return Catalog{Files: []File{own}}, err
	})}, nil
}

// OpenRelease offers a folder that deploy/release.sh made, after checking its signature and digests. It may lack the
// files of some systems.
func OpenRelease(dir string) (*Offer, error) {
	o := &Offer{open: map[string]*os.File{}}
	c, err := o.read(dir)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the release in %s: %w", dir, err), o.Close())
	}
	o.catalog = func() (Catalog, error) { return c, nil }
	return o, nil
}

func (o *Offer) read(dir string) (c Catalog, err error) {
	for _, name := range append([]string{SumsName, SignatureName, KeyName}, updateNames...) {
		if err := o.add(dir, name); err != nil {
			return c, err
		}
	}
	sums, err := o.text(SumsName)
	if err != nil {
		return c, err
	}
	if c.Key, err = o.signer(sums); err != nil {
		return c, err
	}
	listed, err := parseSums(string(sums))
	if err != nil {
		return c, err
	}
	for _, f := range listed {
		if err := o.add(dir, f.Name); err != nil {
			return c, err
		}
		if o.open[f.Name] == nil {
			continue
		}
		var found task.Digest
		if f.Size, found, err = hashing.Read(o.open[f.Name]); err != nil {
			return c, err
		}
		if found != f.SHA256 {
			return c, fmt.Errorf("%s does not match its digest in %s; copy the release again", f.Name, SumsName)
		}
		if f.Kind == extra {
			c.Extras = append(c.Extras, f.Name)
		} else {
			c.Files = append(c.Files, f)
		}
	}
	if len(c.Files) == 0 {
		return c, fmt.Errorf("the directory contains none of the programs listed in %s", SumsName)
	}
	c.Release = true
	return c, nil
}

// add opens a file, if it is there.
func (o *Offer) add(dir, name string) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err == nil {
		o.open[name] = f
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (o *Offer) text(name string) ([]byte, error) {
	r, ok := o.Open(name)
	if !ok {
		return nil, fmt.Errorf("%s is missing; copy the whole directory that deploy/release.sh created", name)
	}
	return fsutil.ReadAll(r, name, maxText)
}

// signer is the key that signed the list of digests; "" if the release has no signature.
func (o *Offer) signer(sums []byte) (string, error) {
	if o.open[SignatureName] == nil && o.open[KeyName] == nil {
		return "", nil
	}
	signature, err := o.text(SignatureName)
	if err != nil {
		return "", err
	}
	text, err := o.text(KeyName)
	if err != nil {
		return "", err
	}
	var key minisign.PublicKey
	if err := key.UnmarshalText([]byte(strings.TrimSpace(string(text)))); err != nil {
		return "", fmt.Errorf("%s: %w", KeyName, err)
	}
	if !minisign.Verify(key, sums, signature) {
		return "", fmt.Errorf("%s is not signed with the key in %s; copy the release again", SumsName, KeyName)
	}
	return key.String(), nil
}

var (
	sumsLine      = lazyregexp.New(`^([0-9a-f]{64}) [ *](.+)$`)
	programName   = lazyregexp.New(`^sheaf-([a-z]+)-([a-z0-9]+)(?:\.exe)?$`)
	tarballName   = lazyregexp.New(`^sheaf-[0-9.]+-([a-z]+)-([a-z0-9]+)\.tar\.gz$`)
	packageName   = lazyregexp.New(`^sheaf_[0-9.]+_([a-z0-9]+)\.deb$`)
	installerName = lazyregexp.New(`^sheaf-[0-9.]+-windows-([a-z0-9]+)\.msi$`)
	extraName     = lazyregexp.New(`^(sheaf-gpu-linux-[a-z0-9]+|sheaf-(gpu|tray)-windows-[a-z0-9]+\.exe|python(-data|-science)?\.wasm|[a-z]+(-science)?-licenses\.txt|sources\.tar)$`)
)

// parseSums reads what sha256sum printed, and keeps the files of known kinds. Their names are safe in a path, a
// URL and a shell.
func parseSums(text string) (files []File, err error) {
	for line := range strings.Lines(text) {
		fields := sumsLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
		if fields == nil {
			return nil, fmt.Errorf("%s has an invalid line %.100q; expected a digest and a file name", SumsName, line)
		}
		f := File{Name: fields[2]}
		if m := programName.FindStringSubmatch(f.Name); m != nil {
			f.Kind, f.OS, f.Arch = Program, m[1], m[2]
		} else if m := tarballName.FindStringSubmatch(f.Name); m != nil {
			f.Kind, f.OS, f.Arch = Tarball, m[1], m[2]
		} else if m := packageName.FindStringSubmatch(f.Name); m != nil {
			f.Kind, f.OS, f.Arch = Package, "linux", m[1]
		} else if m := installerName.FindStringSubmatch(f.Name); m != nil {
			f.Kind, f.OS, f.Arch = Installer, "windows", m[1]
		} else if extraName.MatchString(f.Name) {
			f.Kind = extra
		} else {
			continue
		}
		if slices.ContainsFunc(files, func(other File) bool { return other.Name == f.Name }) {
			return nil, fmt.Errorf("%s lists %s twice", SumsName, f.Name)
		}
		if err := f.SHA256.UnmarshalText([]byte(fields[1])); err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// Catalog says what is offered.
func (o *Offer) Catalog() (Catalog, error) {
	if o == nil {
		return Catalog{}, nil
	}
	return o.catalog()
}

// Open returns a file's bytes, if it is offered. Many may read at once.
func (o *Offer) Open(name string) (_ *io.SectionReader, ok bool) {
	if o == nil || o.open[name] == nil {
		return nil, false
	}
	info, err := o.open[name].Stat()
	if err != nil {
		return nil, false
	}
	return io.NewSectionReader(o.open[name], 0, info.Size()), true
}

// Close closes the files.
func (o *Offer) Close() (err error) {
	if o == nil {
		return nil
	}
	for _, f := range o.open {
		err = errors.Join(err, f.Close())
	}
	return err
}
