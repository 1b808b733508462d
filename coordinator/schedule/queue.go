package schedule

import (
	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// A job stands in one of two queues, or in none when it has nothing to give. Both are projects in order, class by class
// (shares.go), and in each its jobs in order. Jobs of native programs stand in groups of their own, which are in no
// such order (native.go).
const (
	untouched = iota // tasks that nobody has had: anyone who may compute the job gets one
	waiting          // all were begun, and some want a further attempt, of accounts that have none
	queues
	nowhere = -1
)

// job is a running job as picking sees it.
type job struct {
	JobFacts
	project *project
	group   *group // of the project, by what the current program runs on
	place   item[*job]
	queue   int
	picked  *stagePicks // of its current stage
	visit   visit
	fastest fastest                // of the hosts that took its tasks
	left    map[uint64]task.Millis // tasks that wait for hosts of other countries, since when
	since   task.Millis            // when a host first found that it has something to give again
	aside   bool                   // it has nothing for the host that is asking
	// Nothing of what waits is left beside what was picked. It is looked at again when something of the job changes.
	empty   bool
	waiting bool   // it counts among those of its project that have something to give
	out     int    // tasks that are with hosts, or on their way there
	came    uint64 // results, when it was last charged
	ahead   int64  // tasks, in thousandths of one, that its project need not pay for yet (prepaid)
	cost    uint64 // of the fleet, in credits, with all that is out, as it was last charged
	back    uint64 // of that, what the project need not pay for yet
	limit   int32  // grams of CO2e per kWh up to which it is given out (green.go)
	least   int32  // what there is where power is the cleanest: above its limit it has nothing to give
}

// project is one that has, or had, running jobs, or whose native programs a busy host allows.
type project struct {
	number  task.ProjectID
	class   charter.Class
	payer   *payer
	burden  uint64                   // ‰ (JobFacts.Burden)
	served  uint64                   // what it had of the fleet, in thousandths of a credit; the least comes first
	waiting int                      // jobs that have something to give
	out     int                      // tasks that are with hosts, or on their way there
	jobs    int                      // running ones with WebAssembly
	groups  []*group                 // of its running jobs
	named   uint64                   // the last contact that allows its WebAssembly by name
	native  uint64                   // the last one that does so with its native programs
	asking  map[peers][]voters.Voter // who would compute these; at most maxQuorum each
	helpers *helpers                 // who computes it; nil: nobody yet
	yielded bool                     // the host that is asking leaves it to others
}

// group is the running jobs of a project whose programs run on the same machines.
type group struct {
	project *project
	kind    kind
	running int         // jobs
	contact uint64      // the last one that named it, and may compute it
	alone   uint64      // the last contact that may begin no tasks of it (findNative)
	staffed pinned.Set  // with a pinned image: the classes that can reach a quorum
	since   task.Millis // when a host of those classes last asked, or else when the first host did
	queues  [queues]struct {
		place item[*group]
		jobs  order[*job]
	}
}

// project returns the record of a project, which it makes if there is none.
func (o *Overlay) project(id task.ProjectID) *project {
	if o.projects[id] == nil {
		o.projects[id] = &project{number: id}
	}
	return o.projects[id]
}

// catchUp brings the queues to what the view shows.
func (o *Overlay) catchUp(v View) {
	fleet := v.Fleet()
	o.shares.floors = fleet.Floors
	o.changed, o.moment = v.Changed(o.moment, o.changed[:0])
	for _, n := range o.changed {
		o.look(v, n)
	}
	o.replan(fleet.Power)
}

// look brings one job to what the view shows.
func (o *Overlay) look(v View, n task.JobNumber) {
	facts, j := v.JobFacts(n), o.jobs[n]
	if facts.Archived {
		if j == nil {
			return
		}
		facts = j.JobFacts // no host has called since the job ended
		facts.Running, facts.Class, facts.Burden = false, j.project.class, j.project.burden
	}
	p := o.project(facts.Project)
	o.classify(p, &facts)
	if j == nil && !facts.Running {
		return // an attempt of a job that has ended
	}
	var g *group
	if j != nil && j.Stage == facts.Stage && j.Pool == facts.Pool {
		g = j.group // nothing else changes where a level runs
	} else {
		g = o.groupOf(p, &facts)
	}
	switch {
	case j == nil:
		j = &job{project: p, group: g, queue: nowhere, picked: noPicks, came: facts.Results, ahead: 500 * int64(facts.Open)}
		out := uint64(facts.Open) * o.shares.taskOf(&facts)
		j.cost, j.back = facts.Used+out, out/2
		j.place.of, j.place.number = j, uint32(n)
		j.Due = facts.Due
		o.green.add(j)
		o.jobs[n] = j
		o.count(g, 1)
	case !facts.Running:
		delete(o.jobs, n)
		o.count(j.group, -1)
	case j.group != g: // it runs on other machines from now on
		j.leave()
		o.count(j.group, -1)
		j.group = g
		o.count(g, 1)
	}
	if j.Stage != facts.Stage {
		j.picked, j.left = o.of(facts.Stage), nil
	}
	j.JobFacts, j.empty = facts, false
	o.file(j)
	o.clear(p)
}

// file puts a job, and its project, into the queue where it belongs now.
func (o *Overlay) file(j *job) {
	o.charge(j)
	o.countWaiting(j)
	q := j.gives()
	if q == nowhere {
		j.since = 0
	}
	if j.aside {
		q = nowhere
	}
	if j.queue != q {
		j.leave()
	}
	if q != nowhere {
		j.group.queues[q].jobs.file(&j.place, true, j.Memory, uint64(j.Open+j.picked.pending))
	}
	j.queue = q
	o.fileProject(j.project)
}

// leave takes a job out of its queue.
func (j *job) leave() {
	if j.queue != nowhere {
		j.group.queues[j.queue].jobs.file(&j.place, false, 0, 0)
		j.queue = nowhere
	}
}

// count counts a job that begins or ends.
func (o *Overlay) count(g *group, n int) {
	g.running += n
	o.countPlaced(g, n)
	if g.kind.native() {
		o.native.count(g.kind.meter, n)
	} else {
		o.running += n
		g.project.jobs += n
	}
}

// fileProject puts a project into the queues of its class, as far as it has jobs there.
func (o *Overlay) fileProject(p *project) {
	for _, g := range p.groups {
		for q := range g.queues {
			at := &g.queues[q]
			least, ok := at.jobs.least()
			if g.kind.native() {
				at.place.in, at.place.need, at.place.turn = ok, least, turn{p.served, at.place.number}
			} else {
				o.areaOf(g).queues[p.class][q].file(&at.place, ok && !p.yielded, least, p.served)
			}
		}
	}
}

// gives is the queue for what the job has to give, be it to this host or others.
func (j *job) gives() int {
	rest := j.next() < j.Count
	switch {
	case !j.Running || j.waitsForPower(j.least):
		return nowhere
	case rest && j.next()-j.Cursor < maxAhead:
		return untouched
	case rest || !j.empty && (j.Waiting || j.picked.begun.len() > 0):
		return waiting
	}
	return nowhere
}

// next is the first task that was neither begun nor picked.
func (j *job) next() uint64 { return max(j.Cursor, j.picked.cursor) }

// before reports whether job j comes before job k. Their projects' shares decide. Within a project, a job that prefers
// the host's region comes first, then the job with fewer attempts out, then the older job.
func (o *Overlay) before(j, k *job) bool {
	switch {
	case j.project != k.project:
		return o.shares.before(j.project, k.project)
	case j.group.here() != k.group.here():
		return j.group.here()
	}
	return j.place.turn.before(k.place.turn)
}
