package cpython

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// RuntimeName is the file that holds the interpreter, its standard library and numpy.
const RuntimeName = "python.wasm"

// ErrNoRuntime is wrapped by the error about a machine that has no runtime.
var ErrNoRuntime = errors.New("scripts need the Python runtime, " + RuntimeName + ", which is not on this machine")

const otherSources = "You can also copy " + RuntimeName + " from a release into the same directory as sheaf, or download it from a cluster with: sheaf app python --server URL"

// IsScript reports whether a program is Python's source, going by its name.
func IsScript(program string) bool { return strings.EqualFold(filepath.Ext(program), ".py") }

// Files are contents by their paths, which have forward slashes.
type Files = map[string][]byte

// Tools are what a caller lends to the package. With none of them, the installed runtime is used, scripts are not
// checked, and packages travel as source, which tasks take longer to import.
type Tools struct {
	// Stack selects the runtime. For sets it.
	Stack Stack

	// Cache is a folder for what is slow to fetch or to compile.
	Cache string

	// Fetch brings a cluster's runtime to path, unless that file holds it already. It is called where none is installed.
	// The file's name tells the stack.
	Fetch func(ctx context.Context, path string) error

	// Run runs a module in the sandbox and returns its standard output. An exit other than 0 is an error.
	Run func(ctx context.Context, module []byte, args []string, in Files) ([]byte, error)

	// Say tells a person what takes long.
	Say func(format string, args ...any)
}

// Runtime returns the path of the runtime: $SHEAF_PYTHON, the runtime installed with this program or with the sheaf on
// PATH, or the copy in the cache. The large runtimes are found beside that file.
func (t Tools) Runtime(ctx context.Context) (string, error) { return t.Locate(ctx, t.Stack.File()) }

// Locate is like Runtime, for any file that is shipped in the same way.
func (t Tools) Locate(ctx context.Context, name string) (string, error) {
	dirs := []string{programDir()}
	if path := os.Getenv("SHEAF_PYTHON"); path != "" {
		if !isFile(path) {
			return "", fmt.Errorf("SHEAF_PYTHON is set to %s, which is not a file; point the variable to %s, or unset it", path, RuntimeName)
		}
		if name == RuntimeName {
			return filepath.Abs(path)
		}
		dirs = slices.Insert(dirs, 0, filepath.Dir(path))
	}
	if sheaf, err := exec.LookPath("sheaf"); err == nil { // for other programs that use Sheaf as a library
		dirs = append(dirs, filepath.Dir(fsutil.Follow(sheaf)))
	}
	for _, dir := range slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" }) {
		for _, path := range []string{filepath.Join(dir, name), filepath.Join(dir, "..", "share", "sheaf", name)} {
			if isFile(path) {
				return filepath.Abs(path)
			}
		}
	}
	if t.Cache == "" {
		return "", fmt.Errorf("%w; set SHEAF_PYTHON to the runtime's path", ErrNoRuntime)
	}
	path := filepath.Join(t.Cache, name)
	if t.Fetch != nil {
		if err := t.Fetch(ctx, path); err != nil {
			return "", err
		}
	}
	if !isFile(path) {
		return "", fmt.Errorf("%w. Build it with: sheaf app python --build. %s", ErrNoRuntime, otherSources)
	}
	return path, nil
}

// Find returns the path of a stack's runtime, or "" if it is not on this machine. It downloads nothing.
func (t Tools) Find(stack Stack) string {
	path, _ := Tools{Stack: stack, Cache: t.Cache}.Runtime(context.Background())
	return path
}

// InstallAdvice says how to get the large runtimes, from the given stack up. It returns "" if the largest, which can
// stand in for the other, is on this machine.
func (t Tools) InstallAdvice(from Stack) string {
	if t.Find(Science) != "" {
		return ""
	}
	files, verb := Science.File(), "is"
	if from <= Data && t.Find(Data) == "" {
		files, verb = Data.File()+" and "+files, "are"
	}
	dir := programDir()
	if runtime := t.Find(Numpy); runtime != "" {
		dir = filepath.Dir(runtime)
	}
	return fmt.Sprintf(`%s %s not on this machine. Do one of these:
  * with a release's wheels in this directory, run: pip install --no-index --find-links . "sheafgrid[science]"
  * copy %s from a release into %s
  * ask a cluster's operator to install them and run sheaf operator python, then set SHEAF_SERVER to that cluster`, files, verb, files, dir)
}

// programDir is the folder of the running program, or "" where the system does not tell.
func programDir() string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	return filepath.Dir(fsutil.Follow(self))
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
