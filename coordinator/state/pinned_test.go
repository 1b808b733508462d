package state_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// cpus names CPU classes by one letter each.
var cpus = map[byte]string{
	'A': "amd64-v3 AuthenticAMD", 'B': "amd64-v4 AuthenticAMD", 'H': "amd64-v3 HygonGenuine",
	'I': "amd64-v3 GenuineIntel", 'J': "amd64-v4 GenuineIntel", 'O': "amd64-v2 GenuineIntel",
}

func factsOf(letter byte) *protocol.HostFacts {
	return &protocol.HostFacts{OS: "linux", Arch: "amd64", CPU: cpus[letter]}
}

func pinnedSpec(tasks int64, replicate uint8) *task.JobSpec {
	s := spec(tasks, replicate)
	s.Meter = task.MeterPinnedAMD64
	s.Image = &task.Image{Layers: []task.Input{{Blob: program, Size: 1}}, Disk: 1}
	return s
}

// pinnedWorld has one job with a pinned image.
type pinnedWorld struct {
	*world
	stage task.StageID
	hosts byte
}

func newPinnedWorld(t *testing.T, s *task.JobSpec) *pinnedWorld {
	w := newWorld(t)
	w.must(&state.Publish{Request: w.request(publisher), Project: "science", App: "app", Program: program, Meter: s.Meter, Image: true})
	return &pinnedWorld{world: w, stage: w.s.CurrentStage(w.submit(s))}
}

// join enrols a host of a class, with an account of its own.
func (w *pinnedWorld) join(class byte) task.Key {
	w.hosts++
	return w.machine(10*w.hosts, "amd64", cpus[class])
}

// take gives task 0 to a host.
func (w *pinnedWorld) take(host task.Key) task.AttemptID {
	w.t.Helper()
	ids := w.give(host, w.stage, 0)
	if len(ids) == 0 {
		w.t.Fatalf("host %d did not get the task", host[0])
	}
	return ids[0]
}

// vote has new hosts compute task 0 in turn. "Ix Ay" means that a host of class I returns x, and one of class A y.
func (w *pinnedWorld) vote(votes string) {
	w.t.Helper()
	for v := range strings.FieldsSeq(votes) {
		host := w.join(v[0])
		w.report(host, result(w.take(host), v[1]))
		w.s = w.copied()
	}
}

// sweep does what the leader does about tasks that wait in vain.
func (w *pinnedWorld) sweep() {
	w.apply()
	if stage, ok := w.s.Trust.Stuck(); ok {
		w.apply(&state.StopWaiting{Stage: stage, Most: 100})
	}
}

// wantTask checks task 0: its result, and whether each attempt is paid (+), penalized (-), or neither (?).
func (w *pinnedWorld) wantTask(want string) {
	w.t.Helper()
	marks := ""
	w.s.Attempts(w.stage, 0, func(_ task.AttemptID, a *state.Attempt) {
		marks = cmp.Or(map[state.AttemptState]string{state.AttemptValid: "+", state.AttemptWrong: "-"}[a.State], "?") + marks
	})
	is, value := w.outcome(w.stage)
	got := map[state.TaskState]string{state.TaskLive: "live", state.TaskFailed: "failed", state.TaskAccepted: string(value)}[is] + " " + marks
	if got != want {
		w.t.Fatalf("the task is %q, want %q", got, want)
	}
}

func TestPinnedVerdicts(t *testing.T) {
	amd, hygon := pinned.Of(factsOf('A').Class()), pinned.Of(factsOf('H').Class())
	for name, tc := range map[string]struct {
		replicate   uint8
		votes, want string
		apart       pinned.Set
	}{
		"one result is enough":       {1, "Hx", "x +", 0},
		"makers agree":               {2, "Ix Bx", "x ++", 0},
		"honest difference":          {2, "Ix Ay Ix Ay", "x ++++", pinned.All},
		"first quorum wins":          {2, "Ix Ay Ay Ix", "y ++++", pinned.All},
		"liar refuted in its class":  {2, "Ay Ix Ix Ax", "x -+++", 0},
		"another class breaks a tie": {2, "Ay Ax Ix", "x -++", 0},
		"liar beside a difference":   {2, "Ix Ay Ix Az Ay", "x +++-+", pinned.All},
		"alone in its class":         {2, "Hy Ix Ax", "x ?++", hygon},
		"colluders cannot overturn":  {2, "Hy Ix Ix Hy", "x ++++", pinned.All},
		"winner needs its class too": {2, "Ix Ay Jx Ay", "x +?+?", amd},
		"winner is confirmed last":   {2, "Ix Ay Jx Ay Jx", "x +++++", pinned.All},
		"two classes on a side":      {5, "Ix Ay By Ix Ix Ay", "x ++++++", pinned.All},
		"confirmed without a quorum": {5, "Ix Ay Ay Ix", "live ????", 0},
		"three sides":                {2, "Ix Ay Hz Ix Hz Ay", "x ++++++", pinned.All},
		"attempts run out":           {2, "Ix Aa Ix Ab Ac Ad Ae Af", "x +?+?????", amd},
		"nondeterministic":           {2, "Ia Ab Ic Ad Ie Af Ig Ah", "failed ????????", 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newPinnedWorld(t, pinnedSpec(1, tc.replicate))
			w.vote(tc.votes)
			w.sweep()
			w.wantTask(tc.want)
			if got := pinned.All &^ w.s.Work.Pool(w.stage); got != tc.apart {
				t.Errorf("%q left the pool, want %q", got.Names(), tc.apart.Names())
			}
		})
	}
}

