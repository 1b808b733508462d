package views

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/health"
	"github.com/sheafgrid/sheaf/coordinator/reach"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// EachKind calls fn for each kind of active host. It takes a new view for each perView kinds.
func (s *Reader) EachKind(fn func(*state.HostKind)) {
	for at, more := 0, true; more; {
		s.Node.View(func(v *state.State) {
			kinds := v.Registry.HostKinds()
			for end := min(at+perView, len(kinds)); at < end; at++ {
				fn(&kinds[at])
			}
			more = at < len(kinds)
		})
	}
}

// Census summarizes the active machines, to explain what jobs are waiting for. All jobs and readers share one census.
// Its numbers of accounts are exact up to task.MaxReplicate, since no job needs more.
type Census struct {
	hosts    int                   // enrolled at the time of the count
	online   bool                  // a machine has called lately
	accounts []uint64              // each account's largest offer of memory, ascending
	offers   []uint64              // how much memory machines offer, ascending
	aside    bool                  // all connected machines have paused
	waiting  [2]task.AccountID     // up to two accounts whose jobs have unassigned tasks
	alike    map[task.Platform]int // the number of accounts in each platform's largest class of CPUs

	pinnable      int                   // accounts with a machine that can run pinned images
	pinnableAlike int                   // the most of those in one class
	compiling     map[task.StageID]bool // some machine is compiling the program of these stages

	tooLong map[task.StageID]task.Millis // see Dispatcher.TooLong
	retired bool                         // some machines have retired

	outage  *protocol.Problem         // what stops every job, if anything
	facts   health.Facts              // for what stops a single job
	starved map[task.JobNumber]string // see Reader.Starved
	calling []task.HostID             // the machines whose calls are not overdue
	holding []task.HostID             // the online machines that have tasks
	offered *reach.Group              // their offers; nil if this node does not know who is calling
	widest  int                       // see reach.Fleet.Widest

	withSites *Census // the same, with each machine of a trusted site counted like an account; nil if there are none
}

const unsaid = math.MaxUint64 // the offer of a machine that does not say how much memory it has

// roomy returns how many accounts offer at least this much memory.
func (c *Census) roomy(memory uint64) int {
	less, _ := slices.BinarySearch(c.accounts, memory)
	return len(c.accounts) - less
}

// below returns the largest offer that is less than memory, or 0.
func (c *Census) below(memory uint64) uint64 {
	if less, _ := slices.BinarySearch(c.offers, memory); less > 0 {
		return c.offers[less-1]
	}
	return 0
}

// checkers returns the most accounts that can check each other's results of a native program byte for byte.
func (c *Census) checkers(meter uint16, pooled bool) int {
	switch {
	case pooled:
		return c.pinnable
	case meter == task.MeterPinnedAMD64:
		return c.pinnableAlike
	}
	return c.alike[task.PlatformOf(meter)]
}

func (c *Census) othersWait(than task.AccountID) bool {
	return c.waiting[0] != 0 && c.waiting[0] != than || c.waiting[1] != 0
}

// Census returns a cached census. It counts again after a second, or when the fleet has grown by a sixteenth, so a
// small cluster shows each new machine at once.
func (s *Reader) Census() *Census {
	hosts := 0
	s.Node.View(func(v *state.State) { hosts = v.HostCount() })
	outdated := func(last *Census) bool {
		return hosts > last.hosts+last.hosts/16 || (last.outage == nil) != (s.outage() == nil)
	}
	return s.counted.GetUnless(FreshFor, outdated, func() *Census { return s.count(hosts) })
}

func (s *Reader) outage() *protocol.Problem {
	if s.Health == nil {
		return nil
	}
	return s.Health().Blocking(protocol.AbilityResults)
}

func (s *Reader) count(hosts int) *Census {
	c := &Census{hosts: hosts, outage: s.outage()}
	if s.Facts != nil {
		c.facts = s.Facts()
	}
	if s.Starved != nil {
		c.starved = s.Starved()
	}
	s.rollCall(c)
	var offers []offer
	s.EachKind(func(k *state.HostKind) {
		c.offers = append(c.offers, cmp.Or(k.Memory, unsaid))
		for _, account := range k.SomeAccounts(task.MaxReplicate) {
			offers = append(offers, offer{voters.Voter{Account: account}, k.Class, k.Memory})
		}
	})
	c.aside, c.compiling, c.tooLong = s.Dispatch.Aside(), s.Dispatch.Compiling(), s.Dispatch.TooLong()
	s.Node.View(func(v *state.State) {
		counts := v.Registry.HostCounts()
		c.retired = counts.Active < counts.Enrolled
		c.online = v.Registry.Online(v.Cluster().Now).Hosts > 0
		for _, n := range v.ActiveJobs() {
			j, _ := v.Job(n)
			st := v.Stage(v.CurrentStage(n))
			switch {
			case st.Cursor == st.Count || j.Account == c.waiting[0]:
			case c.waiting[0] == 0:
				c.waiting[0] = j.Account
			default:
				c.waiting[1] = j.Account
				return
			}
		}
	})
	slices.Sort(c.offers)
	c.countVoters(offers)
	if machines := s.siteOffers(); len(machines) > 0 {
		sites := map[task.AccountID]bool{}
		for _, m := range machines {
			sites[m.voter.Account] = true
		}
		others := slices.DeleteFunc(offers, func(o offer) bool { return sites[o.voter.Account] })
		c.withSites = new(*c)
		c.withSites.countVoters(append(others, machines...))
	}
	return c
}

// offer is a kind of machine that a voter has.
type offer struct {
	voter  voters.Voter
	class  task.Class
	memory uint64
}

// countVoters sets the fields that count accounts.
func (c *Census) countVoters(offers []offer) {
	most, members := map[voters.Voter]uint64{}, map[task.Class]map[voters.Voter]bool{}
	for _, o := range offers {
		if members[o.class] == nil {
			members[o.class] = map[voters.Voter]bool{}
		}
		most[o.voter], members[o.class][o.voter] = max(most[o.voter], cmp.Or(o.memory, unsaid)), true
	}
	c.alike, c.pinnableAlike = map[task.Platform]int{}, 0
	c.accounts = slices.Sorted(maps.Values(most))
	pinnable := map[voters.Voter]bool{}
	for class, accounts := range members {
		c.alike[class.Platform] = max(c.alike[class.Platform], len(accounts))
		if class.CanRun(task.MeterPinnedAMD64) {
			maps.Copy(pinnable, accounts)
			c.pinnableAlike = max(c.pinnableAlike, len(accounts))
		}
	}
	c.pinnable = len(pinnable)
}
