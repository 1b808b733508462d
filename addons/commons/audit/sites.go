package audit

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// FaultSite means that an account confirmed its own results without permission, or that the list of sites is invalid.
const FaultSite = "site not trusted"

// sites is what the log has said about trusted sites.
type sites struct {
	trusted map[task.Key]bool
	removed map[task.Key]uint64  // the entry that last removed each site
	counted map[chunkName]uint64 // results that were confirmed within sites
}

func newSites() sites {
	return sites{map[task.Key]bool{}, map[task.Key]uint64{}, map[chunkName]uint64{}}
}

// site checks that only an admin changes the list, and that only a trusted site is removed.
func (a *Audit) site(s *protocol.AnnouncedSite) {
	if len(a.roles) > 0 && a.roles[s.By] != protocol.RoleAdmin {
		a.report(FaultRole, "key %s changed the trusted sites, but has the role %s", s.By, a.roles[s.By])
	}
	if err := protocol.CheckSiteName(maskUnknown(s.Name)); err != nil {
		a.report(FaultSite, "account %s: %v", s.Account, err)
	}
	if !s.Trusted && a.whole && !a.sites.trusted[s.Account] {
		a.report(FaultSite, "account %s was removed from the trusted sites, but was not among them", s.Account)
		return
	}
	a.sites.trusted[s.Account] = s.Trusted
	if !s.Trusted {
		a.sites.removed[s.Account] = a.entry
	}
}

// siteResults checks that the job asked for trusted sites, that the site was trusted at some time while the job ran, and
// that the chunk has that many accepted results.
func (a *Audit) siteResults(r *protocol.AnnouncedSiteResults) {
	g := a.jobs.agreed[r.Job]
	trusted, known := a.sites.trusted[r.Account]
	switch {
	case g.AnnouncedAgreement == nil && !a.whole:
		return
	case g.AnnouncedAgreement == nil || !g.TrustedSites:
		a.report(FaultSite, "account %s confirmed its own results in job %s, which has no current agreement that allows it", r.Account, r.Job)
	case !trusted && (known || a.whole) && a.sites.removed[r.Account] <= g.entry:
		a.report(FaultSite, "account %s confirmed its own results in job %s, but was not a trusted site while the job ran", r.Account, r.Job)
	}
	name, last := chunkName{levelName{r.Job, r.Level}, r.First / chunkTasks}, a.releases.last
	a.sites.counted[name] += min(r.Results, chunkTasks+1)
	if last == nil || last.Job != r.Job || last.Level != r.Level || last.First != r.First || a.sites.counted[name]+uint64(last.Failed) > last.Tasks {
		a.report(FaultRelease, "the preceding release does not contain the %d results of %s that account %s confirmed", r.Results, name.levelName, r.Account)
	}
	if !a.wrong {
		a.tally.WithinSites += r.Results
	}
}

// holdSiteResults checks that a sheaf has enough results that different hosts confirmed. Sheaves name no accounts or
// machines, so it cannot check whose hosts those were.
func (e *Evidence) holdSiteResults(entry uint64, s *sheaves.Sheaf, claimed uint64) {
	confirmed := uint64(0)
	for i := range s.Tasks {
		hosts := map[task.Key]bool{}
		for _, a := range s.Tasks[i].Attempts {
			if a.End == sheaves.Valid {
				hosts[s.Hosts[a.Host]] = true
			}
		}
		if len(hosts) > 1 {
			confirmed++
		}
	}
	if confirmed < claimed {
		e.report(entry, "the log says that %d results were confirmed within sites, but only %d were returned by different hosts", claimed, confirmed)
	}
}
