package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// addWheels resolves the Python packages on top of the conda packages, and returns the lock with both.
func (r *resolver) addWheels(ctx context.Context, conda condaPackages) (*lock.Lock, error) {
	if len(r.spec.Pip) == 0 {
		return conda.lock(), nil
	}
	installed, err := r.distributions(ctx, conda)
	if err != nil {
		return nil, err
	}
	l := conda.lock()
	packages, err := r.solveOnTop(ctx, l.Python, installed)
	if failure, ok := errors.AsType[*buildError](err); ok {
		return r.useCondaBuild(ctx, conda, failure)
	}
	if err != nil {
		return nil, err
	}
	if r.needsCompanions(conda, packages) {
		conda, err = r.solveCompanions(ctx, l.Python, packages)
		if err != nil {
			return nil, err
		}
		return r.addWheels(ctx, conda) // each pass adds a companion, so this ends
	}
	var omitted []string
	for _, p := range packages {
		if requirements.IsGPULibrary(p.Name) {
			omitted = append(omitted, p.Name)
			continue
		}
		hasOwnSource := r.projects[p.Name].source != "" || r.isTied(p.Name) && p.Archive == nil
		if d, ok := installed[p.Name]; ok && d.version == p.Version && !hasOwnSource {
			continue
		}
		wheel, err := r.wheelFor(ctx, l.Python, p)
		if err != nil {
			return nil, err
		}
		wheel.Replaces = installed[p.Name].owner
		l.Wheels = append(l.Wheels, wheel)
	}
	r.noteList("Left out dependencies that need a GPU", omitted)
	return l, nil
}

// solveOnTop keeps the distributions that conda installed. Like pip, it replaces those that cause a conflict.
func (r *resolver) solveOnTop(ctx context.Context, python string, installed map[string]distribution) ([]pipPackage, error) {
	provided := maps.Clone(installed)
	for _, q := range r.spec.Pip {
		if torchFamily[q.Name] == "" && (q.Source != "" || q.Index.Name != "" || !requirements.Allows(q.Specifier, installed[q.Name].version)) {
			delete(provided, q.Name)
		}
	}
	for name, versions := range r.preferred() {
		if len(r.spec.Conda) == 0 && torchFamily[name] == "" && !slices.Contains(versions, installed[name].version) {
			delete(provided, name)
		}
	}
	for {
		packages, err := r.solveWithSources(ctx, python, provided)
		words := wordInMessage.FindAllString(toolOutput(err), -1)
		before := len(provided)
		maps.DeleteFunc(provided, func(name string, _ distribution) bool { return slices.Contains(words, name) && torchFamily[name] == "" })
		if !strings.Contains(toolOutput(err), noSolution) || len(provided) == before {
			return packages, err
		}
	}
}

// solveWithSources allows source archives for all packages that are not known to contain compiled code. Using only
// wheels would quietly pick an ancient version of a package that later stopped publishing them.
func (r *resolver) solveWithSources(ctx context.Context, python string, provided map[string]distribution) ([]pipPackage, error) {
	d, err := r.survey(ctx, &draft{query: query{python: python, provided: provided}})
	if err != nil {
		return nil, err
	}
	d, err = r.withPeriodNumpy(ctx, d)
	if err != nil {
		return nil, err
	}
	q := query{python: python, provided: d.provided, numpyBefore: d.numpyBefore, sources: true, compiled: slices.Clone(largeCompiled)}
	for _, p := range d.packages {
		if len(p.Wheels) > 0 && !slices.ContainsFunc(p.Wheels, func(f pipFile) bool { return isPure(f.name()) }) {
			q.compiled = append(q.compiled, p.Name)
		}
	}
	if len(d.without) > 0 {
		q.builder, err = r.builder(ctx, python)
		if err != nil {
			return nil, err
		}
	}
	var firstFailure *buildError
	for {
		packages, err := r.compileAndBuild(ctx, q)
		failure, buildFailed := errors.AsType[*buildError](err)
		switch {
		case buildFailed && !slices.Contains(q.compiled, failure.name):
			firstFailure = cmp.Or(firstFailure, failure)
			q.compiled = append(q.compiled, failure.name) // an older version may have a wheel
		case firstFailure != nil && unsatisfiable(err):
			return nil, firstFailure
		case firstFailure != nil && err == nil:
			r.note("The newest %s has no wheel and could not be built, so older versions were chosen.", firstFailure.name)
			return packages, nil
		default:
			return packages, err
		}
	}
}

