package requirements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/environment/index"
)

type pyproject struct {
	Project struct {
		Name         string
		Python       string `toml:"requires-python"`
		Dependencies []string
		Optional     map[string][]string `toml:"optional-dependencies"`
		Dynamic      []string
	}
	BuildSystem *struct{} `toml:"build-system"`
	Tool        struct {
		UV     uvTable
		Poetry poetryTable
	}
}

type uvTable struct {
	index.UV
	Package      *bool
	Sources      map[string]any
	Constraints  []string `toml:"constraint-dependencies"`
	Overrides    []string `toml:"override-dependencies"`
	ExcludeNewer string   `toml:"exclude-newer"`
	Prerelease   string
}

// table is a TOML table that describes one dependency.
type table map[string]any

func (t table) text(key string) string {
	text, _ := t[key].(string)
	return text
}

// tables returns the alternatives for a dependency, which may be written as a version, a table or a list of tables.
func tables(value any) (all []table) {
	switch value := value.(type) {
	case string:
		all = []table{{"version": value}}
	case map[string]any:
		all = []table{value}
	case []map[string]any:
		for _, element := range value {
			all = append(all, element)
		}
	case []any:
		for _, element := range value {
			all = append(all, tables(element)...)
		}
	}
	return all
}

// source returns the path or URL that a table names, in pip's syntax, or "". uv and Poetry use the same keys.
func (t table) source(dir string) string {
	source := cmp.Or(t.text("url"), index.Locate(dir, t.text("path")))
	if git := strings.TrimPrefix(t.text("git"), "git+"); git != "" {
		if !index.IsRemote(git) {
			git = "ssh://" + strings.Replace(git, ":", "/", 1)
		}
		source = strings.TrimSuffix("git+"+git+"@"+cmp.Or(t.text("rev"), t.text("tag"), t.text("branch")), "@")
	}
	if t.text("subdirectory") != "" && index.IsRemote(source) {
		source += "#subdirectory=" + t.text("subdirectory")
	}
	return source
}

func decodeTOML(text string, into any) error {
	_, err := toml.Decode(text, into)
	if err != nil {
		return fmt.Errorf("invalid TOML: %s", index.Redact(strings.TrimPrefix(err.Error(), "toml: ")))
	}
	return nil
}

