package desktop

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/protocol"
)

// sayProfiles prints what each cluster says about itself, after its address.
func sayProfiles(a *app, clusters []control.Cluster) {
	for _, k := range clusters {
		p := k.Profile
		if p == nil {
			continue
		}
		a.Item("cluster", "%s", control.JoinKnown(": ", control.Unpinned(k.Name), control.JoinKnown(", run by ", p.Name, p.Institution)))
		itemIfKnown(a, "contact", p.Contact)
		for _, item := range p.News {
			a.Item("news", "%s (%s)", item.Title, time.UnixMilli(int64(item.Posted)).UTC().Format(time.DateOnly))
		}
	}
}

// sayOutcomes prints the people and links of the projects that have some.
func sayOutcomes(a *app, projects []control.Project) {
	for _, p := range projects {
		if p.People == "" && len(p.Links) == 0 {
			continue
		}
		a.Say("\n%s", control.JoinKnown(": ", control.Unpinned(p.Name), p.Title))
		itemIfKnown(a, "people", p.People)
		for _, link := range p.Links {
			a.Item("link", "%s %s", link.URL, link.Title)
		}
	}
}

// callsItself returns a sentence to put after the cluster's address or ID, or "" if the cluster has no valid name.
func callsItself(view protocol.ClusterView) string {
	name := protocol.Profile{Name: view.Name}.Sanitized().Name
	if name == "" {
		return ""
	}
	return fmt.Sprintf(" The cluster calls itself %q.", name)
}
