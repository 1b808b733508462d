package porting

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// taskResult is the JSON answer of sheaf task run.
type taskResult struct {
	OK        bool            `json:"ok"`
	Exit      task.Exit       `json:"exit"`
	Ended     string          `json:"ended"`
	Work      uint64          `json:"work"`
	Output    task.Digest     `json:"output"`
	Files     task.OutputList `json:"files"`
	Seconds   trial.Seconds   `json:"seconds"`
	MemoryMB  trial.MiB       `json:"memory_mb"`  // the program's peak memory
	ProcessMB trial.MiB       `json:"process_mb"` // peak resident memory of the whole process
	Stdout    string          `json:"stdout,omitempty"`
	Stderr    string          `json:"stderr,omitempty"`
	Engine    string          `json:"engine"`

	Landlock int        `json:"landlock,omitempty"` // the Landlock version that confined the program
	GPU      *gpuResult `json:"gpu,omitempty"`
	Advice   []string   `json:"advice,omitempty"`
}

// gpuResult says what the GPU did during a run.
type gpuResult struct {
	Name     string `json:"name"`
	Products uint64 `json:"products"`
	Dropped  string `json:"dropped,omitempty"` // why the CPU took over
}

// notCapable is wasi-libc's error message for a relative path when there is no current directory.
const notCapable = "Capabilities insufficient"

