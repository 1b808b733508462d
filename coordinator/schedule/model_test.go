package schedule

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// standing is what the plain rule looks at: of every job.
type standing struct {
	number              int
	project, ofIt       int
	mine, others, begun bool // a task is for the host; for others only; one of its own was begun
	allowed, fits       bool
	native, platform    bool
	abroad, here        bool // it may not run where the host is; it prefers to
	outdated            bool // the host's client cannot run it
	alone, unlike       bool // it may begin none of the job's tasks; a task is for another class
}

// look goes over every task of every job.
func (c *crowd) look(got onWay) (all []standing) {
	for n, j := range c.jobs {
		if !j.Running {
			continue
		}
		s := standing{number: n, project: int(j.Project), ofIt: c.JobFacts(task.JobNumber(n + 1)).Open}
		for _, x := range append(slices.Clone(c.onWay), got) {
			for _, p := range x.picks {
				if p.Stage == j.Stage {
					s.ofIt++
				}
			}
		}
		s.allowed = got.host.AllowAll || slices.Contains(got.host.Allow, strconv.Itoa(int(j.Project)))
		if s.native = isNative(j); s.native {
			s.platform = task.PlatformOf(j.Meter) == got.host.Class.Platform
			s.allowed = slices.Contains(got.host.Native, strconv.Itoa(int(j.Project)))
			s.alone = c.alone(n, got.host)
		}
		s.abroad, s.here = !j.Regions.Admit(got.host.Region), j.Regions.Prefers(got.host.Region)
		s.outdated = j.Meter == 2 && got.host.Meter < 2
		s.fits = got.host.Memory == 0 || j.Memory <= got.host.Memory
		for i := range j.Count {
			wants, may := c.wants(j, i, got)
			s.mine = s.mine || may
			s.others = s.others || wants > 0 && !may
			s.unlike = s.unlike || wants > 0 && !c.has(j, i, got) && c.unlike(j, i, got)
			s.begun = s.begun || may && c.begun(j, i, got)
		}
		all = append(all, s)
	}
	return all
}

func (c *crowd) begun(j *crowdJob, i uint64, got onWay) bool {
	return i < uint64(len(j.want)) || len(c.given(Pick{j.Stage, i}, got)) > 0
}

// fairest is the plain rule: of all jobs that have something for the host, the
// one of the project whose turn it is; in it the job with the fewest attempts out; then the
// oldest.
func (c *crowd) fairest(all []standing) (best standing, ok bool) {
	for _, s := range all {
		if !s.allowed || !s.fits || !s.mine || s.native && !s.platform || s.alone || s.abroad || s.outdated {
			continue
		}
		p, r := c.o.projects[task.ProjectID(s.project)], c.o.projects[task.ProjectID(best.project)]
		if !ok || p != r && c.o.shares.before(p, r) || p == r && cmp.Or(first(s.here, best.here), cmp.Compare(s.ofIt, best.ofIt), cmp.Compare(s.number, best.number)) < 0 {
			best, ok = s, true
		}
	}
	return best, ok
}

func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// why is the reason for getting nothing more.
func why(all []standing) task.Reason {
	c := contact{reason: task.ReasonNoJobs}
	for _, s := range all {
		switch {
		case s.native && !s.platform:
			c.because(task.ReasonPlatform)
		case s.native && !s.allowed:
			c.because(task.ReasonNative)
		case !s.allowed:
			c.because(task.ReasonNotAllowed)
		case s.abroad:
			c.because(task.ReasonRegion)
		case s.outdated:
			c.because(task.ReasonOutdated)
		case s.alone, s.fits && s.unlike:
			c.because(task.ReasonClass)
		case !s.fits && (s.mine || s.others):
			c.because(task.ReasonMemory)
		case s.fits && s.others:
			c.because(task.ReasonAllGiven)
		default:
			c.because(task.ReasonInFlight)
		}
	}
	return c.reason
}

