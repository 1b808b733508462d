package schedule

import (
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/task"
)

// A native program runs on one platform, and only where the owner named its project for that. Results of it are
// compared within one class of machines. So its jobs stand in groups that are reached by the names which a host gives,
// and nobody else's contact looks at them.
//
// A task that was begun waits for further machines of the same class. Where there are none it would wait for ever, and
// one odd machine could take a whole job that others could compute. So a host begins such tasks only when hosts of its
// class, of as many accounts as must agree, have asked for the project's. The overlay remembers who did; with a new
// leader that takes as long as hosts take to call.

// kind is what the jobs of a group have in common.
type kind struct {
	meter  uint16     // of native programs; 0: WebAssembly
	quorum uint8      // with a native program: how many accounts must agree
	any    bool       // with one: machines of any class may
	pinned bool       // see JobFacts
	sites  bool       // with a native program: see JobFacts
	pool   pinned.Set // see JobFacts
	disk   uint64     // with an image: the bytes that it needs
	app    string     // see JobFacts
	area   *area      // where they may run; nil: anywhere
}

func (k kind) native() bool { return k.meter != 0 }

// peers is machines that may confirm one another's results: of one class, for jobs that say the same of where they run.
type peers struct {
	class task.Class
	area  string // its key; "": for jobs for everywhere
	sites bool   // see JobFacts
}

func (k kind) peers(class task.Class) peers {
	if k.area == nil {
		return peers{class: class, sites: k.sites}
	}
	return peers{class, k.area.key, k.sites}
}

// maxClasses bounds the classes that a project remembers. Hosts make them up: when there are more, all are forgotten,
// and who asks again is remembered again.
const maxClasses = 256

// maxQuorum is that of the job which asks for the most results.
const maxQuorum = task.MaxReplicate/2 + 1

// alike notes that a host would compute native programs of the project, and returns how many voters with machines of
// its class would, as far as it matters.
func (p *project) alike(h *Host, k kind) int {
	c, voter := k.peers(h.Class), h.Voter(k.sites)
	asking, known := p.asking[c]
	if slices.Contains(asking, voter) {
		return len(asking)
	}
	asking = slices.DeleteFunc(asking, voter.Overlaps) // its site was trusted or removed meanwhile
	if len(asking) == maxQuorum {
		return maxQuorum
	}
	if p.asking == nil || !known && len(p.asking) >= maxClasses {
		p.asking = map[peers][]voters.Voter{}
	}
	p.asking[c] = append(asking, voter)
	return len(asking) + 1
}

// noteBusy counts a host that holds tasks for the jobs that its projects may submit next, unless those name regions. Such
// a host may rest, and the idle machines of its class should not have to wait for its next call.
func (c *contact) noteBusy() {
	if c.host.Open == 0 {
		return
	}
	for _, name := range c.host.Native {
		if id, ok := c.view.ProjectByName(name); ok {
			p := c.overlay.project(id)
			p.alike(&c.host, kind{})
			p.alike(&c.host, kind{sites: true})
		}
	}
}

// join notes that a host would compute the group's jobs, and reports whether enough accounts could check its results.
func (g *group) join(h *Host) bool {
	alike := g.project.alike(h, g.kind)
	if g.kind.pinned {
		return g.joinPinned(h)
	}
	return alike >= int(g.kind.quorum) || g.kind.any
}

// unlike reports whether the host leaves a task to machines of another class, counting picks that are not applied yet.
func (c *contact) unlike(j *job, i uint64, given *picked) bool {
	if j.Pinned {
		return c.leavesToPeers(j, i, given)
	}
	return given.class != nil && *given.class != c.host.Class && !j.AnyClass
}

// groupOf is where a job of the project belongs.
func (o *Overlay) groupOf(p *project, f *JobFacts) *group {
	k := kind{area: o.areaFor(p, f), app: f.App}
	if task.PlatformOf(f.Meter).Native() {
		k.meter, k.quorum, k.any = f.Meter, uint8(task.Check{Replicate: uint8(f.Replicate)}.Quorum()), f.AnyClass
		k.disk, k.pinned, k.pool, k.sites = roundUp(f.Disk), f.Pinned, f.Pool, f.Sites
	}
	for _, g := range p.groups {
		if g.kind == k {
			return g
		}
	}
	g := &group{project: p, kind: k}
	for q := range g.queues {
		g.queues[q].place.of, g.queues[q].place.number = g, uint32(p.number)
	}
	p.groups = append(p.groups, g)
	return g
}

// roundUp keeps five bits of a size, so that a project has few groups however many images it makes.
func roundUp(size uint64) uint64 {
	step := uint64(1) << max(bits.Len64(size)-5, 0)
	return (size + step - 1) / step * step
}

// platforms counts the running jobs with native programs.
type platforms struct {
	running int
	of      map[task.Platform]int
}

func (p *platforms) count(meter uint16, n int) {
	p.running += n
	p.of[task.PlatformOf(meter)] += n
}

// findNative finds the native programs that the host may compute: for its platform, of projects that its owner named
// for that.
func (c *contact) findNative() {
	o := c.overlay
	if o.native.running == 0 {
		return
	}
	if c.host.RunsApps() {
		c.allowed = append(c.allowed, c.groupsOfApps(c.host.Apps)...)
		return
	}
	here := o.native.of[c.host.Class.Platform]
	if here < o.native.running {
		c.because(task.ReasonPlatform)
	}
	running := 0
	for _, name := range c.host.Native {
		id, _ := c.view.ProjectByName(name)
		p := o.projects[id]
		if p == nil || p.native == o.contacts {
			continue // it may be named twice
		}
		p.native = o.contacts
		for _, g := range p.groups {
			if !g.kind.native() || task.PlatformOf(g.kind.meter) != c.host.Class.Platform {
				continue
			}
			running += g.running
			if !c.host.Class.CanRun(g.kind.meter) {
				if g.running > 0 {
					c.because(task.ReasonPlatform)
				}
				continue
			}
			if why := c.closed(g.kind.area); why != task.ReasonNone {
				c.because(why)
				continue
			}
			if g.kind.disk > c.host.ImageRoom {
				c.because(task.ReasonImage)
				continue
			}
			g.contact = o.contacts
			c.allowed = append(c.allowed, g)
			if !g.join(&c.host) {
				g.alone = o.contacts
				if g.queues[untouched].place.in {
					c.because(task.ReasonClass)
				}
			}
		}
	}
	if running < here {
		c.because(task.ReasonNative)
	}
	if running > 0 {
		c.because(task.ReasonInFlight)
	}
}
