package environments

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Sources lists the places that a job's requirements come from.
type Sources struct {
	Dir      string   // where relative paths in Packages start
	Lock     []byte   // replaces File
	File     string   // if empty, the first header among the scripts is used
	Packages []string // added to the file's; conda packages if the first script is in R
	Scripts  []string // the paths of the scripts that the environment must be able to run
}

// Read combines the sources.
func (s Sources) Read(ctx context.Context) (*requirements.Spec, error) {
	spec, err := s.readFile(ctx)
	if err != nil {
		return nil, err
	}
	isR := func(script string) bool { return software.Interpreter(script) == "Rscript" }
	if slices.IndexFunc(s.Scripts, isR) == 0 {
		err = spec.AddConda(ctx, s.Packages)
	} else {
		err = spec.AddPip(ctx, s.Dir, s.Packages)
	}
	if err == nil && spec.Lock != nil && len(s.Packages) > 0 {
		err = unlock(ctx, spec)
	}
	if err == nil && slices.ContainsFunc(s.Scripts, isR) && !slices.Contains(names(spec), "r-base") {
		err = spec.AddConda(ctx, []string{"r-base"})
	}
	for _, script := range s.Scripts {
		if err == nil && cpython.IsScript(script) {
			err = spec.UseScript(ctx, script)
		}
	}
	return spec, err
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

func (s Sources) readFile(ctx context.Context) (*requirements.Spec, error) {
	if s.Lock != nil {
		recorded, err := lock.Decode(s.Lock)
		return &requirements.Spec{Path: lock.FileName, Lock: recorded}, err
	}
	if s.File != "" {
		return requirements.Read(ctx, s.File)
	}
	for _, script := range s.Scripts {
		if !cpython.IsScript(script) {
			continue
		}
		spec, err := requirements.Read(ctx, script)
		if !errors.Is(err, requirements.ErrNoHeader) {
			return spec, err
		}
	}
	return &requirements.Spec{}, nil
}