func TestPinnedTaskWaitsForItsClassForALimitedTime(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	w.join('A') // online, but never asks for the task
	w.vote("Ix Ay Ix")
	if len(w.give(w.join('I'), w.stage, 0)) > 0 {
		t.Error("the held task went to a class that cannot settle it")
	}
	w.now += 3600_000
	w.s.Apply(w.s.Cluster().Now, []state.Command{&state.Leap{To: w.now}}) // an outage does not use up the wait
	w.now += 9 * 60_000
	w.sweep()
	w.wantTask("live ???")
	w.now += 2 * 60_000
	w.sweep()
	w.wantTask("x +?+")
}

func TestPinnedTaskCannotBeHeldByDroppingIt(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	w.vote("Ix Hy Ix")
	friend := w.join('H')
	for range 2 {
		id := w.take(friend)
		w.now += 6 * 60_000
		w.must(&state.Exchange{Request: w.request(friend), Dropped: []task.AttemptID{id}, Word: state.WordDoubted})
	}
	w.wantTask("x +?+??")
}

func TestT5SlowHostOfAnotherClassIsNotOutvoted(t *testing.T) {
	for class, want := range map[byte]string{'A': "live ???", 'I': "x -++"} {
		w := newPinnedWorld(t, pinnedSpec(1, 3))
		slow := w.join(class)
		id := w.take(slow)
		w.vote("Ix Ix")
		w.report(slow, result(id, 'y'))
		w.wantTask(want)
	}
}

func TestPinnedVoteKeepsItsClass(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	moved, liar := w.join('A'), w.join('I')
	id := w.take(moved)
	w.must(&state.Exchange{Request: w.request(moved), Facts: factsOf('I')})
	wantAcks(t, w.report(moved, result(id, 'y')), protocol.AckUnneeded)
	w.report(liar, result(w.take(liar), 'z'))
	w.must(&state.Exchange{Request: w.request(liar), Facts: factsOf('H')})
	w.vote("Ix Ax")
	w.wantTask("x ?-++")
}

func TestChangingClassDoesNotUseUpAttempts(t *testing.T) {
	s := pinnedSpec(1, 2)
	s.Check.MaxAttempts = 2
	w := newPinnedWorld(t, s)
	host := w.join('A')
	for _, class := range []byte("IA") {
		id := w.take(host)
		w.must(&state.Exchange{Request: w.request(host), Facts: factsOf(class)})
		w.report(host, result(id, 'y'))
	}
	w.vote("Ix Ax")
	w.wantTask("x ??++")
}

func TestSheafKeepsBothSidesOfADifference(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	for k, class := range []byte("IAIA") { // only the exit codes differ
		host := w.join(class)
		r := worked(w.take(host), 'x', uint64(5+k))
		r.Exit = task.Exit(k % 2)
		w.now += 100
		w.report(host, r)
	}
	w.apply(&state.Release{Stage: w.stage})
	w.wantHost(key(30), 1, 0, 0, 5)
	w.wantHost(key(40), 1, 0, 0, 6)
	kept, _ := w.s.Collect(w.stage, 0, &w.room)
	if last := kept.Task(0).Attempts[0]; kept.Task(0).Result.Exit != 0 || last.End != sheaves.Alike || last.Result.Exit != 1 {
		t.Errorf("the sheaf has %+v", kept.Task(0))
	}
}

