package resolve

import (
	"cmp"
	"context"
	"fmt"
	"html"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// query is a question for uv.
type query struct {
	python   string
	provided map[string]distribution // packages that must come from conda
	without  []string                // packages to leave out
	builder  string                  // the interpreter that may run the code of source archives, if any
	sources  bool                    // source archives are allowed
	compiled []string                // but not for these packages

	fromSource []string // packages whose source archives uv must choose, but not run; see solveVerified
	metadata   []table  // for the versions of those that have been built
}

// table is a TOML table.
type table = map[string]any

// compile resolves the spec's Python packages.
func (r *resolver) compile(ctx context.Context, q query) ([]requirements.Package, error) {
	if len(r.spec.Pip) == 0 {
		return nil, nil
	}
	constraints := slices.Clone(r.spec.Constraints)
	for _, name := range slices.Sorted(maps.Keys(q.provided)) {
		pin := requirements.Requirement{Name: name, Source: q.provided[name].placeholder}
		constraints = append(constraints, pin)
	}
	command := tools.Command{Stdin: r.lines(r.spec.Pip)}
	err := r.addTies(&command)
	if err != nil {
		return nil, err
	}
	command.AddFile("--constraints=", "constraints.txt", r.lines(constraints))
	command.AddFile("--overrides=", "overrides.txt", r.lines(r.spec.Overrides))
	command.AddFile("--excludes=", "excludes.txt", strings.Join(slices.Concat(q.without, requirements.Known().OptionalGPU), "\n"))
	command.Args = append(command.Args, r.rules.Arguments...)
	if r.rules.NoDeps {
		command.Args = append(command.Args, "--no-deps")
	}
	if len(r.spec.Archives) > 0 {
		command.AddFile("--find-links=", "archives.html", r.archives())
		command.Args = append(command.Args, "--no-index")
	}
	return r.runCompile(ctx, q, command)
}

// archives returns a page that links to the archives of a pylock.toml, which uv cannot take as an input to resolve.
func (r *resolver) archives() string {
	var page strings.Builder
	for _, address := range r.spec.Archives {
		address, checksum, _ := strings.Cut(address, "#")
		fmt.Fprintf(&page, "<a href='%s'></a>\n", html.EscapeString(strings.TrimSuffix(index.ToURL(address)+"#"+checksum, "#")))
	}
	return page.String()
}

// assumedMetadata returns the dependencies that uv should assume instead of looking at the packages.
func (r *resolver) assumedMetadata(q query) []table {
	all := slices.Clone(q.metadata)
	for _, name := range q.fromSource {
		all = append(all, table{"name": name})
	}
	_, provided := q.provided["torch"]
	hasSource := slices.ContainsFunc(r.spec.Pip, func(q requirements.Requirement) bool { return q.Name == "torch" && q.Source != "" })
	if !provided && !hasSource && !r.useTorchIndex { // PyPI's torch will be replaced, and its CUDA libraries left out
		all = append(all, table{"name": "torch"})
	}
	return all
}

// runCompile runs "uv pip compile" on the inputs of a command.
func (r *resolver) runCompile(ctx context.Context, q query, command tools.Command) ([]requirements.Package, error) {
	interpreter, err := r.interpreter(ctx)
	if err != nil {
		return nil, err
	}
	args := append([]string{
		"pip", "compile", "-", "--quiet", "--no-universal", "--python", cmp.Or(q.builder, interpreter),
		"--python-version", q.python, "--python-platform", "x86_64-manylinux_" + strings.Replace(r.glibc(), ".", "_", 1),
	}, command.Args...)
	if !q.sources {
		args = append(args, "--only-binary=:all:")
	}
	for _, name := range q.compiled {
		args = append(args, "--only-binary="+name)
	}
	for _, name := range q.fromSource {
		args = append(args, "--no-binary="+name)
	}
	if r.spec.Prereleases {
		args = append(args, "--prerelease=allow")
	}
	if r.useTorchIndex {
		args = append(args, "--torch-backend=cpu")
	}
	if r.options.Refresh && !r.refreshed {
		args, r.refreshed = append(args, "--refresh"), true
	}
	command.Args, command.Dir, command.Env = args, r.dir, slices.Concat(buildVariables, r.gitLogins())
	command.AddFile("--output-file=", "pylock.toml", r.preferences())
	settings := r.spec.Indexes
	settings.Add(index.Python{Options: table{"dependency-metadata": r.assumedMetadata(q)}})
	_, err = r.box.UV(ctx, settings, command)
	if err != nil {
		return nil, pipError(err, q.python)
	}
	output, err := fsutil.ReadSmall(ctx, filepath.Join(r.dir, "pylock.toml"), maxCacheFile)
	if err != nil {
		return nil, err
	}
	var result requirements.Pylock
	err = toml.Unmarshal(output, &result)
	if err != nil {
		return nil, fmt.Errorf("cannot read uv's output: %w", err)
	}
	return result.Packages, nil
}

// lines returns a requirements.txt, in which projects are replaced by their wheels.
func (r *resolver) lines(list []requirements.Requirement) string {
	var text strings.Builder
	for _, q := range list {
		if p, ok := r.projects[q.Name]; ok && q.Source == p.source {
			q.Source = p.Wheel.Location
		} else if requirements.GitSource.MatchString(q.Source) {
			q.Source = withoutLogins(q.Source)
		}
		text.WriteString(q.String() + "\n")
	}
	return text.String()
}
