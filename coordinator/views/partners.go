package views

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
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
