package porting

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/boinc/boincimport"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
)

// ImportCommand is sheaf import.
type ImportCommand struct {
	BOINC importBOINCCommand `cmd:"" help:"Create a job file from a BOINC project's application." name:"boinc"`
	Slurm importSlurmCommand `cmd:"" help:"Create a job file from a Slurm array script."`
}

type importBOINCCommand struct {
	Dir            string `arg:"" help:"The project's directory, or one with an application's files and templates."`
	App            string `help:"The application, if the project has several." placeholder:"NAME"`
	Jobs           string `help:"File with one line per job, in the format of create_work --stdin. Default: one job." placeholder:"FILE"`
	InputTemplate  string `help:"Default: templates/NAME_in." placeholder:"FILE"`
	OutputTemplate string `help:"Default: templates/NAME_out." placeholder:"FILE"`
	Out            string `help:"New directory for the job file. Default: NAME-job." placeholder:"DIR"`
}

// importResult is the JSON answer. It has either the import and its job file, or the obstacles.
type importResult[T any] struct {
	Import    *T       `json:"import,omitempty"`
	JobFile   string   `json:"job_file,omitempty"`
	Obstacles []string `json:"obstacles,omitempty"`
	OK        bool     `json:"ok"`
}

func (c *importBOINCCommand) Run(a *app) error {
	m, err := boincimport.Read(a.Context, boincimport.Source{
		Dir: c.Dir, App: c.App, Jobs: c.Jobs, InputTemplate: c.InputTemplate, OutputTemplate: c.OutputTemplate,
	})
	if obstacles, ok := errors.AsType[boincimport.Obstacles](err); ok {
		a.Print(importResult[boincimport.Import]{Obstacles: obstacles})
		a.Say("This application cannot be imported as it is. Nothing was written.")
		sayPoints(a, obstacles)
		return terminal.Told(terminal.ExitInvalid)
	}
	if err != nil {
		return err
	}
	path, err := m.Write(cmp.Or(c.Out, m.Handle()+"-job"))
	if err != nil {
		return err
	}
	if _, err := publisher.Load(path); err != nil {
		return fmt.Errorf("%s was written, but needs manual editing: %w", path, err)
	}
	a.Print(importResult[boincimport.Import]{OK: true, JobFile: path, Import: m})
	form := "as a native program"
	if m.InImage {
		form = "in a small image, which gives the program a directory like BOINC's slot"
	}
	a.Say("Wrote %s, with %s.", path, terminal.Plural(m.Tasks, "task"))
	a.Say("It runs %s %s.", terminal.Printable(m.Program), form)
	a.Say("\nDifferences from BOINC:")
	sayPoints(a, append(m.Notes, "Only volunteers with Linux who allow your project's native programs get these tasks; BOINC clients never do. "+
		"A WebAssembly build would reach all volunteers (docs/use/porting.md)."))
	a.Say("\nTry it on this machine:\n\n    sheaf job run %s", terminal.ShellWord(path))
	return nil
}

// sayPoints prints a bulleted list.
func sayPoints(a *app, points []string) {
	for _, p := range points {
		a.Say("%s", terminal.Fold("  * ", terminal.Printable(p)))
	}
}
