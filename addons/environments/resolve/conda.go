package resolve

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// condaPackage is a package in micromamba's solution.
type condaPackage struct {
	Name, Version, Build, URL, SHA256 string
	File                              string `json:"fn"`
	Size                              int64
	Depends                           []string
}

func (p condaPackage) locked() lock.Package {
	return located(lock.Package{Name: p.Name, Version: p.Version, File: p.File, SHA256: p.SHA256, Size: p.Size}, index.Locate(".", p.URL))
}

func (p condaPackage) needs(name string) bool {
	return slices.ContainsFunc(p.Depends, func(spec string) bool { return strings.HasPrefix(spec+" ", name+" ") })
}

type condaPackages []condaPackage

// version returns the version of a package, or "" if it is not in the list.
func (list condaPackages) version(name string) string {
	for _, p := range list {
		if p.Name == name {
			return p.Version
		}
	}
	return ""
}

func (list condaPackages) lock() *lock.Lock {
	l := &lock.Lock{Python: list.version("python")}
	for _, p := range list {
		l.Conda = append(l.Conda, p.locked())
	}
	return l
}

// glibc returns the version of the image's C library.
func (r *resolver) glibc() string {
	for _, spec := range r.options.Base {
		if version, ok := strings.CutPrefix(spec, "sysroot_linux-64"); ok {
			return minor(strings.TrimLeft(version, " ="))
		}
	}
	return "2.28"
}

// channels returns the file's channels, then conda-forge. The user's channels apply only to conda's own formats.
func (r *resolver) channels() []string {
	all := slices.Clone(r.spec.Channels)
	fallbacks := []string{"conda-forge"}
	if len(r.spec.Conda) > 0 && !r.spec.OnlyChannels || r.spec.Lock != nil {
		fallbacks = slices.Concat(r.settings.Conda.Channels, fallbacks)
	}
	for _, channel := range fallbacks {
		if !slices.Contains(all, channel) && !requirements.IsReplacedChannel(channel) && channel != "nodefaults" {
			all = append(all, channel)
		}
	}
	return all
}

// solveConda asks micromamba for a solution, and installs nothing.
func (r *resolver) solveConda(ctx context.Context, specs []string, args ...string) (condaPackages, error) {
	args = append([]string{"create", "--dry-run", "--platform=linux-64", "--prefix", filepath.Join(r.dir, "env")}, args...)
	if r.options.Refresh {
		args = append(args, "--repodata-ttl=0")
	}
	target := []string{"CONDA_OVERRIDE_GLIBC=" + r.glibc(), "CONDA_OVERRIDE_LINUX=5.14", "CONDA_OVERRIDE_CUDA=", "CONDA_OVERRIDE_ARCHSPEC=x86_64"}
	command := tools.Command{Args: args, Dir: r.dir, Env: target}
	command.AddFile("--file=", "specs.txt", strings.Join(specs, "\n")+"\n") // an export can be too long for a command line on Windows
	output, err := r.box.Micromamba(ctx, r.channels(), command)
	if err != nil {
		return nil, condaError(err)
	}
	var result struct {
		Actions struct{ Link condaPackages }
	}
	err = json.Unmarshal(output, &result)
	if err != nil {
		return nil, fmt.Errorf("cannot read micromamba's output: %w", err)
	}
	for i, p := range result.Actions.Link {
		result.Actions.Link[i].URL = r.unmask(p.URL)
	}
	return result.Actions.Link, nil
}

var channelSecret = lazyregexp.New(`(//)[^/]*@|/t/[^/]+`)

// unmask restores the password or token that micromamba hides in a package's URL.
func (r *resolver) unmask(address string) string {
	bare := channelSecret.ReplaceAllString(address, "$1")
	for _, channel := range r.channels() {
		base := r.settings.Conda.ChannelURL(channel) + "/"
		if rest, ok := strings.CutPrefix(bare, channelSecret.ReplaceAllString(base, "$1")); ok {
			return base + rest
		}
	}
	return address
}

// pythonSpecs selects standard CPython, rather than PyPy or a free-threaded build, in one of the given versions.
func (r *resolver) pythonSpecs(pythons []string, anyPatch bool) []string {
	if !r.spec.NeedsPython {
		return nil
	}
	var versions []string
	for _, python := range pythons {
		version := minor(python) + ".*"
		if r.spec.Python != "" && !anyPatch {
			version += "," + r.spec.Python
		}
		versions = append(versions, version)
	}
	build := "*_cp3*"
	if len(pythons) == 1 && minor(pythons[0]) != "3.6" && minor(pythons[0]) != "3.7" {
		build = "*_cp" + strings.Replace(minor(pythons[0]), ".", "", 1)
	}
	return []string{"python " + strings.Join(versions, "|"), "python_abi * " + build}
}

// isInstaller reports whether a package only comes with Python because micromamba always adds pip. Old Pythons also
// bring setuptools, which stays, because packages of their time take it for granted.
func isInstaller(p condaPackage) bool {
	return p.Name == "pip" || p.Name == "wheel" || p.Name == "packaging"
}

// solveEnvironment resolves the base system, Python, the spec's conda packages and some extra ones.
func (r *resolver) solveEnvironment(ctx context.Context, pythons, extra []string) (condaPackages, error) {
	pins := newPins(r.spec)
	choices := pythons[:1]
	for {
		specs := slices.Concat(r.options.Base, r.pythonSpecs(choices, pins.anyPatch), pins.specs(r.settings.Conda), extra)
		solution, err := r.solveConda(ctx, specs)
		if err == nil {
			solution, err = r.avoidMKL(ctx, specs, solution)
		}
		switch {
		case err == nil:
			r.noteChanges(pins, solution)
			if len(r.spec.Conda) == 0 && solution.version("pytorch") == "" {
				solution = slices.DeleteFunc(solution, isInstaller)
			}
			return solution, nil
		case !unsatisfiable(err):
			return nil, err
		case len(choices) < len(pythons) && r.spec.NeedsPython:
			choices = pythons
			continue
		}
		changed := pins.loosen(toolOutput(err))
		if !changed {
			return nil, err
		}
		r.box.Report("Looking for the closest versions that exist for Linux")
	}
}
