// Package imageplan prepares a job's container image for the publisher's planner. It is separate from package image,
// which volunteers and coordinators use too.
package imageplan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Read reads the job's image, and checks that it can run the job's commands. tell is called with the progress of reading.
func Read(ctx context.Context, j *software.Job, tell func(read, all int64)) (*software.Image, error) {
	path := j.Local(j.Image)
	saved, err := software.Once(j.Memo, func() (*image.Saved, error) { return image.Read(ctx, path, tell) }, "image", path)
	if errors.Is(err, image.ErrImage) {
		return nil, reject(j, "image", err)
	} else if err != nil {
		return nil, j.Unreadable("image", j.Image, err)
	}
	args := slices.Concat(j.Main.Command, j.Main.Args)
	if len(j.Main.Command) == 0 {
		args = saved.Command(j.Main.Args, strings.NewReplacer("{", "{{", "}", "}}").Replace)
	}
	if len(args) == 0 {
		return nil, j.Fail("image", "%s has no default command; add a line such as\n  command: [Rscript, fit.R]", software.Clip(j.Image))
	}
	choice, err := saved.Under(j.ImageVersion)
	if err != nil {
		return nil, reject(j, "image_version", err)
	}
	if err := saved.CheckApptainer(args); err != nil {
		return nil, reject(j, "image", err)
	}
	if !j.Sets("PATH") { // otherwise, only a task can look the command up
		inputs := slices.Clone(j.Main.Inputs)
		for _, path := range j.SplitInputs {
			inputs = append(inputs, software.Input{Path: path})
		}
		err = checkCommand(j, choice, "command", args[0], inputs)
	}
	if err == nil && len(j.Reduce.Command) > 0 {
		err = cmp.Or(
			reject(j, "reduce.command", saved.CheckApptainer(j.Reduce.Command)),
			checkCommand(j, choice, "reduce.command", j.Reduce.Command[0], j.Reduce.Inputs),
		)
	}
	if err != nil {
		return nil, err
	}
	out := describe(j.Image, choice)
	out.Args, out.Earlier = args, append(choice.Earlier(), saved.Encode())
	return out, nil
}

// OfExecutables returns the image for a job whose program is a static executable. See image.OfExecutables.
func OfExecutables(ctx context.Context, j *software.Job, files map[string][]byte) (*software.Image, error) {
	saved, err := image.OfExecutables(ctx, files)
	if err == nil {
		saved, err = saved.Under(j.ImageVersion)
	}
	if err != nil {
		return nil, err
	}
	out := describe(j.Main.Name, saved)
	out.Earlier = slices.Collect(maps.Values(files))
	return out, nil
}

// describe returns an image in the planner's terms.
func describe(name string, c *image.Saved) *software.Image {
	out := &software.Image{Manifest: c.Encode(), Meter: c.Meter(), Needs: *c.Needs()}
	for i, l := range c.Layers {
		open := func(ctx context.Context) (io.ReadCloser, error) { return c.Open(ctx, l) }
		out.Layers = append(out.Layers, software.Layer{Digest: l.Blob, Size: l.Size, What: fmt.Sprintf("layer %d of %s", i+1, name), Open: open})
	}
	for _, remark := range c.Remarks() {
		out.Warnings = append(out.Warnings, name+": "+remark)
	}
	return out
}

func checkCommand(j *software.Job, saved *image.Saved, key, name string, inputs []software.Input) error {
	if strings.ContainsAny(name, "{}") || strings.Contains(name, task.ResultsDir+"/") {
		return nil // the command may differ between tasks
	}
	var paths []string
	for _, in := range inputs {
		if in.Path != "" {
			paths = append(paths, in.Path)
		}
	}
	if !j.Has(key) {
		key = "image"
	}
	return reject(j, key, saved.CheckCommand(name, paths))
}

// reject reports an error at a key of the job file, with the image's file name in place of "the image".
func reject(j *software.Job, key string, err error) error {
	if err == nil {
		return nil
	}
	text := strings.Replace(err.Error(), image.ErrImage.Error(), software.Clip(j.Image), 1)
	return j.Reject(key, errors.Join(err, software.ErrProgram), key+": "+text)
}
