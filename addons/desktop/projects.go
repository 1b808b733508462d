package desktop

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

type projectsCommand struct{ dataFlag }

func (c *projectsCommand) Run(a *app) error {
	projects, err := read(a, c.Data, control.AskProjects)
	if err != nil {
		return err
	}
	a.Print(projects)
	if len(projects) == 0 {
		a.Say("The cluster has no projects yet.")
		return nil
	}
	var rows [][]string
	for _, p := range projects {
		state := "no"
		switch {
		case p.Native:
			state = "yes, including native"
		case p.Allowed:
			state = "yes"
		}
		rows = append(rows, []string{control.Unpinned(p.Name), state, percentCell(p.Part), cmp.Or(p.Class, "-"), control.Grouped(p.Credit), p.Summary()})
	}
	a.Table([]string{"PROJECT", "ALLOWED", "PART", "CLASS", "TOTAL CREDIT", "DESCRIPTION"}, rows)
	sayOutcomes(a, projects)
	sayRequests(a, projects)
	return nil
}

type allowCommand struct {
	Project []string `arg:"" help:"Names of projects, or the word all to allow every project, including future ones."`
	Weight  *int     `help:"Each project's relative share of the work; other projects have a weight of 1. Use 0 to reset the weight." placeholder:"N"`
	Native  bool     `help:"Also allow the projects' native programs. They cannot see your files or use the network, but are isolated only by the kernel. Linux only."`
	dataFlag
}

func (c *allowCommand) Run(a *app) error {
	change, weighed := control.Change{Allow: c.Project}, ""
	if c.Native {
		change.AllowNative = c.Project
	}
	if c.Weight != nil {
		if slices.Contains(c.Project, control.All) {
			return terminal.Usagef("a weight applies to individual projects; list them by name")
		}
		change.Weights = map[string]int{}
		for _, p := range c.Project {
			change.Weights[p] = *c.Weight
		}
		weighed = " To see each project's share: sheaf client projects"
	}
	err := c.changeAndShow(a, change, func(r control.Rules) {
		if c.Native {
			sayGranted(a, c.Project)
			return
		}
		names := strings.Join(c.Project, ", ")
		if r.All && !slices.Contains(c.Project, control.All) && !strings.Contains(names, "@") {
			a.Say("All projects are already allowed, including %s.%s To allow only some, run 'sheaf client deny all', then allow them by name.", names, weighed)
			return
		}
		a.Say("Now allowed: %s.%s", names, weighed)
	})
	if err == nil {
		c.checkAllowed(a, c.Project)
	}
	return err
}

// checkAllowed explains why newly allowed projects may still bring no work. It needs a running client.
func (f *dataFlag) checkAllowed(a *app, names []string) {
	if a.JSON {
		return
	}
	projects, err := read(a, f.Data, control.AskProjects)
	if err != nil {
		return
	}
	s, _, _ := f.ask(a, nil) // without a status, the names stay as they were typed
	names = slices.Clone(names)
	for i := range names {
		names[i] = s.Qualify(names[i])
		sayKnown(a, unknownProject(names[i], projects))
	}
	sayRequests(a, slices.DeleteFunc(projects, func(p control.Project) bool { return !slices.Contains(names, p.Name) }))
}

// unknownProject returns a warning with a suggestion if a name is not that of a known project, and "" otherwise.
func unknownProject(name string, projects []control.Project) string {
	var names, ofClass []string
	for _, p := range projects {
		if p.Known {
			names = append(names, p.Name)
		}
		if p.Class == name {
			ofClass = append(ofClass, p.Name)
		}
	}
	switch meant := yamlfile.Nearest(name, names); {
	case slices.Contains(names, name), name == control.All, strings.HasPrefix(name, control.All+"@"):
		return ""
	case len(ofClass) > 0:
		return name + " is a class, not a project. To allow its current projects: sheaf client allow " + strings.Join(ofClass, " ")
	case meant != "":
		return "The cluster has no project " + name + "; did you mean " + meant + "?"
	}
	return "The cluster has no project " + name + " yet."
}

type denyCommand struct {
	Project []string `arg:"" help:"Names of projects, or all."`
	Native  bool     `help:"Withdraw only the permission to run native programs."`
	dataFlag
}

func (c *denyCommand) Run(a *app) error {
	if c.Native {
		return c.changeAndShow(a, control.Change{DenyNative: c.Project}, func(now control.Rules) {
			a.Say("Native programs are no longer allowed for: %s. The client will return the affected tasks.", strings.Join(c.Project, ", "))
			a.Say("Projects still allowed: %s.", now.ProjectsText())
		})
	}
	before, _, _ := c.ask(a, nil) // the next call reports any error
	return c.changeAndShow(a, control.Change{Deny: c.Project}, func(now control.Rules) {
		a.Say("No longer allowed: %s. The client will return the affected tasks.", strings.Join(c.Project, ", "))
		if !slices.Contains(c.Project, control.All) && allowsFewer(before, now, c.Project) {
			a.Say("Until now, you allowed every project, even future ones. Now only these are allowed: %s. Allow new ones by name.", now.ProjectsText())
		}
	})
}

// allowsFewer reports whether a change ended the blanket permission for all projects of some cluster, other than
// one that the owner denied explicitly.
func allowsFewer(before control.Status, now control.Rules, denied []string) bool {
	return before.Rules.All && !now.All || slices.ContainsFunc(before.Rules.Projects, func(p string) bool {
		explicit := slices.ContainsFunc(denied, func(name string) bool { return before.Qualify(name) == p })
		return strings.HasPrefix(p, control.All+"@") && !slices.Contains(now.Projects, p) && !explicit
	})
}
