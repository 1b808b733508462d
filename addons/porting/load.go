package porting

import (
	"errors"
	"os"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/python"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

type app = terminal.Terminal

// programFlags say how to load the program that a command names.
type programFlags struct {
	cli.ContractFlag
	cli.ScriptFlags
}

// program is a module, an executable, a script or a container image, as volunteers would run it.
type program struct {
	*publisher.Program // for a script, the Python runtime; for an image, the manifest

	image    *image.Saved    // nil unless the program is an image
	script   *cpython.Script // nil unless the program is a script
	packages cpython.Archive // the script's packages

	job         *publisher.JobFile // for advice on a script in WebAssembly; may be nil
	environment *sandbox.Request   // starts the program in its environment; nil if it has none
}

// load reads a program of any kind.
func (f *programFlags) load(a *app, path string) (p program, err error) {
	switch {
	case software.IsScript(path):
		err = p.readScript(a, path, f.ScriptFlags)
	case len(f.Package) > 0 || f.Runtime != "":
		err = terminal.Usagef("--package and --runtime apply only to Python scripts, but %s is not a .py file", path)
	case image.Is(path):
		if p.image, err = loadImage(a, path); err == nil {
			p.Program = &publisher.Program{Module: p.image.Encode(), Meter: p.image.Meter()}
		}
	default:
		p.Program, err = publisher.BuildProgram(path, task.MaxMemory)
		err = explainProgram(path, err)
	}
	if err == nil {
		p.Program = p.Under(f.Contract)
	}
	return p, err
}

// readScript loads a script with its runtime, its packages, and the local modules that it imports.
func (p *program) readScript(a *app, path string, f cli.ScriptFlags) error {
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	reader := cpython.Tools(cli.ServerFlags{}.Python(a))
	tools := reader
	if f.Runtime == "" {
		var read []*cpython.Script
		if script, err := reader.ReadScript(a.Context, fsutil.Find(path), nil); err == nil { // the error is reported below
			read = append(read, script)
		}
		tools, err = reader.For(a.Context, read, dir, f.Package)
		if err != nil {
			return err
		}
	}
	if p.Program, _, err = python.LoadRuntime(a.Context, tools, f.Runtime); err != nil {
		return err
	}
	if p.packages, err = tools.Pack(a.Context, p.Module, dir, f.Package); err != nil {
		return err
	}
	p.script, err = reader.ReadScript(a.Context, fsutil.Find(path), p.packages.Modules)
	if err == nil && p.packages.Zip != nil {
		p.script.Files[software.ArchiveName] = p.packages.Zip
	}
	return explainProgram(path, err)
}

// loadImage reads a container image, with a progress bar.
func loadImage(a *app, path string) (*image.Saved, error) {
	draw, erase := a.ReadingBar()
	defer erase()
	saved, err := image.Read(a.Context, path, draw)
	return saved, explainProgram(path, err)
}

// explainProgram is like cli.ExplainProgram, for a program that may be an image.
func explainProgram(path string, err error) error {
	if errors.Is(err, image.ErrImage) {
		return terminal.WithExit(errors.New(strings.Replace(err.Error(), image.ErrImage.Error(), path, 1)), terminal.ExitInvalid)
	}
	return cli.ExplainProgram(path, err)
}
