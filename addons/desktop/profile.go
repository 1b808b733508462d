package desktop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// sayProfiles prints what each cluster says about itself, after its address.
func sayProfiles(a *app, clusters []control.Cluster) {
	for _, k := range clusters {
		p := k.Profile
		if p == nil {
			continue
		}
		a.Item("cluster", "%s", joinKnown(": ", steer.Unpinned(k.Name), joinKnown(", run by ", p.Name, p.Institution)))
		if p.Contact != "" {
			a.Item("contact", "%s", p.Contact)
		}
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
		a.Say("\n%s", joinKnown(": ", steer.Unpinned(p.Name), p.Title))
		if p.People != "" {
			a.Item("people", "%s", p.People)
		}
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

// summaryOf describes a project in one line, from a cluster's unchecked text.
func summaryOf(p protocol.ProjectView) string {
	description := quantity.Clip(quantity.Printable(p.Description), protocol.MaxDescription)
	return cmp.Or(joinKnown(": ", p.Profile.Sanitized().Title, description), "no description")
}

// joinKnown joins the parts that are not empty.
func joinKnown(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}
