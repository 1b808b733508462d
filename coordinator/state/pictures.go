package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Picture is a project's picture or the cluster's logo. It is small enough to be part of the state rather than a blob,
// so snapshots and backups include it, and removing it leaves no copy for mirrors to serve. It is never modified.
type Picture struct {
	File   []byte      `msgpack:"f,omitempty"`
	Digest task.Digest `msgpack:"d"`
}

func newPicture(file []byte) *Picture { return &Picture{File: file, Digest: task.Sum(file)} }

// Sum returns the picture's digest, or zero if the receiver is nil.
func (p *Picture) Sum() task.Digest {
	if p == nil {
		return task.Digest{}
	}
	return p.Digest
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
	s.projects.Edit(id).Picture = newPicture(c.File)
	return Answer{}
}

func (s *Registry) removePicture(sender task.Key, project string) Answer {
	id, why := s.moderatedProject(sender, project, projectPicture)
	if why != nil {
		return refusal(why)
	}
	if s.projects.At(id).Picture == nil {
		return Answer{Existed: true}
	}
	s.projects.Edit(id).Picture = nil
	return Answer{}
}

// moderatedProject finds a project from which the sender may remove something, as its owner or as a moderator.
func (s *Registry) moderatedProject(sender task.Key, project string, what phrase) (task.ProjectID, *Refusal) {
	id, ok := s.projectOf[project]
	if !ok {
		return 0, because(noProjectToModerate, project)
	}
	if s.accounts.At(s.projects.At(id).Owner).Key != sender && s.cluster.Role(sender) < protocol.RoleModerator {
		return 0, because(ownerOrModeratorOnly, project, what)
	}
	return id, nil
}
