package requests

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// These functions check the sender first, so that strangers cannot have files decoded or long texts logged.

func (c *checker) setProfile(p *protocol.SetProfile) (state.Command, error) {
	if !c.admin {
		return nil, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may change the cluster's profile; give an admin's key with --account")
	}
	err := c.Checks.Content.Cluster(p)
	return &state.SetProfile{Request: c.q, Change: *p}, err
}

func (c *checker) changeNews(p *protocol.ChangeNews) (state.Command, error) {
	var err error
	switch {
	case !c.admin:
		err = protocol.Refuse(protocol.CodeNotAllowed, "only an admin may change the cluster's news; give an admin's key with --account")
	case p.Post != nil && p.Remove != 0:
		err = protocol.Refuse(protocol.CodeInvalid, "a request can post or remove a news item, but not both")
	case p.Post != nil:
		err = c.Checks.Content.News(p.Post)
	}
	return &state.ChangeNews{Request: c.q, Change: *p}, err
}

func (c *checker) setProjectProfile(p *protocol.SetProjectProfile) (state.Command, error) {
	err := checkHandles(p.Project)
	if err == nil && !p.OnlyRemoves() {
		err = c.mayAdd(p.Project, "profiles", func(p *state.Project) bool { return p.Profile != nil })
	}
	if err != nil {
		return nil, err
	}
	err = c.Checks.Content.Project(p)
	return &state.SetProjectProfile{Request: c.q, Change: *p}, err
}

func (c *checker) setPicture(p *protocol.SetPicture) (state.Command, error) {
	command := &state.SetPicture{Request: c.q, Project: p.Project, File: p.Picture}
	err := checkHandles(p.Project)
	if err != nil || len(p.Picture) == 0 {
		return command, err
	}
	err = c.mayAdd(p.Project, "pictures", func(p *state.Project) bool { return p.Picture != nil })
	if err != nil {
		return nil, err
	}
	return command, c.Checks.Content.Picture(p.Picture)
}

// maxForGuests is the number of project pictures, or of project profiles, at which guests can add no more. Accounts
// and projects are free, and every coordinator keeps all of these in memory.
const maxForGuests = 256

// mayAdd checks that the sender may give a project a picture or a profile. has reports whether a project has one.
func (c *checker) mayAdd(project, what string, has func(*state.Project) bool) (err error) {
	count, replaces := 0, false
	c.Node.View(func(v *state.State) {
		err = v.Registry.MaySubmit(c.q.Key, project)
		if err != nil || !c.by.guest {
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
