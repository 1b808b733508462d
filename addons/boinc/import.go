package boinc

import (
	"cmp"
	"errors"

	"github.com/sheafgrid/sheaf/addons/boinc/boincimport"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// ImportCommand is sheaf import boinc.
type ImportCommand struct {
	Dir            string `arg:"" help:"The project's directory, or one with an application's files and templates."`
	App            string `help:"The application, if the project has several." placeholder:"NAME"`
	Jobs           string `help:"File with one line per job, in the format of create_work --stdin. Default: one job." placeholder:"FILE"`
	InputTemplate  string `help:"Default: templates/NAME_in." placeholder:"FILE"`
	OutputTemplate string `help:"Default: templates/NAME_out." placeholder:"FILE"`
	Cores          uint8  `help:"Cores for each task, if the application has threads. Default: the fewest that its plan class allows." placeholder:"N"`
	ForClients     bool   `help:"Let BOINC clients compute the tasks too, with the versions that the operator has signed."`
	Out            string `help:"New directory for the job file. Default: NAME-job." placeholder:"DIR"`
}

func (c *ImportCommand) Run(a *app) error {
	m, err := boincimport.Read(a.Context, boincimport.Source{
		Dir: c.Dir, App: c.App, Jobs: c.Jobs, InputTemplate: c.InputTemplate, OutputTemplate: c.OutputTemplate, Cores: int(c.Cores), ForBOINC: c.ForClients,
	})
	if obstacles, ok := errors.AsType[boincimport.Obstacles](err); ok {
		return cli.RefuseImport(a, "application", obstacles)
	}
	if err != nil {
		return err
	}
	path, err := m.Write(cmp.Or(c.Out, m.Handle()+"-job"))
	if err != nil {
		return err
	}
	if err := cli.ConfirmImport(a, path, m); err != nil {
		return err
	}
	a.Say("Wrote %s, with %s.", path, terminal.Plural(m.Tasks, "task"))
	a.Say("It runs %s unchanged, in a small image.", terminal.Printable(m.Program))
	a.Say("\nDifferences from BOINC:")
	if !c.ForClients {
		m.Notes = append(m.Notes, "Only volunteers with Linux who allow your project's native programs get these tasks. "+
			"To reach BOINC clients too, see docs/run/boinc-programs.md.")
	}
	cli.SayPoints(a, m.Notes)
	a.Say("\nTry it on this machine:\n\n    sheaf app check %s", terminal.ShellWord(path))
	return nil
}
