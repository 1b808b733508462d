// Package reach counts the machines that may run a job, before the job is submitted.
//
// The replicated state does not record which projects a machine allows, how new its client is, or how much disk space it
// has for images. Machines report all this in every exchange, so the leader remembers each machine's latest offer in
// memory. Only totals leave this package, and counting never locks the state.
package reach

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	// keptFor is how long an offer counts. It covers the time for which the state, which rounds to whole minutes,
	// considers the machine online.
	keptFor = state.OnlineFor + 60_000
	// tabKeptFor is shorter, because a tab often closes without a farewell. It covers the longest rest.
	tabKeptFor = protocol.MaxRest + 30_000

	// Each machine may list ownGrants permissions. Longer lists share a budget of sharedGrants, which take 32 MiB.
	// A machine whose list does not fit is left out of the count.
	ownGrants    = 16
	sharedGrants = 4 << 20
)

// Fleet holds the latest offer of each machine. It is safe for concurrent use.
type Fleet struct {
	seed, nativeSeed maphash.Seed

	mu      sync.Mutex
	hosts   []entry             // indexed by host ID
	widest  map[int]task.Millis // until when a machine with so many cores counts as online
	shared  int                 // how much of sharedGrants is in use
	scanned int                 // how much of scansPerSecond is in use
	refill  task.Millis         // when scanned returns to zero
}

type entry struct {
	offer *offer // nil if unknown
	until task.Millis
}

// offer is immutable, so it can be read without the lock.
type offer struct {
	traits
	grants []uint64 // sorted hashes of the owner's permissions
}

type traits struct {
	class      task.Class
	country    task.Region
	memory     uint64 // 0 if the machine does not say
	hardware   protocol.Hardware
	allCores   int
	cores      int // 0 if it runs no task with a workspace
	imageRoom  uint64
	tensorRoom uint64
	grantSum   uint64 // detects changed permissions without an allocation
	voter      voters.Voter
	meter      uint16
	allowAll   bool
	outdated   bool
	strict     bool // its client knows task.Image.Strict
}

// NewFleet returns a fleet with no machines.
func NewFleet() *Fleet {
	return &Fleet{seed: maphash.MakeSeed(), nativeSeed: maphash.MakeSeed(), widest: map[int]task.Millis{}}
}

// grant hashes a permission. It takes a name rather than an ID, since owners may allow a project before it exists.
func (f *Fleet) grant(project string, native bool) uint64 {
	if native {
		return maphash.String(f.nativeSeed, project)
	}
	return maphash.String(f.seed, project)
}

func (f *Fleet) eachGrant(h *schedule.Host, fn func(uint64)) {
	for _, project := range h.Allow {
		fn(f.grant(project, false))
	}
	for _, project := range h.Native {
		fn(f.grant(project, true))
	}
	for _, app := range h.Apps {
		fn(f.grant(app, true))
	}
	for _, gpu := range h.GPUs {
		for _, app := range gpu.Apps {
			fn(f.grant(app, true))
		}
	}
}

// Note records a machine's offer. outdated means that its client is older than the cluster's minimum version.
func (f *Fleet) Note(h *schedule.Host, outdated bool) {
	if h.Referee != 0 {
		return
	}
	t := traits{
		class: h.Class, country: h.Region.Country(), memory: h.Memory, imageRoom: h.ImageRoom, tensorRoom: h.TensorRoom,
		voter: h.Voter(true), meter: h.Meter, allowAll: h.AllowAll, outdated: outdated, strict: h.Strict, hardware: h.Hardware, allCores: max(h.Cores, 1),
	}
	if h.Widest > 0 {
		t.cores = max(h.Cores, 1)
	}
	count := 0
	f.eachGrant(h, func(hash uint64) { t.grantSum, count = t.grantSum+hash, count+1 })

	f.mu.Lock()
	defer f.mu.Unlock()
	if missing := int(h.ID) + 1 - len(f.hosts); missing > 0 {
		f.hosts = append(f.hosts, make([]entry, missing)...)
	}
	e := &f.hosts[h.ID]
	e.until = h.Now + keptFor
	if h.Class.OS == "js" {
		e.until = h.Now + tabKeptFor
	}
	f.widest[min(t.cores, task.MaxCores)] = e.until
	if e.offer != nil && e.offer.traits == t {
		return
	}
	f.drop(e)
	if f.shared+excess(count) > sharedGrants {
		return
	}
	grants := make([]uint64, 0, count)
	f.eachGrant(h, func(hash uint64) { grants = append(grants, hash) })
	slices.Sort(grants)
	e.offer = &offer{t, grants}
	f.shared += excess(count)
}

// Widest returns the most cores that a recently seen machine offers to one task, or 0 if none has said.
func (f *Fleet) Widest(now task.Millis) (most int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for cores, until := range f.widest {
		if now < until {
			most = max(most, cores)
		}
	}
	return most
}

func excess(grants int) int { return max(grants-ownGrants, 0) }

// drop forgets an entry's offer. The caller holds the lock.
func (f *Fleet) drop(e *entry) {
	if e.offer != nil {
		f.shared -= excess(len(e.offer.grants))
		e.offer = nil
	}
}

// Forget drops the offer of a tab or a batch host that has closed.
func (f *Fleet) Forget(host task.HostID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if int(host) < len(f.hosts) {
		f.drop(&f.hosts[host])
	}
}

// Declines reports whether a machine's latest offer rules out the tasks of a stalled stage.
func (f *Fleet) Declines(host task.HostID, s *state.Stall) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if int(host) >= len(f.hosts) || f.hosts[host].offer == nil {
		return false
	}
	o := f.hosts[host].offer
	if s.App != nil && o.allows(f.grant(s.Project+"/"+s.App.Name, true), true) {
		return false
	}
	return o.outdated || o.memory != 0 && o.memory+2*o.hardware.CardMemory < s.Memory || !o.allows(f.grant(s.Project, s.Native), s.Native)
}

// Reset forgets all offers. A new leader calls it, since machines may have told other leaders of changes.
func (f *Fleet) Reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hosts, f.shared, f.refill = nil, 0, 0
}

// recent returns the offers that still count, and forgets the others.
func (f *Fleet) recent(now task.Millis) []*offer {
	f.mu.Lock()
	defer f.mu.Unlock()
	offers := make([]*offer, 0, len(f.hosts))
	for i := range f.hosts {
		if e := &f.hosts[i]; now > e.until {
			f.drop(e)
		} else if e.offer != nil {
			offers = append(offers, e.offer)
		}
	}
	return offers
}
