package requirements

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// uvSettings returns a directory's [tool.uv] table. Like uv, it passes over a file that is missing or is not TOML.
func uvSettings(ctx context.Context, dir string) index.UV {
	var p struct{ Tool struct{ UV index.UV } }
	_ = readTOML(ctx, projectFile(dir), &p)
	return p.Tool.UV
}

// nearestSettings adds the uv.toml or [tool.uv] table that uv would find from a directory, or else from the next one.
func (r *reader) nearestSettings(ctx context.Context, dir string, next ...string) error {
	dir = index.Locate(dir, ".")
	if path := filepath.Join(dir, "uv.toml"); fsutil.Exists(path) {
		return r.Indexes.AddUVFiles(ctx, path)
	}
	uv := uvSettings(ctx, dir)
	switch {
	case uv == nil && dir != filepath.Dir(dir):
		return r.nearestSettings(ctx, filepath.Dir(dir), next...)
	case uv == nil && len(next) > 0:
		return r.nearestSettings(ctx, next[0], next[1:]...)
	case !slices.Contains(r.configured, dir):
		r.Indexes.Add(uv.Python(dir))
	}
	return nil
}

// dependencies adds what a project or script requires, with its settings and the first of the lock files that exists.
func (r *reader) dependencies(ctx context.Context, p *pyproject, locks ...string) error {
	err := r.requirePython(p.Project.Python)
	for _, level := range p.levels() {
		uv := level.Tool.UV
		settings := uv.Python(level.dir)
		r.Indexes.Add(settings)
		r.Indexes.Options = settings.Options // the workspace's root decides
		delete(settings.Options, "constraint-dependencies")
		delete(settings.Options, "override-dependencies")
		lines, others := uv.splitOverrides()
		if len(others) > 0 { // for uv to read
			settings.Options["override-dependencies"] = others
		}
		for _, line := range uv.Constraints {
			err = errors.Join(err, r.require(ctx, level.dir, line, nil, &r.Constraints))
		}
		overrides, parseErr := r.withSources(ctx, level, lines, "")
		err = errors.Join(err, parseErr, r.addAll(ctx, overrides, &r.Overrides))
	}
	poetry := p.Tool.Poetry
	r.Indexes.Add(index.Python{Indexes: poetry.indexes()})
	for _, name := range slices.Sorted(maps.Keys(poetry.Dependencies)) {
		if slices.ContainsFunc(tables(poetry.Dependencies[name]), func(t table) bool { return strings.Contains(t.text("version"), "|") }) {
			r.note("Using the last of the alternative version ranges for %s.", name)
		}
	}
	list, parseErr := r.required(ctx, p, "")
	return errors.Join(err, parseErr, r.addAll(ctx, list, &r.Pip), r.lockedVersions(ctx, locks...))
}

// required returns a project's dependencies, whether it lists them in the standard way or in Poetry's.
func (r *reader) required(ctx context.Context, p *pyproject, extras string) ([]Requirement, error) {
	standard, err := r.withSources(ctx, p, p.required(extras), extras)
	fromPoetry, poetryErr := p.poetryDependencies(extras)
	return append(standard, fromPoetry...), errors.Join(err, poetryErr)
}

func (r *reader) addAll(ctx context.Context, all []Requirement, list *[]Requirement) (err error) {
	for _, q := range all {
		err = errors.Join(err, r.add(ctx, q, list))
	}
	return err
}

// projectRoot replaces the placeholders that Hatch and PDM use for the project's directory.
var projectRoot = strings.NewReplacer("{root:uri}", ".", "{root:parent:uri}", "..", "file:///${PROJECT_ROOT}", ".")

// withSources parses dependencies. After each, it adds a requirement for every source that the dependency has.
func (r *reader) withSources(ctx context.Context, p *pyproject, lines []string, extras string) ([]Requirement, error) {
	var indexes []index.Index
	for _, level := range p.levels() {
		indexes = append(indexes, level.Tool.UV.Declared(level.dir)...)
	}
	var list []Requirement
	for _, line := range lines {
		q, err := parseRequirement(p.dir, projectRoot.Replace(line))
		if err != nil {
			return nil, err
		}
		list = append(list, q)
		sources, dir := p.sources(q.Name)
		for _, t := range sources {
			if t.text("group") != "" || t.text("extra") != "" && !hasExtra(extras, t.text("extra")) {
				continue
			}
			source := t.source(dir)
			if t["workspace"] == true {
				source, err = r.member(ctx, cmp.Or(p.root, p).dir, q.Name)
			} else if root := t.text("workspace"); root != "" {
				source, err = r.member(ctx, index.Locate(dir, root), q.Name)
			}
			if err != nil {
				return nil, err
			}
			list = append(list, Requirement{Name: q.Name, Extras: q.Extras, Marker: allOf(q.Marker, t.text("marker")), Source: source, Index: index.Find(indexes, t.text("index"))})
		}
	}
	return list, nil
}

// sources returns a package's entries in [tool.uv.sources], and the directory at which their paths start.
func (p *pyproject) sources(name string) (entries []table, dir string) {
	for _, level := range p.levels() {
		for key, value := range level.Tool.UV.Sources {
			if Normalize(key) == name {
				return tables(value), level.dir
			}
		}
	}
	if name != "" && name == Normalize(p.name()) { // a project may depend on its own extras
		return []table{{"path": "."}}, p.dir
	}
	return nil, ""
}

// localDependencies adds the sources that a local project gives for its dependencies. Its wheel has only their names,
// which may belong to unrelated packages on PyPI.
func (r *reader) localDependencies(ctx context.Context, dir, extras string) error {
	file := inclusion{path: projectFile(dir), extras: extras}
	if r.seen[file] || !fsutil.IsDir(dir) || !fsutil.Exists(file.path) {
		return nil
	}
	r.seen[file] = true
	p, err := r.readProject(ctx, dir)
	if err == nil {
		err = r.findWorkspace(ctx, p)
	}
	if err != nil {
		return err
	}
	hasSources := len(p.Tool.UV.Sources)+len(cmp.Or(p.root, p).Tool.UV.Sources) > 0
	if hasSources {
		for _, level := range p.levels() {
			own := level.Tool.UV.Python(level.dir) // its other settings are for working on that project
			r.Indexes.Add(index.Python{Indexes: own.Indexes, FindLinks: own.FindLinks, TrustedHosts: own.TrustedHosts, NoIndex: own.NoIndex})
		}
	}
	list, err := r.required(ctx, p, extras)
	for _, q := range list {
		switch {
		case q.Name == Normalize(p.name()): // an extra that includes other extras
			err = errors.Join(err, r.localDependencies(ctx, dir, q.Extras))
		case q.Index.Name != "", q.Source != "" && (hasSources || !index.IsRemote(q.Source)): // the wheel keeps plain URLs
			q.Specifier = "" // it is in the wheel
			err = errors.Join(err, r.add(ctx, q, &r.Pip))
		}
	}
	return err
}