// show prints the program's output and how it ended, and returns an error if it failed. card may be nil.
func (c *taskRunCommand) show(a *app, p program, q *sandbox.Request, o sandbox.Outcome, took time.Duration, card offload.Card) error {
	engine, work := c.Engine.String(), fmt.Sprintf("%d instructions", o.Work)
	if p.Platform().Native() {
		engine, work = "native", overrun.WorkText(o.Work, true)
	}
	r := taskResult{
		OK: o.Exit == 0, Exit: o.Exit, Ended: o.Exit.String(), Work: o.Work, Output: o.Outputs.Digest(),
		Files: o.Outputs, Seconds: trial.ToSeconds(took), MemoryMB: trial.ToMiB(o.Memory), ProcessMB: trial.ToMiB(o.Resident),
		Engine: engine, Stderr: o.Diagnostic, Landlock: o.Landlock,
	}
	for i, f := range o.Outputs {
		switch f.Name {
		case task.OutputStdout:
			r.Stdout = string(o.Contents[i])
		case task.OutputStderr:
			r.Stderr = string(o.Contents[i])
		}
	}
	if task.IsImage(q.Meter) {
		r.Advice = trial.ImageAdvice(&o, r.Stderr, p.environment != nil)
	} else if p.job != nil && o.Exit != 0 {
		if advice := p.job.ImportAdvice(a.Context, r.Stderr); advice != "" {
			r.Advice = append(r.Advice, advice)
		}
	}
	if advice := overrun.Find(q.Limits, q.Meter, o.Exit, r.Stderr).Advice(false); o.Exit != 0 && advice != "" {
		r.Advice = append(r.Advice, advice)
	}
	if dir := missingDir(r.Stderr, q); o.Exit != 0 && dir != "" {
		r.Advice = append(r.Advice, fmt.Sprintf("the task has no directory %s; if the program writes there, add --mkdir %s", dir, terminal.ShellWord(dir)))
	}
	note := func(format string, args ...any) {
		fmt.Fprintf(a.Stderr, "%s: %s\n", filepath.Base(c.Program), fmt.Sprintf(format, args...))
	}
	if card != nil {
		s := card.Status()
		r.GPU = &gpuResult{Name: s.Name, Products: s.Products}
		if s.Err != nil {
			r.GPU.Dropped = s.Err.Error()
		}
	}
	a.Print(r)
	if !a.JSON {
		if o.Log == nil { // otherwise the log has been printed
			fmt.Fprint(a.Stdout, r.Stdout)
			fmt.Fprint(a.Stderr, r.Stderr)
		}
		for _, advice := range r.Advice {
			note("%s", advice)
		}
		if card != nil {
			note("%s on the GPU, %s", terminal.Plural(r.GPU.Products, "matrix product"), r.GPU.Name)
		}
		note("%s, %s, %s in %s, output %s", r.Ended, work, terminal.Plural(len(r.Files), "output"), quantity.DurationText(took), r.Output.Short())
	}
	if o.Exit == task.ExitWorkLimit && c.Checkpoint != "" {
		note("%s", c.howToResume("the same command with a higher --work"))
	}
	if p.Contract() == wasm.W1 && strings.Contains(r.Stderr, notCapable) && !a.JSON {
		note("under contract w1, paths must be absolute, as in /in/data.txt; to get a working directory, try --contract w2")
	}
	if o.Exit != 0 {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// missingDir returns the directory of the file that a program could not open, if the task lacks that directory.
func missingDir(stderr string, q *sandbox.Request) string {
	dir := path.Dir(publisher.MissingPath(stderr))
	inside := func(in sandbox.InputFile) bool { return strings.HasPrefix(in.Path, dir+"/") }
	if dir == "." || slices.Contains(q.Setup.OrZero().Dirs, dir) || slices.ContainsFunc(q.Inputs, inside) {
		return ""
	}
	return dir
}

// explain adds a remedy to the error of a run that has no outcome.
func (c *taskRunCommand) explain(err error) error {
	const anew = "to start from scratch, choose another file or remove this one"
	err = local.ExplainMemory(c.Program, err)
	switch {
	case errors.Is(err, sandbox.ErrBadProgram):
		return fmt.Errorf("%s cannot be run by volunteers: %w", c.Program, err)
	case c.State != "" && errors.Is(err, sandbox.ErrCheckpoint):
		return fmt.Errorf("--state %s: not a valid checkpoint for %s: %w", c.State, c.Program, err)
	case errors.Is(err, sandbox.ErrWallLimit):
		remedy := "raise the limit with --wall, or split up the work"
		if c.Checkpoint != "" {
			remedy = c.howToResume("the same command")
		}
		return fmt.Errorf("%s ran longer than %s; %s", c.Program, quantity.DurationText(c.Wall), remedy)
	case c.Checkpoint == "": // the remaining remedies are about the checkpoint
	case errors.Is(err, context.Canceled):
		return terminal.WithExit(fmt.Errorf("interrupted; %s", c.howToResume("the same command")), terminal.ExitInterrupted)
	case errors.Is(err, sandbox.ErrSpent):
		return fmt.Errorf("%s: %w; raise the limit with --work", c.Checkpoint, err)
	case errors.Is(err, sandbox.ErrNoCheckpoint):
		return terminal.Usagef("%s is not a Sheaf checkpoint; give --checkpoint an existing checkpoint or a new file name", c.Checkpoint)
	case errors.Is(err, sandbox.ErrOtherCheckpoint):
		return fmt.Errorf("%s is a checkpoint from another run: the program, arguments, inputs, seed, --contract, --memory, --output, --tensors or Sheaf version differ; "+
			"to resume from it, use the original command; %s", c.Checkpoint, anew)
	case errors.Is(err, sandbox.ErrCheckpoint):
		return fmt.Errorf("%s: %w; %s", c.Checkpoint, err, anew)
	}
	return err
}

// howToResume says whether an unfinished run has left a checkpoint, and which command resumes from it.
func (c *taskRunCommand) howToResume(command string) string {
	info, err := os.Stat(c.Checkpoint)
	if err != nil || info.Size() == 0 {
		return fmt.Sprintf("no checkpoint has been saved yet: one is written every %s (--checkpoint-every)", quantity.DurationText(c.CheckpointEvery))
	}
	return fmt.Sprintf("a checkpoint from %s ago is in %s; run %s to resume",
		quantity.DurationText(time.Since(info.ModTime())), c.Checkpoint, command)
}
