package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Reach returns how many machines may run a project's tasks. Only its owner may ask, or, if the project does not exist
// yet, somebody who may create it.
func (s *Reader) Reach(reader task.Key, project string, needs *protocol.Needs) (protocol.ReachView, error) {
	now, online, allowed := s.Node.Now(), 0, false
	s.Node.View(func(v *state.State) {
		if id, exists := v.ProjectByName(project); exists {
			allowed = v.Account(v.Project(id).Owner).Key == reader
		} else {
			allowed = !reader.IsZero() && v.Registry.MayPublish(reader)
		}
		if allowed {
			online = int(v.Registry.Online(now).Hosts)
		}
	})
	if !allowed {
		return protocol.ReachView{}, protocol.Refuse(protocol.CodeNotAllowed,
			"only the owner of project %.40q, or a publisher who may create it, may count its machines; sign the request with such a key", project)
	}
	out, err := s.Fleet.Count(project, needs, now)
	if err != nil {
		return out, err
	}
	out.Unknown = max(online-out.Machines, 0)
	out.Machines += out.Unknown
	return out, nil
}

// markNative notes which projects ask volunteers to allow native programs. projects lists all projects in order of ID.
func markNative(v *state.State, projects []protocol.ProjectView) {
	for id, version := range v.Versions() {
		if task.PlatformOf(version.Meter).Native() {
			_, app := v.ProgramVersion(id)
			projects[app.Project-1].NativeMeter = version.Meter
		}
	}
	for _, n := range v.ActiveJobs() {
		j, spec := v.Job(n)
		if meter := spec.MeterOf(v.Stage(v.CurrentStage(n)).Level); task.PlatformOf(meter).Native() {
			projects[j.Project-1].NativeMeter = meter
			projects[j.Project-1].NativeJobs++
		}
	}
}
