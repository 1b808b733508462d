// Package resolve chooses the exact packages for a set of requirements. It contains no solver: micromamba chooses the
// conda packages, including Python and the base system, and uv chooses the wheels. Both resolve for Linux on x86-64
// without a GPU, whatever machine they run on. This package decides what to ask them, and what to try when they fail.
package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
)

// Options adjusts a resolution.
type Options struct {
	Base   []string          // conda match specifications for the base system
	Python string            // a minor version that the caller needs, such as "3.12"
	Prefer map[string]string // versions to use where the requirements allow; this adds no packages

	Refresh   bool `json:"-"` // ignore earlier resolutions
	TrustLock bool `json:"-"` // a recorded lock may have wheels built from source, which runs their code
}

// Result is a resolved environment.
type Result struct {
	Lock  *lock.Lock
	Notes []string // what the user should know about the choices
}

// resolver holds the state of one call to Resolve.
type resolver struct {
	box      *tools.Box
	settings *index.Settings
	spec     requirements.Spec
	rules    index.Python // the spec's settings, followed by the user's
	options  Options
	dir      string             // scratch space, and the tools' working directory
	projects map[string]project // the wheels for paths and URLs, by package name

	// These two are reset for each version of Python that is tried.
	notes      []string
	companions []string // conda packages that the wheels need

	hostPython    string // any interpreter on this machine; see interpreter
	useTorchIndex bool
	refreshed     bool // uv has already refreshed its cache
}

// Resolve returns the lock for a spec. As long as the spec, the options and the user's indexes stay the same, later
// calls return the same versions without running a tool or using the network.
func Resolve(ctx context.Context, box *tools.Box, spec *requirements.Spec, options Options) (*Result, error) {
	dir, err := box.TempDir()
	if err != nil {
		return nil, box.ExplainFullDisk(err)
	}
	defer os.RemoveAll(dir)
	r := &resolver{box: box, settings: box.Settings, spec: *spec, options: options, dir: dir, projects: map[string]project{}}
	r.spec.Pip, r.spec.Overrides, r.spec.Constraints = slices.Clone(spec.Pip), slices.Clone(spec.Overrides), slices.Clone(spec.Constraints)
	r.spec.NeedsPython = spec.NeedsPython || options.Python != "" || len(r.spec.Pip) > 0
	result, err := r.run(ctx)
	if err == nil {
		err = r.rememberPrivate(result.Lock)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), box.ExplainFullDisk(r.explain(err)))
	}
	result.Notes = slices.Concat(r.spec.Notes, result.Notes)
	if options.Refresh && spec.Lock != nil {
		result.Notes = append(result.Notes, "A lock's versions cannot be upgraded. To choose them again, use the original requirements.")
	}
	return result, nil
}

func (r *resolver) run(ctx context.Context) (*Result, error) {
	if err := r.loadRules(ctx); err != nil {
		return nil, err
	}
	for _, list := range [][]requirements.Requirement{r.spec.Pip, r.spec.Overrides} {
		err := r.buildProjects(ctx, list)
		if err != nil {
			return nil, err
		}
	}
	file := r.resolutionFile()
	result := r.loadResolution(ctx, file)
	if result != nil {
		return result, nil
	}
	// Scripts and functions prefer different versions. Each keeps its own choice, but starts from the latest of any.
	indifferent := *r
	indifferent.options.Prefer, indifferent.spec.PreferredPython = nil, ""
	shared := indifferent.resolutionFile()
	result = indifferent.loadResolution(ctx, shared)
	if result != nil && r.meetsPreferences(result.Lock) {
		return result, saveResolution(file, result)
	}
	step, solve := "Choosing package versions", r.solve
	if r.spec.Lock != nil {
		step, solve = "Finding the packages in the lock", r.restore
	}
	r.box.Report("%s", step)
	r.box.Prune()
	l, err := solve(ctx)
	if err != nil {
		return nil, err
	}
	err = r.finish(ctx, l)
	if err != nil {
		return nil, err
	}
	result = &Result{Lock: l, Notes: r.notes}
	return result, errors.Join(saveResolution(file, result), saveResolution(shared, result))
}

