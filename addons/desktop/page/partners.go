package page

import (
	"net/http"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

type partnersData struct {
	Terms    string
	Projects []control.Project
}

func (s *Page) partners(w http.ResponseWriter, r *http.Request, wrong string) {
	st := s.Machine.Status()
	if st.NeedsCluster() {
		http.Redirect(w, r, "/join", http.StatusSeeOther)
		return
	}
	var projects []control.Project
	if st.Rules.Partners && len(st.Partners) > 0 {
		projects, _ = s.Machine.Projects(r.Context()) // each partner's text says if it is not responding
	}
	s.show(w, "partners", wrong, partnersData{control.PartnerTerms, projects})
}

// choosePartners ignores the URL's query, so a link grants nothing (V2).
func (s *Page) choosePartners(w http.ResponseWriter, r *http.Request) {
	turn := r.PostFormValue("turn")
	form := r.PostForm
	c := control.Change{Allow: form["allow"], Deny: form["deny"], AllowPartners: form["allow_partner"], DenyPartners: form["deny_partner"]}
	if turn != "" {
		c.Partners = new(turn == "on")
	}
	s.change(w, r, c, "/partners", s.partners)
}
