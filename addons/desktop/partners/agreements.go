package partners

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// MaxServed limits the partners of all homes together.
const MaxServed = protocol.MaxPartners

// Agreement is everything that the homes' lists say about one partner.
type Agreement struct {
	Cluster  protocol.ClusterRef `json:"cluster"`
	Referrer remote.Network      `json:"referrer"` // of the list that Cluster came from
	Lenders  []control.Lender    `json:"lenders"`
	Verified time.Time           `json:"verified,omitzero"` // when it last showed its key; set only in stored agreements

	Referral *List                `json:"-"` // the list of the home that gives the most, which is credited with the loan
	State    control.PartnerState `json:"-"`
	Text     string               `json:"-"` // explains State
}

// Wanted reports whether the partner should be served, provided that it shows the right key.
func (a *Agreement) Wanted() bool { return a.State == control.PartnerChecking }

// Address returns the name by which the owner refers to the partner.
func (a *Agreement) Address() string { return control.PartnerAddress(a.Cluster.URLs[0]) }

// LocalID identifies the partner on this machine. It is derived from the key, because a partner can claim any ID.
func (a *Agreement) LocalID() task.ClusterID {
	sum := task.Sum([]byte(a.Cluster.Key))
	return task.ClusterID(sum[:])
}

// View describes the agreement to the owner.
func (a *Agreement) View(r *plan.Rules) control.Partner {
	return control.Partner{
		Name: a.Address(), Title: a.Cluster.Name, ID: a.Cluster.ID, Lenders: a.Lenders, State: a.State, Text: a.Text,
		Denied: r.Partners.About(a.Address(), a.Cluster.ID).Denied,
	}
}

// Homes is what a client knows about its own clusters, apart from the rules. Its methods do no I/O.
type Homes struct {
	First  task.ClusterID   // the first cluster, which has no ID in the rules; zero until it has answered
	Others []task.ClusterID // every other cluster that the owner has ever joined
	Lists  map[task.ClusterID]*List
}

// joined returns the clusters that the owner has joined and not left.
func (h *Homes) joined(r *plan.Rules) []plan.Cluster {
	if r.Left {
		return r.Clusters
	}
	return append([]plan.Cluster{{ID: h.First, Weight: max(r.First, 1), Projects: r.Projects}}, r.Clusters...)
}

// Agreements returns the partners that the homes list, and decides which of them to serve.
func (h *Homes) Agreements(r *plan.Rules) []Agreement {
	var all []Agreement
	largest := map[string]int{} // by key: the largest loan so far
	for _, home := range h.joined(r) {
		list := h.Lists[home.ID]
		if list == nil {
			continue
		}
		for _, p := range list.Partners {
			i := slices.IndexFunc(all, func(a Agreement) bool { return a.Cluster.Key == p.Cluster.Key })
			if i < 0 {
				i, all = len(all), append(all, Agreement{Cluster: p.Cluster, Referrer: list.Network, Referral: list})
			}
			all[i].Lenders = append(all[i].Lenders, control.Lender{Name: list.Cluster.Label(), ID: home.ID, Share: int(p.Share)})
			if loan := home.Weight * int(p.Share); loan > largest[p.Cluster.Key] {
				all[i].Referral, largest[p.Cluster.Key] = list, loan
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Agreement) int { return largest[b.Cluster.Key] - largest[a.Cluster.Key] })
	var served []Agreement
	for i := range all {
		a := &all[i]
		a.State, a.Text = h.judge(r, a, served)
		if a.Wanted() {
			served = append(served, *a)
		}
	}
	return all
}

// judge decides whether to serve a partner in addition to others. Requests are signed for a cluster ID, so a partner
// that claimed the ID of one of the owner's clusters could replay them there.
func (h *Homes) judge(r *plan.Rules, a *Agreement, served []Agreement) (control.PartnerState, string) {
	id, address := a.Cluster.ID, a.Address()
	switch {
	case slices.ContainsFunc(h.joined(r), func(c plan.Cluster) bool { return c.ID == id }):
		return control.PartnerJoined, "Not served as a partner, because you have joined a cluster with this ID yourself."
	case id == h.First || slices.Contains(h.Others, id):
		return control.PartnerRefused, "Not served, because you left a cluster with this ID. To compute for it again: sheaf client join URL"
	case r.Partners.About(address, id).Denied:
		return control.PartnerDenied, "You have denied this partner."
	case !r.Partners.On:
		return control.PartnerOff, "Partners are turned off."
	case h.First.IsZero() && !r.Left:
		return control.PartnerRefused, "Not served until your first cluster has answered, so that their IDs can be compared."
	case strings.Contains(address, "://"): // the rules could not record a denial
		return control.PartnerRefused, "Not served, because its address contains another address."
	case h.hasAddress(r, address),
		slices.ContainsFunc(served, func(other Agreement) bool { return other.Cluster.ID == id || other.Address() == address }):
		return control.PartnerRefused, "Not served, because this machine computes for a different cluster with the same ID or address."
	case len(served) == MaxServed:
		return control.PartnerRefused, fmt.Sprintf("Not served, because the limit is %d partners. Deny another one to make room.", MaxServed)
	}
	return control.PartnerChecking, "Waiting to check the partner's key."
}

// hasAddress reports whether a home was joined at an address, or announces it.
func (h *Homes) hasAddress(r *plan.Rules, address string) bool {
	matches := func(url string) bool { return control.PartnerAddress(url) == address }
	return slices.ContainsFunc(h.joined(r), func(home plan.Cluster) bool {
		list := h.Lists[home.ID]
		return matches(home.URL) || list != nil && slices.ContainsFunc(list.Cluster.URLs, matches)
	})
}

// Projects returns the partner's projects that may run (V2). known lists the projects that it is known to have.
func (h *Homes) Projects(r *plan.Rules, a *Agreement, known []string) plan.Projects {
	allAtHome := slices.ContainsFunc(h.joined(r), func(home plan.Cluster) bool {
		return home.AllowAll && slices.ContainsFunc(a.Lenders, func(l control.Lender) bool { return l.ID == home.ID })
	})
	choice := r.Partners.About(a.Address(), a.Cluster.ID)
	return choice.Projects(allAtHome, known)
}
