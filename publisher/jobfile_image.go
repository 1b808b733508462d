package publisher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// imageMemory is what a task in an image may take, in bytes, where its job file does not say: libraries for linear
// algebra reserve hundreds of MiB as they begin.
const imageMemory = 1 << 30

// program reads what the job runs: a program, or a command in an image.
func (r *yamlReader) program(k map[string]*yaml.Node, f *JobFile) {
	f.Program, f.Image = r.file("program", k["program"], "train.wasm"), r.file("image", k["image"], "analysis.tar")
	f.Command = r.command("command", k["command"], f)
	key, file, name := "program", f.Program, appName(f.Program)
	switch {
	case k["program"] != nil && k["image"] != nil:
		r.Fail(k["program"], "program: a job with an image uses command instead of program; add %s to inputs and run it with command", clip(f.Program))
	case k["image"] != nil:
		base, _, _ := strings.Cut(filepath.Base(f.Image), ".t") // .tar.gz, .tgz
		key, file, name = "image", f.Image, appName(base)
	case k["program"] != nil && len(f.Command) > 0:
		r.Fail(k["command"], "command: program and command cannot both be set; put the script's arguments under args")
	case len(f.Command) > 0:
		key, file, name = "command", f.Command[0], environmentApp
	case k["program"] == nil && k["command"] == nil:
		r.Fail(nil, "no program is specified; add a line such as\n  program: train.wasm")
	}
	if f.App = r.handle("app", k["app"]); k["app"] == nil && file != "" {
		if f.App = name; name == "" {
			r.FailAt(r.Lines[key], "%s: cannot derive an app name from %q; add a line such as\n  app: train", key, clip(file))
		}
	}
}

// command is a list of words, or a text of plain ones. No shell reads it, so that no parameter is taken for code.
func (r *yamlReader) command(key string, n *yaml.Node, f *JobFile) (words []string) {
	switch {
	case n == nil:
		return nil
	case r.Lines["image"] == 0 && !f.Requirements.Given():
		r.Fail(n, "%s: this key requires an image; add a line such as\n  image: analysis.tar\nor have Sheaf build one with\n  requirements: environment.yml\nor use the program and args keys instead", key)
		return nil
	case n.Kind != yaml.ScalarNode:
		words = r.Texts(key, n, `[Rscript, fit.R, "{seed}"]`)
	case strings.ContainsAny(n.Value, "|&;<>$`\\\"'*?(") || strings.Contains(strings.TrimSpace(n.Value), "\n"):
		r.Fail(n, "%s: the command is not run by a shell; write a list of arguments, or call a shell explicitly: [sh, -c, 'prepare \"$1\" | sort', sh, \"{index}\"]", key)
		return nil
	default:
		words = strings.Fields(r.Text(key, n, "Rscript fit.R"))
	}
	if len(words) == 0 && (n.Kind == yaml.ScalarNode || n.Kind == yaml.SequenceNode && len(n.Content) == 0) {
		r.Fail(n, "%s: must not be empty; expected a command such as [Rscript, fit.R]", key)
	}
	return words
}

var argumentKey = lazyregexp.New(`^(reduce\.)?args\[(\d+)\]`)

// inCommand rewrites a mistake in an argument as the file has it: tasks get command and args as one list.
func (f *JobFile) inCommand(text string) string {
	found := argumentKey.FindStringSubmatch(text)
	if found == nil {
		return text
	}
	command := f.Command
	if found[1] != "" {
		command = f.Reduce.Command
	}
	key := "command"
	i, _ := strconv.Atoi(found[2])
	if i >= len(command) {
		key, i = "args", i-len(command)
	}
	return fmt.Sprintf("%s%s[%d]%s", found[1], key, i, text[len(found[0]):])
}

// planImage makes the image the job's program.
func (f *JobFile) planImage(ctx context.Context, p *Plan, tell func(read, all int64)) (Blob, uint16, error) {
	path := f.local(f.Image)
	saved, err := once(f.memo, func() (*image.Saved, error) { return image.Read(ctx, path, tell) }, "image", path)
	if errors.Is(err, image.ErrImage) {
		return Blob{}, 0, f.imageError("image", err)
	} else if err != nil {
		return Blob{}, 0, f.fileError("image", f.Image, err)
	}
	if len(f.Command) == 0 {
		p.Spec.Args = saved.Command(f.Args, strings.NewReplacer("{", "{{", "}", "}}").Replace)
	}
	if len(p.Spec.Args) == 0 {
		return Blob{}, 0, f.fail("image", "%s has no default command; add a line such as\n  command: [Rscript, fit.R]", clip(f.Image))
	}
	choice, err := saved.Choose(f.imageUse(ctx, p.Spec.Args))
	if err != nil {
		return Blob{}, 0, f.imageError("image_version", err)
	}
	saved = choice.Saved
	if choice.Gain != "" {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s: Using image version 2, so that tasks can %s. Volunteers need a recent client for it. "+
			"Set image_version in the job file to choose yourself.", f.Image, choice.Gain))
	}
	p.image = &imageChoice{gain: choice.Gain, fallback: choice.Fallback}
	err = f.checkCommand(saved, "command", p.Spec.Args[0], append([]InputFile{{Path: f.Split.Lines.Path}}, f.Inputs...))
	if d := f.Reduce; err == nil && d != nil && len(d.Command) > 0 {
		err = f.checkCommand(saved, "reduce.command", d.Command[0], d.Inputs)
	}
	if err != nil {
		return Blob{}, 0, err
	}
	for i, l := range saved.Layers {
		what := fmt.Sprintf("layer %d of %s", i+1, f.Image)
		p.add(Blob{Digest: l.Blob, Size: l.Size, What: what, File: path, open: func(ctx context.Context) (io.ReadCloser, error) {
			return saved.Open(ctx, l)
		}})
	}
	p.Spec.Image = saved.Needs()
	for _, remark := range saved.Remarks() {
		p.Warnings = append(p.Warnings, f.Image+": "+remark)
	}
	return memoryBlob("image "+f.Image, path, saved.Encode()), saved.Meter(), nil
}

func (f *JobFile) checkCommand(saved *image.Saved, key, name string, inputs []InputFile) error {
	if strings.ContainsAny(name, "{}") || strings.Contains(name, task.ResultsDir+"/") {
		return nil // only each task knows
	}
	if key == "command" && task.NewSetup(f.Env, nil, "").Sets("PATH") {
		return nil // likewise
	}
	var paths []string
	for _, in := range slices.DeleteFunc(inputs, func(in InputFile) bool { return in.Path == "" }) {
		paths = append(paths, in.Path)
	}
	if f.line(key) == 0 {
		key = "image"
	}
	return f.imageError(key, saved.CheckCommand(name, paths))
}

// imageError names the file in what was said of "the image".
func (f *JobFile) imageError(key string, err error) error {
	if err == nil {
		return nil
	}
	text := key + ": " + strings.Replace(err.Error(), image.ErrImage.Error(), clip(f.Image), 1)
	return &JobFileError{Path: f.Path, Mistakes: []Mistake{{Line: f.line(key), Text: text, err: errors.Join(err, ErrProgram)}}}
}
