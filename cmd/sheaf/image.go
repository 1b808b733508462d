package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
)

// loadImage reads an image that is named in a program's place.
func loadImage(a *app, path string) (*image.Saved, error) {
	tell, end := readingBar(a)
	saved, err := image.Read(a.Context, path, tell)
	end()
	if err != nil {
		return nil, imageError(path, err)
	}
	return saved, nil
}

func imageError(path string, err error) error {
	if !errors.Is(err, image.ErrImage) {
		return explainProgram(path, err)
	}
	return terminal.WithExit(errors.New(strings.Replace(err.Error(), image.ErrImage.Error(), path, 1)), terminal.ExitInvalid)
}

// useImage has a request, which has its inputs, run a command in an image.
func useImage(a *app, q *sandbox.Request, path string, saved *image.Saved) error {
	if len(q.Args) == 0 {
		q.Args = saved.Command(nil, strings.Clone)
	}
	if len(q.Args) == 0 {
		return terminal.Usagef("%s names no command of its own; give one: sheaf task run %s -- COMMAND", path, terminal.ShellWord(path))
	}
	var inputs []string
	for _, in := range q.Inputs {
		inputs = append(inputs, in.Path)
	}
	if err := saved.CheckCommand(q.Args[0], inputs); err != nil {
		return imageError(path, err)
	}
	q.Layers = func(l image.Layer) (io.ReadCloser, error) { return saved.Open(a.Context, l) }
	return nil
}

// userImages keeps the images that are tried by hand beside the results of runs.
func userImages(a *app) *sandbox.Images {
	dir := filepath.Join(filepath.Dir(runsFolder()), "images")
	return &sandbox.Images{Dir: dir, Unpacking: func(bytes int64) {
		fmt.Fprintf(a.Stderr, "sheaf: unpacking %s into %s; this is done once\n", quantity.BytesText(bytes), dir)
	}}
}

// imageBuild is what sheaf app build --json prints of an image.
type imageBuild struct {
	OK            bool        `json:"ok"`
	Program       task.Digest `json:"program"`
	Meter         uint16      `json:"meter"`
	Platform      string      `json:"platform"`
	Layers        int         `json:"layers"`
	Bytes         int64       `json:"bytes"` // as it is shipped
	UnpackedBytes int64       `json:"unpacked_bytes"`
	DiskBytes     int64       `json:"disk_bytes"` // that a volunteer must offer
	Files         int         `json:"files"`
	Command       []string    `json:"command"`
	Folder        string      `json:"folder"`
	Advice        []string    `json:"advice"`
}

func (c *appBuildCommand) buildImage(a *app) error {
	if c.Out != "" {
		return terminal.Usagef("--out: an image is shipped as it is, layer by layer; leave that out")
	}
	saved, err := loadImage(a, c.Program)
	if err != nil {
		return err
	}
	r := imageBuild{
		OK: true, Program: task.Sum(saved.Encode()), Meter: saved.Meter(), Platform: task.PlatformOf(saved.Meter()).String(),
		Layers: len(saved.Layers), UnpackedBytes: saved.Unpacked, DiskBytes: saved.Needs().Disk, Files: saved.Count,
		Command: append([]string{}, saved.Command(nil, strings.Clone)...), Folder: saved.Begins(), Advice: append([]string{}, saved.Remarks()...),
	}
	for _, l := range saved.Layers {
		r.Bytes += l.Size
	}
	a.Print(r)
	a.Say("%s is a container image, and can be run by volunteers who allow that.", filepath.Base(c.Program))
	a.Say("")
	a.Item("platform", "%s", r.Platform)
	a.Item("size", "%s to fetch, in %s; %s and %s files unpacked", quantity.BytesText(r.Bytes), terminal.Plural(r.Layers, "layer"),
		quantity.BytesText(r.UnpackedBytes), quantity.Grouped(uint64(r.Files)))
	command := "none of its own"
	if len(r.Command) > 0 {
		command = terminal.Printable(strings.Join(r.Command, " ")) + ", unless the job names one"
	}
	a.Item("command", "%s; commands begin in %s", command, terminal.Printable(r.Folder))
	a.Item("digest", "%s", r.Program)
	a.Item("volunteers", "%s", nativeNeeds)
	a.Advise(r.Advice)
	return nil
}

// imageAdvice is what the author of a command should know of how it ended.
func imageAdvice(o *sandbox.Outcome, stderr string) (advice []string) {
	if wall := image.Advice(stderr); wall != "" && o.Exit != 0 {
		advice = append(advice, wall)
	}
	if o.Left > 0 {
		advice = append(advice, "The command left processes running, and they were ended with it. Let it wait for those whose results you need.")
	}
	return advice
}

// imageHints is imageAdvice for the tasks of a trial, each thing once.
func imageHints(spec *task.JobSpec, samples []*trial.Sample) (hints []string) {
	for _, s := range samples {
		if r := s.First(); r != nil && spec.ImageDisk(s.Level) > 0 {
			hints = append(hints, imageAdvice(&r.Outcome, r.Diagnostic)...)
		}
	}
	slices.Sort(hints)
	return slices.Compact(hints)
}

// imageTrouble is why this machine cannot run images from a client's folder, or nil.
func imageTrouble(a *app, data string) error {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	if !isFolder(data) {
		data = os.TempDir()
	}
	return sandbox.Runner{Command: command, Eager: true}.TryImage(a.Context, data)
}