// ask is one contact; each pick must be what the plain rule says.
func (c *crowd) ask(t *testing.T, o *Overlay) {
	h := Host{ID: task.HostID(1 + c.rnd.IntN(6)), MayHold: 20, Memory: uint64(c.rnd.IntN(5)), AllowAll: c.rnd.IntN(2) == 0}
	h.Account = task.AccountID(1 + h.ID/2)
	for range c.rnd.IntN(4) {
		h.Allow = append(h.Allow, strconv.Itoa(1+c.rnd.IntN(5)))
	}
	for range c.rnd.IntN(4) {
		h.Native = append(h.Native, strconv.Itoa(1+c.rnd.IntN(5)))
	}
	h.Class, h.Meter = c.Class(h.ID), uint16(c.rnd.IntN(4))
	c.now += 2 * patience // nothing is left for hosts elsewhere: TestPreferredRegions
	h.Region, h.Now = [...]task.Region{"", "DE", "DE-BY", "FR", "US-CAL-CISO"}[h.ID%5], c.now
	room := h.MayHold
	for _, x := range c.onWay {
		if x.host.ID == h.ID {
			room -= len(x.picks)
		}
	}
	want := c.rnd.IntN(9)
	if room > 0 || want == 0 {
		c.noteAsking(h)
	}
	at := begin(c, o, h, c.rnd.Uint64N)
	at.abroad = false // nothing is left for hosts of other countries: that has tests of its own
	got := onWay{host: h}
	var picks []Pick
	for n := range min(want, room) {
		best, ok := c.fairest(c.look(got))
		one := at.picks(1)
		if len(one) == 0 {
			break
		}
		p := one[0]
		picks = append(picks, p)
		if !ok {
			t.Fatalf("pick %d is %v, and nothing is for %+v", n, p, h)
		}
		j := c.jobs[best.number]
		if j.Stage != p.Stage {
			t.Fatalf("pick %d of %+v is %v, the turn is that of job %d with stage %d: %+v", n, h, p, best.number+1, j.Stage, c.look(got))
		}
		if _, may := c.wants(j, p.Index, got); !may || p.Index >= j.Count {
			t.Fatalf("T2: pick %d of %+v is %v, which is not for it", n, h, p)
		}
		if best.begun && !c.begun(j, p.Index, got) && !j.back[p.Index] {
			t.Fatalf("pick %d of %+v is %v, and tasks that were begun wait", n, h, p)
		}
		got.picks = append(got.picks, p)
		if isNative(j) {
			c.native++
		}
	}
	reason := at.why(len(picks), want, room)
	all := c.look(got)
	expected := why(all)
	switch {
	case len(picks) == want:
		expected = task.ReasonNone
	case len(picks) >= room:
		expected = task.ReasonHostFull
	default:
		if best, ok := c.fairest(all); ok {
			t.Fatalf("%+v got %v of %d; job %d has something for it", h, picks, want, best.number+1)
		}
	}
	// Whether nothing of a job is left is found when it is looked at: by a host
	// that has the memory for it.
	below := []task.Reason{task.ReasonInFlight, task.ReasonRegion, task.ReasonPlatform, task.ReasonClass, task.ReasonNative}
	if reason != expected && (!slices.Contains(below, expected) || reason != task.ReasonMemory || h.Memory == 0) {
		t.Fatalf("%+v got %v of %d because %q, want %q: %+v", h, picks, want, reason, expected, all)
	}
	if len(picks) > 0 {
		c.onWay = append(c.onWay, got)
	}
}

// The queues give what going over everything for each pick would.
func TestPicksFollowThePlainRule(t *testing.T) {
	slow.Test(t)
	native := 0
	for seed := range uint64(150) {
		o := NewOverlay()
		c := &crowd{rnd: rand.New(rand.NewPCG(seed, 11)), moment: 1, o: o, floors: [charter.Classes]uint16{0, 100, 50, 50, 10}, asked: map[task.ProjectID]map[peers]map[task.AccountID]bool{}}
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Logf("seed %d", seed)
			for range 120 {
				switch p := c.rnd.IntN(20); {
				case p < 2 && len(c.jobs) < 12:
					c.submit()
				case p < 7:
					c.change()
				case p < 12:
					c.settle(o)
				default:
					c.ask(t, o)
				}
			}
			for len(c.onWay) > 0 {
				c.settle(o)
			}
			if o.Len() != 0 || len(o.stages) != 0 || len(o.hosts) != 0 {
				t.Errorf("%d picks are left", o.Len())
			}
		})
		native += c.native
	}
	if native < 1000 {
		t.Errorf("%d tasks of native programs were picked: too few to show anything", native)
	}
}

// Lands: where hosts are has tests of its own.
func (*crowd) Lands(task.StageID, uint64, task.Region) (here, elsewhere bool) { return false, true }

func (*crowd) BegunBy(task.StageID, uint64, task.Millis) pinned.Set { return 0 }

// Len returns the number of picks that are not settled.
func (o *Overlay) Len() (n int) {
	for _, p := range o.stages {
		n += p.pending
	}
	return n
}
