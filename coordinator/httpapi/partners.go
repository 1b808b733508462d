package httpapi

import (
	"net/http"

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
	s.Node.View(func(v *state.State) { list = views.Partners(v, key) })
	if len(list.Cluster.URLs) == 0 { // a new or restored cluster takes a moment to record its first member
		return nil, answer.Later(300, "the cluster is still starting; try again in a moment")
	}
	return list, nil
}

func (s *Server) signedPartners(r *http.Request) ([]byte, error) {
	list, err := s.partners(r)
	if err != nil {
		return nil, err
	}
	return s.Log.Sign(publiclog.PartnersHeading, list)
}
