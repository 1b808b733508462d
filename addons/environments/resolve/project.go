package resolve

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// project is the wheel for a requirement that names a path, a URL or a Git repository.
type project struct {
	Wheel       lock.Package
	Metadata    string   // a checksum of the wheel's metadata
	Names       []string // of the wheel's files and directories, sorted
	Fingerprint string   // of the local files that went into it

	source string
}

const archiveName index.Names = "*.whl *.zip *.tar.gz"

// buildProjects prepares the wheels for direct requirements, whose dependencies are unknown until then.
func (r *resolver) buildProjects(ctx context.Context, list []requirements.Requirement) error {
	for i, q := range list {
		if q.Source == "" || q.Marker != "" && !fsutil.Exists(q.Source) { // uv decides whether the marker applies
			continue
		}
		pythons, err := r.allowedPythons()
		if err != nil {
			return err
		}
		p, err := r.project(ctx, minor(pythons[0]), q)
		if err != nil {
			return err
		}
		list[i].Name = p.Wheel.Name
		r.projects[p.Wheel.Name] = p
	}
	return nil
}

// directWheel returns the wheel for a package that uv found at a path or URL.
func (r *resolver) directWheel(ctx context.Context, python, name string, f requirements.File) (lock.Package, error) {
	source := f.Source(r.dir)
	if p, ok := r.projects[name]; ok && fsutil.SameFile(source, p.Wheel.Location) {
		return p.Wheel, nil
	}
	hashes, err := r.urlChecksums(name, f.Name())
	if err != nil {
		return lock.Package{}, err
	}
	p, err := r.project(ctx, python, requirements.Requirement{Name: name, Source: source, Hashes: hashes})
	return p.Wheel, err
}

// urlChecksums returns the checksums in the URLs that the spec and its projects give for a package's archive. uv
// neither checks them nor repeats them in its answer.
func (r *resolver) urlChecksums(name, file string) (hashes []string, err error) {
	lines := strings.Split(r.lines(slices.Concat(r.spec.Pip, r.spec.Constraints, r.spec.Overrides)), "\n")
	for _, p := range r.projects {
		files, err := readWheel(p.Wheel.Location, wheelInfo.Has)
		if err != nil {
			return nil, err
		}
		lines = append(lines, fields(files[files.info("METADATA")], "Requires-Dist")...)
	}
	for _, line := range lines {
		_, rest, _ := strings.Cut(line, "@")
		address, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		if requirements.Normalize(requirements.LeadingName(line)) == name && index.FileName(address) == file {
			hashes = append(hashes, requirements.URLChecksums(address)...)
		}
	}
	slices.Sort(hashes) // they are part of a cache key
	return hashes, nil
}

// project returns a cached wheel unless local files have changed. Remote sources are fetched again only on a refresh.
func (r *resolver) project(ctx context.Context, python string, q requirements.Requirement) (p project, err error) {
	limits, err := r.checkSource(q)
	if err != nil {
		return p, err
	}
	snapshot, err := takeSnapshot(ctx, q.Source) // before the build, so that an edit during it is noticed next time
	if err != nil {
		return p, err
	}
	file := r.cacheFile("builds", q.Source, limits)
	found := load(ctx, file, &p)
	if !found || r.options.Refresh || r.box.Cached(p.Wheel) == "" || p.Fingerprint != snapshot.fingerprint(p.Names) {
		p, err = r.newProject(ctx, python, q, limits)
		if err != nil {
			return p, err
		}
		p.Fingerprint = snapshot.fingerprint(p.Names)
		err = save(file, p)
	}
	p.source, p.Wheel.Location = q.Source, r.box.Cached(p.Wheel)
	if p.Wheel.URL == "" {
		p.Wheel.Private = index.Redact(q.Source)
	}
	return p, err
}

func (r *resolver) newProject(ctx context.Context, python string, q requirements.Requirement, limits checksums) (p project, err error) {
	p.Wheel, err = r.obtain(ctx, q)
	if err == nil {
		err = r.verify(ctx, p.Wheel, limits)
	}
	if err != nil {
		return p, err
	}
	if !strings.HasSuffix(p.Wheel.File, ".whl") {
		r.box.Report("Building a wheel for %s", cmp.Or(q.Name, index.Redact(q.Source)))
		p.Wheel, _, err = r.build(ctx, python, p.Wheel.Location, "")
	}
	if err != nil {
		return p, projectError(err, index.Redact(q.Source))
	}
	p.Wheel = named(p.Wheel)
	files, err := readWheel(p.Wheel.Location, wheelInfo.Has)
	metadata := files[files.info("METADATA")]
	if slices.ContainsFunc(fields(metadata, "Requires-Dist"), urlLogin.MatchString) {
		return p, fmt.Errorf("%s has a dependency with credentials in its URL, which would end up in the image; move them to ~/.netrc", p.Wheel.Name)
	}
	p.Metadata = fmt.Sprintf("%x", sha256.Sum256(metadata))
	for path := range files {
		p.Names = append(p.Names, strings.Split(path, "/")...)
	}
	slices.Sort(p.Names)
	p.Names = slices.Compact(p.Names)
	return p, err
}

// obtain returns a package whose Location is a local directory or archive with a requirement's source.
func (r *resolver) obtain(ctx context.Context, q requirements.Requirement) (lock.Package, error) {
	address, _, _ := strings.Cut(q.Source, "#")
	switch {
	case fsutil.IsDir(q.Source):
		if !fsutil.Exists(filepath.Join(q.Source, "pyproject.toml")) && !fsutil.Exists(filepath.Join(q.Source, "setup.py")) {
			return lock.Package{}, fmt.Errorf("cannot install %s, which has no pyproject.toml or setup.py; correct its path in the requirements, or remove that line", q.Source)
		}
		return lock.Package{Location: q.Source}, nil
	case requirements.GitSource.MatchString(q.Source):
		dir, err := r.clone(ctx, q.Source)
		return lock.Package{Location: dir}, err
	case !archiveName.Has(index.FileName(address)) || requirements.Fragment(q.Source).Has("subdirectory"):
		return lock.Package{}, fmt.Errorf("cannot install a package from %s; name a directory, a git+ URL, or a whole .whl, .tar.gz or .zip file", index.Redact(q.Source))
	}
	return r.fetch(ctx, located(lock.Package{Name: q.Name, File: index.FileName(address)}, address))
}
