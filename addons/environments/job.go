package environments

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

func requirementsError(ctx context.Context, j *software.Job, err error) error {
	if err == nil || ctx.Err() != nil || j.OnCommandLine() {
		return cmp.Or(ctx.Err(), err)
	}
	return j.Fail("requirements", "%w", err)
}

// BuildFor builds a job's environment. Steps of a chain that have the same requirements get the same value.
func BuildFor(ctx context.Context, j *software.Job, spec *requirements.Spec) (*software.Environment, error) {
	if j.ImageVersion == 1 {
		return nil, j.Fail("image_version", "an environment cannot use image version 1; remove this setting")
	}
	r, caller := j.Requirements, j.Environments
	build := func() (*software.Environment, error) {
		if caller.Check != nil {
			if err := caller.Check(ctx); err != nil {
				return nil, err
			}
		}
		e, err := Build(ctx, spec, r, caller.Progress)
		if err != nil {
			return nil, err
		}
		j.Say("using a native environment with %s", Summary(e.Lock, append(localProjects(e.Lock), names(spec)...)...))
		e.Version = cmp.Or(j.ImageVersion, task.NewestImage)
		return e.planned(), nil
	}
	key, _ := json.Marshal(spec) // it has only strings and integers
	e, err := software.Once(j.Memo, build, "environment", string(key), r.Python, r.Prefer, j.ImageVersion)
	return e, requirementsError(ctx, j, err)
}

// planned returns the environment in the planner's terms.
func (e *Environment) planned() *software.Environment {
	out := &software.Environment{
		Image: software.Image{Manifest: e.Encode(), Meter: e.Meter(), Needs: *e.Needs(), Warnings: e.Notes, Earlier: e.Earlier()},
		Lock:  e.Lock.Encode(), Python: e.Lock.Python, Modules: e.Modules, Commands: e.Commands, ExtendsPath: e.ExtendsPath,
	}
	for i, layer := range e.Layers {
		open := func(context.Context) (io.ReadCloser, error) { return e.Open(layer) }
		out.Layers = append(out.Layers, software.Layer{Digest: layer.Blob, Size: layer.Size, What: "the layer with " + e.Describe(layer), Public: e.Contents[i].Public, Open: open})
	}
	for _, p := range slices.Concat(e.Lock.Conda, e.Lock.Wheels) {
		out.Packages = append(out.Packages, software.Package{Name: p.Name, Version: p.Version, Private: p.Private})
	}
	return out
}
