package content

import (
	"context"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Preparers returns the checks for the requests that change what the website shows.
func Preparers(core addon.Core) requests.Preparers {
	c := &checker{core}
	return requests.Preparers{
		protocol.PurposeAppear:            requests.Decoded(c.appear),
		protocol.PurposeSetProfile:        requests.Decoded(c.setProfile),
		protocol.PurposeChangeNews:        requests.Decoded(c.changeNews),
		protocol.PurposeSetProjectProfile: requests.Decoded(c.setProjectProfile),
		protocol.PurposeSetPicture:        requests.Decoded(c.setPicture),
	}
}

type checker struct{ addon.Core }

// These functions check the sender first, so that strangers cannot have files decoded or long texts logged.

func (c *checker) setProfile(_ context.Context, from requests.Sender, p *protocol.SetProfile) (state.Command, error) {
	if !from.Admin {
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may change the cluster's profile; give an admin's key with --account")
	}
	err := checkCluster(p)
	return &state.SetProfile{Request: from.Request, Change: *p}, err
}

func (c *checker) changeNews(_ context.Context, from requests.Sender, p *protocol.ChangeNews) (state.Command, error) {
	var err error
	switch {
	case !from.Admin:
		err = protocol.Refuse(protocol.CodeNotAllowed, "only an admin may change the cluster's news; give an admin's key with --account")
	case p.Post != nil && p.Remove != 0:
		err = protocol.Refuse(protocol.CodeInvalid, "a request can post or remove a news item, but not both")
	case p.Post != nil:
		err = checkNews(p.Post)
	}
	return &state.ChangeNews{Request: from.Request, Change: *p}, err
}

func (c *checker) setProjectProfile(_ context.Context, from requests.Sender, p *protocol.SetProjectProfile) (state.Command, error) {
	err := requests.Invalid(task.CheckHandle(p.Project))
	if err == nil && !p.OnlyRemoves() {
		err = c.mayAdd(from, p.Project, "profiles", func(p *state.Project) bool { return p.Profile != nil })
	}
	if err != nil {
		return nil, err
	}
	err = checkProject(p)
	return &state.SetProjectProfile{Request: from.Request, Change: *p}, err
}

func (c *checker) setPicture(_ context.Context, from requests.Sender, p *protocol.SetPicture) (state.Command, error) {
	command := &state.SetPicture{Request: from.Request, Project: p.Project, File: p.Picture}
	err := requests.Invalid(task.CheckHandle(p.Project))
	if err != nil || len(p.Picture) == 0 {
		return command, err
	}
	err = c.mayAdd(from, p.Project, "pictures", func(p *state.Project) bool { return p.Picture != nil })
	if err != nil {
		return nil, err
	}
	return command, checkPicture(p.Picture)
}

// maxForGuests is the number of project pictures, or of project profiles, at which guests can add no more. Accounts
// and projects are free, and every coordinator keeps all of these in memory.
const maxForGuests = 256

// mayAdd checks that the sender may give a project a picture or a profile. has reports whether a project has one.
func (c *checker) mayAdd(from requests.Sender, project, what string, has func(*state.Project) bool) (err error) {
	count, replaces := 0, false
	c.Node.View(func(v *state.State) {
		err = v.Registry.MaySubmit(from.Request.Key, project)
		if err != nil || !from.Guest {
			return
		}
		for _, p := range v.Projects() {
			if has(p) {
				count++
				replaces = replaces || p.Name == project
			}
		}
	})
	if replaces || count < maxForGuests {
		return err
	}
	return protocol.Refuse(protocol.CodeNotAllowed, "this cluster has %d project %s, and accepts no more from guests; ask its operator to vouch for your account", count, what)
}
