package porting

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// ExampleCommand is sheaf example.
type ExampleCommand struct {
	Name string `arg:"" optional:"" help:"The example to write. If omitted, lists the examples."`
}

// example is the JSON answer about an example: with a summary in the list, and with files once it has been written.
type example struct {
	Files   []string `json:"files,omitempty"`
	Name    string   `json:"name"`
	Summary string   `json:"summary,omitempty"`
}

func (c *ExampleCommand) Run(a *app) error {
	if c.Name == "" {
		for _, name := range examples.Names() {
			a.Print(example{Name: name, Summary: examples.Summary(name)})
			a.Item(name, "%s", examples.Summary(name))
		}
		a.Say("\nWrite one into the current directory with: sheaf example NAME")
		return nil
	}
	if !slices.Contains(examples.Names(), c.Name) {
		return terminal.Usagef("there is no example named %q; choose one of %s", c.Name, strings.Join(examples.Names(), ", "))
	}
	files, err := examples.Write(c.Name, ".")
	if err != nil {
		return err
	}
	a.Print(example{Name: c.Name, Files: files})
	a.Say("Wrote %s.", strings.Join(files, ", "))
	a.Say("Run it with: sheaf job run %s", c.Name)
	return nil
}
