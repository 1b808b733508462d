package profiles

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// TitleFlags set the parts of a profile that can also be given when the project is created.
type TitleFlags struct {
	Title  *string `help:"The project's full title, which is shown beside its name." placeholder:"TEXT"`
	People *string `help:"Who is behind the project, in one line." placeholder:"TEXT"`
}

// ProjectCommand is sheaf project profile.
type ProjectCommand struct {
	Name string `arg:"" help:"The project's name."`
	TitleFlags
	Description *string `help:"What the project computes, and why." placeholder:"TEXT"`
	Clear       bool    `help:"Remove the title, people, description and links. A moderator can do this for any project."`
	cli.ServerFlags
}

func (c *ProjectCommand) Run(a *app) error {
	return editProject(a, &c.ServerFlags, protocol.SetProjectProfile{Project: c.Name, Clear: c.Clear, Title: c.Title, People: c.People, Description: c.Description})
}

// LinkCommand is sheaf project link.
type LinkCommand struct {
	Name   string `arg:"" help:"The project's name."`
	URL    string `arg:"" help:"The web address of a paper, a data set or another outcome."`
	Title  string `help:"What the link leads to." placeholder:"TEXT" xor:"remove"`
	Remove bool   `help:"Remove the link. A moderator can do this for any project." xor:"remove"`
	cli.ServerFlags
}

func (c *LinkCommand) Run(a *app) error {
	change := protocol.SetProjectProfile{Project: c.Name}
	switch {
	case c.URL == "":
		return terminal.Usagef("the link is empty; give an address like https://example.org/paper")
	case c.Remove:
		change.RemoveLink = c.URL
	default:
		change.AddLink = &protocol.Link{URL: c.URL, Title: c.Title}
	}
	return editProject(a, &c.ServerFlags, change)
}

// editProject makes a change, unless it is empty, and shows the project.
func editProject(a *app, server *cli.ServerFlags, change protocol.SetProjectProfile) error {
	if err := task.CheckHandle(change.Project); err != nil {
		return terminal.Usagef("project: %w", err)
	}
	connect, edits := server.Reader, change != protocol.SetProjectProfile{Project: change.Project}
	if edits {
		connect = server.Connect
	}
	s, err := connect(a)
	if err == nil && edits {
		_, err = s.Call(a.Context, protocol.PurposeSetProjectProfile, change)
	}
	if err != nil {
		return err
	}
	return showProject(a, s, change.Project)
}

func showProject(a *app, s *cli.Session, name string) error {
	projects, err := account.Get[[]protocol.ProjectView](a.Context, s.Account, protocol.PathProjects+"?project="+name)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(projects, func(p protocol.ProjectView) bool { return p.Name == name })
	if i < 0 {
		return protocol.Refuse(protocol.CodeNotFound, "there is no project named %s; check the name, or create it with: sheaf project create %[1]s", name)
	}
	profile := projects[i].Profile.Sanitized()
	a.Print(projects[i])
	a.Say("Project %s", name)
	a.Item("Title", "%s", cmp.Or(profile.Title, "not set"))
	a.Item("People", "%s", cmp.Or(profile.People, "not set"))
	a.Item("Description", "%s", cmp.Or(terminal.Printable(projects[i].Description), "not set"))
	for _, link := range profile.Links {
		a.Item("Link", "%s %s", link.URL, link.Title)
	}
	return nil
}
