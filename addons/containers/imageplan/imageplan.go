// Package imageplan prepares a job's container image for the publisher's planner. It is separate from package image,
// which volunteers and coordinators use too.
package imageplan

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Read reads the job's image, chooses its version, and checks that it has the job's commands. digest hashes a local
// file, and tell is called with the progress of reading.
func Read(ctx context.Context, j *software.Job, digest func(path string) task.Digest, tell func(read, all int64)) (*software.Image, error) {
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
	choice, err := saved.Choose(useOf(j, args, digest))
	if err != nil {
		return nil, reject(j, "image_version", err)
	}
	if !j.Sets("PATH") { // otherwise, only a task can look the command up
		inputs := slices.Clone(j.Main.Inputs)
		for _, path := range j.SplitInputs {
			inputs = append(inputs, software.Input{Path: path})
		}
		err = checkCommand(j, choice.Saved, "command", args[0], inputs)
	}
	if err == nil && len(j.Reduce.Command) > 0 {
		err = checkCommand(j, choice.Saved, "reduce.command", j.Reduce.Command[0], j.Reduce.Inputs)
	}
	if err != nil {
		return nil, err
	}
	return describe(j.Image, choice, args), nil
}

// describe returns the chosen image in the planner's terms.
func describe(name string, c image.Choice, args []string) *software.Image {
	out := planned(&c.Manifest)
	out.Args, out.Gain = args, c.Gain
	if c.Fallback != nil {
		out.Fallback = planned(c.Fallback)
	}
	for i, l := range c.Layers {
		open := func(ctx context.Context) (io.ReadCloser, error) { return c.Open(ctx, l) }
		out.Layers = append(out.Layers, software.Layer{Digest: l.Blob, Size: l.Size, What: fmt.Sprintf("layer %d of %s", i+1, name), Open: open})
	}
	if c.Gain != "" {
		out.Warnings = append(out.Warnings, fmt.Sprintf("%s: Using image version 2, so that tasks can %s. Volunteers need a recent client for it. "+
			"Set image_version in the job file to choose yourself.", name, c.Gain))
	}
	for _, remark := range c.Remarks() {
		out.Warnings = append(out.Warnings, name+": "+remark)
	}
	return out
}

// Version3 converts an encoded manifest to version 3. The layers stay the same, and are not listed.
func Version3(manifest []byte) (*software.Image, error) {
	m, err := image.Decode(manifest)
	if err != nil {
		return nil, err
	}
	m.Version = 3
	return planned(m), nil
}

func planned(m *image.Manifest) *software.Image {
	return &software.Image{Manifest: m.Encode(), Meter: m.Meter(), Needs: *m.Needs()}
}

// useOf returns the facts that decide the version of the job's image.
func useOf(j *software.Job, args []string, digest func(string) task.Digest) image.Use {
	use := image.Use{Version: j.ImageVersion, Args: args, SetsHome: j.Sets("HOME")}
	inputs := j.Main.Inputs
	if r := j.Reduce; len(r.Command) > 0 {
		use.Args, inputs = slices.Concat(args, r.Command, r.Args), slices.Concat(inputs, r.Inputs)
	}
	for _, path := range j.SplitInputs {
		use.Inputs = append(use.Inputs, image.Input{Path: path})
	}
	for _, name := range j.After {
		use.Inputs = append(use.Inputs, image.Input{Path: task.ResultsDir + "/" + name})
	}
	for _, in := range inputs {
		use.Inputs = append(use.Inputs, image.Input{Path: in.Path, Digest: func() task.Digest { return digest(j.Local(in.File)) }})
	}
	return use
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
