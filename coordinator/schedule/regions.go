package schedule

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// A job may require regions, and prefer some. Jobs that say the same stand in an area of their own, in the order that
// holds everywhere. A host looks into the areas that are open where it is, so that jobs for other regions cost it
// nothing, however many there are. So it is with jobs that need a newer client than some have (needs.go).
//
// What prefers other regions is left for hosts there as long as some of them are idle, but for a moment only: until
// these have called and left it.

// area is the projects with jobs that may run in the same regions and on the same clients, class by class.
type area struct {
	regions    task.Regions
	meter      uint16 // that clients must know; 0: all do
	multiplies bool   // its jobs multiply matrices
	queues     [charter.Classes][queues]order[*group]
	key        string      // in Overlay.areas
	jobs       int         // that belong here
	running    int         // those of them with WebAssembly
	contact    uint64      // the last one from a region where it may run
	closed     task.Reason // why that one gets nothing of it all the same
	here       bool        // that one is in a preferred region
	since      task.Millis // when it was first seen with something to give, after it had nothing
}

const (
	// maxAreas bounds the areas, maxPerRegion those that name one region, and maxPlaces those of one project. Jobs
	// beyond them stand among those for everywhere, and hosts that may not have them pass them over, which takes
	// longer.
	maxAreas     = 4096
	maxPerRegion = 64
	maxPlaces    = 16
	// patience is how long jobs wait for idle hosts in preferred regions, in milliseconds. Such a host calls within two
	// seconds; in large fleets, later.
	patience = 5000
	// maxIdle bounds the regions of which it is remembered that hosts are idle there.
	maxIdle = 4096
)

// areaFor is the area of a job; nil: that of jobs for everywhere.
func (o *Overlay) areaFor(p *project, f *JobFacts) *area {
	regions, meter := task.Regions{}, f.clientNeeded()
	if f.App != "" { // BOINC clients need no meter for it, and contact.unable checks the others
		meter = 0
	}
	if f.Regions != nil {
		regions = *f.Regions
	} else if meter == 0 {
		return nil
	}
	key := fmt.Sprintf("%d %t %q %q", meter, f.multiplies(), regions.Require, regions.Prefer)
	h := o.areas[key]
	if h != nil && p.stands(h) {
		return h
	}
	if len(p.groups) >= maxPlaces {
		return nil
	}
	if h == nil {
		h = &area{key: key, regions: regions, meter: meter, multiplies: f.multiplies()}
		if len(o.areas) >= maxAreas || slices.ContainsFunc(h.regionsOf(), func(r task.Region) bool { return len(o.in[r]) >= maxPerRegion }) {
			return nil
		}
		o.areas[h.key] = h
		for _, r := range h.regionsOf() {
			o.in[r] = append(o.in[r], h)
		}
	}
	return h
}

// stands reports whether a project has jobs in an area.
func (p *project) stands(h *area) bool {
	return slices.ContainsFunc(p.groups, func(g *group) bool { return g.kind.area == h })
}

// regionsOf are the regions from which hosts find an area.
func (h *area) regionsOf() []task.Region {
	if len(h.regions.Require) == 0 {
		return []task.Region{""}
	}
	return h.regions.Require
}

// areaOf is the area in which a group stands.
func (o *Overlay) areaOf(g *group) *area {
	return cmp.Or(g.kind.area, &o.anywhere)
}

// here reports whether the jobs of a group prefer the region of the host that asks.
func (g *group) here() bool { return g.kind.area != nil && g.kind.area.here }

// has reports whether an area has jobs in a queue.
func (h *area) has(q int) bool {
	for class := range h.queues {
		if len(h.queues[class][q].needs) > 0 {
			return true
		}
	}
	return false
}

