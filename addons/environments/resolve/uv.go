package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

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

	numpyBefore time.Time // see withPeriodNumpy
}

// pipPackage is an entry of a pylock.toml, as in PEP 751.
type pipPackage struct {
	Name      string
	Version   string
	Wheels    []pipFile
	Sdist     *pipFile
	Archive   *pipFile
	Directory *pipFile
	VCS       *pipFile
}

type pipFile struct {
	URL, Path, Subdirectory string
	Commit                  string    `toml:"commit-id"`
	Uploaded                time.Time `toml:"upload-time"`
	Size                    int64
	Hashes                  struct{ SHA256 string }
}

func (f pipFile) name() string { return index.FileName(cmp.Or(f.URL, f.Path)) }

// compile resolves the spec's Python packages.
func (r *resolver) compile(ctx context.Context, q query) ([]pipPackage, error) {
	if len(r.spec.Pip) == 0 {
		return nil, nil
	}
	constraints := slices.Clone(r.spec.Constraints)
	for _, name := range slices.Sorted(maps.Keys(q.provided)) {
		pin := requirements.Requirement{Name: name, Source: q.provided[name].placeholder}
		constraints = append(constraints, pin)
	}
	files := map[string]string{
		"constraints.txt": r.lines(constraints),
		"overrides.txt":   r.lines(r.spec.Overrides),
		"excludes.txt":    strings.Join(slices.Concat(q.without, optionalGPULibraries), "\n"),
		"pylock.toml":     r.preferences(),
		"uv.toml":         r.torchMetadata(q.provided) + oldPandasMetadata(),
	}
	for name, text := range files {
		err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600)
		if err != nil {
			return nil, err
		}
	}
	ties, err := r.writeTies()
	if err != nil {
		return nil, err
	}
	return r.runCompile(ctx, q, r.lines(r.spec.Pip), append(ties, "--constraints=constraints.txt", "--overrides=overrides.txt", "--excludes=excludes.txt")...)
}

// oldPandasMetadata returns uv.toml entries for the releases that require "pytz>=2011k", which uv cannot parse.
func oldPandasMetadata() string {
	var text strings.Builder
	for version := range strings.FieldsSeq("0.19.2 0.20.0 0.20.1 0.20.2 0.20.3 0.21.0 0.21.1 0.22.0 0.23.0 0.23.1 0.23.2 0.23.3 0.23.4 0.24.0 0.24.1 0.24.2") {
		fmt.Fprintf(&text, "[[dependency-metadata]]\nname = 'pandas'\nversion = '%s'\nrequires-dist = ['numpy', 'python-dateutil', 'pytz']\n", version)
	}
	return text.String()
}

func (r *resolver) runCompile(ctx context.Context, q query, input string, args ...string) ([]pipPackage, error) {
	interpreter, err := r.interpreter(ctx)
	if err != nil {
		return nil, err
	}
	args = append([]string{
		"pip", "compile", "-", "--quiet", "--no-universal", "--output-file=pylock.toml", "--python", cmp.Or(q.builder, interpreter),
		"--python-version", q.python, "--python-platform", "x86_64-manylinux_" + strings.Replace(r.glibc(), ".", "_", 1),
	}, args...)
	if !q.sources {
		args = append(args, "--only-binary=:all:")
	}
	for _, name := range q.compiled {
		args = append(args, "--only-binary="+name)
	}
	if r.spec.Prereleases {
		args = append(args, "--prerelease=allow")
	}
	if r.spec.Before != "" {
		args = append(args, "--exclude-newer="+r.spec.Before)
	}
	if !q.numpyBefore.IsZero() {
		args = append(args, "--exclude-newer-package=numpy="+q.numpyBefore.Format(time.RFC3339))
	}
	if r.useTorchIndex {
		args = append(args, "--torch-backend=cpu")
	}
	if r.options.Refresh && !r.refreshed {
		args, r.refreshed = append(args, "--refresh"), true
	}
	command := tools.Command{Args: args, Dir: r.dir, Env: slices.Concat(buildVariables, r.gitLogins()), Stdin: input}
	_, err = r.box.UV(ctx, r.spec.Indexes, command)
	if needsOldSetuptools(err) {
		if err := os.WriteFile(filepath.Join(r.dir, "backend.txt"), []byte(oldSetuptools), 0o600); err != nil {
			return nil, err
		}
		command.Args = append(command.Args, "--build-constraints=backend.txt")
		_, err = r.box.UV(ctx, r.spec.Indexes, command)
	}
	if failure, ok := errors.AsType[*tools.Failure](err); ok {
		return nil, &pipError{failure, q.python}
	}
	if err != nil {
		return nil, err
	}
	output, err := fsutil.ReadSmall(ctx, filepath.Join(r.dir, "pylock.toml"), maxCacheFile)
	if err != nil {
		return nil, err
	}
	var result struct{ Packages []pipPackage }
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
