package porting

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/cpython/sandboxed"
	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

func (c *taskRunCommand) Run(a *app) error {
	memory := c.Memory // before it is rounded
	if err := cmp.Or(c.parseArgs(), c.checkLimits(), c.checkOut(), c.CheckSetup()); err != nil {
		return err
	}
	var inputs trial.Inputs
	if err := inputs.Open(c.In, c.Stdin); err != nil {
		return err
	}
	p, err := c.loadProgram(a, inputs.Files)
	if err != nil {
		return err
	}
	if err := c.checkProgram(p); err != nil {
		return err
	}
	q := sandbox.Request{
		Module: p.Module, Meter: p.Meter, Args: c.Args, Seed: c.Seed, Inputs: slices.Clone(inputs.Files), Stdin: inputs.Stdin,
		Limits: task.Limits{
			Work: c.work(), Memory: uint64(c.Memory), Output: uint64(c.Output), Tensors: uint64(c.Tensors),
			Wall: task.Millis(c.Wall.Milliseconds()), Deadline: task.MaxDeadline,
		},
	}
	if p.script != nil {
		q.Inputs = sandboxed.WithFiles(q.Inputs, p.script.Files)
		q.Args = slices.Insert(q.Args, 0, p.script.Path())
	}
	if p.environment != nil {
		useEnvironment(&q, p.environment)
	}
	q.Setup = c.setup(a, q.Inputs, p.environment != nil)
	if p.image != nil || task.PlatformOf(q.Meter).Native() {
		q.Setup = q.Setup.WithMemory(q.Limits.Memory)
	} else if q.Limits.Memory > task.MaxMemory {
		return terminal.Usagef("--memory %s: expected 1 to %d MiB, or a size with its unit; only native programs can have more", memory, task.MaxMemory>>20)
	}
	if p.Platform().Native() && !task.IsImage(p.Meter) { // a static executable runs in an image, as it does in a job
		if p.image, err = image.OfExecutables(a.Context, map[string][]byte{software.ExecutablePath: p.Module}); err != nil {
			return err
		}
		q.Args = slices.Insert(q.Args, 0, software.ExecutablePath)
	}
	if p.image != nil {
		if err := c.useImage(a, &q, p.image); err != nil {
			return err
		}
	}
	return c.execute(a, p, q)
}

// setup returns the variables and directories that the program would get in a job.
func (c *taskRunCommand) setup(a *app, inputs []sandbox.InputFile, native bool) *task.Setup {
	job := publisher.JobFile{Dir: ".", Program: c.Program, Args: c.Args, Env: publisher.MergeEnv(c.Env), Mkdir: c.Dirs()}
	job.Requirements.Native, job.Python = native, cli.ServerFlags{}.Python(a)
	dirs, warnings := job.OutputDirs(a.Context, pathsOf(inputs))
	for _, warning := range warnings {
		a.Warn("%s", warning)
	}
	return task.NewSetup(job.TaskEnv(a.Context, pathsOf(inputs)), dirs, "")
}

func pathsOf(inputs []sandbox.InputFile) (paths []string) {
	for _, in := range inputs {
		paths = append(paths, in.Path)
	}
	return paths
}

// useImage makes a request run its command in an image. The request must already have its inputs, because the command
// may be one of them.
func (c *taskRunCommand) useImage(a *app, q *sandbox.Request, saved *image.Saved) error {
	path := c.Program
	if len(q.Args) == 0 {
		q.Args = saved.Command(nil, strings.Clone)
	}
	if len(q.Args) == 0 {
		return terminal.Usagef("%s has no default command; specify one: sheaf task run %s -- COMMAND", path, terminal.ShellWord(path))
	}
	choice, err := saved.Under(c.ImageVersion)
	if err = cmp.Or(err, saved.CheckApptainer(q.Args)); err != nil {
		return explainProgram(path, err)
	}
	q.Module, q.Meter = choice.Encode(), choice.Meter()
	q.Layers = func(l image.Layer) (io.ReadCloser, error) { return saved.Open(a.Context, l) }
	if q.Setup.Sets("PATH") {
		return nil // the sandbox looks for the command
	}
	return explainProgram(path, choice.CheckCommand(q.Args[0], pathsOf(q.Inputs)))
}

// execute runs the request, saves its outputs, and prints the result.
func (c *taskRunCommand) execute(a *app, p program, q sandbox.Request) error {
	runner, err := local.NewRunner(a.Warn)
	if err != nil {
		return err
	}
	runner.Engine = c.Engine
	if c.GPU {
		card, err := local.OpenCard(a.Context, a.Warn)
		if err != nil {
			return fmt.Errorf("--gpu: %w", err)
		}
		defer card.Close()
		runner.Card = card
	}
	if c.Checkpoint != "" {
		if err := c.useCheckpoint(a, &q); err != nil {
			return err
		}
	} else if c.State != "" { // the sandbox can resume only if it has a file for new checkpoints
		scratch, err := os.MkdirTemp("", "sheaf-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch)
		q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(scratch, "state"), From: c.State, Precious: true, Every: 24 * time.Hour}
	}
	began := time.Now()
	o, err := runner.Run(a.Context, q, nil)
	if c.Contract == "" && p.Contract() == wasm.W2 && (errors.Is(err, sandbox.ErrOtherCheckpoint) || errors.Is(err, sandbox.ErrCheckpoint)) {
		q.Meter = p.Under(wasm.W1).Meter // the checkpoint may have been written under the older contract
		o, err = runner.Run(a.Context, q, nil)
	}
	if o.Log != nil && !a.JSON {
		fmt.Fprint(a.Stdout, o.Log.Stdout)
		fmt.Fprint(a.Stderr, o.Log.Stderr)
		a.Warn("the task was stopped. %s", publisher.UnflushedNote)
	}
	if err != nil {
		return c.explain(err)
	}
	took := time.Since(began)
	if c.Out != "" {
		if err := trial.SaveOutputs(c.Out, o); err != nil {
			return err
		}
	}
	if c.Checkpoint != "" && o.Exit != task.ExitWorkLimit { // at the work limit, the user may want to resume
		if err := fsutil.RemoveIfExists(c.Checkpoint); err != nil {
			return fmt.Errorf("the program finished, but its checkpoint could not be removed: %w", err)
		}
	}
	return c.show(a, p, &q, o, took, runner.Card)
}

// useCheckpoint makes a request write its checkpoints to the file of --checkpoint, and resume from that file.
func (c *taskRunCommand) useCheckpoint(a *app, q *sandbox.Request) error {
	if c.CheckpointEvery < time.Millisecond {
		return terminal.Usagef("--checkpoint-every %s: expected 1ms or more", c.CheckpointEvery)
	}
	if dir := filepath.Dir(c.Checkpoint); !fsutil.IsDir(dir) {
		return terminal.Usagef("--checkpoint %s: directory %s does not exist", c.Checkpoint, dir)
	}
	if info, err := os.Stat(c.Checkpoint); err == nil && !info.Mode().IsRegular() {
		return terminal.Usagef("--checkpoint %s: not a regular file; choose another path, because the file is replaced at every checkpoint", c.Checkpoint)
	}
	c.Checkpoint = fsutil.Follow(c.Checkpoint)
	inputs, err := trial.SumInputs(q.Inputs)
	if err != nil {
		return err
	}
	q.Checkpoint = &sandbox.Checkpoint{
		Path: c.Checkpoint, From: c.State, Precious: true, Task: inputs, Every: c.CheckpointEvery,
		Tell: func(text string) { fmt.Fprintf(a.Stderr, "The program %s.\n", text) },
	}
	return nil
}
