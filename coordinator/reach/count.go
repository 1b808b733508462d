package reach

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// scansPerSecond bounds how many machines all counts together may examine in a second. Callers choose their queries, so
// a cache would not limit the leader's work.
const scansPerSecond = 1_000_000

// Count returns how many machines may run a project's tasks with the given needs. It refuses if it is called too often.
func (f *Fleet) Count(project string, needs *protocol.Needs, now task.Millis) (protocol.ReachView, error) {
	if !f.admit(now) {
		return protocol.ReachView{}, protocol.Refuse(protocol.CodeOverloaded, "too many requests to count machines; try again in a second")
	}
	return f.count(project, needs, now), nil
}

// admit charges one count to the current second, and reports whether the budget allows it.
func (f *Fleet) admit(now task.Millis) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now >= f.refill {
		f.scanned, f.refill = 0, now+1000
	}
	if f.scanned >= scansPerSecond {
		return false
	}
	f.scanned += len(f.hosts)
	return true
}

func (f *Fleet) count(project string, needs *protocol.Needs, now task.Millis) protocol.ReachView {
	offers := f.recent(now)
	v := protocol.ReachView{Machines: len(offers)}
	able := f.sift(&v, offers, project, needs)
	if needs.Model.Runs > 0 && !v.AtMost {
		forecast(&v, able, needs)
	}
	countVoters(&v, able, task.PlatformOf(needs.Meter).Native() && needs.App == "")
	return v
}

// sift returns the offers that suit a project's needs, and counts the reasons against the others. It overwrites offers.
func (f *Fleet) sift(v *protocol.ReachView, offers []*offer, project string, needs *protocol.Needs) []*offer {
	platform := task.PlatformOf(needs.Meter)
	native := platform.Native()
	tensors := task.UsesTensors(needs.Meter)
	grant, app := f.grant(project, native), f.grant(project+"/"+needs.App, true)
	client, disk := schedule.Minimums(needs)
	able := offers[:0]
	for _, o := range offers {
		switch {
		case needs.App != "" && o.allows(app, true):
			able = append(able, o)
		case native && o.class.Platform != platform:
			v.Unable.System++
		case !o.class.CanRun(needs.Meter):
			v.Unable.CPU++
		case needs.App != "" && o.cores == 0: // most likely a BOINC client
			v.Unable.Consent++
		case o.outdated || o.meter < client || needs.Cores > 0 && o.cores == 0 || needs.Strict && !o.strict || tensors && o.tensorRoom == 0:
			v.Unable.Client++
		case o.memory != 0 && o.memory < needs.Model.Beside(o.hardware, needs.Memory):
			v.Unable.Memory++
		case o.cores < needs.Cores:
			v.Unable.Cores++
		case !o.allows(grant, native):
			v.Unable.Consent++
		case tensors && o.tensorRoom < disk, !tensors && o.imageRoom < disk: // machines report room for images only once they allow native programs
			v.Unable.Disk++
		case needs.Model.TooSlow(o.hardware):
			v.Unable.Speed++
		default:
			able = append(able, o)
		}
	}
	anywhere := len(able)
	able, v.AtMost = within(able, needs.Regions)
	v.Able, v.Unable.Region = len(able), anywhere-len(able)
	return able
}

// Group is a copy of some machines' offers, which can be read without a lock.
type Group struct {
	fleet  *Fleet
	offers map[task.HostID]*offer // nil for a machine whose offer is unknown
}

// Group returns the latest offers of some machines.
func (f *Fleet) Group(hosts []task.HostID) *Group {
	f.mu.Lock()
	defer f.mu.Unlock()
	g := &Group{f, map[task.HostID]*offer{}}
	for _, host := range hosts {
		g.offers[host] = nil
		if int(host) < len(f.hosts) {
			g.offers[host] = f.hosts[host].offer
		}
	}
	return g
}

// Count returns how many of the hosts are in the group and not known to rule out a project's tasks, and why others do.
func (g *Group) Count(hosts []task.HostID, project string, needs *protocol.Needs) (able int, unable protocol.Unable) {
	var known []*offer
	for _, host := range hosts {
		if o, ok := g.offers[host]; o != nil {
			known = append(known, o)
		} else if ok {
			able++
		}
	}
	var v protocol.ReachView
	g.fleet.sift(&v, known, project, needs)
	return able + v.Able, v.Unable
}

func (o *offer) allows(grant uint64, native bool) bool {
	_, named := slices.BinarySearch(o.grants, grant)
	return named || o.allowAll && !native
}

// within removes the machines outside the regions, and reports whether some such machines may remain. Like the public
// statistics, it ignores parts of countries, and says nothing about a country with only a few machines.
func within(offers []*offer, regions []task.Region) (_ []*offer, atMost bool) {
	if len(regions) == 0 || len(offers) == 0 {
		return offers, false
	}
	machines, required := map[task.Region]int{}, map[task.Region]bool{}
	for _, o := range offers {
		machines[o.country]++
	}
	hidden := func(country task.Region) bool { return country == "" || machines[country] < protocol.LeastShown }
	anyHidden := false
	for _, r := range regions {
		required[r.Country()] = true
		anyHidden = anyHidden || hidden(r.Country())
		atMost = atMost || anyHidden || r != r.Country()
	}
	return slices.DeleteFunc(offers, func(o *offer) bool {
		if hidden(o.country) {
			return !anyHidden
		}
		return !required[o.country]
	}), atMost
}

// countVoters counts the accounts that own the machines, and their votes, in all and within the largest CPU class.
func countVoters(v *protocol.ReachView, offers []*offer, byCPU bool) {
	var everybody voters.Set
	classes := map[string]*voters.Set{} // HostFacts.Check admits only a few
	for _, o := range offers {
		everybody.Add(o.voter)
		if !byCPU {
			continue
		}
		if classes[o.class.CPU] == nil {
			classes[o.class.CPU] = &voters.Set{}
		}
		classes[o.class.CPU].Add(o.voter)
	}
	if !byCPU {
		classes[""] = &everybody
	}
	v.Accounts = everybody.Accounts()
	for _, class := range classes {
		v.Alike = max(v.Alike, class.Accounts())
		if everybody.Votes() > v.Accounts {
			v.WithSites, v.AlikeWithSites = everybody.Votes(), max(v.AlikeWithSites, class.Votes())
		}
	}
}