// solve first insists on the versions in the project's lock file, so that they influence the choice of Python. If the
// file is out of date, they remain as preferences.
func (r *resolver) solve(ctx context.Context) (*lock.Lock, error) {
	written := r.spec.Constraints
	r.spec.Constraints = slices.Concat(written, r.lockedPins())
	l, err := r.solveForBestPython(ctx)
	if unsatisfiable(err) && len(r.spec.Constraints) > len(written) && !r.rules.Locked {
		r.spec.Constraints = written
		l, err = r.solveForBestPython(ctx)
	}
	if about(err).noTorch && r.spec.TorchIndex {
		r.useTorchIndex = true
		l, err = r.solveForBestPython(ctx)
		r.note("Using the CPU build of PyTorch from download.pytorch.org.")
	}
	if err != nil {
		return nil, err
	}
	r.notePreferences(l)
	return l, nil
}

// solveForBestPython tries one version of Python after another. If none works, it returns the first one's error.
func (r *resolver) solveForBestPython(ctx context.Context) (*lock.Lock, error) {
	r.notes, r.companions = nil, nil
	pythons, err := r.allowedPythons()
	if err != nil {
		return nil, err
	}
	var firstErr error
	if len(r.spec.Conda) > 0 {
		l, err := r.solveCondaFirst(ctx, pythons)
		if !about(err).fromUV || len(pythons) == 1 {
			return l, err
		}
		firstErr = err
	}
	var drafts []*draft
	for _, python := range pythons {
		drafts = append(drafts, &draft{query: query{python: python}})
	}
	usual := drafts[0]
	for len(drafts) > 0 {
		r.notes, r.companions = nil, nil
		best, err := r.survey(ctx, drafts...)
		if unsatisfiable(err) {
			return nil, cmp.Or(firstErr, err)
		}
		if err != nil {
			return nil, err
		}
		if firstErr != nil {
			r.box.Report("Trying Python %s", minor(best.python))
		}
		l, err := r.complete(ctx, best)
		if err == nil && best != usual {
			r.note("Using Python %s, because %s for %s.", minor(l.Python), obstacle(cmp.Or(usual.err, firstErr)), minor(usual.python))
		}
		if !dependsOnPython(err) {
			return l, err
		}
		firstErr = cmp.Or(firstErr, err)
		drafts = slices.DeleteFunc(drafts, func(d *draft) bool { return d == best })
	}
	return nil, firstErr
}

// solveCondaFirst lets the conda packages determine the version of Python, as conda itself does.
func (r *resolver) solveCondaFirst(ctx context.Context, pythons []string) (*lock.Lock, error) {
	conda, err := r.solveEnvironment(ctx, pythons, nil)
	if err != nil {
		return nil, err
	}
	return r.addWheels(ctx, conda)
}

// complete turns a draft into a lock.
func (r *resolver) complete(ctx context.Context, d *draft) (*lock.Lock, error) {
	conda, err := r.solveCompanions(ctx, d.python, d.packages)
	if err != nil {
		return nil, err
	}
	return r.addWheels(ctx, conda)
}

// finish sorts and checks a lock. It downloads the packages whose addresses might be secret, so that those addresses
// never have to be stored.
func (r *resolver) finish(ctx context.Context, l *lock.Lock) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDownloads)
	for _, p := range l.All() {
		if lock.IsPublic(p.Location) && p.SHA256 != "" {
			continue
		}
		group.Go(func() (err error) {
			*p, err = r.fetch(ctx, *p)
			return err
		})
	}
	err := group.Wait()
	if err != nil {
		return err
	}
	for _, list := range [][]lock.Package{l.Conda, l.Wheels} {
		slices.SortFunc(list, func(a, b lock.Package) int { return strings.Compare(a.Name, b.Name) })
	}
	return l.Check()
}

func (r *resolver) note(format string, args ...any) {
	note := fmt.Sprintf(format, args...)
	if !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
	}
}

// noteList adds a note about a list of packages, unless the list is empty.
func (r *resolver) noteList(text string, names []string) {
	if len(names) > 0 {
		r.note("%s: %s.", text, requirements.Summarize(names))
	}
}
