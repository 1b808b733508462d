package resolve

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// buildVariables make builds repeatable. They also disable compilers, whose output would depend on this machine: a
// package that needs one fails early, and one with optional extensions falls back to pure Python.
var buildVariables = []string{"SOURCE_DATE_EPOCH=315532800", "PYTHONHASHSEED=0", "PYTHONUTF8=1", "PYTHONDONTWRITEBYTECODE=1", "CC=false", "CXX=false", "FC=false", "RUSTC=false"}

// build turns a directory or a source archive into a wheel in the cache, and also returns the backend that it used.
func (r *resolver) build(ctx context.Context, python, source, backend string) (wheel lock.Package, usedBackend string, err error) {
	interpreter, err := r.builder(ctx, python)
	if err != nil {
		return wheel, "", err
	}
	dir, err := os.MkdirTemp(r.dir, "build")
	if err != nil {
		return wheel, "", err
	}
	// By default, setuptools leaves files in the project, and packs them again even after their sources are deleted.
	config := filepath.Join(dir, "setuptools.cfg")
	err = os.WriteFile(config, fmt.Appendf(nil, "[build]\nbuild_base = %[1]s/build\n[egg_info]\negg_base = %[1]s\n", filepath.ToSlash(dir)), 0o600)
	if err != nil {
		return wheel, "", err
	}
	command := tools.Command{Dir: dir, Env: buildVariables, Args: []string{"build", "--wheel", "--python", interpreter, "--out-dir=dist", source}}
	command.AddFile("--build-constraints=", "backend.txt", backend)
	if fsutil.IsDir(source) {
		command.Env = slices.Concat(command.Env, []string{"DIST_EXTRA_CONFIG=" + config})
	}
	command.Args = append(command.Args, r.buildArguments()...)
	_, err = r.box.UV(ctx, r.spec.Indexes, command)
	if err != nil {
		return wheel, "", err
	}
	built, _ := fs.Glob(os.DirFS(dir), "dist/*.whl") // the pattern is valid
	if len(built) != 1 {
		return wheel, "", &tools.Failure{Output: "The build did not produce a wheel."}
	}
	return r.storeWheel(filepath.Join(dir, built[0]))
}

func (r *resolver) storeWheel(path string) (wheel lock.Package, backend string, err error) {
	files, err := readWheel(path, func(string) bool { return true })
	if err != nil {
		return wheel, "", err
	}
	if !isPure(path) && files.hasNativeCode() {
		return wheel, "", &tools.Failure{Output: "The package contains compiled code."}
	}
	backend = files.backend()
	files.normalize()
	content, err := files.zip()
	if err != nil {
		return wheel, "", err
	}
	wheel = named(lock.Package{File: filepath.Base(path), Size: int64(len(content))})
	wheel.File = strings.ReplaceAll(wheel.Name, "-", "_") + "-" + wheel.Version + "-py3-none-any.whl"
	wheel, err = r.box.Store(wheel, bytes.NewReader(content))
	return wheel, backend, err
}

// named fills in a wheel's name and version from its file name.
func named(wheel lock.Package) lock.Package {
	name, rest, _ := strings.Cut(wheel.File, "-")
	wheel.Name = requirements.Normalize(name)
	wheel.Version, _, _ = strings.Cut(rest, "-")
	return wheel
}

// buildSdist returns the wheel for a source archive from an index.
func (r *resolver) buildSdist(ctx context.Context, python string, sdist lock.Package, backend string) (wheel lock.Package, err error) {
	err = r.checkBuild(sdist.Name)
	if err != nil {
		return wheel, err
	}
	file := r.cacheFile("builds", sdist.File, sdist.SHA256, minor(python), backend)
	found := load(ctx, file, &wheel)
	if !found || r.box.Cached(wheel) == "" {
		sdist, err = r.fetch(ctx, sdist)
		if err != nil {
			return wheel, err
		}
		r.box.Report("Building a wheel for %s %s", sdist.Name, sdist.Version)
		wheel, backend, err = r.build(ctx, python, sdist.Location, backend)
		if err != nil {
			return wheel, buildError(err, sdist.Name, python)
		}
		wheel.Source = lock.Source{File: sdist.File, SHA256: sdist.SHA256, Backend: backend}
		err = save(file, wheel)
	}
	wheel.Location, wheel.URL, wheel.Private = r.box.Cached(wheel), sdist.URL, sdist.Private
	return wheel, err
}
