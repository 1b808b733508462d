package profiles

import (
	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// PictureCommand is sheaf project picture.
type PictureCommand struct {
	Name   string `arg:"" help:"The project's name."`
	File   string `arg:"" optional:"" help:"A PNG or JPEG file. A large picture is scaled down."`
	Remove bool   `help:"Remove the picture. A moderator can do this for any project."`
	cli.ServerFlags
}

func (c *PictureCommand) Run(a *app) (err error) {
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