// largeCompiled lists packages that would take minutes just to fail to build.
var largeCompiled = []string{"numpy", "scipy", "pandas", "matplotlib", "scikit-learn", "scikit-image", "llvmlite", "numba", "grpcio", "pyarrow", "opencv-python", "pyqt5"}

func (r *resolver) compileAndBuild(ctx context.Context, q query) ([]pipPackage, error) {
	packages, err := r.compile(ctx, q)
	if m := failedBuild.FindStringSubmatch(toolOutput(err)); m != nil {
		return nil, &buildError{name: m[1], python: q.python, failure: &tools.Failure{Output: toolOutput(err)}}
	}
	for _, p := range packages {
		if err == nil && len(p.Wheels) == 0 && p.Sdist != nil && !requirements.IsGPULibrary(p.Name) {
			_, err = r.wheelFor(ctx, q.python, p)
		}
	}
	return packages, err
}

// wheelFor chooses or builds the wheel for a resolved package.
func (r *resolver) wheelFor(ctx context.Context, python string, p pipPackage) (lock.Package, error) {
	if direct := cmp.Or(p.Archive, p.Directory, p.VCS); direct != nil {
		return r.directWheel(ctx, python, p.Name, *direct)
	}
	files := slices.Clone(p.Wheels)
	slices.SortFunc(files, func(a, b pipFile) int {
		return cmp.Or(slices.Compare(wheelRank(b.name()), wheelRank(a.name())), strings.Compare(a.name(), b.name()))
	})
	if p.Sdist != nil {
		files = append(files, *p.Sdist)
	}
	for _, f := range files {
		file, err := r.describe(ctx, p, f)
		switch {
		case err != nil:
			return file, err
		case !r.allowsHash(file):
			continue
		case strings.HasSuffix(file.File, ".whl"):
			return file, nil
		}
		return r.buildSdist(ctx, python, file, "")
	}
	return lock.Package{}, hashError(p.Name)
}

// describe converts one of a package's files. If the index gives no checksum, it downloads the file to compute one.
func (r *resolver) describe(ctx context.Context, p pipPackage, f pipFile) (lock.Package, error) {
	file := lock.Package{Name: p.Name, Version: p.Version, File: f.name(), SHA256: f.Hashes.SHA256, Size: f.Size}
	file = located(file, index.Locate(r.dir, cmp.Or(f.URL, f.Path)))
	if file.SHA256 == "" {
		return r.fetch(ctx, file)
	}
	return file, nil
}

// allowsHash checks an archive against the --hash options. A package may have several lines, with different markers.
func (r *resolver) allowsHash(file lock.Package) bool {
	var allowed []string
	for _, q := range slices.Concat(r.spec.Pip, r.spec.Constraints) {
		if q.Name == file.Name {
			allowed = append(allowed, q.Hashes...)
		}
	}
	return len(allowed) == 0 || slices.Contains(allowed, file.SHA256)
}

func hashError(name string) error {
	return fmt.Errorf("no file of %s for Linux on x86-64 has the required checksum; if you trust its source, generate the hashes again", name)
}

func isPure(wheel string) bool { return strings.HasSuffix(wheel, "-none-any.whl") }

// rankedTags capture the numbers that make a wheel more specific: its ABI, Python, glibc and build.
var rankedTags = []*lazyregexp.Regexp{
	lazyregexp.New(`-cp\d+-cp(\d+)`), lazyregexp.New(`-cp(\d+)-`), lazyregexp.New(`manylinux_2_(\d+)`),
	lazyregexp.New(`manylinux(\d+)`), lazyregexp.New(`^[^-]+-[^-]+-(\d+)`),
}

// wheelRank orders the compatible wheels of one version. Higher is better.
func wheelRank(name string) []int {
	rank := make([]int, len(rankedTags))
	for i, tag := range rankedTags {
		if m := tag.FindStringSubmatch(name); m != nil {
			rank[i], _ = strconv.Atoi(m[1]) // an overflow gives the highest rank
		}
	}
	return rank
}
