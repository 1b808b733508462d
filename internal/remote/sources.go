package remote

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// sourceKind is what a source of downloads is called in the log, and how much patience it gets.
type sourceKind struct {
	name string
	// patience is the least time that a part may take before another source is asked too. A mirror gets more, because
	// it may have to fetch the part first.
	patience time.Duration
	// firstBackoff is how long a source is avoided after a failure. It doubles with each failure in a row.
	firstBackoff time.Duration
}

var (
	coordinator = sourceKind{"coordinator", 3 * time.Second, 5 * time.Second}
	mirror      = sourceKind{"mirror", 10 * time.Second, time.Minute}
	siteCache   = sourceKind{"cache", 10 * time.Second, time.Minute}
	hub         = sourceKind{"hub", 10 * time.Second, time.Minute}
)

const (
	longestBackoff = 10 * time.Minute
	wrongBackoff   = 24 * time.Hour   // for a mirror that sent wrong bytes
	bucketBackoff  = 5 * time.Minute  // for a bucket that did not answer
	firstPatience  = 20 * time.Second // for a source that is sending, while the speed of this machine's line is unknown
	slowFactor     = 4                // a part is overdue once it takes this many times as long as the last one
)

type sourceKey struct {
	kind sourceKind
	at   protocol.Address
}

// source is a server of public blobs.
type source struct {
	sourceKey
	// rangesOnly is until when, in Unix seconds, it is taken not to know protocol.PartPath: it is a plain web server.
	rangesOnly atomic.Int64
	// bucketFailed is until when, in Unix seconds, a coordinator is asked to send blobs itself instead of redirecting.
	bucketFailed atomic.Int64
	location     atomic.Pointer[location] // of a file on the hub

	// Guarded by Downloader.mu.
	failures   int   // in a row
	failure    error // why it was last avoided; nil once it has sent a part again
	avoidUntil time.Time
	distrusted time.Time // until when it is avoided for wrong bytes
}

func (s *source) avoided() bool { return time.Now().Before(s.avoidUntil) }

// maxSources bounds how many sources are remembered; addresses come and go over the life of a client.
const maxSources = 2 * (protocol.MaxMirrors + maxMembers)

func (d *Downloader) source(kind sourceKind, at protocol.Address) *source {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := sourceKey{kind, at}
	if d.sources[key] == nil {
		if len(d.sources) >= maxSources {
			clear(d.sources)
		}
		d.sources[key] = &source{sourceKey: key}
	}
	return d.sources[key]
}

// tiers groups the sources other than coordinators: the site's cache, the mirrors of each region that the site is in
// from the smallest up, and the mirrors for everybody.
func (d *Downloader) tiers(site Site, mirrors []protocol.Mirror) (tiers [][]*source) {
	if at, allowed := d.ownersAddress(site.Cache); allowed {
		tiers = append(tiers, []*source{d.source(siteCache, at)})
	}
	byNearness := map[int][]*source{}
	for _, m := range mirrors {
		if near, serves := nearness(site.Region, m.Region); serves {
			byNearness[near] = append(byNearness[near], d.source(mirror, protocol.Address{Base: m.URL}))
		}
	}
	for _, near := range slices.Backward(slices.Sorted(maps.Keys(byNearness))) {
		tiers = append(tiers, byNearness[near])
	}
	return tiers
}

// ownersAddress parses the address of a source that this machine's owner chose. It may speak plain HTTP, since it is
// asked only for public files, and its bytes are verified.
func (d *Downloader) ownersAddress(text string) (at protocol.Address, allowed bool) {
	at, err := protocol.ParseAddress(text)
	return at, err == nil && (!d.remote.cfg.LoopbackOnly || IsLoopback(text))
}

// nearness reports whether a mirror serves a machine: it does if it is in the same country, or has no region. The
// number is higher the smaller the region is that both are in.
func nearness(machine, mirror task.Region) (near int, serves bool) {
	for shared := mirror; shared != "" && machine != ""; shared = shared.Wider() {
		if machine.In(shared) {
			return len(shared), true
		}
	}
	return 0, mirror == ""
}

