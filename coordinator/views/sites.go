package views

import (
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

// trustedSites returns that section of the policy, or nil if it is empty.
func trustedSites(v *state.State) *protocol.TrustedSites {
	var sites protocol.TrustedSites
	for _, id := range v.Cluster().Sites {
		sites = append(sites, protocol.TrustedSite{Account: v.Account(id).Key, Name: v.Account(id).Site})
	}
	if sites == nil {
		return nil
	}
	return &sites
}

// siteResults counts only final results, so anyone may see them (T3).
func siteResults(v *state.State, j *state.Job) (all []protocol.SiteResults) {
	for _, c := range j.Sites {
		a := v.Account(c.Account)
		all = append(all, protocol.SiteResults{Account: a.Key, Name: a.Site, Results: c.Results, Removed: !v.Cluster().Trusts(c.Account)})
	}
	return all
}

// siteOf returns the key of the site within which a result was confirmed, or the zero key.
func (s *Reader) siteOf(l Level, chunk *sheaves.Sheaf, i uint64) (site task.Key) {
	if l.sites {
		s.Node.View(func(v *state.State) { site = v.Account(v.Work.SiteOf(l.Stage, chunk, i)).Key })
	}
	return site
}

// siteScan is how many of a site's newest hosts a census examines. A site adds a host with every allocation.
const siteScan = 4096

// siteOffers returns what the active machines of trusted sites offer.
func (s *Reader) siteOffers() (offers []offer) {
	var sites []task.AccountID
	s.Node.View(func(v *state.State) { sites = v.Cluster().Sites }) // the list is replaced, never changed
	for _, site := range sites {
		s.Node.View(func(v *state.State) {
			examined := 0
			for id, h := range v.Registry.HostsOf(site) {
				if h.Computes() && !v.Registry.Retired(id) && h.Facts.Machine != 0 {
					offers = append(offers, offer{voters.Voter{Account: site, Machine: h.Facts.Machine}, h.Facts.Class(), h.Facts.Memory})
				}
				examined++
				if examined == siteScan {
					return
				}
			}
		})
	}
	return offers
}

// forJob returns the census that counts voters as a job does.
func (c *Census) forJob(spec *task.JobSpec) *Census {
	if spec.Check.TrustedSites && c.withSites != nil {
		return c.withSites
	}
	return c
}

// siteAdvice says how trusted sites could help a job that waits for another account, or returns "".
func siteAdvice(v *state.State, n task.JobNumber, owner bool, there *Census) string {
	_, spec := v.Job(n)
	stage := v.CurrentStage(n)
	level := v.Stage(stage).Level
	blocked := func(c *Census) bool {
		why, _ := lacks(spec, level, c, "")
		return why != ""
	}
	stalled := owner && v.StageOpen(stage) == 0 && awaitsConfirmation(v, stage) // only the publisher may know (T3)
	switch {
	case !stalled && !blocked(there.forJob(spec)):
		return ""
	case spec.Check.TrustedSites && len(v.Cluster().Sites) == 0:
		return "This job accepts trusted sites, but the cluster has none; its operator can add one with: sheaf operator sites trust"
	case spec.Check.TrustedSites:
		return "Another machine of a trusted site would also do; clients on the same node count as one machine."
	case there.withSites == nil || blocked(there.withSites) || spec.Prove != nil || spec.Compare != nil:
		return ""
	}
	flag := ", or with --trusted-sites"
	if spec.Check.Bound != 0 {
		flag = " in place of the bound"
	}
	return fmt.Sprintf("A trusted site's machines could confirm each other; to allow that, resubmit with check: {replicate: %d, trusted_sites: yes}%s.", max(2, spec.Check.Replicate), flag)
}

// awaitsConfirmation reports whether the first waiting task of a stage already has a result.
func awaitsConfirmation(v *state.State, stage task.StageID) bool {
	i, ok := v.Work.Waiting(stage, 0, validation.Checks)
	if !ok {
		return false
	}
	t, _ := v.Task(stage, i)
	return t.Reported > 0
}
