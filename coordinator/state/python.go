package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Python is the runtime that was published last by somebody who is an admin now, or zero.
func (s *State) Python() task.Digest {
	for id := s.Registry.versions.Len() - 1; id > 0; id-- {
		v, app := s.ProgramVersion(id)
		if app.Name == protocol.PythonApp && s.cluster.Role(s.Account(s.Project(app.Project).Owner).Key) == protocol.RoleAdmin {
			return v.Program
		}
	}
	return task.Digest{}
}
