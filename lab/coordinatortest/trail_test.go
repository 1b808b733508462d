package coordinatortest_test

import (
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// stateOf is what a program is said to have gone through.
func stateOf(name string) []byte { return []byte("the state " + name) }

// went is the trail of a program that goes through some states.
func went(names ...string) func(*task.Task) task.Trail {
	t := task.Trail{Every: 1 << 20}
	for _, name := range names {
		t.States = append(t.States, task.Sum(stateOf(name)))
	}
	return func(*task.Task) task.Trail { return t }
}

// refusedWith fails the test unless a reading was refused with a code.
func refusedWith(t *testing.T, what string, err error, code string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), `"code":`+code+`,`) {
		t.Errorf("%s: got %v, want code %s", what, err, code)
	}
}

// Two hosts disagree. The operator reads what each went through, asks one of them for
// the state where they part, and gets it. When all is over and sealed, what they said is
// still there, and no host is bothered any more.
func TestDisputeIsLookedInto(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p, operator := c.NewPublisher(1, program(t)), c.Operator()
		id := p.Submit(spec(t, 1, 2))
		right, wrong, third := c.NewHost(1, honest), c.NewHost(2, liar), c.NewHost(3, honest)
		right.Trail, wrong.Trail = went("a", "b"), went("a", "x", "y")
		mine, others := right.Contact(1).Attempts[0].ID, wrong.Contact(1).Attempts[0].ID
		right.Contact(0)
		wrong.Contact(0)
		c.Check() // a node that lags behind would take outputs still

		path := protocol.OperatorTaskPath(id, 0, 0)
		var before protocol.TaskView
		operator.Read(path, &before)
		if len(before.Attempts) != 2 || before.Released || before.Attempts[0].Attempt != others || before.Attempts[1].State != "reported" {
			t.Fatalf("the operator sees %+v", before)
		}
		want := []task.Trail{wrong.Trail(nil), right.Trail(nil)}
		for k, a := range before.Attempts {
			if got := (task.Trail{Every: a.Every, States: a.States}); !reflect.DeepEqual(got, want[k]) {
				t.Errorf("attempt %d went through %+v, want %+v", a.Attempt, got, want[k])
			}
		}
		_, err := p.TryRead(path, 0)
		refusedWith(t, "the publisher", err, "9")

		at := protocol.State{Attempt: mine, Digest: task.Sum(stateOf("b"))}
		if err := right.Upload(protocol.OutputsPath(mine), stateOf("b")); err == nil {
			t.Error("a state that nobody asked for was taken")
		}
		_, err = operator.TryRead(protocol.StatePath(protocol.State{Attempt: others, Digest: at.Digest}), 1)
		refusedWith(t, "a state of another trail", err, "12")
		_, err = operator.TryRead(protocol.StatePath(at), 1)
		refusedWith(t, "a state that is with its host", err, "17")
		if r := wrong.Contact(0); len(r.States) != 0 {
			t.Errorf("another host is asked for %v", r.States)
		}
		right.Contact(0) // with none of its states, as if it had lost them
		_, err = operator.TryRead(protocol.StatePath(at), 1)
		refusedWith(t, "a state that its host has lost", err, "11")
		_, err = operator.TryRead(protocol.StatePath(at), 1)
		refusedWith(t, "the same once more", err, "17")
		right.Kept = []task.AttemptID{mine, others, 12345}
		r := right.Contact(0)
		if !reflect.DeepEqual(r.States, []protocol.State{at}) || !reflect.DeepEqual(r.Drop, []task.AttemptID{others, 12345}) {
			t.Errorf("the host is asked for %v and may drop %v", r.States, r.Drop)
		}
		if err := wrong.Upload(protocol.OutputsPath(mine), stateOf("b")); err == nil {
			t.Error("the state was taken of another host")
		}
		if err := right.Upload(protocol.OutputsPath(mine), stateOf("b")); err != nil {
			t.Fatal(err)
		}
		if r := right.Contact(0); len(r.States) != 0 {
			t.Errorf("asked again for %v", r.States)
		}
		if got, err := operator.TryRead(protocol.StatePath(at), 2); err != nil || string(got) != string(stateOf("b")) {
			t.Errorf("the state is %q, %v", got, err)
		}

		c.WaitFor("the job to end", func() bool {
			third.Contact(1)
			return c.Job(id).State == "done"
		})
		sealed(t, c, id)
		if r := right.Contact(0); !reflect.DeepEqual(r.Drop, right.Kept) {
			t.Errorf("the host may drop %v, want all", r.Drop)
		}
		var after protocol.TaskView
		operator.Read(path, &after)
		if len(after.Attempts) != 3 || !after.Released || after.Attempts[1].State != "wrong" || after.Attempts[2].State != "valid" {
			t.Fatalf("the operator sees %+v", after)
		}
		for k, a := range after.Attempts[1:] {
			if !reflect.DeepEqual(a.States, before.Attempts[k].States) || a.Trail != before.Attempts[k].Trail || a.Host != before.Attempts[k].Host {
				t.Errorf("once sealed, attempt %d is %+v, it was %+v", a.Attempt, a, before.Attempts[k])
			}
		}
		_, err = operator.TryRead(protocol.StatePath(protocol.State{Attempt: mine, Digest: task.Sum(stateOf("a"))}), 0)
		refusedWith(t, "a state that is gone", err, "11")
		c.Check()
	})
}

// Of a task that ended failed there are no outputs, and what its hosts went through
// says most.
func TestFailedTaskKeepsItsTrails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		s := spec(t, 1, 2)
		s.Check.MaxAttempts = 2
		id := c.NewPublisher(1, program(t)).Submit(s)
		a, b := c.NewHost(1, honest), c.NewHost(2, liar)
		a.Trail, b.Trail = went("a"), went("b")
		c.WaitFor("the job to end", func() bool {
			a.Contact(1)
			b.Contact(1)
			return c.Job(id).State == "done"
		})
		sealed(t, c, id)
		var v protocol.TaskView
		c.Operator().Read(protocol.OperatorTaskPath(id, 0, 0), &v)
		if len(v.Attempts) != 2 || len(v.Attempts[0].States) != 1 || len(v.Attempts[1].States) != 1 || v.Attempts[0].States[0] == v.Attempts[1].States[0] {
			t.Errorf("the operator sees %+v", v)
		}
	})
}

// A native program cannot be saved, so nobody can have seen its states.
func TestNativeProgramsHaveNoTrails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, executable())
		s := spec(t, 1, 1)
		s.Program, s.Meter = task.Sum(executable()), task.MeterLinuxAMD64
		p.Submit(s)
		h := c.NewHost(1, honest)
		h.Facts.CPU, h.Native, h.Trail = "amd64-v3", []string{p.Project}, went("a")
		h.Contact(1)
		if r := h.Contact(0); !reflect.DeepEqual(r.Acks, []protocol.Ack{protocol.AckRefused}) {
			t.Errorf("acknowledged %v, want a refusal", r.Acks)
		}
	})
}
