package state_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Whoever returns first has the place of a task that went out once more, and no more results count
// than the job asked for: a machine that is late gains no vote for its friends.
func TestWhoIsFirstHasThePlace(t *testing.T) {
	const slow, next, other = 0, 1, 2
	for name, test := range map[string]struct {
		returns []int // in this order
		acks    []protocol.Ack
	}{
		"the slow one is first":        {[]int{slow, next}, []protocol.Ack{protocol.AckAccepted, protocol.AckGone}},
		"the next one is first":        {[]int{next, slow}, []protocol.Ack{protocol.AckAccepted, protocol.AckGone}},
		"two equal results decide":     {[]int{slow, other, next}, []protocol.Ack{protocol.AckAccepted, protocol.AckAccepted, protocol.AckGone}},
		"friends have one vote of two": {[]int{next, slow, other}, []protocol.Ack{protocol.AckAccepted, protocol.AckGone, protocol.AckAccepted}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			job := w.submit(spec(1, 2))
			stage := w.s.CurrentStage(job)
			hosts := []task.Key{w.host(10), w.host(20), w.host(30)}
			ids := make([]task.AttemptID, 3)
			ids[slow], ids[other] = w.give(hosts[slow], stage, 0)[0], w.give(hosts[other], stage, 0)[0]
			if len(w.give(hosts[next], stage, 0)) != 0 {
				t.Fatal("a third machine has the task, though two have it")
			}
			w.apply(&state.Overtake{Attempts: []task.AttemptID{ids[slow], 77}})
			ids[next] = w.give(hosts[next], stage, 0)[0]
			for k, h := range test.returns {
				value := byte(1)
				if name == "friends have one vote of two" && h != other {
					value = 9
				}
				if got := w.report(hosts[h], result(ids[h], value))[0]; got != test.acks[k] {
					t.Errorf("return %d: %v, want %v", k, got, test.acks[k])
				}
			}
			if record, _ := w.s.Task(stage, 0); record.Reported > 2 || record.Open != 0 && len(test.returns) == 3 {
				t.Errorf("%+v: more count than two", record)
			}
			w.copied()
		})
	}
}

// Half of the attempts at a task are kept for results that differ, and a task that waits for somebody
// anyway goes out no sooner. Machines of one account may follow each other.
func TestOvertakingEnds(t *testing.T) {
	w := newWorld(t)
	s := spec(2, 1)
	s.Check.MaxAttempts = 6
	stage := w.s.CurrentStage(w.submit(s))
	times := 0
	for n := byte(10); n < 20; n++ {
		ids := w.give(w.host(n), stage, 0)
		if len(ids) == 0 {
			break
		}
		w.apply(&state.Overtake{Attempts: ids})
		times++
	}
	if record, _ := w.s.Task(stage, 0); times != 3 || record.Open != 1 || record.Want != 0 {
		t.Errorf("after %d machines: %+v; want that the third one keeps it", times, record)
	}
}

// overtakeSome has others compute some of what is out. It draws numbers of its own, so that all
// else that is random stays as it was.
func (w *world) overtakeSome() {
	rnd := rand.New(rand.NewPCG(uint64(len(w.log)), 7))
	var out []task.AttemptID
	for id := range w.s.Registry.AllHosts(1) {
		w.s.OpenOf(id, func(a task.AttemptID, _ *state.Attempt) {
			out = append(out, a)
		})
	}
	if slices.Sort(out); len(out) > 0 {
		w.apply(&state.Overtake{Attempts: []task.AttemptID{out[rnd.IntN(len(out))], out[rnd.IntN(len(out))], 1}})
	}
}
