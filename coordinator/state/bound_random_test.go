package state_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// fleet runs jobs with a bound in a world of hosts of which some lie, some vanish, and
// all are replaced when they get nothing any more.
type fleet struct {
	*world
	rnd      *rand.Rand
	hosts    []*member
	made     byte
	referees []*member
	jobs     []task.JobNumber

	settled, released, revised, sorted, reread, refuted int
}

// place is a task.
type place struct {
	stage task.StageID
	index uint64
}

// member is a host, which lies with some chance.
type member struct {
	key  task.Key
	lies int  // in 100
	arm  bool // its engine errs, in some worlds
	held []task.AttemptID
}

func newCrew(t testing.TB, seed uint64) *fleet {
	c := &fleet{world: newWorld(t), rnd: rand.New(rand.NewPCG(seed, 5))}
	for k := range seed % 3 { // none, one, or one for each processor
		r := &member{key: task.Key{250, byte(k)}, arm: k == 1}
		c.referees = append(c.referees, r)
		c.enrol(r, publisher, "science")
	}
	for range 8 {
		c.hosts = append(c.hosts, c.newcomer())
	}
	return c
}

func (c *fleet) newcomer() *member {
	c.made++
	m := &member{key: task.Key{c.made, 'm'}, lies: [...]int{0, 0, 0, 10, 60}[c.rnd.IntN(5)], arm: c.rnd.IntN(4) == 0}
	c.enrol(m, task.Key{c.made, 'a'}, "")
	return m
}

func (c *fleet) enrol(m *member, account task.Key, referee string) {
	arch := "amd"
	if m.arm {
		arch = "arm"
	}
	c.must(&state.Enrol{Request: c.request(m.key), Account: account, HostName: "m", Referee: referee, Facts: protocol.HostFacts{Arch: arch, Region: [...]task.Region{"", "DE", "FR-IDF"}[m.key[0]%3]}})
}

// truth is what a machine finds at an attempt's task, if it does not lie.
func (c *fleet) truth(m *member, id task.AttemptID) byte {
	if a, ok := c.s.Attempt(id); ok && m.arm && a.Index%23 == 7 {
		return 9
	}
	return 1
}

func (c *fleet) step() {
	switch p := c.rnd.IntN(100); {
	case p < 2 && len(c.s.ActiveJobs()) < 3:
		s := spec(int64(20+c.rnd.IntN(100)), 1)
		s.Check.Bound = task.MaxBound
		switch c.rnd.IntN(3) {
		case 0:
			s = compared(s)
		case 1:
			s.Reduce = &task.Reduce{Program: program, Meter: 1, FanIn: 9, Limits: s.Limits}
		}
		c.jobs = append(c.jobs, c.submit(s))
	case p < 3 && len(c.s.ActiveJobs()) > 1 && c.rnd.IntN(8) == 0:
		j, _ := c.s.Job(c.s.ActiveJobs()[0])
		c.must(&state.CancelJob{Request: c.request(publisher), Job: j.ID})
	case p < 6:
		c.now += task.Millis(c.rnd.IntN(6000))
		c.apply(&state.Expire{Attempts: c.s.Work.Expired(c.now, 5)})
		if c.now%5 == 0 {
			c.overtakeSome()
		}
	case p < 7: // nobody calls for a while, the referee neither
		c.now += 2 * 60 * 60 * 1000
		c.apply(&state.Expire{})
		c.leadBound()
	case p < 30:
		c.leadBound()
	case p < 40 && len(c.referees) > 0:
		c.judgeDisputes()
	default:
		c.contact(c.rnd.IntN(len(c.hosts)))
	}
}

