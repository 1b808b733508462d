package main

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/yamlfile"
)

type clientAllowCommand struct {
	Project []string `arg:"" help:"Names of projects, or all, which includes future ones."`
	Weight  *int     `help:"How large a share of the work each gets; the others have 1. Use 0 to undo this." placeholder:"N"`
	steerFlags
}

func (c *clientAllowCommand) Run(a *app) error {
	change, weighed := control.Change{Allow: c.Project}, ""
	if c.Weight != nil {
		if slices.Contains(c.Project, control.All) {
			return terminal.Usagef("a weight is for single projects; name them")
		}
		change.Weights = map[string]int{}
		for _, p := range c.Project {
			change.Weights[p] = *c.Weight
		}
		weighed = " What part of the work each gets: sheaf client projects"
	}
	if err := c.steerAndShow(a, change, func(r control.Rules) {
		names := strings.Join(c.Project, ", ")
		if r.All && !slices.Contains(c.Project, control.All) {
			a.Say("Every project may compute here, %s too.%s To let only some: sheaf client deny all, and then allow them.", names, weighed)
			return
		}
		a.Say("Allowed now: %s.%s", names, weighed)
	}); err != nil || a.JSON {
		return err
	}
	there, err := control.AskProjects(a.Context, c.Data)
	if err != nil {
		return nil // whether there are such projects is not known now
	}
	var names []string
	classes := map[string][]string{}
	for _, p := range there {
		if p.Known {
			names = append(names, p.Name)
			classes[p.Class] = append(classes[p.Class], p.Name)
		}
	}
	for _, p := range c.Project {
		if of := classes[p]; len(of) > 0 && !slices.Contains(names, p) {
			a.Say("%s is a class, not a project. To allow its present projects: sheaf client allow %s", p, strings.Join(of, " "))
			continue
		}
		if meant := yamlfile.Nearest(p, names); p != control.All && !slices.Contains(names, p) && meant != "" {
			a.Say("The cluster has no project %s; did you mean %s?", p, meant)
		} else if p != control.All && !slices.Contains(names, p) {
			a.Say("The cluster has no project %s yet.", p)
		}
	}
	return nil
}

type clientDenyCommand struct {
	Project []string `arg:"" help:"Names of projects, or all."`
	steerFlags
}

func (c *clientDenyCommand) Run(a *app) error {
	before, _, _ := c.ask(a, nil) // what is wrong is said next
	return c.steerAndShow(a, control.Change{Deny: c.Project}, func(now control.Rules) {
		a.Say("No longer allowed: %s. The client returns its tasks.", strings.Join(c.Project, ", "))
		if !slices.Contains(c.Project, control.All) && allowsFewer(before.Rules, now) {
			a.Say("Until now, you allowed every project, even future ones. Now only these are allowed: %s. Allow new ones by name.", projectsText(now))
		}
	})
}

// allowsFewer reports whether every project of a cluster was allowed, and is no more.
func allowsFewer(before, now control.Rules) bool {
	return before.All && !now.All || slices.ContainsFunc(before.Projects, func(p string) bool {
		return strings.HasPrefix(p, control.All+"@") && !slices.Contains(now.Projects, p)
	})
}
