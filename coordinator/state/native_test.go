package state_test

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// native is a job whose program is an executable for Linux on amd64.
func (w *world) native(tasks int64, replicate uint8) task.StageID {
	w.t.Helper()
	w.must(&state.Publish{Request: w.request(publisher), Project: "science", App: "app", Program: program, Meter: task.MeterLinuxAMD64})
	s := spec(tasks, replicate)
	s.Meter = task.MeterLinuxAMD64
	return w.s.CurrentStage(w.submit(s))
}

// machine enrols host n, which says that it is a Linux machine with a processor.
func (w *world) machine(n byte, arch, cpu string) task.Key {
	w.t.Helper()
	w.must(&state.Enrol{
		Request: w.request(key(n)), Account: key(100 + n/10), HostName: fmt.Sprint("host ", n),
		Facts: protocol.HostFacts{OS: "linux", Arch: arch, CPU: cpu},
	})
	return key(n)
}

// worked reports a result that took so many milliseconds of processor time.
func worked(id task.AttemptID, value byte, millis uint64) state.Report {
	r := result(id, value)
	r.Work = millis * 1_000_000
	return r
}

// Processor time differs from run to run: it has no part in whether native
// programs agree, and all who do are paid for the least of it.
func TestNativeResultsArePaidForTheLeastWork(t *testing.T) {
	w := newWorld(t)
	stage := w.native(1, 4)
	a, b, c, d := w.machine(10, "amd64", "x"), w.machine(20, "amd64", "x"), w.machine(30, "amd64", "x"), w.machine(40, "amd64", "x")
	x, y, z, late := w.give(a, stage, 0), w.give(b, stage, 0), w.give(c, stage, 0), w.give(d, stage, 0)
	w.now += 8
	w.report(a, worked(x[0], 1, 1_000_000)) // no processor can have done that in 8 ms
	if r, _ := w.s.Attempt(x[0]); r.Work != 9_000_000 {
		t.Errorf("8 ms after it was given the task a host may have worked for %d ns", r.Work)
	}
	w.report(b, worked(y[0], 1, 7))
	w.report(c, worked(z[0], 1, 1_000_000))
	for h, want := range map[task.Key]int64{a: 7, b: 7, c: 7, d: 0} {
		if _, r, _ := w.s.HostByKey(h); r.Pending != want {
			t.Errorf("host %s has %d pending, want %d", h, r.Pending, want)
		}
	}
	// Less work after the verdict is no fault, and changes nobody's pay.
	wantAcks(t, w.report(d, worked(late[0], 1, 2)), protocol.AckAccepted)
	w.lead()
	w.wantHost(c, 1, 0, 0, 7)
	w.wantHost(d, 1, 0, 0, 7)
}

// A native program's results come from machines of one class, whatever is picked.
func TestNativeTasksStayWithinAClass(t *testing.T) {
	w := newWorld(t)
	stage := w.native(2, 2)
	a, other, arm, unsaid, b := w.machine(10, "amd64", "x"), w.machine(20, "amd64", "y"), w.machine(30, "arm64", "x"), w.host(40), w.machine(50, "amd64", "x")
	for _, h := range []task.Key{arm, unsaid} {
		if x := w.give(h, stage, 0, 1); len(x) > 0 {
			t.Errorf("a machine of another platform got %d tasks", len(x))
		}
	}
	x := w.give(a, stage, 0)
	if y := w.give(other, stage, 0, 1); len(y) != 1 {
		t.Errorf("the other class got %d tasks, want the one that nobody has", len(y))
	}
	w.report(a, worked(x[0], 1, 5))
	if y := w.give(other, stage, 0); len(y) != 0 {
		t.Error("a result is compared with that of another class")
	}
	y := w.give(b, stage, 0, 1)
	if len(y) != 1 {
		t.Fatalf("a machine of the same class got %d tasks, want 1", len(y))
	}
	w.report(b, worked(y[0], 1, 6))
	w.lead()
	if k, _ := w.s.Task(stage, 0); k.State != state.TaskAccepted {
		t.Errorf("two of a class agree, and the task is %+v", k)
	}
}

// When the only attempt of a class is lost, the task is free for another one; and
// then a late result of the first does not count.
func TestNativeTaskIsFreeWhenItsClassIsGone(t *testing.T) {
	w := newWorld(t)
	stage := w.native(1, 2)
	a, b := w.machine(10, "amd64", "x"), w.machine(20, "amd64", "y")
	x := w.give(a, stage, 0)
	w.now += 10_000
	w.apply(&state.Expire{Attempts: x})
	if y := w.give(b, stage, 0); len(y) != 1 {
		t.Fatal("the task waits for a class that has lost it")
	}
	wantAcks(t, w.report(a, worked(x[0], 1, 5)), protocol.AckGone)
	w.placed()
}

// A host that becomes another kind of machine leaves no task behind that waits for
// more of that kind.
func TestNativeTaskDoesNotWaitForAChangedMachine(t *testing.T) {
	w := newWorld(t)
	stage := w.native(2, 2)
	a, b, c := w.machine(10, "amd64", "x"), w.machine(20, "amd64", "y"), w.machine(30, "amd64", "y")
	x := w.give(a, stage, 0)
	w.report(a, worked(x[0], 1, 5))
	w.now++
	w.must(&state.Exchange{Request: w.request(a), Facts: &protocol.HostFacts{OS: "linux", Arch: "amd64", CPU: "made up"}})
	y := w.give(b, stage, 0)
	if len(y) != 1 {
		t.Fatal("the task waits for a second machine of a kind that its first host made up")
	}
	w.report(b, worked(y[0], 1, 5))
	w.now++
	z := w.give(a, stage, 1) // what it is given from here on is of its new kind
	if len(z) != 1 || len(w.give(c, stage, 1)) != 0 {
		t.Error("a changed machine's new task went to another kind")
	}
	w.lead()
	if k, _ := w.s.Task(stage, 0); k.State != state.TaskAccepted {
		t.Errorf("the task is %+v", k)
	}
}
