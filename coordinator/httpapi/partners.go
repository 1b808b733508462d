package httpapi

import (
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/publiclog"
)

func (s *Server) partners(*http.Request) (list any, err error) {
	key, err := s.Log.Key()
	if err != nil {
		return nil, err
	}
	s.Node.View(func(v *state.State) { list = views.Partners(v, key) })
	return list, nil
}

func (s *Server) signedPartners(r *http.Request) ([]byte, error) {
	list, err := s.partners(r)
	if err != nil {
		return nil, err
	}
	return s.Log.Sign(publiclog.PartnersHeading, list)
}
