package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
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
	if name := about(err).unbuilt; name != "" {
		return r.useCondaBuild(ctx, conda, name, err)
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
		if requirements.Known().GPU.Has(p.Name) {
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
func (r *resolver) solveOnTop(ctx context.Context, python string, installed map[string]distribution) ([]requirements.Package, error) {
	provided := maps.Clone(installed)
	for _, q := range r.spec.Pip {
		if requirements.Known().Torch[q.Name] == "" && (q.Source != "" || q.Index.Name != "" || !requirements.Allows(q.Specifier, installed[q.Name].version)) {
			delete(provided, q.Name)
		}
	}
	for name, versions := range r.preferred() {
		if len(r.spec.Conda) == 0 && !r.spec.Hashed && requirements.Known().Torch[name] == "" && !slices.Contains(versions, installed[name].version) {
			delete(provided, name)
		}
	}
	for {
		packages, err := r.solveWithSources(ctx, python, provided)
		words := strings.FieldsFunc(toolOutput(err), func(c rune) bool { return c != '-' && !unicode.IsLower(c) && !unicode.IsDigit(c) })
		before := len(provided)
		maps.DeleteFunc(provided, func(name string, _ distribution) bool {
			return slices.Contains(words, name) && requirements.Known().Torch[name] == ""
		})
		if !strings.Contains(toolOutput(err), noSolution) || len(provided) == before {
			return packages, err
		}
	}
}

// solveWithSources allows source archives for all packages that are not known to contain compiled code. Using only
// wheels would quietly pick an ancient version of a package that later stopped publishing them.
func (r *resolver) solveWithSources(ctx context.Context, python string, provided map[string]distribution) ([]requirements.Package, error) {
	d, err := r.survey(ctx, &draft{query: query{python: python, provided: provided}})
	if err != nil {
		return nil, err
	}
	if r.restricted() {
		return r.solveVerified(ctx, d)
	}
	q := query{python: python, provided: provided, sources: true, compiled: slices.Clone(requirements.Known().LargeCompiled)}
	for _, f := range r.rules.Formats {
		if name := requirements.Normalize(f.Package); packageName.MatchString(name) && r.checkBuild(name) != nil {
			q.compiled = append(q.compiled, name)
		}
	}
	for _, p := range d.packages {
		if len(p.Wheels) > 0 && !slices.ContainsFunc(p.Wheels, func(f requirements.File) bool { return isPure(f.Name()) }) {
			q.compiled = append(q.compiled, p.Name)
		}
	}
	if len(d.without) > 0 {
		q.builder, err = r.builder(ctx, python)
		if err != nil {
			return nil, err
		}
	}
	var firstFailure error
	for {
		packages, err := r.compileAndBuild(ctx, q)
		switch name := about(err).unbuilt; {
		case name != "" && !slices.Contains(q.compiled, name):
			firstFailure = cmp.Or(firstFailure, err)
			q.compiled = append(q.compiled, name) // an older version may have a wheel
		case firstFailure != nil && unsatisfiable(err):
			return nil, firstFailure
		case firstFailure != nil && err == nil:
			r.note("The newest %s has no wheel and could not be built, so older versions were chosen.", about(firstFailure).unbuilt)
			return packages, nil
		default:
			return packages, err
		}
	}
}

func (r *resolver) compileAndBuild(ctx context.Context, q query) ([]requirements.Package, error) {
	packages, err := r.compile(ctx, q)
	if names := failedBuild.names(err); names != nil {
		return nil, buildError(err, names[0], q.python)
	}
	for _, p := range packages {
		if err == nil && len(p.Wheels) == 0 && p.Sdist != nil && !requirements.Known().GPU.Has(p.Name) {
			_, err = r.wheelFor(ctx, q.python, p)
		}
	}
	return packages, err
}

// wheelFor chooses or builds the wheel for a resolved package.
func (r *resolver) wheelFor(ctx context.Context, python string, p requirements.Package) (lock.Package, error) {
	if direct := p.Direct(); direct != nil {
		return r.directWheel(ctx, python, p.Name, *direct)
	}
	file, err := r.chooseFile(ctx, p)
	if err != nil || strings.HasSuffix(file.File, ".whl") {
		return file, err
	}
	return r.buildSdist(ctx, python, file, "")
}

// chooseFile returns the best of a package's wheels that the user's checksums allow, or else its source archive.
func (r *resolver) chooseFile(ctx context.Context, p requirements.Package) (file lock.Package, err error) {
	limits, err := r.checksums(p.Name, p.Version)
	if err != nil {
		return file, err
	}
	p.Wheels = slices.SortedFunc(slices.Values(p.Wheels), func(a, b requirements.File) int {
		return cmp.Or(slices.Compare(wheelRank(b.Name()), wheelRank(a.Name())), strings.Compare(a.Name(), b.Name()))
	})
	err = fmt.Errorf("uv found no file of %s for Linux on x86-64", p.Name)
	for _, f := range p.Files() {
		file, err = r.describe(ctx, p, f)
		if err == nil {
			err = r.verify(ctx, file, limits)
		}
		if !errors.Is(err, errChecksum) {
			break
		}
	}
	return file, err
}

// describe converts one of a package's files. If the index gives no checksum, it downloads the file to compute one.
func (r *resolver) describe(ctx context.Context, p requirements.Package, f requirements.File) (lock.Package, error) {
	file := lock.Package{Name: p.Name, Version: p.Version, File: f.Name(), SHA256: f.Hashes["sha256"], Size: f.Size}
	file = located(file, index.Locate(r.dir, cmp.Or(f.URL, f.Path)))
	if file.SHA256 == "" {
		return r.fetch(ctx, file)
	}
	return file, nil
}

func isPure(wheel string) bool { return strings.HasSuffix(wheel, "-none-any.whl") }

// wheelRank orders the compatible wheels of one version by their ABI, Python, glibc and build. Higher is better.
func wheelRank(name string) []int {
	parts := strings.Split(name, "-")
	if len(parts) < 5 {
		return nil
	}
	python, abi, platform := parts[len(parts)-3], parts[len(parts)-2], parts[len(parts)-1]
	after := func(text, prefix string) (n int) {
		_, rest, _ := strings.Cut(text, prefix)
		_, _ = fmt.Sscanf(rest, "%d", &n) // no number ranks lowest
		return n
	}
	legacy := strings.ReplaceAll(platform, "manylinux_", "")
	return []int{after(abi, "cp"), after(python, "cp"), after(platform, "manylinux_2_"), after(legacy, "manylinux"), after(parts[2], "")}
}
