package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Python returns the runtimes that were published last by somebody who is an admin now.
func (s *State) Python() protocol.PythonView {
	apps, licenses := protocol.PythonApps, protocol.PythonLicenseApps
	return protocol.PythonView{
		Program: s.adminsProgram(apps[0]), Data: s.adminsProgram(apps[1]), Science: s.adminsProgram(apps[2]), Llama: s.adminsProgram(protocol.LlamaApp),
		Licenses: s.adminsProgram(licenses[0]), ScienceLicenses: s.adminsProgram(licenses[1]),
	}
}

func (s *State) adminsProgram(name string) task.Digest {
	for id := s.Registry.versions.Len() - 1; id > 0; id-- {
		v, app := s.ProgramVersion(id)
		if app.Name == name && !v.Private && s.cluster.listedRole(s.Account(s.Project(app.Project).Owner).Key) == protocol.RoleAdmin {
			return v.Program
		}
	}
	return task.Digest{}
}
