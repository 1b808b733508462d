package dispatch

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Whoever computes a task to check somebody is told the same, byte for byte, as who
// computed it first. The id and the deadline alone are his own.
func TestChecksLookLikeAnyTask(t *testing.T) {
	const hosts = 8
	f := newFleet(t, 1, 0, hosts)
	f.submit(t, 0, 2000, task.Check{Replicate: 1, MaxAttempts: 16, Bound: task.MaxBound})
	d := New(loneNode{f.state}, noOutputs{}, NewTasks(noOutputs{}), f.rnd, slog.New(slog.DiscardHandler))
	given := make([][]protocol.Attempt, hosts)
	first := map[uint64][]byte{}
	checks := 0
	for round := range 40 {
		h := round % hosts
		var x protocol.ExchangeReply
		if err := d.Exchange(t.Context(), f.exchange(h, given[h]), &x); err != nil {
			t.Fatal(err)
		}
		given[h] = append([]protocol.Attempt(nil), x.Attempts...)
		for _, a := range x.Attempts {
			a.ID, a.DeadlineMillis = 0, 0
			b := wire.Marshal(&a)
			if was, ok := first[a.Task.Index]; !ok {
				first[a.Task.Index] = b
			} else if checks++; !bytes.Equal(b, was) {
				t.Errorf("task %d: who checks it is told %x, who was first %x", a.Task.Index, b, was)
			}
		}
	}
	if checks < 10 {
		t.Errorf("%d results were checked: too few to show anything", checks)
	}
}

// T3: until its release, a host whose attempt at a task is late is told the same, whether
// others agree on the task, differ, or have returned nothing.
func TestT3LateHostLearnsNothing(t *testing.T) {
	const tasks = 6
	f := newFleet(t, 1, 0, 4)
	f.submit(t, 0, tasks, task.Check{Replicate: 2, MaxAttempts: 16})
	now := task.Millis(1)
	apply := func(c state.Command) state.Answer { return f.state.Apply(now, []state.Command{c})[0].Answer }
	call := func(host int, x *state.Exchange) state.Answer {
		x.Request = f.request(fleetKey(2 * uint64(host)))
		return apply(x)
	}
	var all []state.Assignment
	for i := range uint64(tasks) {
		all = append(all, state.Assignment{Stage: 1, Index: i})
	}
	late := call(0, &state.Exchange{Assign: all}).Attempts
	told := func(when string, want int) {
		t.Helper()
		if got := cancelled(f.state, f.hosts[0].ID, late, nil); len(got) != want {
			t.Errorf("%s: the late host is to drop %d of %d", when, len(got), tasks)
		}
	}
	now += 86_400_000
	apply(&state.Expire{Attempts: late})
	told("nobody has returned anything", 0)
	first, second := call(1, &state.Exchange{Assign: all}).Attempts, call(2, &state.Exchange{Assign: all}).Attempts
	told("others compute", 0)
	report := func(host int, attempts []task.AttemptID, output func(i int) byte) {
		var x state.Exchange
		for i, id := range attempts {
			x.Reports = append(x.Reports, state.Report{Attempt: id, Work: 5_000_000, Output: task.Digest{output(i)}})
		}
		call(host, &x)
	}
	report(1, first, func(int) byte { return 1 })
	report(2, second, func(i int) byte { return byte(1 + i%2) })
	var more []state.Assignment
	for i := 1; i < tasks; i += 2 {
		more = append(more, all[i])
	}
	told("half of them differ", 0)
	third := call(3, &state.Exchange{Assign: more}).Attempts
	told("a third host computes those", 0)
	report(3, third, func(int) byte { return 1 })
	told("all are decided", 0)
	apply(&state.Release{Stage: 1})
	told("all are released", tasks)
}
