// Package projects has the commands that create a project and publish programs in it: sheaf project and sheaf app publish.
package projects

import (
	"fmt"

	"github.com/sheafgrid/sheaf/addons/site/profiles"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Command is sheaf project.
type Command struct {
	Create  createCommand           `cmd:"" help:"Create a project that belongs to your account."`
	Profile profiles.ProjectCommand `cmd:"" help:"Show or set a project's title, people and description."`
	Link    profiles.LinkCommand    `cmd:"" help:"Add or remove a link to what came of a project, such as a paper."`
	Picture profiles.PictureCommand `cmd:"" help:"Set or remove the picture that volunteers see for a project."`
}

type createCommand struct {
	Name        string `arg:"" help:"The project's name: a-z, 0-9 and dashes. Volunteers use it to allow the project."`
	Description string `help:"What the project computes, and why. Volunteers read this."`
	profiles.TitleFlags
	cli.ServerFlags
}

func (c *createCommand) Run(a *terminal.Terminal) error {
	if err := task.CheckHandle(c.Name); err != nil {
		return terminal.Usagef("project: %w", err)
	}
	s, err := c.Connect(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeCreateProject, protocol.CreateProject{Name: c.Name, Description: c.Description, AccountName: s.Name()})
	if err != nil {
		return err
	}
	if c.Title != nil || c.People != nil {
		_, err = s.Call(a.Context, protocol.PurposeSetProjectProfile, protocol.SetProjectProfile{Project: c.Name, Title: c.Title, People: c.People})
		if err != nil {
			return fmt.Errorf("you own project %s, but its title and people were not saved: %w", c.Name, err)
		}
	}
	a.Print(struct {
		Existed bool     `json:"existed"`
		Owner   task.Key `json:"owner"`
		Project string   `json:"project"`
	}{done.Existed, protocol.PublicKey(s.Key), c.Name})
	switch {
	case !done.Existed:
		a.Say("Created project %s. Volunteers can contribute with: sheaf client --join %s --allow %s", c.Name, c.Server[0], c.Name)
	case c.Description != "":
		a.Say("You already own project %s. Volunteers now see this description: %s", c.Name, c.Description)
	default:
		a.Say("You already own project %s.", c.Name)
	}
	return nil
}
