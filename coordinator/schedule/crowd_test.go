package schedule

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/validation"
)

// crowd is a view that changes: jobs that come, go, open levels and have tasks
// in every state, with the picks that are on their way.
type crowd struct {
	rnd    *rand.Rand
	jobs   []*crowdJob // number n is in place n-1
	moment uint64
	stages []task.ProjectID // stage n is in place n-1
	open   []crowdAttempt
	onWay  []onWay
	asked  map[task.ProjectID]map[peers]map[task.AccountID]bool // who would compute native programs
	o      *Overlay
	native int // picks of native programs
	floors [charter.Classes]uint16
	now    task.Millis
}

type crowdJob struct {
	JobFacts
	class   map[uint64]task.Class // of those who have a task, where that matters
	want    []int                 // of the touched tasks
	taken   map[uint64][]task.AccountID
	back    map[uint64]bool // tasks that were picked in vain: no longer simply untouched
	changed uint64
}

type crowdAttempt struct {
	job   *crowdJob
	stage task.StageID
	index uint64
}

type onWay struct {
	host  Host
	picks []Pick
}

func (c *crowd) Changed(since uint64, list []task.JobNumber) ([]task.JobNumber, uint64) {
	for i, j := range c.jobs {
		if j.changed > since {
			list = append(list, task.JobNumber(i+1))
		}
	}
	return list, c.moment
}

func (c *crowd) JobFacts(n task.JobNumber) JobFacts {
	j := c.jobs[n-1]
	f := j.JobFacts
	f.Cursor = uint64(len(j.want))
	f.Waiting = slices.ContainsFunc(j.want, func(w int) bool { return w > 0 })
	for _, a := range c.open {
		if a.stage == j.Stage {
			f.Open++
		}
	}
	return f
}

// Fleet: every project has a class of its own, which may have a floor. What waits for power
// has tests of its own.
func (c *crowd) Fleet() Fleet { return Fleet{Floors: c.floors} }

func (c *crowd) ProjectByName(name string) (task.ProjectID, bool) {
	n, err := strconv.Atoi(name)
	return task.ProjectID(n), err == nil
}

func (c *crowd) of(stage task.StageID) *crowdJob {
	return c.jobs[slices.IndexFunc(c.jobs, func(j *crowdJob) bool { return j.Stage == stage })]
}

func (c *crowd) Waiting(stage task.StageID, from uint64, _ validation.Standing) (uint64, bool) {
	j := c.of(stage)
	for i := from; i < uint64(len(j.want)); i++ {
		if j.want[i] > 0 {
			return i, true
		}
	}
	return 0, false
}

// HostAt: no job here has a bound.
func (c *crowd) HostAt(task.StageID, task.HostID) (int, validation.Standing) {
	return 1 << 20, validation.Checks
}

// Disputed: referees have tests of their own.
func (c *crowd) Disputed(task.HostID) iter.Seq2[task.JobNumber, Pick] {
	return func(func(task.JobNumber, Pick) bool) {}
}

func (c *crowd) Wanted(stage task.StageID, i uint64, h *Host) (int, Fit) {
	j := c.of(stage)
	switch {
	case slices.Contains(j.taken[i], h.Account):
		return j.want[i], Taken
	case isNative(j) && !c.Alike(stage, i, h.Class):
		return j.want[i], Unlike
	}
	return j.want[i], Fits
}

func (c *crowd) Alike(stage task.StageID, i uint64, class task.Class) bool {
	has, ok := c.of(stage).class[i]
	return !ok || has == class
}

// Class: there are three kinds of machines.
func (c *crowd) Class(h task.HostID) task.Class {
	return [...]task.Class{
		{Platform: task.Platform{OS: "linux", Arch: "amd64"}, CPU: "x"},
		{Platform: task.Platform{OS: "linux", Arch: "amd64"}, CPU: "y"},
		{Platform: task.Platform{OS: "linux", Arch: "arm64"}},
	}[h%3]
}

func (c *crowd) touch(j *crowdJob) {
	c.moment++
	j.changed = c.moment
}

// submit adds a job.
func (c *crowd) submit() {
	j := &crowdJob{}
	j.Project, j.Running = task.ProjectID(1+c.rnd.IntN(4)), true
	j.Memory = uint64(1 + c.rnd.IntN(4))
	j.Regions = [...]*task.Regions{nil, nil, nil, {Require: []task.Region{"DE"}}, {Require: []task.Region{"FR", "DE-BY"}}, {Prefer: []task.Region{"FR"}}, {Require: []task.Region{"DE"}, Prefer: []task.Region{"DE-BY"}}}[c.rnd.IntN(7)]
	j.Owner, j.Class, j.Burden = task.AccountID(1+j.Project/2), charter.Class(j.Project%charter.Classes), 750+100*uint64(j.Project)
	c.jobs = append(c.jobs, j)
	c.level(j)
}

// level opens a job's first or next level.
func (c *crowd) level(j *crowdJob) {
	c.open = slices.DeleteFunc(c.open, func(a crowdAttempt) bool { return a.stage == j.Stage })
	c.stages = append(c.stages, j.Project)
	j.Stage, j.Count, j.Replicate = task.StageID(len(c.stages)), uint64(1+c.rnd.IntN(12)), 1+c.rnd.IntN(3)
	j.Meter = [...]uint16{1, 2, task.MeterLinuxAMD64, task.MeterLinuxAMD64, task.MeterLinuxARM64}[c.rnd.IntN(5)]
	j.want, j.taken, j.back, j.class = nil, map[uint64][]task.AccountID{}, map[uint64]bool{}, map[uint64]task.Class{}
	c.touch(j)
}

