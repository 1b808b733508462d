package loans

import (
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
)

func (s *Server) partners(*http.Request) (any, error) {
	key, err := s.Log.Key()
	if err != nil {
		return nil, err
	}
	var list protocol.PartnerList
	s.Node.View(func(v *state.State) { list = partnerList(v, key) })
	if len(list.Cluster.URLs) == 0 { // a new or restored cluster takes a moment to record its first member
		return nil, answer.Later(300, "the cluster is still starting; try again in a moment")
	}
	return list, nil
}

func (s *Server) serveSignedPartners(w http.ResponseWriter, r *http.Request) error {
	list, err := s.partners(r)
	if err != nil {
		return err
	}
	signed, err := s.Log.Sign(publiclog.PartnersHeading, list)
	if err == nil {
		answer.Send(w, http.StatusOK, answer.Text, "no-cache", signed)
	}
	return err
}

// partnerList returns the cluster's partner list. logKey is the key of its public log.
func partnerList(v *state.State, logKey string) protocol.PartnerList {
	c := v.Cluster()
	own := protocol.ClusterRef{ID: c.ID, Name: c.Name(), Key: logKey, URLs: []string{}}
	for _, m := range views.Members(v) {
		if len(own.URLs) < protocol.MaxClusterURLs && !slices.Contains(own.URLs, m.URL) { // members may share a load balancer
			own.URLs = append(own.URLs, m.URL)
		}
	}
	p := c.Partners
	return protocol.PartnerList{Cluster: own, Version: p.Version, Changed: p.Changed, Partners: append([]protocol.Partner{}, p.Partners...), Closing: p.Closing}
}
