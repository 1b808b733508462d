package main

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type exampleCommand struct {
	Name string `arg:"" optional:"" help:"The example to write. Without it, lists the examples."`
}

func (c *exampleCommand) Run(a *app) error {
	if c.Name == "" {
		for _, name := range examples.Names() {
			a.Print(map[string]string{"name": name, "summary": examples.Summary(name)})
			a.Item(name, "%s", examples.Summary(name))
		}
		a.Say("")
		a.Say("Write one into the current directory with: sheaf example NAME")
		return nil
	}
	if !slices.Contains(examples.Names(), c.Name) {
		return terminal.Usagef("there is no example named %q; choose one of %s", c.Name, strings.Join(examples.Names(), ", "))
	}
	files, err := examples.Write(c.Name, ".")
	if err != nil {
		return err
	}
	a.Print(map[string]any{"name": c.Name, "files": files})
	a.Say("Wrote %s.", strings.Join(files, ", "))
	a.Say("Run it with: sheaf job run %s", c.Name)
	return nil
}
