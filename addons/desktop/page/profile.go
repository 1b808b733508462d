package page

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/protocol"
)

// score is what the volunteer has contributed.
type score struct {
	protocol.Tally                 // of this machine
	Account        *protocol.Tally // nil unless the owner's other machines add to it
	Lent           bool            // the machine has also computed for partners
}

// scoreOf returns nil if the figures are not known at the moment.
func scoreOf(st control.Status) *score {
	machine, account, complete := st.Tallies()
	if !complete {
		return nil
	}
	lent := slices.ContainsFunc(st.Partners, func(p control.Partner) bool { return p.Seconds > 0 })
	if account == machine {
		return &score{Tally: machine, Lent: lent}
	}
	return &score{Tally: machine, Account: &account, Lent: lent}
}

// Delivered counts the results that are valid or pending.
func (s *score) Delivered() uint64 { return s.Valid + s.PendingResults }

// Instructions returns the work behind the credit in words, such as "3.2 billion", or "" if that is unknown. Every
// result earns at least one credit, so the credit for tiny tasks would overstate their work.
func (s *score) Instructions() string {
	n, unit := float64(s.Credit)+float64(s.PendingCredit), "million"
	if n <= 10*float64(s.Delivered()) {
		return ""
	}
	for _, larger := range []string{"billion", "trillion", "quadrillion", "quintillion"} {
		if n >= 999.5 {
			n, unit = n/1000, larger
		}
	}
	return fmt.Sprintf("%.3g %s", n, unit)
}

// profileForm is the form for the owner's public name and team.
type profileForm struct {
	control.Listing
	Saved bool
	Wrong string
}

func (s *Page) profile(w http.ResponseWriter, r *http.Request) {
	form := profileForm{Listing: control.Listing{Name: strings.TrimSpace(r.PostFormValue("name")), Team: strings.TrimSpace(r.PostFormValue("team"))}}
	switch {
	case r.PostForm.Has("hide"):
		form.Wrong = sentence(s.Clusters.Appear(r.Context(), "", ""))
	case form.Name == "":
		form.Wrong = "Enter a name. A nickname is fine."
	default:
		form.Wrong = sentence(s.Clusters.Appear(r.Context(), form.Name, form.Team))
	}
	if form.Wrong == "" {
		http.Redirect(w, r, "/?saved#you", http.StatusSeeOther)
		return
	}
	d := s.nowOf(r.Context(), s.Machine.Status())
	d.Form = form
	s.render(w, http.StatusUnprocessableEntity, frame{Here: "now", Data: d})
}

// teamPage returns the address of the page of the owner's team on a cluster's site.
func teamPage(k control.Cluster) string {
	return strings.TrimSuffix(k.Site, "/") + protocol.TeamPath(k.Totals.Team.Team)
}
