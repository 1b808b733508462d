package environments

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// RequirementsOf combines the job's lock, file or script header with its lists of packages and its interpreters. The
// lists name conda packages if the first script is in R.
func RequirementsOf(ctx context.Context, j *software.Job) (*requirements.Spec, error) {
	spec, err := readFile(ctx, j)
	if err != nil {
		return nil, requirementsError(ctx, j, err)
	}
	scripts, packages := j.OwnScripts(), j.Requirements.Packages
	if j.Requirements.Lock == nil { // a lock has these already
		_, named := cpython.SplitPackages(j.Dir, j.Packages)
		packages = slices.Concat(packages, named)
	}
	isR := func(script string) bool { return software.Interpreter(script) == "Rscript" }
	if slices.IndexFunc(scripts, isR) == 0 {
		err = spec.AddConda(ctx, packages)
	} else {
		err = spec.AddPip(ctx, j.Dir, packages)
	}
	if err == nil && spec.Lock != nil && len(packages) > 0 {
		err = unlock(ctx, spec)
	}
	if err == nil && slices.ContainsFunc(scripts, isR) && !slices.Contains(names(spec), "r-base") {
		err = spec.AddConda(ctx, []string{"r-base"})
	}
	for _, command := range [][]string{j.Main.Command, j.Reduce.Command} {
		if err == nil && len(command) > 0 && (command[0] == "python" || command[0] == "python3") {
			spec.NeedsPython = true
		}
	}
	for _, script := range scripts {
		if err == nil && software.IsScript(script) {
			err = spec.UseScript(ctx, j.Local(script))
		}
	}
	return spec, requirementsError(ctx, j, err)
}

// unlock replaces a spec's lock with requirements for the same versions, except for packages that the spec names itself.
func unlock(ctx context.Context, spec *requirements.Spec) error {
	var conda, pip []string
	named := names(spec)
	for _, p := range spec.Lock.All() {
		switch {
		case slices.Contains(named, p.Name):
		case strings.HasPrefix(p.URL, "https://conda.anaconda.org/conda-forge/"):
			conda = append(conda, p.Name+"=="+p.Version)
		case strings.HasPrefix(p.URL, "https://files.pythonhosted.org/"):
			pip = append(pip, p.Name+"=="+p.Version)
		default: // a public package with the same name could be anything
			return fmt.Errorf("cannot add packages to the lock, because %s is from neither PyPI nor conda-forge; give the original file with --requirements", p.Name)
		}
	}
	spec.Lock = nil
	return errors.Join(spec.AddConda(ctx, conda), spec.AddPip(ctx, "", pip))
}

// readFile reads the job's lock, or else its file, or else the first header among its scripts.
func readFile(ctx context.Context, j *software.Job) (*requirements.Spec, error) {
	switch r := j.Requirements; {
	case r.Lock != nil:
		recorded, err := lock.Decode(r.Lock)
		return &requirements.Spec{Path: lock.FileName, Lock: recorded}, err
	case r.File != "":
		return requirements.Read(ctx, j.Local(r.File))
	}
	for _, script := range j.OwnScripts() {
		if !software.IsScript(script) {
			continue
		}
		spec, err := requirements.Read(ctx, j.Local(script))
		if !errors.Is(err, requirements.ErrNoHeader) {
			return spec, err
		}
	}
	return requirements.ForDir(ctx, j.Dir)
}