func TestPinnedImageNeedsLevel3(t *testing.T) {
	for _, bound := range []uint32{0, task.MaxBound} {
		s := pinnedSpec(1, 1)
		s.Check.Bound = bound
		w := newPinnedWorld(t, s)
		if len(w.give(w.join('O'), w.stage, 0)) > 0 {
			t.Errorf("bound %d: a CPU of level 2 got the task", bound)
		}
		w.take(w.join('B'))
	}
}

// Hosts are slow, lose tasks, change their class and lie, and every other task differs between classes. No honest host
// is penalized, the first result with a quorum is accepted, the job ends, and restored snapshots agree with the log.
func TestPinnedJobsUnderChaos(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			s := pinnedSpec(chaosTasks, uint8(1+seed%5))
			s.Check.MaxAttempts = s.Check.Replicate + uint8(rnd.IntN(16))
			c := &pinnedChaos{pinnedWorld: newPinnedWorld(t, s), rnd: rnd, quorum: s.Check.Quorum()}
			for _, class := range []byte("AHIIIIAAAJ") {
				c.classes = append(c.classes, class)
				c.join(class)
			}
			for step := 0; c.s.Stage(c.stage).Accepted+c.s.Stage(c.stage).Failed < chaosTasks; step++ {
				if step == 5000 {
					t.Fatal("P4: the job does not end")
				}
				c.step()
			}
			c.verify()
		})
	}
}

const chaosTasks, chaosLiars = 6, 2 // the liars are the first hosts

type pinnedChaos struct {
	*pinnedWorld
	rnd     *rand.Rand
	quorum  int
	classes []byte               // by host
	held    [10][]task.AttemptID // by host
	votes   [chaosTasks][256]int // by task and value
	first   [chaosTasks]byte     // the value that first had a quorum
}

func (c *pinnedChaos) step() {
	n := c.rnd.IntN(len(c.classes))
	host := key(byte(10 * (n + 1)))
	c.now += task.Millis(c.rnd.IntN(1000))
	switch c.rnd.IntN(20) {
	case 0:
		c.apply(&state.Expire{Attempts: c.held[n]})
	case 1:
		c.apply(&state.Overtake{Attempts: c.held[n]})
	case 2:
		c.must(&state.Exchange{Request: c.request(host), Dropped: c.held[n], Word: state.WordDoubted})
	case 3:
		c.now += task.Millis(c.rnd.IntN(10 * 60_000))
		c.sweep()
	case 4:
		c.s = c.copied()
	case 5:
		if c.classes[n] != 'I' { // that class stays large enough for a quorum
			c.classes[n] = "AHJ"[c.rnd.IntN(3)]
			c.must(&state.Exchange{Request: c.request(host), Facts: factsOf(c.classes[n])})
		}
	default:
		for _, id := range c.held[n] {
			c.compute(n, host, id)
		}
		c.held[n] = c.give(host, c.stage, c.rnd.Uint64N(chaosTasks), c.rnd.Uint64N(chaosTasks))
	}
}

func (c *pinnedChaos) compute(n int, host task.Key, id task.AttemptID) {
	a, ok := c.s.Attempt(id)
	if !ok {
		return
	}
	i, value := a.Index, byte('x')
	if n < chaosLiars {
		value = byte(1 + n)
	} else if i%2 == 1 {
		value = c.classes[n]
	}
	if c.report(host, result(id, value))[0] == protocol.AckAccepted {
		c.votes[i][value]++
		if c.first[i] == 0 && c.votes[i][value] == c.quorum {
			c.first[i] = value
		}
	}
}

func (c *pinnedChaos) verify() {
	for i := range uint64(chaosTasks) {
		t, _ := c.s.Task(c.stage, i)
		if got := c.s.AcceptedResult(t).Output[0]; got != c.first[i] {
			c.t.Errorf("task %d has result %q, but %q had the first quorum", i, got, c.first[i])
		}
		c.s.Attempts(c.stage, i, func(_ task.AttemptID, a *state.Attempt) {
			if liar := a.Host <= chaosLiars; a.State == state.AttemptWrong && !liar || a.State == state.AttemptValid && liar && c.quorum > 1 {
				c.t.Errorf("task %d: the attempt of host %d is in state %d", i, a.Host, a.State)
			}
		})
	}
	c.apply(&state.Release{Stage: c.stage})
	c.apply(c.sealing(c.stage, 0))
	replayed := state.New()
	for _, entry := range c.log {
		now, commands, err := state.DecodeEntry(entry)
		if err != nil {
			c.t.Fatal(err)
		}
		replayed.Apply(now, commands)
	}
	if replayed.Digest() != c.copied().Digest() {
		c.t.Error("R3: replaying the log gives another state")
	}
}