// contact reports some of what a host holds, and takes tasks at random: such as the
// scheduler would not give it, too.
func (c *fleet) contact(k int) {
	m := c.hosts[k]
	x := &state.Exchange{Request: c.request(m.key), Word: c.word()}
	var rest []task.AttemptID
	for _, id := range m.held {
		switch c.rnd.IntN(12) {
		case 0:
			rest = append(rest, id)
		case 1:
			x.Dropped = append(x.Dropped, id)
		case 2: // forgotten
		default:
			value := c.truth(m, id)
			if c.rnd.IntN(100) < m.lies {
				value = byte(2 + c.rnd.IntN(2))
			}
			if c.isCompared(id) {
				value = noisy(c.rnd, value)
			}
			r := result(id, value)
			if c.rnd.IntN(100) == 0 {
				r.Refuted = []task.AttemptID{id, 1, 2} // which only a referee may say
			}
			x.Reports = append(x.Reports, r)
		}
	}
	barred := false
	for _, n := range c.s.ActiveJobs() {
		stage := c.s.CurrentStage(n)
		id, _, _ := c.s.HostByKey(m.key)
		standing := c.s.Trust.StandingAt(stage, id)
		barred = barred || standing == validation.Barred || standing == validation.Unfit
		for range 3 {
			x.Assign = append(x.Assign, state.Assignment{Stage: stage, Index: c.rnd.Uint64N(c.s.Stage(stage).Count)})
		}
		if i, ok := c.s.Work.Waiting(stage, 0, standing); ok {
			x.Assign = append(x.Assign, state.Assignment{Stage: stage, Index: i})
		}
	}
	m.held = append(rest, c.must(x).Attempts...)
	if barred && c.made < 240 {
		c.hosts[k] = c.newcomer()
	}
}

// judgeDisputes has a referee settle what waits for it. It errs as its engine does.
func (c *fleet) judgeDisputes() {
	r := c.referees[c.rnd.IntN(len(c.referees))]
	x := &state.Exchange{Request: c.request(r.key)}
	for _, n := range c.s.ActiveJobs() {
		stage := c.s.CurrentStage(n)
		for i, ok := c.s.Work.Waiting(stage, 0, validation.Settles); ok; i, ok = c.s.Work.Waiting(stage, i+1, validation.Settles) {
			x.Assign = append(x.Assign, state.Assignment{Stage: stage, Index: i})
		}
	}
	y := &state.Exchange{}
	for _, id := range c.must(x).Attempts {
		if wrong := c.wrongAt(id); len(wrong) > 0 && c.rnd.IntN(2) == 0 {
			y.Reports = append(y.Reports, state.Report{Attempt: id, Refuted: append(wrong, 99)})
			c.refuted++
			continue
		}
		value := c.truth(r, id)
		if c.isCompared(id) {
			value = noisy(c.rnd, value)
		}
		y.Reports = append(y.Reports, result(id, value))
		c.settled++
	}
	y.Request = c.request(r.key)
	c.must(y)
}

// wrongAt are the results that a referee can show to be wrong at the task of its attempt.
func (c *fleet) wrongAt(id task.AttemptID) (wrong []task.AttemptID) {
	for _, other := range c.s.Trust.Disputed(id) {
		if a, _ := c.s.Attempt(other); a.Output[0] != 1 {
			wrong = append(wrong, other)
		}
	}
	return wrong
}

