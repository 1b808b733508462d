package views

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The views in this file are for operators only. The caller checks the reader's role.

// Publishers returns who may publish.
func Publishers(v *state.State) protocol.PublishersView {
	out := protocol.PublishersView{Anyone: v.Cluster().Anyone, Listed: []protocol.PartyView{}}
	for _, key := range v.Cluster().Publishers {
		out.Listed = append(out.Listed, party(v, key))
	}
	return out
}

// parties calls fn for each account and each host, with its last ban.
func (s *Reader) parties(fn func(protocol.PartyView, *state.Ban)) {
	Scan(s, (*state.Registry).AllAccounts, func(_ *state.State, _ task.AccountID, a *state.Account) {
		fn(protocol.PartyView{Key: a.Key, Name: a.Name}, a.Ban)
	})
	Scan(s, (*state.Registry).AllHosts, func(v *state.State, _ task.HostID, h *state.Host) {
		fn(protocol.PartyView{Key: h.Key, Name: h.Name, Account: v.Account(h.Account).Key}, h.Ban)
	})
}

// Bans returns the bans that are in force.
func (s *Reader) Bans() []protocol.BanView {
	bans, now := []protocol.BanView{}, s.Node.Now()
	s.parties(func(p protocol.PartyView, b *state.Ban) {
		if b.Holds(now) {
			bans = append(bans, protocol.BanView{Banned: p, Reason: b.Reason, Since: b.Since, Until: b.Until, By: b.By})
		}
	})
	return bans
}

// maxNamed is how many accounts and hosts of one name are listed.
const maxNamed = 100

// Named finds accounts and hosts by name or by key. A name is never accepted in place of another party's key.
func (s *Reader) Named(name string) []protocol.PartyView {
	found := []protocol.PartyView{}
	key, notKey := task.ParseKey(name)
	s.parties(func(p protocol.PartyView, _ *state.Ban) {
		if len(found) < maxNamed && (notKey == nil && p.Key == key || notKey != nil && p.Name == name) {
			found = append(found, p)
		}
	})
	return found
}

// Accounts returns a page of all accounts, starting at the given ID.
func (s *Reader) Accounts(from task.AccountID) protocol.AccountsPage {
	page, now := []protocol.AccountView{}, s.Node.Now()
	next := scanPage(s, (*state.Registry).AllAccounts, from, func(v *state.State, id task.AccountID, a *state.Account) {
		contribution, _ := v.Registry.ContributionOf(id)
		_, boinc := v.Boinc.ByID(id)
		page = append(page, protocol.AccountView{
			Key: a.Key, Name: a.Name, Created: a.Created, Machines: contribution.Hosts, Credit: contribution.Credit,
			Vouched: a.Known, BOINC: boinc, Banned: a.Ban.Holds(now), Approved: a.Approved,
		})
	})
	return protocol.AccountsPage{Accounts: page, Next: uint32(next)}
}

// Machines returns a page of the active machines, or of all machines, starting at the given ID.
func (s *Reader) Machines(from task.HostID, retired bool) protocol.MachinesPage {
	page, now, list := []protocol.MachineView{}, s.Node.Now(), (*state.Registry).ActiveHosts
	if retired {
		list = (*state.Registry).AllHosts
	}
	next := scanPage(s, list, from, func(v *state.State, id task.HostID, h *state.Host) {
		page = append(page, protocol.MachineView{
			HostView: HostDetails(v, id), AccountKey: v.Account(h.Account).Key, Client: h.Facts.Client,
			Outdated: h.Facts.Outdated(v.Cluster().MinClient), Banned: v.Registry.HostBanned(h, now) != nil,
		})
	})
	return protocol.MachinesPage{Machines: page, Next: uint32(next)}
}

// Usage adds up all jobs by month and project. It reads them in short views. If jobs are archived in between, it
// starts again with longer views, so each job counts once and the scan always ends.
func (s *Reader) Usage() []protocol.Usage {
	type key struct {
		month   string
		project task.ProjectID
	}
	sums, now := map[key]protocol.Usage{}, s.Node.Now()
	add := func(v *state.State, k key, u protocol.Usage) {
		p := v.Project(k.project)
		u.Month, u.Project, u.Account, u.Name = k.month, p.Name, v.Account(p.Owner).Key, v.Account(p.Owner).Name
		u.Add(sums[k])
		sums[k] = u
	}
	var archived *state.Totals // each batch replaces them
	for next, most := task.JobNumber(1), perView; next != 0; {
		s.Node.View(func(v *state.State) {
			if archived != v.Cluster().Archived {
				archived, next, most = v.Cluster().Archived, 1, 2*most
				clear(sums)
				for _, u := range v.Archive.Usage() {
					add(v, key{u.Month, u.Project}, protocol.Usage{Jobs: u.Jobs, Work: u.Work, Transfer: u.Transfer})
				}
			}
			left := most
			for n, j := range v.Work.Resident(next) {
				if left == 0 {
					next = n
					return
				}
				left--
				if j.Of == 0 { // an examination is counted with the job that it checks
					add(v, key{clock(cmp.Or(j.Finished, now), "2006-01"), j.Project}, usageOf(v, n, now))
				}
			}
			next = 0
		})
	}
	all := slices.AppendSeq([]protocol.Usage{}, maps.Values(sums))
	slices.SortFunc(all, func(a, b protocol.Usage) int {
		return cmp.Or(cmp.Compare(a.Month, b.Month), cmp.Compare(a.Project, b.Project))
	})
	return all
}

func usageOf(v *state.State, n task.JobNumber, now task.Millis) protocol.Usage {
	j, spec := v.Job(n)
	counted := v.Shares.Counted(n)
	u := protocol.Usage{Jobs: 1, Work: counted.Credit, Transfer: counted.Transfer()}
	if v.Forgotten(n) {
		return u
	}
	u.Disk = j.Stored
	if v.NeedsInputs(n, v.ServiceTime(now)-state.UnusedKept) || !state.MayLackInputs(j, spec) {
		u.Disk += counted.Inputs
	}
	if !j.Measured() {
		u.Unmeasured = 1
	}
	return u
}