func readTOML(ctx context.Context, path string, into any) error {
	text, err := readText(ctx, path)
	if err != nil {
		return err
	}
	err = decodeTOML(text, into)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func (r *reader) pyproject(ctx context.Context, text string) error {
	var p pyproject
	err := decodeTOML(text, &p)
	if err != nil {
		return err
	}
	dir := index.Locate(filepath.Dir(r.Path), ".")
	listed := p.Project.Dependencies != nil || p.Tool.Poetry.Dependencies != nil
	computed := slices.Contains(p.Project.Dynamic, "dependencies") || fsutil.Exists(filepath.Join(dir, "setup.py")) || fsutil.Exists(filepath.Join(dir, "setup.cfg"))
	switch {
	case !listed && computed || p.isPackage(dir):
		r.Pip = append(r.Pip, Requirement{Name: Normalize(p.name()), Source: dir})
	case !listed && p.name() == "":
		return errors.New("no dependencies are listed; add them under [project], or name a requirements.txt instead")
	}
	err = errors.Join(r.requirePython(p.Project.Python), r.dependencies(ctx, p.Project.Dependencies, p.Tool.UV), r.poetry(ctx, p.Tool.Poetry))
	if err != nil {
		return err
	}
	return r.lockedVersions(ctx, filepath.Join(dir, "uv.lock"), filepath.Join(dir, "poetry.lock"), filepath.Join(dir, "pdm.lock"))
}

func (p pyproject) name() string { return cmp.Or(p.Project.Name, p.Tool.Poetry.Name) }

// required returns the project's dependencies, including those of extras such as "[plot,fast]".
func (p pyproject) required(extras string) []string {
	lines, chosen := p.Project.Dependencies, strings.Split(Normalize(strings.Trim(extras, "[]")), ",")
	for _, name := range slices.Sorted(maps.Keys(p.Project.Optional)) {
		if slices.Contains(chosen, Normalize(name)) {
			lines = slices.Concat(lines, p.Project.Optional[name])
		}
	}
	return lines
}

// isPackage reports whether the project has code of its own to install. Many only use the file to list dependencies.
func (p pyproject) isPackage(dir string) bool {
	if explicit := cmp.Or(p.Tool.UV.Package, p.Tool.Poetry.PackageMode); explicit != nil {
		return *explicit
	}
	module := strings.ReplaceAll(Normalize(p.name()), "-", "_")
	inSrc, _ := fs.Glob(os.DirFS(dir), "src/*/__init__.py") // the pattern is valid
	named := fsutil.IsDir(filepath.Join(dir, "src", module)) || fsutil.IsDir(filepath.Join(dir, module))
	return p.BuildSystem != nil && module != "" && (named || len(inSrc) > 0 && p.Tool.Poetry.Name == "")
}

// dependencies adds the dependencies of a project or script, with uv's settings for them.
func (r *reader) dependencies(ctx context.Context, lines []string, uv uvTable) error {
	dir := filepath.Dir(r.Path)
	r.Indexes.Add(uv.Python(dir))
	r.Before, r.Prereleases = uv.ExcludeNewer, uv.Prerelease == "allow"
	list, err := uv.withSources(dir, lines)
	for _, q := range list {
		err = errors.Join(err, r.add(ctx, q, &r.Pip))
	}
	for _, line := range uv.Constraints {
		err = errors.Join(err, r.require(ctx, dir, line, nil, &r.Constraints))
	}
	for _, line := range uv.Overrides {
		err = errors.Join(err, r.require(ctx, dir, line, nil, &r.Overrides))
	}
	return err
}

// projectRoot matches the placeholders that Hatch and PDM use for the project's directory.
var projectRoot = lazyregexp.New(`\{root:uri\}|file:///\$\{PROJECT_ROOT\}`)

// withSources parses dependencies, and applies [tool.uv.sources] to them.
func (uv uvTable) withSources(dir string, lines []string) ([]Requirement, error) {
	sources := map[string][]table{}
	for name, value := range uv.Sources {
		sources[Normalize(name)] = tables(value)
	}
	var list []Requirement
	for _, line := range lines {
		q, err := parseRequirement(dir, projectRoot.ReplaceAllString(line, "."))
		if err != nil {
			return nil, err
		}
		list = append(list, q)
		for _, t := range sources[q.Name] {
			if t["workspace"] == true {
				return nil, fmt.Errorf("%s is a member of a uv workspace, which Sheaf cannot read; convert it with: uv export --no-dev -o requirements.txt", q.Name)
			}
			if source := t.source(dir); source != "" {
				list = append(list, Requirement{Name: q.Name, Source: source, Marker: allOf(q.Marker, t.text("marker"))})
			}
		}
	}
	return list, nil
}

// localDependencies adds the sources that a local project gives for its dependencies. Its wheel has only their names,
// which may belong to unrelated packages on PyPI.
func (r *reader) localDependencies(ctx context.Context, dir, extras string) error {
	file := inclusion{path: filepath.Join(dir, "pyproject.toml"), extras: extras}
	if r.seen[file] || !fsutil.IsDir(dir) || !fsutil.Exists(file.path) {
		return nil
	}
	r.seen[file] = true
	var p pyproject
	err := readTOML(ctx, file.path, &p)
	if err != nil {
		return err
	}
	if len(p.Tool.UV.Sources) > 0 {
		r.Indexes.Add(p.Tool.UV.Python(dir))
	}
	// An export of a workspace lists the members itself.
	maps.DeleteFunc(p.Tool.UV.Sources, func(_ string, value any) bool {
		return slices.ContainsFunc(tables(value), func(t table) bool { return t["workspace"] == true })
	})
	list, err := p.Tool.UV.withSources(dir, p.required(extras))
	for _, q := range append(list, p.Tool.Poetry.paths(dir)...) {
		if q.Source != "" && (len(p.Tool.UV.Sources) > 0 || !index.IsRemote(q.Source)) { // the wheel keeps plain URLs
			err = errors.Join(err, r.add(ctx, q, &r.Pip))
		}
	}
	return err
}

// allOf joins the markers that are not empty.
func allOf(markers ...string) string {
	markers = slices.DeleteFunc(markers, func(marker string) bool { return marker == "" })
	if len(markers) < 2 {
		return strings.Join(markers, "")
	}
	return "(" + strings.Join(markers, ") and (") + ")"
}

// lockedVersions reads the first of the lock files that exists. uv, Poetry and PDM list packages in the same way.
func (r *reader) lockedVersions(ctx context.Context, paths ...string) error {
	first := slices.IndexFunc(paths, fsutil.Exists)
	if first < 0 {
		return nil
	}
	var file struct {
		Package []struct {
			Name, Version string
			Source        table
		}
	}
	err := readTOML(ctx, paths[first], &file)
	r.Locked, r.LockedFile = map[string][]string{}, filepath.Base(paths[first])
	for _, p := range file.Package {
		name := Normalize(p.Name)
		_, commit, _ := strings.Cut(p.Source.text("git"), "#")
		r.pinCommit(name, cmp.Or(commit, p.Source.text("resolved_reference")))
		if byVersion.MatchString(name + "==" + p.Version) {
			r.Locked[name] = append(r.Locked[name], variantSuffix.ReplaceAllString(p.Version, ""))
		}
	}
	return err
}

// GitSource captures the repository, the revision and the fragment of a URL like git+https://host/path@v1#egg=name.
var GitSource = lazyregexp.New(`^git\+((?:https?|ssh|git|file)://[^/]*/[^@#]+)(?:@(\w[^#]*))?(#.*)?$`)

func (r *reader) pinCommit(name, commit string) {
	for i, q := range r.Pip {
		if m := GitSource.FindStringSubmatch(q.Source); m != nil && q.Name == name && commit != "" {
			r.Pip[i].Source = "git+" + m[1] + "@" + commit + m[3]
		}
	}
}