// reviseSome has released results of ended jobs computed once more, and concludes that, or
// gives it up.
func (c *fleet) reviseSome() {
	if stage, ok := c.s.Trust.NextUnrevised(0); ok && c.rnd.IntN(3) == 0 {
		from := c.s.Stage(stage).Revised
		if c.s.Stage(stage).Level > 0 {
			c.reread++
		}
		left := c.s.Stage(stage).Count - from
		r := &state.Revise{Stage: stage, Next: from + 1 + c.rnd.Uint64N(left), Index: task.Digest{1}}
		if c.rnd.IntN(2) == 0 {
			r.Next = from + left
		}
		for i := range min(c.rnd.Uint64N(4), r.Next-from) {
			r.Exams = append(r.Exams, state.Exam{Index: from + i, Host: task.HostID(1 + c.rnd.IntN(5))})
		}
		c.apply(r, r, &state.Revise{Stage: 999})
	}
	var words []state.Command
	c.s.Trust.Examined(func(_, exam task.JobNumber) {
		if j, _ := c.s.Job(exam); j.State == state.JobDone || c.rnd.IntN(30) == 0 {
			word := &state.Conclude{Job: exam}
			if j.State == state.JobDone && j.Exams[0].First != 0 {
				word.Right = c.equal(c.rnd, j.Exams)
				c.sorted++
			} else if j.State == state.JobDone {
				word.Errata = []state.Erratum{{Index: 0, Now: protocol.Outcome{Exit: 1}}, {Index: 99}}
				c.revised++
			}
			words = append(words, word)
		}
	})
	c.apply(words...)
}

// leadBound does some of what the leader does, in any order, and tries what may not be.
func (c *fleet) leadBound() {
	if stage, ok := c.s.Trust.Stuck(); ok {
		c.apply(&state.StopWaiting{Stage: stage, Most: uint32(1 + c.rnd.IntN(5))}, &state.StopWaiting{Stage: 999, Most: 1})
	}
	c.reviseSome()
	for _, n := range slices.Clone(c.s.ActiveJobs()) {
		stage := c.s.CurrentStage(n)
		if _, spec := c.s.Job(n); c.s.StageReleased(stage) && spec.Count(c.s.Stage(stage).Level+1) > 0 {
			c.apply(&state.OpenStage{Job: n, Level: c.s.Stage(stage).Level + 1, Index: task.Digest{1}})
			continue
		}
		review := &state.Review{Stage: stage, Newcomers: c.rnd.IntN(2) == 0, Single: c.rnd.IntN(10) == 0}
		c.apply(c.comparison(stage), review, &state.Release{Stage: stage})
		if j, _ := c.s.Job(n); j.Of == 0 && c.s.StageReleased(stage) {
			c.released++
			c.apply(&state.Rule{Request: c.request(publisher), Rule: protocol.Rule{Job: j.ID}, Final: []state.FinalResult{{Index: 0}}})
		}
	}
	if c.rnd.IntN(4) == 0 {
		if id, chunk, ok := c.s.NextSealable(0, 0); ok {
			c.apply(c.sealing(id, chunk))
		}
	}
}

// Whatever hosts and leaders do, every invariant of jobs with a bound holds after
// every entry, snapshots give the state back, and a restored replica goes on like the
// others.
func TestBoundsHoldUnderChaos(t *testing.T) {
	slow.Test(t)
	seeds, steps := uint64(2), 1500
	switch {
	case *long:
		seeds = 6
	case testing.Short():
		seeds, steps = 4, 600
	}
	var settled, released, revised, sorted, reread, refuted int
	for seed := range seeds {
		c := newCrew(t, seed)
		for step := range steps {
			c.step()
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
		}
		restored, from := c.copied(), len(c.log)
		for range 200 {
			c.step()
		}
		revised, sorted, reread, refuted = revised+c.revised, sorted+c.sorted, reread+c.reread, refuted+c.refuted
		for _, b := range c.log[from:] {
			now, commands, err := state.DecodeEntry(b)
			if err != nil {
				t.Fatal(err)
			}
			restored.Apply(now, commands)
		}
		if a, b := c.s.Digest(), restored.Digest(); a != b {
			t.Errorf("R3: seed %d: the restored replica has digest %s, the other %s", seed, b.Short(), a.Short())
		}
		settled, released = settled+c.settled, released+c.released
	}
	t.Logf("%d disputes settled and %d refuted, %d levels released, %d comparisons, %d revisions (%d of reductions)", settled, refuted, released, sorted, revised, reread)
	if !testing.Short() && (min(settled, released, sorted) < 5 || min(revised, reread, refuted) == 0) {
		t.Error("too little happened to show anything")
	}
}
