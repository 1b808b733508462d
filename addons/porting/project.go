package porting

import (
	"fmt"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ProjectCommand is sheaf project.
type ProjectCommand struct {
	Create  projectCreateCommand  `cmd:"" help:"Create a project that belongs to your account."`
	Profile projectProfileCommand `cmd:"" help:"Show or set a project's title, people and description."`
	Link    projectLinkCommand    `cmd:"" help:"Add or remove a link to what came of a project, such as a paper."`
	Picture projectPictureCommand `cmd:"" help:"Set or remove the picture that volunteers see for a project."`
}

type projectCreateCommand struct {
	Name        string `arg:"" help:"The project's name: a-z, 0-9 and dashes. Volunteers use it to allow the project."`
	Description string `help:"What the project computes, and why. Volunteers read this."`
	titleFlags
	cli.ServerFlags
}

func (c *projectCreateCommand) Run(a *app) error {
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
		err = setProfile(a, s, protocol.SetProjectProfile{Project: c.Name, Title: c.Title, People: c.People})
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

type projectPictureCommand struct {
	Name   string `arg:"" help:"The project's name."`
	File   string `arg:"" optional:"" help:"A PNG or JPEG file. A large picture is scaled down."`
	Remove bool   `help:"Remove the picture. A moderator can do this for any project."`
	cli.ServerFlags
}

func (c *projectPictureCommand) Run(a *app) (err error) {
	if err := task.CheckHandle(c.Name); err != nil {
		return terminal.Usagef("project: %w", err)
	}
	if c.Remove == (c.File != "") {
		return terminal.Usagef("specify either a picture file or --remove")
	}
	request := protocol.SetPicture{Project: c.Name}
	if !c.Remove {
		request.Picture, err = picture.Load(c.File)
		if err != nil {
			return terminal.Usagef("%w", err)
		}
	}
	s, err := c.Connect(a)
	if err != nil {
		return err
	}
	_, err = s.Call(a.Context, protocol.PurposeSetPicture, request)
	if protocol.HasCode(err, protocol.CodeMalformed) {
		return fmt.Errorf("the cluster does not support pictures yet (%w); ask its operator to upgrade it", err)
	}
	if err != nil {
		return err
	}
	a.Print(struct {
		Bytes   int    `json:"bytes"` // 0 after a removal
		Project string `json:"project"`
	}{len(request.Picture), c.Name})
	if c.Remove {
		a.Say("Project %s now has the default picture.", c.Name)
	} else {
		a.Say("Project %s has a new picture (%s). It appears on the website, and beside volunteers' tasks.", c.Name, quantity.BytesText(len(request.Picture)))
	}
	return nil
}
