package schedule

import (
	"cmp"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/task"
)

// Overlay is what was picked and has not been seen applied: it is laid over the view, so that the next pick does not
// choose the same again. With it go the queues of jobs, which count what was picked; they follow the view by looking at
// the jobs that it says have changed.
//
// It belongs to one goroutine, and to one term of one leader, whose state is never replaced by a snapshot's: a leader
// that loses its office drops it whole.
type Overlay struct {
	stages map[task.StageID]*stagePicks
	spare  *stagePicks // of a stage that has none any more: its room is used again
	hosts  map[task.HostID]int

	moment   uint64 // how much of the view the queues know
	jobs     map[task.JobNumber]*job
	projects map[task.ProjectID]*project // one that was met stays
	running  int                         // jobs of WebAssembly
	anywhere area                        // of jobs that say nothing of regions
	areas    map[string]*area            // of others, by what they say
	in       map[task.Region][]*area     // those that require a region; of "": that require none
	placed   int                         // jobs of WebAssembly in them
	latest   lands
	idle     map[task.Region]task.Millis // when a host there last got less than it asked for
	shares   shares
	native   platforms
	green    green

	fastestIdle fastest // of the hosts that got less than they asked for

	weights map[task.HostID]task.Digest // of each host's latest task with tensors

	contacts uint64           // how many hosts have asked
	changed  []task.JobNumber // room for what the view says
	// Of the host that is asking: jobs that have nothing for it, and projects that it leaves to others.
	aside   []*job
	yielded []*project
}

// stagePicks are the picks of one stage.
type stagePicks struct {
	job     *job
	pending int                // picks, to know when all this may be forgotten
	cursor  uint64             // untouched tasks below it were picked
	tasks   map[uint64]*picked // and those of begun
	spare   []*picked          // of which nothing is known any more: others take their places
	begun   begun
}

// picked is a task: who was given it since the view, and where it stands among those begun.
type picked struct {
	voters  []voters.Voter
	country task.Region // of those who were given it; manyLands: of several
	class   *task.Class // with a native program: of their machines
	place   uint32      // in begun.order, from 1 on; 0: it is not there
	room    [2]voters.Voter
}

// nothing is known of most tasks. Nobody changes it.
var nothing = &picked{}

// of is what is known of a task, to be read.
func (x *stagePicks) of(i uint64) *picked {
	return cmp.Or(x.tasks[i], nothing)
}

// tidy forgets a task of which nothing is known any more.
func (x *stagePicks) tidy(i uint64, t *picked) {
	if len(t.voters) == 0 && t.place == 0 {
		delete(x.tasks, i)
		*t = picked{}
		x.spare = append(x.spare, t)
	}
}

// noPicks are those of a stage that has none. Nobody changes it.
var noPicks = &stagePicks{}

// begun are tasks at or above a stage's cursor that were picked at least once and may want further attempts, in the
// order of their first pick. What is in it needlessly is dropped when it is looked at.
type begun struct {
	order []uint64 // dropped ones are gone
	holes int      // places of dropped ones
}

// gone stands where a task was that was dropped: no task has this number.
const gone = math.MaxUint64

// NewOverlay is an empty overlay.
func NewOverlay() *Overlay {
	return &Overlay{
		stages: map[task.StageID]*stagePicks{}, hosts: map[task.HostID]int{},
		jobs: map[task.JobNumber]*job{}, projects: map[task.ProjectID]*project{},
		areas: map[string]*area{}, in: map[task.Region][]*area{}, idle: map[task.Region]task.Millis{},
		native: platforms{of: map[task.Platform]int{}}, shares: newShares(), weights: map[task.HostID]task.Digest{},
	}
}

// of are the picks of a stage.
func (o *Overlay) of(stage task.StageID) *stagePicks {
	return cmp.Or(o.stages[stage], noPicks)
}

func (o *Overlay) add(p Pick, j *job, h *Host) {
	x := j.picked
	if x == noPicks {
		x = o.spare
		if x == nil {
			x = &stagePicks{tasks: map[uint64]*picked{}}
		}
		x.job, o.spare = j, nil
		j.picked, o.stages[p.Stage] = x, x
	}
	t := x.tasks[p.Index]
	if t == nil {
		if n := len(x.spare); n > 0 {
			t, x.spare = x.spare[n-1], x.spare[:n-1]
		} else {
			t = &picked{}
		}
		t.voters, x.tasks[p.Index] = t.room[:0], t
	}
	if country := h.Region.Country(); len(t.voters) == 0 {
		t.country = country
		if j.group.kind.native() {
			t.class = new(h.Class)
		}
	} else if country != t.country {
		t.country = manyLands
	}
	delete(j.left, p.Index)
	t.voters = append(t.voters, h.Voter(j.Sites))
	if p.Index >= j.Cursor {
		x.cursor = max(x.cursor, p.Index+1)
		x.begun.add(p.Index, t)
	}
	x.pending++
	o.hosts[h.ID]++
	if j.Model.Tensors > 0 {
		o.weights[h.ID] = j.Weights
	}
	o.file(j)
}

// Settle forgets picks of one host: all of them were applied, or else some may have to be made again.
func (o *Overlay) Settle(picks []Pick, applied bool, h Host) {
	for len(picks) > 0 {
		stage, n := picks[0].Stage, 0
		x := o.stages[stage]
		for ; len(picks) > 0 && picks[0].Stage == stage; picks = picks[1:] {
			if x != nil && x.settle(picks[0].Index, h.Voter(x.job.Sites), applied) {
				n++
			}
		}
		if n == 0 {
			continue
		}
		j := x.job
		o.hosts[h.ID] -= n
		if o.hosts[h.ID] <= 0 {
			delete(o.hosts, h.ID)
		}
		if x.pending == 0 {
			delete(o.stages, stage)
			if x.job.picked == x {
				x.job.picked = noPicks
			}
			clear(x.tasks)
			o.spare = &stagePicks{tasks: x.tasks, spare: x.spare}
		}
		j.empty = false
		o.file(j)
	}
}

// settle forgets a pick, and reports whether there was one. One that was not applied may have to be made again.
func (x *stagePicks) settle(i uint64, voter voters.Voter, applied bool) bool {
	t := x.tasks[i]
	if t == nil || len(t.voters) == 0 {
		return false
	}
	if k := slices.Index(t.voters, voter); k >= 0 {
		t.voters = slices.Delete(t.voters, k, k+1)
	}
	if len(t.voters) == 0 {
		t.class = nil
	}
	switch {
	case !applied:
		x.begun.add(i, t)
	case len(t.voters) == 0:
		x.begun.drop(t)
	}
	x.tidy(i, t)
	x.pending--
	return true
}

// drop takes a task from those begun.
func (x *stagePicks) drop(i uint64) {
	if t := x.tasks[i]; t != nil {
		x.begun.drop(t)
		x.tidy(i, t)
	}
}

// close fills holes among those begun up where they are many.
func (x *stagePicks) close() {
	b := &x.begun
	if b.holes*2 <= len(b.order) {
		return
	}
	b.order = slices.DeleteFunc(b.order, func(i uint64) bool { return i == gone })
	b.holes = 0
	for k, i := range b.order {
		x.tasks[i].place = uint32(k + 1)
	}
}

func (b *begun) len() int { return len(b.order) - b.holes }

func (b *begun) add(i uint64, t *picked) {
	if t.place == 0 {
		b.order = append(b.order, i)
		t.place = uint32(len(b.order))
	}
}

func (b *begun) drop(t *picked) {
	if t.place > 0 {
		b.order[t.place-1] = gone
		b.holes++
		t.place = 0
	}
}
