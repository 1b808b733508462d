package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

func (w *world) submitPrivate() task.JobNumber {
	s := spec(2, 2)
	s.Private = &task.Privacy{Salt: task.Digest{1}}
	return w.submit(s)
}

func TestThePolicyPublishesOnlyJobsWhoseOwnersAgreed(t *testing.T) {
	w := newWorld(t)
	earlier := w.submitPrivate()
	p := w.s.Cluster().Policy
	p.Private = 30
	w.must(&state.SetPolicy{Request: w.request(operator), Policy: p})
	for range 10 {
		w.pass(charter.Day) // until the policy is in force
	}
	s := spec(2, 2)
	for _, after := range []task.Millis{0, 31 * charter.Day} {
		s.Private = &task.Privacy{Salt: task.Digest{2}, PublicAfter: after}
		w.refusedAs(protocol.CodeInvalid, &state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(s)})
		w.refusedAs(protocol.CodeInvalid, w.chainOf(task.Step{Name: "only", Job: *s}))
	}
	s.Private.PublicAfter = 30 * charter.Day
	later := w.submit(s)
	for day := range 32 {
		s := w.copied()
		if s.MayRead(earlier, task.Key{}) || s.MayRead(later, task.Key{}) != (day >= 30) {
			t.Fatalf("on day %d, the public may read the earlier job: %t; the later one: %t", day, s.MayRead(earlier, task.Key{}), s.MayRead(later, task.Key{}))
		}
		w.pass(charter.Day)
	}
}

func (w *world) chainOf(steps ...task.Step) state.Command {
	return &state.SubmitChain{Request: w.request(publisher), Project: "science", Chain: protocol.EncodeChain(&task.Chain{Steps: steps})}
}

func TestAStepReadsOnlyWhatItsReadersMay(t *testing.T) {
	w := newWorld(t)
	source, _ := w.s.Job(w.submitPrivate())
	step := task.Step{Name: "only", Job: *spec(2, 2), After: []task.Link{{Name: "source", Job: source.ID}}}
	if w.s.MayFollow(publisher, &step, step.After[0]) {
		t.Error("a public step may read a private job")
	}
	w.must(w.chainOf(step))
	if moves := w.s.Chains.Moves(); len(moves) != 1 || moves[0].Stop.Cause != task.StopNotAllowed {
		t.Errorf("want the step to stop, got %+v", moves)
	}
	step.Job.Private = &task.Privacy{Salt: task.Digest{2}}
	colleague := key(150)
	for _, share := range []protocol.Share{{Add: []task.Key{colleague}}, {Remove: []task.Key{colleague}}} {
		share.Job = source.ID
		w.must(&state.ShareJob{Request: w.request(publisher), Share: share})
		if got := w.s.MayFollow(colleague, &step, step.After[0]); got != (share.Add != nil) {
			t.Errorf("after %+v, the colleague's step may read the job: %t", share, got)
		}
	}
}

// A published sweep's later jobs are public at once. That suits a retry, but not a job that was meant to be private.
func TestANewPrivateJobCannotContinueAPublishedSweep(t *testing.T) {
	w := newWorld(t)
	first, _ := w.s.Job(w.submitPrivate())
	id := first.ID
	sequel := func(salt byte) state.Command {
		s := spec(2, 2)
		s.Continues, s.Private = id, &task.Privacy{Salt: task.Digest{salt}}
		return &state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(s)}
	}
	w.must(sequel(2))
	w.must(&state.ShareJob{Request: w.request(publisher), Share: protocol.Share{Job: id, Publish: true}})
	w.refusedAs(protocol.CodeConflict, sequel(3))
	for _, salt := range []byte{1, 2} {
		if n, _ := w.s.JobByID(w.must(sequel(salt)).Job); !w.s.MayRead(n, task.Key{}) {
			t.Errorf("a retry of the job with salt %d is hidden", salt)
		}
	}
}

func TestAnInvitationWorksOnceAndExpires(t *testing.T) {
	w := newWorld(t)
	set := func(by task.Key, a protocol.SetAccess) state.Command {
		return &state.SetAccess{Request: w.request(by), Access: a}
	}
	join := func(account byte, code byte) state.Command {
		return &state.Join{Request: w.request(key(account)), Code: task.Digest{code}}
	}
	host := w.host(10)
	w.must(set(operator, protocol.SetAccess{MembersOnly: new(true)}))
	w.refusedAs(protocol.CodeNotAllowed, set(publisher, protocol.SetAccess{Approve: publisher}))
	w.must(set(operator, protocol.SetAccess{Invitation: task.Digest{1}, For: 60_000}))
	w.must(set(operator, protocol.SetAccess{Invitation: task.Digest{2}, For: 60_000}))

	w.refusedAs(protocol.CodeNotAllowed, join(101, 3))
	w.must(join(101, 1)) // the host's account
	w.refusedAs(protocol.CodeNotAllowed, join(150, 1))
	w.pass(60_000)
	w.refusedAs(protocol.CodeNotAllowed, join(150, 2))
	if r := w.copied().Registry; !r.Admits(host) || !r.Admits(operator) || r.Admits(key(150)) || r.Admits(publisher) {
		t.Error("want only the operator and the invited account's host to be admitted")
	}
	w.must(set(operator, protocol.SetAccess{Withdraw: key(101)}))
	if w.s.Registry.Admits(host) {
		t.Error("the host of a withdrawn account is admitted")
	}
}
