package page

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

type partnersData struct {
	Terms    string
	Partners []partnerCard
}

type partnerCard struct {
	control.Partner
	Projects []partnerProject
}

type partnerProject struct {
	control.Project
	Short     string // its name without the partner's
	Undecided bool
}

// NothingAllowed reports whether the partner is idle because the owner has allowed none of its projects.
func (c partnerCard) NothingAllowed() bool {
	return c.State == control.PartnerServing && len(c.Projects) > 0 && !slices.ContainsFunc(c.Projects, func(p partnerProject) bool { return p.Allowed })
}

// undecided reports whether a project belongs to a partner, and the owner has neither allowed nor denied it.
func undecided(p control.Project, r control.Rules) bool {
	_, partner, _ := strings.Cut(p.Name, "@")
	return p.Partner && !p.Allowed && !slices.Contains(r.Denied, p.Name) && !slices.Contains(r.Denied, control.Full(control.All, partner))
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
	d := partnersData{Terms: control.PartnerTerms}
	for _, partner := range st.Partners {
		card := partnerCard{Partner: partner}
		for _, p := range projects {
			name, ofPartner := strings.CutSuffix(p.Name, "@"+partner.Name)
			if ofPartner && p.Partner && partner.State == control.PartnerServing {
				card.Projects = append(card.Projects, partnerProject{p, name, undecided(p, st.Rules)})
			}
		}
		d.Partners = append(d.Partners, card)
	}
	s.show(w, "partners", wrong, d)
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
