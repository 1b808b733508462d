package layers

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/pins"
)

// Base lists the conda packages that every lock must include: the libraries that manylinux wheels expect of a system,
// and the commands that shell scripts expect.
var Base = []string{
	sysrootPackage + "=2.34", "libstdcxx", "libgcc", "libgomp", "libzlib", "tzdata",
	"bash", "coreutils", "sed", "grep", "gawk", "findutils", "gzip", "tar", "which",
}

// sysrootPackage contains glibc.
const sysrootPackage = "sysroot_linux-64"

// Directories of the image.
const (
	prefix   = "opt/env"
	bin      = prefix + "/bin"
	licenses = prefix + "/share/licenses"
	sysroot  = prefix + "/x86_64-conda-linux-gnu/sysroot"
)

// systemLinks make the prefix look like a Linux system. The loader searches /lib64, and then /usr/lib64.
var systemLinks = map[string]string{
	"bin":                 bin,
	"usr/bin":             bin,
	"lib64":               sysroot + "/lib64",
	"usr/lib64":           prefix + "/lib",
	"usr/lib/locale":      sysroot + "/usr/lib64/locale",
	"usr/share/zoneinfo":  prefix + "/share/zoneinfo",
	"etc/localtime":       "usr/share/zoneinfo/UTC",
	prefix + "/lib/gconv": sysroot + "/usr/lib64/gconv",
	bin + "/sh":           bin + "/bash",
	bin + "/getconf":      sysroot + "/usr/bin/getconf",
	bin + "/ldd":          sysroot + "/usr/bin/ldd",
	bin + "/locale":       sysroot + "/usr/bin/locale",
}

var systemFiles = map[string]string{
	"etc/passwd":        "root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/tmp:/bin/sh\n",
	"etc/group":         "root:x:0:\nnogroup:x:65534:\n",
	"etc/hosts":         "127.0.0.1 localhost sheaf\n",
	"etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
	"etc/os-release":    "ID=sheaf\nNAME=\"Sheaf environment\"\nPRETTY_NAME=\"Sheaf environment\"\n",

	// Some packages look for this directory before they search the prefix for libraries.
	prefix + "/conda-meta/history": "",

	"sbin/ldconfig": `#!/bin/sh
# Lists libraries as "ldconfig -p" does, for Python's ctypes.util.find_library.
for f in /lib64/lib*.so* /usr/lib64/lib*.so*; do printf '\t%s (libc6,x86-64) => %s\n' "${f##*/}" "$f"; done
`,
}

var systemVariables = []string{"PATH=/" + bin + ":/usr/bin:/bin", "CONDA_PREFIX=/" + prefix, "TZ=UTC"}

// topFiles returns the files that come from no package.
func (b *builder) topFiles() map[string][]byte {
	files := map[string][]byte{prefix + "/sheaf.lock": b.lock.Encode()}
	for name, content := range systemFiles {
		files[name] = []byte(content)
	}
	for name, content := range pins.Files(b.lock, sitePackages(b.lock)) {
		files[strings.TrimPrefix(name, "/")] = content
	}
	return files
}

// buildTop builds the top layer's files and links.
func (b *builder) buildTop(ctx context.Context) (*member, error) {
	files := b.topFiles()
	p, err := b.cache.writePart(ctx, keyOf("top", files), func(w *partWriter) error {
		for _, name := range slices.Sorted(maps.Keys(systemLinks)) {
			if err := w.symlink(name, strings.Repeat("../", strings.Count(name, "/"))+systemLinks[name]); err != nil {
				return err
			}
		}
		for _, name := range slices.Sorted(maps.Keys(files)) {
			executable := bytes.HasPrefix(files[name], []byte("#!")) || bytes.HasPrefix(files[name], []byte("\x7fELF"))
			if err := w.file(name, executable, files[name]); err != nil {
				return err
			}
		}
		return nil
	})
	return &member{Package: lock.Package{Name: "system files"}, files: p}, err
}
