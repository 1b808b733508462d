package views

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxProjectList = 1 << 20 // bytes of JSON; clients, including released ones, reject a longer list

// Projects returns all projects, oldest first, or only the named one.
func (s *Reader) Projects(name string) ([]protocol.ProjectView, error) {
	projects := []protocol.ProjectView{}
	s.Node.View(func(v *state.State) {
		for id := range v.Projects() {
			projects = append(projects, Project(v, id))
		}
		markNative(v, projects)
	})
	projects = slices.DeleteFunc(projects, func(p protocol.ProjectView) bool { return name != "" && p.Name != name })
	return projects, trimProfiles(projects)
}

// trimProfiles removes profiles until the list fits maxProjectList. Projects cost nothing to create, so it starts with
// those that have had the least computed, newest first.
func trimProfiles(projects []protocol.ProjectView) error {
	var profiled []*protocol.ProjectView
	for i := range slices.Backward(projects) {
		if projects[i].Profile != nil {
			profiled = append(profiled, &projects[i])
		}
	}
	slices.SortStableFunc(profiled, func(a, b *protocol.ProjectView) int { return cmp.Compare(a.Credit, b.Credit) })
	list, err := json.Marshal(projects)
	excess := len(list) + len("\n") - maxProjectList
	for _, p := range profiled {
		if err != nil || excess <= 0 {
			break
		}
		var profile []byte
		profile, err = json.Marshal(p.Profile)
		excess -= len(profile)
		p.Profile = nil
	}
	return err
}

// Project returns the public description of a project.
func Project(v *state.State, id task.ProjectID) protocol.ProjectView {
	p := v.Project(id)
	return protocol.ProjectView{
		Name: p.Name, Description: p.Description, Picture: p.Picture.Sum(), Profile: p.Profile,
		Owner: v.Account(p.Owner).Key, Credit: -p.Spent, Class: v.Shares.ClassOf(id), Until: p.Until,
		Unsandboxed: slices.Contains(v.Cluster().BoincApplication.Unsandboxed(), p.Name),
	}
}