// change does something to a job that is no pick.
func (c *crowd) change() {
	if len(c.jobs) == 0 {
		return
	}
	j := c.jobs[c.rnd.IntN(len(c.jobs))]
	switch p := c.rnd.IntN(12); {
	case p == 0 && j.Running:
		j.Running = false // what is out stays out
	case p == 1 && j.Running:
		c.level(j)
	case p < 8 && len(c.open) > 0: // a result, or an attempt that is lost
		k := c.rnd.IntN(len(c.open))
		a := c.open[k]
		c.open = slices.Delete(c.open, k, k+1)
		if j = a.job; a.stage == j.Stage && c.rnd.IntN(2) == 0 {
			j.want[a.index]++
			if t := j.taken[a.index]; len(t) > 0 {
				j.taken[a.index] = t[:len(t)-1]
				if len(t) == 1 {
					delete(j.class, a.index)
				}
			}
		}
	case len(j.want) > 0:
		j.want[c.rnd.IntN(len(j.want))] = c.rnd.IntN(3)
	}
	c.touch(j)
}

// settle ends one exchange that is on its way, and does what it says.
func (c *crowd) settle(o *Overlay) {
	if len(c.onWay) == 0 {
		return
	}
	k := c.rnd.IntN(len(c.onWay))
	x := c.onWay[k]
	c.onWay = slices.Delete(c.onWay, k, k+1)
	all := c.rnd.IntN(4) > 0
	for _, p := range x.picks {
		at := slices.IndexFunc(c.jobs, func(j *crowdJob) bool { return j.Stage == p.Stage })
		if at < 0 {
			continue // the level is over
		}
		if j := c.jobs[at]; all || c.rnd.IntN(2) == 0 {
			for uint64(len(j.want)) <= p.Index {
				j.want = append(j.want, j.Replicate)
			}
			if j.want[p.Index] > 0 && !slices.Contains(j.taken[p.Index], x.host.Account) && (!isNative(j) || c.Alike(p.Stage, p.Index, x.host.Class)) {
				if isNative(j) {
					j.class[p.Index] = x.host.Class
				}
				j.want[p.Index]--
				j.taken[p.Index] = append(j.taken[p.Index], x.host.Account)
				c.open = append(c.open, crowdAttempt{j, p.Stage, p.Index})
			}
			c.touch(j)
		} else {
			j.back[p.Index] = true
		}
	}
	o.Settle(x.picks, all, x.host)
}

// given counts who was picked for a task and is not settled, beside those that
// the contact at hand has got.
func (c *crowd) given(p Pick, more onWay) (accounts []task.AccountID) {
	for _, x := range append(slices.Clone(c.onWay), more) {
		if slices.Contains(x.picks, p) {
			accounts = append(accounts, x.host.Account)
		}
	}
	return accounts
}

func isNative(j *crowdJob) bool { return task.PlatformOf(j.Meter).Native() }

// unlike reports whether a native task is with machines of another class.
func (c *crowd) unlike(j *crowdJob, i uint64, got onWay) bool {
	for _, x := range append(slices.Clone(c.onWay), got) {
		if isNative(j) && slices.Contains(x.picks, Pick{j.Stage, i}) && x.host.Class != got.host.Class {
			return true
		}
	}
	return isNative(j) && !c.Alike(j.Stage, i, got.host.Class)
}

// alone reports whether the host may begin no tasks of a job, and the job has some
// that nobody had: then it gets nothing of it.
func (c *crowd) alone(n int, h Host) bool {
	j := c.jobs[n]
	asked := len(c.asked[j.Project][peersOf(j, h)])
	return isNative(j) && asked < j.Replicate/2+1 && c.o.jobs[task.JobNumber(n+1)].next() < j.Count
}

func peersOf(j *crowdJob, h Host) peers {
	if j.Regions == nil {
		return peers{class: h.Class}
	}
	return peers{class: h.Class, area: fmt.Sprint(*j.Regions)}
}

// noteAsking notes who would compute native programs, if there are any.
func (c *crowd) noteAsking(h Host) {
	for _, j := range c.jobs {
		if j.Running && task.PlatformOf(j.Meter) == h.Class.Platform && slices.Contains(h.Native, strconv.Itoa(int(j.Project))) && j.Regions.Admit(h.Region) {
			byClass := c.asked[j.Project]
			if byClass == nil {
				byClass = map[peers]map[task.AccountID]bool{}
				c.asked[j.Project] = byClass
			}
			if byClass[peersOf(j, h)] == nil {
				byClass[peersOf(j, h)] = map[task.AccountID]bool{}
			}
			byClass[peersOf(j, h)][h.Account] = true
		}
	}
}

// wants is how many attempts task i wants beyond those picked, and whether the
// host may have one.
func (c *crowd) wants(j *crowdJob, i uint64, got onWay) (n int, may bool) {
	given := c.given(Pick{j.Stage, i}, got)
	n = j.Replicate - len(given)
	if i < uint64(len(j.want)) {
		n = j.want[i] - len(given)
	}
	return n, n > 0 && !c.has(j, i, got) && !c.unlike(j, i, got)
}

// has reports whether the host's account has, or was picked for, task i.
func (c *crowd) has(j *crowdJob, i uint64, got onWay) bool {
	return slices.Contains(c.given(Pick{j.Stage, i}, got), got.host.Account) || slices.Contains(j.taken[i], got.host.Account)
}
