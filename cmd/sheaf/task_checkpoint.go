package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// checkpointFlags say where a program's state is kept.
type checkpointFlags struct {
	Checkpoint      string        `help:"File for the program's state while it runs, if it can be saved. If the run is interrupted or reaches a limit, the same command continues from there, also with higher limits." placeholder:"FILE"`
	CheckpointEvery time.Duration `help:"How often it is written." default:"1m"`
	State           string        `help:"Start from the state in this file, which sheaf operator task downloaded." placeholder:"FILE"`

	scratch string `kong:"-"` // folder for a checkpoint that nobody asked for
}

// canKeep refuses to keep the state of a program that has none.
func (c *checkpointFlags) canKeep(path string, p *publisher.Program) error {
	switch {
	case c.Checkpoint == "" && c.State == "":
	case p.Platform().Native():
		return terminal.Usagef("--checkpoint, --state: the state of a native program cannot be kept; leave that out")
	case savedHow(p) == "":
		return terminal.Usagef("--checkpoint, --state: %s cannot be saved; leave that out, or have the program %s", path, howToSave)
	}
	return nil
}

// howToSave is what a program does that can be saved.
const howToSave = "call checkpointed or work in steps (docs/use/programs.md, Programs that can be interrupted)"

// savedHow says in which way a program can be saved: "steps", "checkpoints", or "" where it cannot.
func savedHow(p *publisher.Program) string {
	switch {
	case p.Info.Steps:
		return "steps"
	case p.Info.Checkpoints():
		return "checkpoints"
	}
	return ""
}

// keep makes a request keep its program's state in the file, and go on from it.
func (c *checkpointFlags) keep(a *app, q *sandbox.Request) error {
	if c.Checkpoint == "" && c.State != "" {
		return c.keepNothing(q)
	}
	if c.Checkpoint == "" {
		return nil
	}
	if c.CheckpointEvery < time.Millisecond {
		return terminal.Usagef("--checkpoint-every %s: want 1ms or more", c.CheckpointEvery)
	}
	if info, err := os.Stat(filepath.Dir(c.Checkpoint)); err != nil || !info.IsDir() {
		return terminal.Usagef("--checkpoint %s: there is no folder %s", c.Checkpoint, filepath.Dir(c.Checkpoint))
	}
	if info, err := os.Stat(c.Checkpoint); err == nil && !info.Mode().IsRegular() {
		return terminal.Usagef("--checkpoint %s: that is no ordinary file, and the checkpoint is replaced each time that it is written; name another one", c.Checkpoint)
	}
	c.Checkpoint = fsutil.Follow(c.Checkpoint)
	inputs, err := sumInputs(q.Inputs)
	if err != nil {
		return err
	}
	q.Checkpoint = &sandbox.Checkpoint{
		Path: c.Checkpoint, From: c.State, Precious: true, Task: inputs, Every: c.CheckpointEvery,
		Tell: func(text string) { fmt.Fprintf(a.Stderr, "The program %s.\n", text) },
	}
	return nil
}

// keepNothing lets a program go on from a state, and keeps no other.
func (c *checkpointFlags) keepNothing(q *sandbox.Request) (err error) {
	if c.scratch, err = os.MkdirTemp("", "sheaf-"); err != nil {
		return err
	}
	q.Checkpoint = &sandbox.Checkpoint{Path: filepath.Join(c.scratch, "state"), From: c.State, Precious: true, Every: 24 * time.Hour}
	return nil
}

// close removes what was only needed meanwhile.
func (c *checkpointFlags) close() {
	if c.scratch != "" {
		_ = os.RemoveAll(c.scratch)
	}
}

// ended removes the file when its program came to its end. With more work, one that met its limit may still do so.
func (c *checkpointFlags) ended(exit task.Exit) error {
	if c.Checkpoint == "" || exit == task.ExitWorkLimit {
		return nil
	}
	if err := os.Remove(c.Checkpoint); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the program is done, and its checkpoint can go: %w", err)
	}
	return nil
}

// kept says what a program that did not come to its end can go on from, and by which command.
func (c *checkpointFlags) kept(command string) string {
	info, err := os.Stat(c.Checkpoint)
	if err != nil || info.Size() == 0 {
		return fmt.Sprintf("nothing was kept yet: states are kept each %s (--checkpoint-every)", quantity.DurationText(c.CheckpointEvery))
	}
	return fmt.Sprintf("its state of %s ago is in %s; %s goes on from there",
		quantity.DurationText(time.Since(info.ModTime())), c.Checkpoint, command)
}

// explainKept adds what became of the program's state to why there is no result.
func (c *checkpointFlags) explainKept(program string, wall time.Duration, err error) error {
	const anew = "to begin anew, name another file, or remove this one"
	switch {
	case errors.Is(err, context.Canceled):
		return terminal.WithExit(fmt.Errorf("interrupted; %s", c.kept("the same command")), terminal.ExitInterrupted)
	case errors.Is(err, sandbox.ErrWallLimit):
		return fmt.Errorf("%s ran longer than %s; %s", program, quantity.DurationText(wall), c.kept("the same command"))
	case errors.Is(err, sandbox.ErrSpent):
		return fmt.Errorf("%s: %w; give it a higher --work", c.Checkpoint, err)
	case errors.Is(err, sandbox.ErrNoCheckpoint):
		return terminal.Usagef("%s is no checkpoint of Sheaf's; name another file with --checkpoint, or one that is not there yet", c.Checkpoint)
	case errors.Is(err, sandbox.ErrOtherCheckpoint):
		return fmt.Errorf("%s is the checkpoint of another run: the program, its arguments, inputs, seed, --contract, --memory or --output differ, or Sheaf's version; "+
			"the command that it was begun with goes on from it; %s", c.Checkpoint, anew)
	case errors.Is(err, sandbox.ErrCheckpoint):
		return fmt.Errorf("%s: %w; %s", c.Checkpoint, err, anew)
	}
	return err
}

// sumInputs is one digest of all that the inputs hold.
func sumInputs(inputs []sandbox.InputFile) (task.Digest, error) {
	all := sha256.New()
	for _, in := range inputs {
		one := sha256.New()
		if _, err := io.Copy(one, io.NewSectionReader(in.Content, 0, in.Size)); err != nil {
			return task.Digest{}, fmt.Errorf("input %s: %w", in.Path, err)
		}
		_, _ = all.Write(one.Sum(nil)) // a hash never fails
	}
	return task.Digest(all.Sum(nil)), nil
}
