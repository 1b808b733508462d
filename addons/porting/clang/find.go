// Package clang builds unchanged C and C++ into modules for the sandbox: it finds clang, and gives it the flags,
// headers and functions that old programs need.
//
// It takes the command lines that make, configure and CMake write for gcc. It writes only what the command line names,
// a cache and temporary files. It starts no goroutine, and never installs or downloads anything.
package clang

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// Language is what a command line is compiled and linked as.
type Language int

// The languages, as cc and c++ treat them.
const (
	C Language = iota
	CPlusPlus
)

// ErrMissing says that no complete compiler is installed.
var ErrMissing = errors.New("the WebAssembly compiler is missing")

// oldestClang is Debian 12's, and the oldest that knows all flags of this package.
const oldestClang = 14

// Places are where Find looks.
type Places struct {
	Clang  string   // the only compiler to consider; "": any
	SDKs   []string // folders that may hold wasi-sdk
	Path   []string // folders of programs
	System string   // where Debian's wasi-libc has its lib and include: /usr; "" except on Linux
}

// Toolchain is one installation of clang, with the libraries for WASI.
type Toolchain struct {
	Clang string // the compiler's path

	root    string // the folder above clang's own
	version int    // the major one; 0: unknown
	sysroot string // "": there is no C library
	target  string
	shared  bool // the sysroot has the machine's own headers, too
}

// Find returns the best toolchain: wasi-sdk, or else the newest clang. One that has C++ is preferred for C as well, so
// that all objects of a program suit one linker. Errors wrap ErrMissing, and say what to install.
func Find(p Places, language Language) (*Toolchain, error) {
	var all []*Toolchain
	for _, clang := range p.compilers() {
		if t := describe(clang, p.System); t != nil {
			all = append(all, t)
		}
	}
	if len(all) == 0 && p.Clang != "" {
		return nil, fmt.Errorf("%w: %s is not clang %d or newer", ErrMissing, p.Clang, oldestClang)
	}
	if len(all) == 0 {
		all = append(all, &Toolchain{})
	}
	for _, wanted := range []Language{CPlusPlus, language} {
		if i := slices.IndexFunc(all, func(t *Toolchain) bool { return len(t.lacks(wanted)) == 0 }); i >= 0 {
			return all[i], nil
		}
	}
	nearest := slices.MinFunc(all, func(a, b *Toolchain) int { return cmp.Compare(len(a.lacks(language)), len(b.lacks(language))) })
	if p.System == "" {
		return nil, nearest.needsSDK()
	}
	return nil, fmt.Errorf("%w or incomplete. On Debian or Ubuntu, run:\n\n    sudo apt-get install %s\n\n"+
		"On other systems, unpack wasi-sdk and set WASI_SDK_PATH to its directory", ErrMissing, strings.Join(nearest.lacks(language), " "))
}

// needsSDK says what to install on a system without Debian's packages.
func (t *Toolchain) needsSDK() error {
	const remedy = "Download wasi-sdk for your system from https://github.com/WebAssembly/wasi-sdk/releases, " +
		"unpack it with tar -xf, and set WASI_SDK_PATH to its directory"
	if t.Clang == "" {
		return fmt.Errorf("%w. %s", ErrMissing, remedy)
	}
	return fmt.Errorf("%w: %s lacks the libraries or tools for WASI. %s", ErrMissing, t.Clang, remedy)
}

var clangName = lazyregexp.New(`^clang(?:-(\d+))?(?:\.exe)?$`)

// compilers lists the files that may be clang, the preferred ones first.
func (p Places) compilers() []string {
	if p.Clang != "" {
		return []string{p.Clang}
	}
	var sdks, installed []string
	for _, sdk := range p.SDKs {
		sdks = append(sdks, clangsIn(filepath.Join(sdk, "bin"))...)
	}
	for _, folder := range p.Path {
		installed = append(installed, clangsIn(folder)...)
	}
	slices.SortStableFunc(installed, func(a, b string) int { return cmp.Compare(numberOf(b), numberOf(a)) })
	return append(sdks, installed...)
}

func clangsIn(folder string) []string {
	if !filepath.IsAbs(folder) { // a source tree must not bring its own compiler
		return nil
	}
	return slices.DeleteFunc(glob(folder, "clang*"), func(path string) bool { return !clangName.MatchString(filepath.Base(path)) })
}

// numberOf is the version in a name such as clang-19, or 0.
func numberOf(clang string) int {
	n, _ := strconv.Atoi(clangName.FindStringSubmatch(filepath.Base(clang))[1]) // a plain name has none
	return n
}

// describe looks at the files around a compiler, and starts nothing: builds ask thousands of times. It returns nil for
// what is no clang, or too old.
func describe(clang, system string) *Toolchain {
	file, err := filepath.EvalSymlinks(clang)
	if err != nil || !clangName.MatchString(filepath.Base(file)) {
		return nil
	}
	t := &Toolchain{Clang: clang, root: filepath.Dir(filepath.Dir(file))}
	for _, headers := range glob(t.root, "lib/clang/*/include") {
		major, _, _ := strings.Cut(filepath.Base(filepath.Dir(headers)), ".")
		n, _ := strconv.Atoi(major) // what is no number is no version
		t.version = max(t.version, n)
	}
	if t.version < oldestClang {
		return nil
	}
	for _, sysroot := range []string{filepath.Join(t.root, "share", "wasi-sysroot"), system} {
		for _, target := range []string{"wasm32-wasip1", "wasm32-wasi"} {
			if has(sysroot, "lib/"+target+"/libc.a") {
				t.sysroot, t.target, t.shared = sysroot, target, sysroot == system
				return t
			}
		}
	}
	return t
}

// lacks names what is missing for a language, as Debian's packages.
func (t *Toolchain) lacks(language Language) (packages []string) {
	suffix := ""
	if t.version > 0 {
		suffix = fmt.Sprint("-", t.version)
	}
	need := func(present bool, names ...string) {
		if !present {
			packages = append(packages, names...)
		}
	}
	need(t.Clang != "", "clang")
	need(has(t.root, "bin/wasm-ld*"), "lld"+suffix)
	need(has(t.root, "bin/llvm-ar*"), "llvm"+suffix)
	need(t.sysroot != "", "wasi-libc")
	need(has(t.root, "lib/clang/*/lib/was*/libclang_rt.builtins*.a"), "libclang-rt"+suffix+"-dev-wasm32")
	if language == CPlusPlus {
		// wasi-sdk always has them. Debian's suit only the clang that they lie beside.
		sdk := t.sysroot != "" && !t.shared
		need(sdk || has(t.root, "lib/wasm32-wasi*/libc++.a"), "libc++"+suffix+"-dev-wasm32")
		need(sdk || has(t.root, "lib/wasm32-wasi*/libc++abi.a"), "libc++abi"+suffix+"-dev-wasm32")
	}
	return packages
}

func has(folder, pattern string) bool { return len(glob(folder, pattern)) > 0 }

// glob matches below a folder whose own name is no pattern.
func glob(folder, pattern string) []string {
	if folder == "" {
		return nil
	}
	names, _ := fs.Glob(os.DirFS(folder), pattern) // the patterns are well formed
	for i, name := range names {
		names[i] = filepath.Join(folder, name)
	}
	return names
}
