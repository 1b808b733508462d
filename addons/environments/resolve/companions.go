package resolve

import (
	"context"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
)

// Some Python packages need companions from conda-forge: either a build that takes the wheel's place, or libraries
// that the wheel expects the system to have.

// replacement returns the conda package that takes the place of a wheel, or "".
func (r *resolver) replacement(p requirements.Package) string {
	if r.useTorchIndex || len(p.Wheels) == 0 {
		return ""
	}
	return requirements.Known().Torch[p.Name]
}

func (r *resolver) needsCompanions(conda condaPackages, packages []requirements.Package) bool {
	missing := func(name string) bool { return name != "" && conda.version(name) == "" }
	return slices.ContainsFunc(packages, func(p requirements.Package) bool {
		return missing(r.replacement(p)) || slices.ContainsFunc(requirements.Known().Libraries[p.Name], missing)
	})
}

// solveCompanions resolves the conda packages with the companions that a set of Python packages needs.
func (r *resolver) solveCompanions(ctx context.Context, python string, packages []requirements.Package) (condaPackages, error) {
	specs := slices.Clone(r.companions)
	var wanted []string
	for _, p := range packages {
		specs = append(specs, requirements.Known().Libraries[p.Name]...)
		if name := r.replacement(p); name != "" {
			// conda-forge may lag behind PyPI, so any older version that the requirements allow will do.
			specifier := r.specifier(p.Name)
			specs = append(specs, name+" "+strings.TrimSuffix("<="+publicVersion.FindString(p.Version)+","+specifier, ",")+" *cpu*")
			wanted = append(wanted, p.Name+specifier)
		}
	}
	conda, err := r.solveEnvironment(ctx, []string{python}, specs)
	if err != nil && len(wanted) > 0 {
		return nil, torchError(err, wanted)
	}
	r.companions = specs
	if len(wanted) > 0 {
		r.note("Using PyTorch %s for the CPU from conda-forge, because the build on PyPI needs gigabytes of GPU libraries.", conda.version("pytorch"))
		if r.needsChecksums() || len(r.spec.Checksums) > 0 {
			r.note("PyTorch and the packages that come with it are checked against conda-forge's checksums instead of yours.")
		}
	}
	return conda, err
}

// useCondaBuild tries conda-forge for a package that could not be built. If the conda package of that name is something
// else, it does not provide the distribution, and the failure repeats itself.
func (r *resolver) useCondaBuild(ctx context.Context, conda condaPackages, name string, failure error) (*lock.Lock, error) {
	spec := strings.TrimSpace(name + " " + r.specifier(name))
	forbidden := r.needsChecksums() || r.rules.NoIndex || r.format(name) == index.NoBinary
	if slices.Contains(r.companions, spec) || forbidden || r.usesOtherIndexes() {
		return nil, failure
	}
	specs := append(slices.Clip(r.companions), spec)
	conda, err := r.solveEnvironment(ctx, []string{conda.version("python")}, specs)
	if unsatisfiable(err) {
		return nil, failure
	}
	if err != nil {
		return nil, err
	}
	r.companions = specs
	r.note("Using %s %s from conda-forge, because it has no wheel.", name, conda.version(name))
	return r.addWheels(ctx, conda)
}

// usesOtherIndexes reports whether a name might stand for a private package, which a public one must not replace.
func (r *resolver) usesOtherIndexes() bool {
	return len(r.spec.Indexes.All()) > 0 || len(r.settings.Indexes) > 0
}

// specifier returns the unconditional limits that the spec puts on a package's version.
func (r *resolver) specifier(name string) string {
	var clauses []string
	for _, q := range slices.Concat(r.spec.Pip, r.spec.Constraints) {
		if q.Name == name && q.Specifier != "" && q.Marker == "" {
			clauses = append(clauses, strings.ReplaceAll(q.Specifier, "===", "=="))
		}
	}
	return strings.Join(clauses, ",")
}
