package site

import (
	"net/http"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

func (s *Site) partnersPage(_ *http.Request, top web.Top) (web.Page, error) {
	page := web.Partners{Top: top, Lending: s.Lending(task.Key{})}
	s.Node.View(func(v *state.State) { page.Agreed = v.Cluster().Partners })
	return page, nil
}
