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

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// pyproject is a pyproject.toml, or what a script's header has of one.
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
		Pixi   *struct{}
	}

	dir     string
	root    *pyproject // of its uv workspace, or nil
	members []string   // if it is such a root, its own file and those of the members
}

// uvTable is a [tool.uv] table.
type uvTable struct {
	Package     *bool
	Sources     map[string]any
	Workspace   *struct{ Members, Exclude []string }
	Constraints []string `toml:"constraint-dependencies"`
	Overrides   []any    `toml:"override-dependencies"`

	index.UV `toml:"-"` // the whole table, or nil if there is none
}

// UnmarshalTOML also keeps the settings that have no field.
func (u *uvTable) UnmarshalTOML(value any) error {
	type fields uvTable // without this method
	u.UV, _ = value.(map[string]any)
	text, err := toml.Marshal(u.UV)
	if err != nil {
		return err
	}
	return toml.Unmarshal(text, (*fields)(u))
}

// splitOverrides separates the plain requirements from the other entries, such as those for one package's dependencies.
func (u uvTable) splitOverrides() (lines []string, others []any) {
	for _, entry := range u.Overrides {
		if line, ok := entry.(string); ok {
			lines = append(lines, line)
		} else {
			others = append(others, entry)
		}
	}
	return lines, others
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
	source := cmp.Or(t.text("url"), index.Locate(dir, cmp.Or(t.text("path"), t.text("file"))))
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
	dir := index.Locate(filepath.Dir(r.Path), ".")
	p := &pyproject{dir: dir}
	err := decodeTOML(text, p)
	if err != nil {
		return err
	}
	listed := p.Project.Dependencies != nil || p.Tool.Poetry.Dependencies != nil
	computed := slices.Contains(p.Project.Dynamic, "dependencies") || fsutil.Exists(filepath.Join(dir, "setup.py")) || fsutil.Exists(filepath.Join(dir, "setup.cfg"))
	onlyForBuilder := p.BuildSystem != nil && p.name() == "" // as with old releases of Flit
	switch {
	case !listed && (computed || onlyForBuilder) || p.isPackage(text):
		r.Pip = append(r.Pip, Requirement{Name: Normalize(p.name()), Source: dir})
	case !listed && p.Tool.Pixi != nil:
		return errors.New("the dependencies under [tool.pixi] are not supported; " + pixiRemedy)
	case !listed && p.name() == "":
		r.note("%s lists no dependencies under [project]. Sheaf does not install dependency groups, or a whole workspace.", r.Path)
	case p.BuildSystem != nil && cmp.Or(p.Tool.UV.Package, p.Tool.Poetry.PackageMode) == nil:
		r.note("Installing only the dependencies in %s. To install the project's own modules too, set package = true under [tool.uv].", r.Path)
	}
	if p.Tool.Pixi != nil {
		r.note("Ignored [tool.pixi] in %s. To use its dependencies, "+pixiRemedy, r.Path)
	}
	err = r.findWorkspace(ctx, p)
	if err != nil {
		return err
	}
	r.configured = []string{dir, cmp.Or(p.root, p).dir}
	return r.dependencies(ctx, p, filepath.Join(r.configured[1], "uv.lock"), filepath.Join(dir, "poetry.lock"), filepath.Join(dir, "pdm.lock"))
}

func (p *pyproject) name() string { return cmp.Or(p.Project.Name, p.Tool.Poetry.Name) }

// required returns the dependencies under [project], including those of extras such as "[plot,fast]".
func (p *pyproject) required(extras string) []string {
	return slices.Concat(p.Project.Dependencies, inExtras(p.Project.Optional, extras))
}

func hasExtra(extras, name string) bool {
	return slices.Contains(strings.Split(Normalize(strings.Trim(extras, "[]")), ","), Normalize(name))
}

func inExtras(optional map[string][]string, extras string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(optional)) {
		if hasExtra(extras, name) {
			lines = append(lines, optional[name]...)
		}
	}
	return lines
}

// isPackage reports whether the project has code of its own to install. Many only use the file to list dependencies.
func (p *pyproject) isPackage(text string) bool {
	if explicit := cmp.Or(p.Tool.UV.Package, p.Tool.Poetry.PackageMode); explicit != nil {
		return *explicit
	}
	if p.BuildSystem == nil || p.name() == "" {
		return false
	}
	module := strings.ReplaceAll(Normalize(p.name()), "-", "_")
	named := fsutil.IsDir(filepath.Join(p.dir, "src", module)) || fsutil.IsDir(filepath.Join(p.dir, module))
	keys, _ := toml.Decode(text, &struct{}{}) // the text has been decoded before
	configured := slices.ContainsFunc(packageSettings, func(key string) bool { return keys.IsDefined(strings.Split("tool."+key, ".")...) })
	inSrc, _ := fs.Glob(os.DirFS(p.dir), "src/*/__init__.py") // the pattern is valid
	return named || configured || len(inSrc) > 0 && p.Tool.Poetry.Name == ""
}

// packageSettings tell build backends where a project's code is.
var packageSettings = strings.Fields(`setuptools.packages setuptools.package-dir hatch.build.packages hatch.build.targets.wheel.packages
	hatch.build.targets.wheel.include hatch.build.targets.wheel.only-include poetry.packages flit.module pdm.build.includes uv.build-backend`)

// allOf joins the markers that are not empty.
func allOf(markers ...string) string {
	markers = slices.DeleteFunc(markers, func(marker string) bool { return marker == "" })
	if len(markers) < 2 {
		return strings.Join(markers, "")
	}
	return "(" + strings.Join(markers, ") and (") + ")"
}
