package control

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
)

// Qualify returns the Full name of a project that the owner typed. The owner may leave out a cluster's fingerprint, or
// the whole address if there is only one cluster. A name that fits no cluster, or several, is returned as it is.
func Qualify(r *plan.Rules, said string) string {
	var clusters []string
	if !r.Left {
		clusters = append(clusters, "")
	}
	for _, c := range r.Clusters {
		clusters = append(clusters, c.Name())
	}
	return qualify(clusters, said)
}

// Qualify is like the function Qualify, for the clusters in a status. It also replaces a partner's title or ID with its
// address.
func (s Status) Qualify(said string) string {
	known := Change{KnownPartners: s.Partners}
	if project, p, found := known.partnerOf(&plan.Rules{}, said); found {
		said = Full(project, p.Name)
	}
	clusters := make([]string, len(s.Clusters))
	for i, c := range s.Clusters {
		if !c.First {
			clusters[i] = c.Name
		}
	}
	return qualify(clusters, said)
}

func qualify(clusters []string, said string) string {
	project, address, named := strings.Cut(said, "@")
	if named {
		clusters = slices.DeleteFunc(clusters, func(name string) bool { return name == "" || PartnerAddress(name) != strings.ToLower(address) })
	}
	if len(clusters) != 1 {
		return said
	}
	return Full(project, clusters[0])
}
