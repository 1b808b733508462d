package clang

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/toolchain"
)

// support is a folder with the headers, and with the objects that one toolchain made of the sources beside them.
type support string

// archive has threads and BOINC's calls, which most programs do not use.
const archive = "libsheaf.a"

// path locates a file or folder of toolchain.Files.
func (s support) path(name string) string { return filepath.Join(string(s), "support", name) }

// withoutWasmOpt are flags by which clang finds a wasm-opt that does nothing, before one that is installed.
func (s support) withoutWasmOpt() []string {
	if runtime.GOOS == "windows" { // it is a shell script, and clang 19's --no-wasm-opt skips the linker too
		return nil
	}
	return []string{"-B" + s.path("")}
}

// addTo appends Sheaf's objects to the arguments of a link. They go after the program's own libraries, which may replace
// their functions, and before the C++ library. A C program that links with that library counts as C++.
func (s support) addTo(args []string, language Language) []string {
	object := func(name string) string { return filepath.Join(string(s), name+".o") }
	isLibrary := func(arg string) bool { return arg == "-lstdc++" || arg == "-lc++" || arg == "-lc++abi" }
	added := []string{"-x", "none", object("posix"), object("jump")} // an earlier -x would make source code of them
	added = append(added, filepath.Join(string(s), archive), "-L"+string(s))
	if language == CPlusPlus || slices.ContainsFunc(args, isLibrary) {
		added = append(added, object("throw"), object("library"), "-lc++", "-lc++abi")
	}
	return append(slices.DeleteFunc(slices.Clone(args), isLibrary), added...)
}

// support returns the folder in the cache, and makes it if it is not there. Its path stays the same, since the lists of
// dependencies that builds keep name its headers. Many processes may ask at once.
func (t *Toolchain) support(ctx context.Context, cache string) (support, error) {
	name, err := t.supportName()
	if err != nil {
		return "", err
	}
	folder := filepath.Join(cache, name)
	if has(folder, "posix.o") {
		return support(folder), nil
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	draft, err := os.MkdirTemp(cache, "draft-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(draft)
	if err := t.buildSupport(ctx, draft); err != nil {
		return "", err
	}
	if err := fsutil.Rename(draft, folder); err != nil && !has(folder, "posix.o") { // else another process was faster
		return "", fmt.Errorf("%w; delete %s and try again", err, folder)
	}
	return support(folder), nil
}

// supportName changes with the sources, the flags and the compiler.
func (t *Toolchain) supportName() (string, error) {
	clang, err := os.Stat(t.Clang)
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	fmt.Fprintln(hash, t.root, clang.Size(), clang.ModTime().Unix(), t.compileFlags(CPlusPlus, "", false), t.lacks(CPlusPlus))
	err = fs.WalkDir(toolchain.Files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := toolchain.Files.ReadFile(path)
		fmt.Fprintf(hash, "%s %q\n", path, content)
		return err
	})
	return fmt.Sprintf("%x", hash.Sum(nil)[:8]), err
}

// buildSupport uses relative paths, so that the folder's name gets into no program.
func (t *Toolchain) buildSupport(ctx context.Context, folder string) error {
	if err := os.CopyFS(folder, toolchain.Files); err != nil {
		return err
	}
	if err := os.Chmod(filepath.Join(folder, "support", "wasm-opt"), 0o755); err != nil {
		return err
	}
	members := []string{"pthread.o", "boinc.o"}
	if len(t.lacks(CPlusPlus)) == 0 {
		members = append(members, "threads.o")
	}
	for language, sources := range [][]string{
		C:         {"support/posix.c", "support/jump.c", "support/archive/pthread.c", "support/archive/boinc.c"},
		CPlusPlus: {"-std=c++17", "support/throw.cc", "support/library.cc", "support/archive/threads.cc"},
	} {
		if len(t.lacks(Language(language))) > 0 {
			continue
		}
		args := slices.Concat(t.compileFlags(Language(language), ".", false), []string{"-Os", "-w", "-c"}, sources)
		if err := quietly(ctx, folder, t.Clang, args...); err != nil {
			return fmt.Errorf("%s cannot compile Sheaf's additions to the C library: %w", t.Clang, err)
		}
	}
	// BOINC's libraries are empty, and exist only for the flags that name them.
	for name, objects := range map[string][]string{archive: members, "libboinc.a": nil, "libboinc_api.a": nil, "libboinc_graphics2.a": nil} {
		if err := quietly(ctx, folder, filepath.Join(t.root, "bin", "llvm-ar"), append([]string{"rcs", name}, objects...)...); err != nil {
			return fmt.Errorf("creating %s: %w", name, err)
		}
	}
	return nil
}
