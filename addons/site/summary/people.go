package summary

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxSystems = 100 // operating systems in Volunteers

// Volunteers describes the listed accounts and teams, and the fleet's operating systems and concentration.
type Volunteers struct {
	protocol.PeopleView
	Systems []web.System
	Spread  protocol.AnnouncedConcentration
}

// Volunteers returns the public list of volunteers. It may be a second old.
func (s *Reader) Volunteers() Volunteers { return s.people.Get(views.FreshFor, s.everybody) }

func (s *Reader) everybody() (p Volunteers) {
	accounts, teams, kinds := map[task.AccountID]*protocol.ListedAccount{}, map[string]*protocol.ListedTeam{}, map[string]*web.System{}
	s.Node.View(func(v *state.State) { p.Unlisted, p.Spread = v.Registry.HostCounts().Accounts, v.Cluster().Spread })
	views.Scan(s.Reader, (*state.Registry).ListedAccounts, func(v *state.State, id task.AccountID, a *state.Account) {
		if c, ok := v.Registry.ContributionOf(id); ok {
			accounts[id] = &protocol.ListedAccount{Name: a.Listed, Team: a.Team, TeamName: v.Registry.TeamName(a.Team), Machines: c.Hosts, Valid: c.Valid, Credit: c.Credit}
			p.Unlisted = max(p.Unlisted-min(c.Hosts, 1), 0)
			if a.Team != "" && teams[a.Team] == nil {
				teams[a.Team] = v.Registry.Team(a.Team)
			}
		}
	})
	s.EachKind(func(k *state.HostKind) {
		name := SystemName(k.Class.Platform)
		if kinds[name] == nil {
			kinds[name] = &web.System{Name: name}
		}
		kinds[name].Machines += k.Hosts
		kinds[name].Cores += k.Cores
	})
	p.Accounts = first(protocol.MaxListed, accounts, func(a, b *protocol.ListedAccount) int {
		return cmp.Or(cmp.Compare(b.Credit, a.Credit), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Team, b.Team))
	})
	p.Teams = first(protocol.MaxListed, teams, func(a, b *protocol.ListedTeam) int {
		return cmp.Or(cmp.Compare(b.Credit, a.Credit), cmp.Compare(a.Team, b.Team))
	})
	p.Systems = first(maxSystems, kinds, func(a, b *web.System) int {
		return cmp.Or(cmp.Compare(b.Machines, a.Machines), cmp.Compare(a.Name, b.Name))
	})
	return p
}

// first sorts the values of a map, and returns up to most of them.
func first[K comparable, V any](most int, all map[K]*V, order func(a, b *V) int) []V {
	out := make([]V, 0, min(len(all), most))
	for _, v := range slices.SortedFunc(maps.Values(all), order)[:cap(out)] {
		out = append(out, *v)
	}
	return out
}

// SystemName returns a platform's name for people, such as "macOS arm64".
func SystemName(p task.Platform) string {
	if p.OS == "js" {
		return "Browser tab"
	}
	names := map[string]string{"linux": "Linux", "darwin": "macOS", "windows": "Windows", "freebsd": "FreeBSD"}
	return cmp.Or(names[p.OS], p.OS) + " " + p.Arch
}

const maxErringShown = 20 // machines with wrong results, on the operator's page

// ErringHosts returns the active machines with the most wrong results among the final ones. It is for operators only.
func (s *Reader) ErringHosts() (hosts []protocol.HostView) {
	views.Scan(s.Reader, (*state.Registry).ActiveHosts, func(v *state.State, id task.HostID, h *state.Host) {
		if h.Wrong > 0 {
			hosts = append(hosts, views.HostDetails(v, id))
		}
	})
	slices.SortStableFunc(hosts, func(a, b protocol.HostView) int { return cmp.Compare(b.Wrong, a.Wrong) })
	return slices.Clone(hosts[:min(len(hosts), maxErringShown)])
}
