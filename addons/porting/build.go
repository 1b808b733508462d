package porting

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// BuildCommand is sheaf app build.
type BuildCommand struct {
	Program string `arg:"" help:"The program: a Python script, a WebAssembly module, a Linux executable, or a container image." placeholder:"PROGRAM"`
	Out     string `help:"Write the program to this file, in the form sent to volunteers." placeholder:"FILE"`
	programFlags
}

func (c *BuildCommand) Run(a *app) error {
	if image.Is(c.Program) {
		return c.buildImage(a)
	}
	p, err := c.load(a, c.Program)
	switch {
	case errors.Is(err, publisher.ErrProgram) && !software.IsScript(c.Program): // a bad runtime says nothing about a script
		return terminal.WithExit(err, terminal.ExitInvalid)
	case err != nil:
		return err
	case p.script != nil:
		return c.buildScript(a, p)
	}
	r, err := trial.Inspect(c.Program, p.Program)
	if err != nil {
		return explainProgram(c.Program, err)
	}
	if fsutil.SameFile(c.Out, c.Program) {
		return terminal.Usagef("--out would overwrite the original program, %s; choose another file", c.Program)
	}
	if c.Out != "" {
		if err := fsutil.Save(c.Out, p.Module, 0o644); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	r.Out = c.Out
	a.Print(r)
	if r.Platform != "" {
		c.showNative(a, r)
	} else {
		c.showModule(a, r)
	}
	if c.Out != "" {
		a.Say("\nWritten to %s, in the form sent to volunteers.", c.Out)
	}
	return nil
}

// contractTexts explain each contract to a publisher.
var contractTexts = map[wasm.Contract]string{
	wasm.W1: "Paths must be absolute, as in /in/data.txt. To get a working directory, set contract: w2 in the job file.",
	wasm.W2: "The program's working directory is /out, where it also finds its inputs. Volunteers with an older Sheaf do not get its tasks.",
}

// howToSave tells the author of a compiled program how to make it resumable.
const howToSave = "call checkpointed or work in steps (docs/use/programs.md, Programs that can be interrupted)"

// savedTexts explain the results of trial.SavedBy.
var savedTexts = map[string]string{
	"steps":       "between steps, so an interrupted task can resume",
	"checkpoints": "at its own checkpoints, so an interrupted task can resume",
	"":            "never, so an interrupted task restarts from scratch. For long tasks, have the program " + howToSave,
}

func (c *BuildCommand) showModule(a *app, r *trial.Build) {
	a.Say("%s can be run by volunteers.\n", filepath.Base(c.Program))
	size := quantity.BytesText(r.Bytes)
	if cut := r.FileBytes - r.Bytes; cut > 0 {
		size += fmt.Sprintf("; another %s of debug information is stripped", quantity.BytesText(cut))
	}
	a.Item("size", "%s", size)
	a.Item("functions", "%d, plus %d imported from the system", r.Functions, len(r.Imports))
	a.Item("memory", "%s at startup", r.MemoryMB)
	a.Item("contract", "%s, because %s. %s", r.Contract, r.ContractWhy, contractTexts[r.Contract])
	a.Item("meter", "version %d adds %s (%d %%) on each volunteer's machine", r.Meter, quantity.BytesText(r.MeteredBytes-r.Bytes),
		(r.MeteredBytes-r.Bytes)*100/max(r.Bytes, 1))
	if r.Vectors > 0 {
		a.Item("vectors", "used, by %d of %d instructions", r.Vectors, r.Instructions)
	} else {
		a.Item("vectors", "not used")
	}
	if wasm.MeterUnder(wasm.W1, r.Meter) == wasm.MatrixMeter { // later meters allow products whether or not a program has any
		a.Item("matrices", "multiplied on the volunteer's CPU, at native speed")
	}
	a.Item("saved", "%s", savedTexts[r.Saved])
	a.Item("digest", "%s", r.Program)
	a.Advise(r.Advice)
}

// nativeNeeds warns the publisher of a native program or an image that it reaches fewer volunteers.
const nativeNeeds = "Fewer volunteers can run it, because each volunteer must allow your project's native programs with: sheaf client --allow-native PROJECT. " +
	"If you can, build for WebAssembly instead."

func (c *BuildCommand) showNative(a *app, r *trial.Build) {
	a.Say("%s is a native program, and can be run by volunteers who allow that.\n", filepath.Base(c.Program))
	a.Item("platform", "%s, linked statically", r.Platform)
	a.Item("size", "%s", quantity.BytesText(r.Bytes))
	a.Item("digest", "%s", r.Program)
	a.Item("volunteers", "%s", nativeNeeds)
}

// buildImage is sheaf app build for a container image.
func (c *BuildCommand) buildImage(a *app) error {
	if c.Out != "" {
		return terminal.Usagef("--out does not apply to an image, which is shipped unchanged; omit the flag")
	}
	saved, err := loadImage(a, c.Program)
	if err != nil {
		return err
	}
	r := trial.InspectImage(saved)
	a.Print(r)
	a.Say("%s is a container image, and can be run by volunteers who allow that.\n", filepath.Base(c.Program))
	a.Item("platform", "%s", r.Platform)
	a.Item("size", "%s to download, in %s; unpacks to %s in %s files", quantity.BytesText(r.Bytes), terminal.Plural(r.Layers, "layer"),
		quantity.BytesText(r.UnpackedBytes), quantity.Grouped(uint64(r.Files)))
	command := "no default command"
	if len(r.Command) > 0 {
		command = terminal.Printable(strings.Join(r.Command, " ")) + ", unless the job sets another command"
	}
	a.Item("command", "%s; the working directory is %s", command, terminal.Printable(r.Folder))
	a.Item("digest", "%s", r.Program)
	a.Item("volunteers", "%s", nativeNeeds)
	a.Advise(r.Advice)
	return nil
}

// scriptBuild is the JSON answer of sheaf app build for a script. Sizes and digest are those of the Python runtime.
type scriptBuild struct {
	Bytes    int           `json:"bytes"`
	Contract wasm.Contract `json:"contract"`
	Inputs   []string      `json:"inputs"`
	MemoryMB trial.MiB     `json:"memory_mb"`
	Meter    uint16        `json:"meter"`
	OK       bool          `json:"ok"`
	Program  task.Digest   `json:"program"`
	Saved    string        `json:"saved,omitempty"`
}

// buildScript is sheaf app build for a script.
func (c *BuildCommand) buildScript(a *app, p program) error {
	if c.Out != "" {
		return terminal.Usagef("--out does not apply to a script, which is shipped unchanged; omit the flag")
	}
	mistakes, err := cpython.Tools(cli.ServerFlags{}.Python(a)).Check(a.Context, p.Module, p.script, p.packages.Modules)
	if err != nil {
		return err
	}
	if environments.MissingModule(mistakes) != "" {
		mistakes += "\nTo use any package, run the script with sheaf job run --requirements FILE."
	}
	if mistakes != "" {
		return terminal.WithExit(errors.New(mistakes), terminal.ExitInvalid)
	}
	r := scriptBuild{
		OK: true, Program: task.Sum(p.Module), Bytes: len(p.Module), Meter: p.Meter, Contract: p.Contract(),
		MemoryMB: trial.StartMemory(p.Program), Inputs: slices.Sorted(maps.Keys(p.script.Files)),
	}
	saved := "never, so an interrupted task restarts from scratch. For long tasks, " + trial.HowToSaveScript
	if trial.DefinesSteps.Match(p.script.Files[p.script.Name]) {
		r.Saved, saved = "steps", "wherever steps() yields, so an interrupted task can resume"
	}
	a.Print(r)
	a.Say("%s can be run by volunteers.\n", filepath.Base(c.Program))
	a.Item("inputs", "%s. Anybody can read them once a job is submitted.", strings.Join(r.Inputs, ", "))
	a.Item("runtime", "%s, which each volunteer fetches once", quantity.BytesText(r.Bytes))
	a.Item("memory", "%s at startup", r.MemoryMB)
	a.Item("saved", "%s", saved)
	a.Item("digest", "%s", r.Program)
	return nil
}