// findAreas finds the areas that are open to the host.
func (c *contact) findAreas() {
	o := c.overlay
	c.areas = []*area{&o.anywhere}
	if len(o.areas) == 0 {
		return
	}
	here := 0
	for r := c.host.Region; ; r = r.Wider() {
		for _, h := range o.in[r] {
			if h.contact == o.contacts {
				continue
			}
			h.contact, h.closed, h.here = o.contacts, c.leaves(h), h.regions.Prefers(c.host.Region)
			here += h.running
			if h.closed == task.ReasonNone {
				c.areas = append(c.areas, h)
			} else if c.host.AllowAll && h.running > 0 {
				c.because(h.closed)
			}
		}
		if r == "" {
			break
		}
	}
	if c.host.AllowAll && here < o.placed {
		c.because(task.ReasonRegion)
	}
}

// leaves says why the host gets nothing of an area in its region: its client is too old, or it leaves the jobs to idle
// hosts on which they had better run.
func (c *contact) leaves(h *area) task.Reason {
	elsewhere := len(h.regions.Prefer) > 0 && !h.regions.Prefers(c.host.Region)
	switch {
	case h.meter > c.host.Meter:
		return task.ReasonOutdated
	case !elsewhere && !h.multiplies:
		return task.ReasonNone
	case !h.has(untouched) && !h.has(waiting):
		h.since = 0
		return task.ReasonNone
	case h.since == 0:
		h.since = max(c.host.Now, 1)
	}
	idleIn := func(r task.Region) bool {
		at, ok := c.overlay.idle[r]
		return ok && c.host.Now-at < patience
	}
	switch {
	case c.host.Now-h.since >= patience:
	case elsewhere && slices.ContainsFunc(h.regions.Prefer, idleIn):
		return task.ReasonRegion
	case h.multiplies && c.overlay.fastestIdle.at < h.since && c.overlay.fastestIdle.outruns(&c.host, c.host.MatrixSpeed, patience):
		return task.ReasonFaster
	}
	return task.ReasonNone
}

// idles notes that the host got less than it asked for.
func (c *contact) idles() {
	c.overlay.fastestIdle.meet(&c.host, c.host.MatrixSpeed, patience)
	idle := c.overlay.idle
	if len(idle) >= maxIdle {
		clear(idle)
	}
	for r := c.host.Region; r != ""; r = r.Wider() {
		idle[r] = c.host.Now
	}
}

// closed says why an area is not open to the host; nil is to all.
func (c *contact) closed(h *area) task.Reason {
	switch {
	case h == nil:
		return task.ReasonNone
	case h.contact != c.overlay.contacts:
		return task.ReasonRegion
	}
	return h.closed
}

func (c *contact) mayEnter(h *area) bool { return c.closed(h) == task.ReasonNone }

// fitting is how many projects have jobs in a queue that the host has room for.
func (c *contact) fitting(q int) (n int) {
	for _, h := range c.areas {
		for class := range h.queues {
			n += h.queues[class][q].fitting(c.memory)
		}
	}
	return n
}

// group is number k of those.
func (c *contact) group(q, k int) *group {
	for _, h := range c.areas {
		for class := range h.queues {
			all := &h.queues[class][q]
			n := all.fitting(c.memory)
			if k < n {
				return all.at(k).of
			}
			k -= n
		}
	}
	return nil
}

// countPlaced counts a job that says where it may run.
func (o *Overlay) countPlaced(g *group, n int) {
	h := g.kind.area
	if h == nil {
		return
	}
	h.jobs += n
	if !g.kind.native() {
		h.running += n
		o.placed += n
	}
}

// clear forgets the groups of a project that have no jobs any more, and the areas that are empty then.
func (o *Overlay) clear(p *project) {
	p.groups = slices.DeleteFunc(p.groups, func(g *group) bool {
		h := g.kind.area
		if g.running > 0 || h == nil || h.jobs > 0 {
			return g.running == 0
		}
		delete(o.areas, h.key)
		for _, r := range h.regionsOf() {
			o.in[r] = slices.DeleteFunc(o.in[r], func(k *area) bool { return k == h })
			if len(o.in[r]) == 0 {
				delete(o.in, r)
			}
		}
		return true
	})
}
