package environments

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/layers"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/resolve"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Environment is an image and the packages in it.
type Environment struct {
	*layers.Image
	Lock  *lock.Lock
	Notes []string // for the user
}

// Build resolves and builds an environment, or finds it in the user's cache. Of r, it uses only the preferences for
// versions. tell may be nil; its total is 0 for a step that cannot be counted.
func Build(ctx context.Context, spec *requirements.Spec, r software.Requirements, tell func(step string, done, total int)) (*Environment, error) {
	settings, err := index.Load(ctx)
	if err != nil {
		return nil, err
	}
	var reporting sync.Mutex // Python is installed while layers are built
	progress := func(step string, done, total int) {
		reporting.Lock()
		defer reporting.Unlock()
		if tell != nil {
			tell(step, done, total)
		}
	}
	box := &tools.Box{Dir: userdir.Work("environments"), Settings: settings, Progress: func(step string) { progress(step, 0, 0) }}
	prefer := map[string]string{}
	for _, pin := range r.Prefer {
		name, version, _ := strings.Cut(pin, "==")
		prefer[name] = version
	}
	spec = new(*spec)
	spec.PreferredPython = cmp.Or(prefer["python"], spec.PreferredPython)
	delete(prefer, "python")
	resolved, err := resolve.Resolve(ctx, box, spec, resolve.Options{
		Base: layers.Base, Python: r.Python, Prefer: prefer, Refresh: r.Upgrade, TrustLock: os.Getenv("SHEAF_TRUST_LOCK") == "1",
	})
	if err != nil {
		return nil, err
	}
	img, err := layers.Build(ctx, resolved.Lock, layers.Options{
		Dir: userdir.Work("layers"), Tools: box, Settings: settings, Indexes: spec.AllIndexes(), Progress: progress,
	})
	if err != nil {
		return nil, err
	}
	img.Environment = withArchive(img.Environment)
	return &Environment{Image: img, Lock: resolved.Lock, Notes: slices.Concat(resolved.Notes, img.Notes)}, nil
}

// Download returns the path of an archive in the user's cache, which it fetches and verifies if necessary.
func Download(ctx context.Context, url, sha256 string) (string, error) {
	settings, err := index.Load(ctx)
	if err != nil {
		return "", err
	}
	box := &tools.Box{Dir: userdir.Work("environments"), Settings: settings}
	return box.Download(ctx, lock.Package{File: index.FileName(url), SHA256: sha256, Location: url})
}

// withArchive puts the job's own packages on Python's search path, as the WebAssembly runtime does.
func withArchive(variables []string) []string {
	const name, archive = "PYTHONPATH=", "/in/" + software.ArchiveName
	i := slices.IndexFunc(variables, func(v string) bool { return strings.HasPrefix(v, name) })
	if i < 0 {
		return append(variables, name+archive)
	}
	variables[i] += ":" + archive
	return variables
}

// localProjects returns the names that lines such as "-e ." stand for.
func localProjects(l *lock.Lock) (list []string) {
	for _, p := range l.Private() {
		if filepath.IsAbs(p.Private) {
			list = append(list, p.Name)
		}
	}
	return list
}

func names(spec *requirements.Spec) (list []string) {
	for _, r := range spec.Pip {
		list = append(list, r.Name)
	}
	for _, r := range spec.Conda {
		list = append(list, r.Name)
	}
	return list
}

// Summary names a few of a lock's packages with their versions: the interpreter, those in first (by default, the
// wheels), and well-known ones.
func Summary(l *lock.Lock, first ...string) string {
	const most = 6
	versions := map[string]string{}
	for _, p := range slices.Concat(l.Conda, l.Wheels) {
		versions[p.Name] = p.Version
	}
	if len(first) == 0 {
		for _, p := range l.Wheels {
			first = append(first, p.Name)
		}
	}
	known := strings.Fields("pytorch torch jax numba scikit-learn pandas scipy numpy")
	if len(first) >= most { // a long list is mostly dependencies
		first = slices.Concat(known, first)
	}
	var shown []string
	for _, name := range slices.Concat([]string{"python", "r-base"}, first, known) {
		if versions[name] != "" && len(shown) < most {
			shown = append(shown, name+" "+versions[name])
			delete(versions, name)
		}
	}
	if len(shown) == 0 {
		return terminal.Plural(len(versions), "package")
	}
	return strings.Join(shown, ", ") + " and " + terminal.Plural(len(versions), "other package")
}
