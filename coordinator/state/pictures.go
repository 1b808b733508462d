package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Picture is a project's picture. It is small enough to be part of the state rather than a blob, so snapshots and
// backups include it, and removing it leaves no copy for mirrors to serve. It is replaced, but never modified.
type Picture struct {
	File   []byte      `msgpack:"f,omitempty" since:"3"`
	Digest task.Digest `msgpack:"d" since:"3"`
}

// SetPicture sets a project's picture, which the leader has validated. An empty file removes the picture.
type SetPicture struct {
	Request `msgpack:"q"`
	Project string `msgpack:"p"`
	File    []byte `msgpack:"f,omitempty"`
}

func (c *SetPicture) apply(s *State) Answer { return s.Registry.setPicture(c) }

func (s *Registry) setPicture(c *SetPicture) Answer {
	if len(c.File) == 0 {
		return s.removePicture(c.Request.Key, c.Project)
	}
	id, why := s.ownProject(c.Request.Key, c.Project)
	if why != nil {
		return refusal(why)
	}
	s.projects.Edit(id).Picture = &Picture{File: c.File, Digest: task.Sum(c.File)}
	return Answer{}
}

func (s *Registry) removePicture(sender task.Key, project string) Answer {
	id, ok := s.projectOf[project]
	if !ok {
		return refuse(protocol.CodeNotFound, "there is no project named %q", project)
	}
	p := s.projects.At(id)
	if s.accounts.At(p.Owner).Key != sender && s.cluster.Role(sender) < protocol.RoleModerator {
		return refuse(protocol.CodeNotAllowed, "only the owner of project %q or a moderator can remove its picture", project)
	}
	if p.Picture == nil {
		return Answer{Existed: true}
	}
	s.projects.Edit(id).Picture = nil
	return Answer{}
}

// PictureDigest returns the digest of a project's picture, or zero if it has none.
func (p *Project) PictureDigest() task.Digest {
	if p.Picture == nil {
		return task.Digest{}
	}
	return p.Picture.Digest
}
