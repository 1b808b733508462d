package resolve

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// Old releases of these packages accept any later numpy, but fail on import with it: numpy 1.24 removed names that they
// use, and numpy 2 changed the binary interface.
var builtOnNumpy = []string{
	"astropy", "gensim", "h5py", "jaxlib", "matplotlib", "netcdf4", "numba", "numexpr", "opencv-contrib-python", "opencv-python",
	"opencv-python-headless", "pandas", "pyarrow", "qutip", "scikit-image", "scikit-learn", "scipy", "shapely", "statsmodels", "tables", "tensorflow",
}

// readyForNumpy2 is when packages began to be built for numpy 2.
var readyForNumpy2 = time.Date(2024, time.April, 1, 0, 0, 0, 0, time.UTC)

// published returns when a package's first wheel was uploaded, or the zero time if the index does not say.
func (p pipPackage) published() time.Time {
	if len(p.Wheels) == 0 {
		return time.Time{}
	}
	return p.Wheels[0].Uploaded
}

// withPeriodNumpy returns a draft whose numpy is as old as the packages built on it, if the requirements allow that.
func (r *resolver) withPeriodNumpy(ctx context.Context, d *draft) (*draft, error) {
	var numpy, old pipPackage
	for _, p := range d.packages {
		if p.Name == "numpy" {
			numpy = p
		} else if slices.Contains(builtOnNumpy, p.Name) && p.published().Before(readyForNumpy2) && p.published().After(old.published()) {
			old = p
		}
	}
	period := old.published().AddDate(0, 2, 0)
	tooNew := numpy.published().After(period) || strings.HasPrefix(numpy.Version, "2.")
	if old.Name == "" || !tooNew || slices.Contains(r.preferred()["numpy"], numpy.Version) {
		return d, nil
	}
	q := d.query
	q.provided = maps.Clone(q.provided)
	delete(q.provided, "numpy")
	for _, q.numpyBefore = range []time.Time{period, readyForNumpy2} {
		packages, err := r.compile(ctx, q)
		if unsatisfiable(err) {
			continue
		}
		if !slices.ContainsFunc(packages, func(p pipPackage) bool { return p.Name == "numpy" && p.Version == numpy.Version }) {
			r.note("Using an older numpy, to match %s %s. Pin numpy to choose another version.", old.Name, old.Version)
		}
		return &draft{query: q, packages: packages}, err
	}
	return d, nil
}
