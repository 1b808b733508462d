package cpython

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote/proxy"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Bounds on one package. The sandbox holds it in memory while it is compiled.
const (
	maxPackageBytes = 256 << 20
	maxPackageFiles = 20_000
)

// ErrCompiled is wrapped by the error about a package that is not pure Python.
var ErrCompiled = errors.New("only pure Python and the runtime's own libraries run in WebAssembly")

// exitCompiled is the exit code of locate.py for a requirement that neither the runtime nor a pure-Python wheel meets.
const exitCompiled = 3

// source is where one package is, as locate.py prints it.
type source struct {
	Name   string            `json:"name"`   // for people
	Wheel  string            `json:"wheel"`  // its path; or else:
	Places map[string]string `json:"places"` // files and folders, by their names in the archive

	BuiltIn string `json:"built_in"` // its name, if the runtime has the package already
}

// sources finds packages: folders, files and wheels by paths that begin at dir, and others by their names.
func (t Tools) sources(ctx context.Context, dir string, packages []string) ([]source, error) {
	var found []source
	var named []string
	for _, name := range packages {
		local := packagePath(dir, name)
		module, wheel := strings.TrimSuffix(local, ".py")+".py", strings.HasSuffix(name, ".whl")
		switch {
		case fsutil.IsDir(local):
			places, err := folderPlaces(local)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			found = append(found, source{Name: name, Places: places})
		case isFile(module):
			found = append(found, source{Name: name, Places: map[string]string{filepath.Base(module): module}})
		case isFile(local) && wheel && hostPython() == "": // nobody can tell what it depends on
			found = append(found, source{Name: name, Wheel: local})
		case isFile(local) && wheel:
			named = append(named, local)
		case isFile(local):
			return nil, fmt.Errorf("%s is not a package; expected a directory, a .py file, a wheel, or a name such as sympy", name)
		case wheel || software.IsScript(name) || strings.ContainsAny(name, `/\`):
			return nil, fmt.Errorf("no such file or directory: %s", local)
		case name != "numpy": // which is in the runtime
			named = append(named, name)
		}
	}
	if len(named) == 0 {
		return found, nil
	}
	provided := builtIn(t.Stack)
	for _, s := range found {
		for name := range s.Places {
			provided[strings.ToLower(TopModule(name))] = "" // a public package must not replace it as a dependency
		}
	}
	located, err := t.locate(ctx, named, provided)
	return append(found, located...), err
}

// SplitPackages separates directories and modules from the names and wheels that an installer can handle.
func SplitPackages(dir string, packages []string) (paths, named []string) {
	for _, name := range packages {
		local := packagePath(dir, name)
		if !strings.HasSuffix(name, ".whl") && (fsutil.Exists(local) || isFile(local+".py") || software.IsScript(name) || strings.ContainsAny(name, `/\`)) {
			paths = append(paths, name)
		} else {
			named = append(named, name)
		}
	}
	return paths, named
}

func packagePath(dir, name string) string {
	local := filepath.FromSlash(name)
	if filepath.IsAbs(local) {
		return local
	}
	return filepath.Join(dir, local)
}

// InPackage reports whether a file belongs to one of the packages that are named by paths, relative to dir.
func InPackage(dir string, packages []string, file string) bool {
	for _, name := range packages {
		local := packagePath(dir, name)
		places, _ := folderPlaces(local) // Pack reports an unreadable package
		for _, place := range append(slices.Collect(maps.Values(places)), local+".py") {
			if _, inside := fsutil.Within(place, file); inside {
				return true
			}
		}
	}
	return false
}

// folderPlaces takes a folder as a package, or as a project that holds some.
func folderPlaces(dir string) (map[string]string, error) {
	has := func(name ...string) bool { return isFile(filepath.Join(dir, filepath.Join(name...))) }
	if has("__init__.py") || !has("pyproject.toml") && !has("setup.py") {
		return map[string]string{filepath.Base(dir): dir}, nil
	}
	if src := filepath.Join(dir, "src"); fsutil.IsDir(src) {
		dir = src
	}
	entries, err := os.ReadDir(dir)
	places := map[string]string{}
	for _, e := range entries {
		if name := e.Name(); name != "setup.py" && name != "tests" && (software.IsScript(name) || has(name, "__init__.py")) {
			places[name] = filepath.Join(dir, name)
		}
	}
	return places, err
}

// hostPython is the interpreter whose packages are meant by their names, or "". One beside this program belongs to the
// virtual environment that both were installed in.
func hostPython() string {
	if named := os.Getenv("SHEAF_HOST_PYTHON"); named != "" {
		return named
	}
	names := pythonCommands()
	if dir := programDir(); isFile(filepath.Join(dir, "..", "pyvenv.cfg")) && os.Getenv("VIRTUAL_ENV") == "" {
		names = slices.Insert(names, 0, filepath.Join(dir, "python"))
	}
	for _, name := range names {
		if found, err := exec.LookPath(name); err == nil && !isAppleStub(found) {
			return found
		}
	}
	return ""
}

// isAppleStub reports whether starting a Python would only open a window that offers to install the developer tools.
func isAppleStub(python string) bool {
	return runtime.GOOS == "darwin" && python == "/usr/bin/python3" && exec.Command("/usr/bin/xcode-select", "--print-path").Run() != nil
}

// pythonCommands lists the commands that may start the user's Python, in order of preference.
func pythonCommands() []string {
	if runtime.GOOS != "windows" {
		return []string{"python3", "python"}
	}
	// Virtual environments have no python3.exe, and python.exe in WindowsApps may only open the Microsoft Store.
	if found, _ := exec.LookPath("python"); strings.EqualFold(filepath.Base(filepath.Dir(found)), "WindowsApps") {
		return []string{"py", "python"}
	}
	return []string{"python", "py"}
}

//go:embed locate.py
var locateSource string

// locate asks the user's Python where packages and their dependencies are, except for those that tasks have anyway.
func (t Tools) locate(ctx context.Context, names []string, provided map[string]string) (found []source, err error) {
	python := hostPython()
	if python == "" {
		return nil, fmt.Errorf("locating %s requires python3, which is not installed; install it, or specify the package's wheel or directory", names[0])
	}
	if t.Cache == "" {
		return nil, fmt.Errorf("there is no cache directory to store %s in; set XDG_CACHE_HOME, or specify the package's directory", names[0])
	}
	versions, _ := json.Marshal(provided) // it has only strings
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, python, append([]string{"-", filepath.Join(t.Cache, "wheels"), string(versions)}, names...)...)
	cmd.Env = append(cmd.Environ(), proxy.FromEnvironment("").Variables()...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(locateSource), &stderr
	out, err := cmd.Output()
	said, malformed := strings.TrimSpace(stderr.String()), json.Unmarshal(out, &found)
	switch {
	case cmd.ProcessState.ExitCode() == exitCompiled:
		return found, fmt.Errorf("%s; %w", said, ErrCompiled)
	case err != nil:
		return nil, cmp.Or(ctx.Err(), errors.New(cmp.Or(said, err.Error())))
	case malformed != nil:
		return nil, fmt.Errorf("%s did not report the package locations: %w", python, malformed)
	}
	return found, nil
}

// read returns the files of the package that tasks can use.
func (s source) read() (Files, error) {
	files, room := Files{}, int64(maxPackageBytes)
	// add takes the file or directory at root under another name.
	add := func(fsys fs.FS, root, as string) error {
		return fs.WalkDir(fsys, root, func(at string, d fs.DirEntry, err error) error {
			name := strings.Replace(at, root, as, 1)
			switch {
			case err != nil:
				return err
			case d.IsDir() && at != root && leftOut(name):
				return fs.SkipDir
			case d.IsDir() || leftOut(name):
				return nil
			case slices.Contains([]string{".so", ".pyd", ".dylib", ".dll"}, path.Ext(name)):
				return fmt.Errorf("it contains the compiled extension %s, but %w", name, ErrCompiled)
			}
			info, err := fs.Stat(fsys, at)
			if err != nil || !info.Mode().IsRegular() {
				return cmp.Or(err, fmt.Errorf("%s is not a regular file; move it out of the package", name))
			}
			room -= info.Size() // a zip file's reader enforces the size that it declares
			if info.Size() < 0 || room < 0 || len(files) == maxPackageFiles {
				return fmt.Errorf("it exceeds the limit of %d MiB or %d files; move the package's data to the job's inputs", maxPackageBytes>>20, maxPackageFiles)
			}
			files[name], err = fs.ReadFile(fsys, at)
			return err
		})
	}
	if s.Wheel != "" {
		wheel, err := zip.OpenReader(s.Wheel)
		if err != nil {
			return nil, err
		}
		defer wheel.Close()
		if err := add(wheel, ".", "."); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Places)) {
		if err := add(os.DirFS(filepath.Dir(s.Places[name])), filepath.Base(s.Places[name]), name); err != nil {
			return nil, err
		}
	}
	if len(files) == 0 {
		return nil, errors.New("it contains no files")
	}
	return files, nil
}

// leftOut reports whether a file or folder stays at home: hidden ones may hold secrets, and what Python and installers
// add differs from one machine to the next.
func leftOut(name string) bool {
	base := path.Base(name)
	top, _, _ := strings.Cut(name, "/")
	switch {
	case strings.HasSuffix(top, ".dist-info"):
		return slices.Contains([]string{"RECORD", "INSTALLER", "REQUESTED", "direct_url.json"}, base)
	case strings.HasSuffix(top, ".data"): // a wheel's programs and manuals
		return true
	}
	return strings.HasPrefix(base, ".") || base == "__pycache__" || path.Ext(base) == ".pyc"
}
