package site

import (
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/web"
)

func (s *Site) partnersPage(_ *http.Request, top web.Top) (web.Page, error) {
	page := web.Partners{Top: top}
	s.Node.View(func(v *state.State) { page.Agreed = v.Cluster().Partners })
	return page, nil
}
