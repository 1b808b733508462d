package httpapi

import (
	"errors"
	"net/http"
	"net/netip"

	"github.com/sheafgrid/sheaf/internal/web"
)

// Network is where a request comes from, also one that another node passed on. The zero value says nothing.
func (s *Server) Network(r *http.Request) netip.Prefix { return s.networkOf(r) }

// CheckName refuses a name that the list of volunteers could not show.
func (*Server) CheckName(name string) error {
	return errors.Join(checkText("name", name, 64), checkName(name))
}

// SendPage answers with a gateway's page, in the frame that all pages have.
func (s *Server) SendPage(w http.ResponseWriter, status int, page func(web.Top) web.Page) {
	s.sendPage(w, page(s.top(w, "")), status)
}
