package publisher

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/task"
)

func (r *yamlReader) imageVersion(n *yaml.Node, f *JobFile) int {
	if n != nil && f.Image == "" {
		r.Fail(n, "image_version: this key applies only to jobs with an image; remove it")
	}
	return int(r.unsigned("image_version", n, 0, 1, 2, "2"))
}

// imageUse returns the facts that decide the version of the job's image.
func (f *JobFile) imageUse(ctx context.Context, args []string) image.Use {
	use := image.Use{Version: f.ImageVersion, Args: args, SetsHome: task.NewSetup(f.Env, nil, "").Sets("HOME")}
	inputs := f.Inputs
	if r := f.Reduce; r != nil && len(r.Command) > 0 {
		use.Args, inputs = slices.Concat(args, r.Command, r.Args), slices.Concat(inputs, r.Inputs)
	}
	if f.Split.Kind == task.SplitLines {
		use.Inputs = append(use.Inputs, image.Input{Path: f.Split.Lines.Path})
	}
	if f.Step != nil {
		for _, after := range f.Step.After {
			use.Inputs = append(use.Inputs, image.Input{Path: task.ResultsDir + "/" + after.Name})
		}
	}
	for _, in := range inputs {
		use.Inputs = append(use.Inputs, image.Input{Path: in.Path, Digest: func() task.Digest {
			blob, _, _ := fileBlob(ctx, "", f.local(in.File), maxTaskInputs, func(int) {}) // planInputs reports errors
			return blob.Digest
		}})
	}
	return use
}

// imageChoice is what a plan remembers of an image.Choice.
type imageChoice struct {
	gain     string
	fallback *image.Manifest
}

// FitOldCluster switches an image and the jobs that use it from version 2 to version 1, as an older Sheaf would have
// submitted them. It returns the manifest to upload and a warning, or an error if the jobs need version 2.
func (v *Version) FitOldCluster(jobs []*task.JobSpec) (manifest Blob, warning string, err error) {
	const remedy = "; ask its operator to upgrade it, or use sheaf job run"
	switch {
	case v.image == nil:
		return Blob{}, "", errors.New("the cluster does not support jobs with requirements yet" + remedy)
	case v.image.gain == "":
		return Blob{}, "", errors.New("the cluster does not support image version 2 yet" + remedy)
	case v.image.fallback == nil:
		return Blob{}, "", fmt.Errorf("the cluster does not support image version 2 yet, which tasks need to %s%s", v.image.gain, remedy)
	}
	manifest = memoryBlob("image of "+v.App, "", v.image.fallback.Encode())
	meter := v.image.fallback.Meter()
	for _, job := range jobs {
		if job.Program == v.Program {
			job.Program, job.Meter = manifest.Digest, meter
		}
		if r := job.Reduce; r != nil && r.Program == v.Program {
			r.Program, r.Meter = manifest.Digest, meter
		}
	}
	v.Program, v.Meter = manifest.Digest, meter
	return manifest, fmt.Sprintf("This cluster supports only image version 1, so tasks will not %s. "+
		"If they need to, cancel the job and ask the operator to upgrade the cluster.", v.image.gain), nil
}
