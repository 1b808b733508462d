package views

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Partners returns the cluster's partner list. logKey is the key of its public log.
func Partners(v *state.State, logKey string) protocol.PartnerList {
	c := v.Cluster()
	own := protocol.ClusterRef{ID: c.ID, Name: c.Name(), Key: logKey, URLs: []string{}}
	for _, m := range Members(v) {
		if len(own.URLs) < protocol.MaxClusterURLs && !slices.Contains(own.URLs, m.URL) { // members may share a load balancer
			own.URLs = append(own.URLs, m.URL)
		}
	}
	p := c.Partners
	return protocol.PartnerList{Cluster: own, Version: p.Version, Changed: p.Changed, Partners: append([]protocol.Partner{}, p.Partners...), Closing: p.Closing}
}

// submitRefusal returns why a key could not submit a job to a project, which need not exist yet, or "".
func submitRefusal(v *state.State, key task.Key, project string, now task.Millis) string {
	id, exists := v.ProjectByName(project)
	switch {
	case v.Registry.AccountBanned(key, now) != nil:
		return "your account is banned"
	case !v.Registry.MayPublish(key):
		return "your key may not publish there; ask the operator to list it"
	case exists && v.Account(v.Project(id).Owner).Key != key:
		return "the project's name belongs to another account; choose another name"
	}
	return ""
}
