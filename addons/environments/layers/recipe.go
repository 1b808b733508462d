package layers

import (
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/lock"
)

// recipe is everything that determines which files a package installs. It is the key of the package's part.
type recipe struct {
	Name, File, SHA256 string

	Site        string // Python's site-packages directory, or "" without Python
	RuntimeOnly bool   // the package belongs to the sysroot, but there is no compiler to use its headers
	Replaced    bool   // a wheel replaces this conda package's modules
}

func newRecipe(l *lock.Lock, p lock.Package) recipe {
	r := recipe{Name: p.Name, File: p.File, SHA256: p.SHA256, Site: sitePackages(l)}
	if r.isWheel() {
		return r
	}
	r.Replaced = slices.ContainsFunc(l.Wheels, func(w lock.Package) bool { return w.Replaces == p.Name })
	if p.Name == sysrootPackage || p.Name == "kernel-headers_linux-64" {
		r.Site, r.RuntimeOnly = "", !slices.ContainsFunc(l.Conda, isCompiler)
	}
	return r
}

func (r recipe) isWheel() bool { return strings.HasSuffix(r.File, ".whl") }

func isCompiler(p lock.Package) bool {
	return slices.Contains([]string{"gcc_impl_linux-64", "binutils_impl_linux-64", "clang", "flang"}, p.Name)
}

func sitePackages(l *lock.Lock) string {
	numbers := strings.Split(l.Python, ".")
	if len(numbers) < 2 {
		return ""
	}
	version := numbers[0] + "." + numbers[1]
	freeThreaded := func(p lock.Package) bool { return p.Name == "python" && strings.HasSuffix(p.File, "t.conda") }
	if slices.ContainsFunc(l.Conda, freeThreaded) {
		version += "t"
	}
	return prefix + "/lib/python" + version + "/site-packages"
}

// keeps reports whether a file belongs in the image. Test suites stay, because some packages import from theirs.
func (r recipe) keeps(name string) bool {
	switch {
	case strings.Contains(name, "/__pycache__/") && path.Ext(name) == ".pyc": // compiled afresh
		return false
	case strings.HasSuffix(name, ".dist-info/direct_url.json"): // says where the package came from
		return false
	case r.Replaced && within(name, r.Site):
		return false
	case within(name, prefix+"/share/man", prefix+"/man", prefix+"/share/info", prefix+"/share/locale", prefix+"/share/gtk-doc"):
		return false
	case strings.HasPrefix(name, sysroot+"/usr/lib64/locale/locale-archive"), within(name, sysroot+"/usr/share/locale"):
		return false // over 400 MiB for languages other than C.UTF-8
	case r.RuntimeOnly:
		return within(name, licenses, sysroot+"/lib64", sysroot+"/usr/bin", sysroot+"/usr/lib64/gconv", sysroot+"/usr/lib64/locale")
	}
	return true
}

// strips reports whether to remove debugging information from the package's binaries. It makes up three quarters of
// Python and of GCC's libraries, and in a wheel that was built locally it contains the builder's paths.
func (r recipe) strips() bool {
	if r.isWheel() {
		return strings.HasSuffix(r.File, "-linux_x86_64.whl")
	}
	return slices.Contains([]string{"python", "libpython", "libstdcxx", "libgcc", "libgomp", "libgfortran5"}, r.Name)
}

// within reports whether a path is one of the directories, or lies below one.
func within(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		rest, ok := strings.CutPrefix(name, dir)
		return ok && (rest == "" || rest[0] == '/')
	})
}