// candidates lists the sources for one part, best first. Within a tier, and among coordinators, they take turns.
// Avoided sources are left out.
func (t *Transfer) candidates() (all []*source) {
	d := t.d
	var members []*source
	for _, at := range d.remote.memberAddresses() {
		members = append(members, d.source(coordinator, at))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.turn++
	for _, tier := range append(slices.Clip(t.tiers), members) {
		usable := slices.DeleteFunc(slices.Clone(tier), func(s *source) bool {
			_, lacks := t.lacking.Load(s)
			return lacks || s.avoided()
		})
		for i := range usable {
			all = append(all, usable[(d.turn+i)%len(usable)])
		}
	}
	return all
}

// memberAddresses returns the addresses of the members, or the configured ones until a coordinator has named any.
func (r *Remote) memberAddresses() []protocol.Address {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.addresses) == 0 {
		return r.given
	}
	return r.addresses
}

// timeLeft returns how much longer the newest of the requests for a part may take before it is overdue. Each gets more
// time than the one before, because it becomes likelier that this machine's line is what is slow.
func (d *Downloader) timeLeft(running []*request) time.Duration {
	q := running[len(running)-1]
	d.mu.Lock()
	defer d.mu.Unlock()
	patience := max(q.source.kind.patience, slowFactor*d.typical)
	if d.typical == 0 && q.received.Load() > 0 {
		patience = firstPatience
	}
	return time.Duration(len(running))*patience - time.Since(q.began)
}

// won notes that a request succeeded before others for the same part, which began earlier or later.
func (d *Downloader) won(q *request, overtaken, later []*request) {
	for _, slow := range overtaken {
		d.avoid(slow.source, fmt.Errorf("it sent %d of %d bytes in %s, and %s was faster",
			slow.received.Load(), slow.length, time.Since(slow.began).Round(time.Second), q.source.at.Base))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if q.length >= protocol.PartSize/2 {
		d.typical = max(d.lineTime(q, later), time.Millisecond)
	}
	if !q.source.avoided() {
		q.source.failures, q.source.failure = 0, nil
	}
}

// lineTime estimates how long this machine's line needs for the part that q has fetched. A mirror's own time never
// suffices to raise the estimate, or a mirror that slows down gradually would never be overdue: a source that was asked later
// must have been slow too. The caller holds mu.
func (d *Downloader) lineTime(q *request, later []*request) time.Duration {
	took := time.Since(q.began)
	if q.source.kind == coordinator {
		return took
	}
	var rivals []time.Duration // how long each would have needed at its speed so far
	for _, r := range later {
		if received := r.received.Load(); received > 0 {
			rivals = append(rivals, time.Since(r.began)/time.Duration(received)*time.Duration(q.received.Load()))
		}
	}
	if len(rivals) == 0 {
		return min(took, d.typical)
	}
	return min(took, slices.Min(rivals))
}

// CacheFailure returns why downloads last avoided the cache at an address, or nil if it has worked since.
func (d *Downloader) CacheFailure(address string) error {
	at, err := protocol.ParseAddress(address)
	if err != nil {
		return err
	}
	s := d.source(siteCache, at)
	d.mu.Lock()
	defer d.mu.Unlock()
	return s.failure
}

// avoid backs off from a source that failed. Requests that were in flight together count as one failure.
func (d *Downloader) avoid(s *source, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.avoided() {
		return
	}
	backoff := min(s.kind.firstBackoff<<min(s.failures, 10), longestBackoff)
	s.failures++
	s.avoidUntil, s.failure = time.Now().Add(backoff), cause
	log := d.remote.cfg.Logger.Warn
	if s.kind == coordinator {
		log = d.remote.cfg.Logger.Debug // the cluster's health is its operator's concern, and an outage is logged by try
	}
	log("a "+s.kind.name+" is not responding properly; using other sources for "+quantity.DurationText(backoff), s.kind.name, s.at.Base, "error", cause)
}

// distrust avoids a mirror that sent wrong bytes.
func (d *Downloader) distrust(s *source, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Now().Before(s.distrusted) {
		return
	}
	s.distrusted = time.Now().Add(wrongBackoff)
	s.avoidUntil, s.failure = s.distrusted, cause
	d.remote.cfg.Logger.Warn("a "+s.kind.name+" sent corrupt data, which was discarded; not using this source for a day", s.kind.name, s.at.Base, "error", cause)
}
