package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const right, wrong = 1, 2

// sampledJob is a job under the rules of version 4, with two results for each task.
type sampledJob struct {
	*world
	id    task.JobID
	stage task.StageID
}

func newSampledJob(t *testing.T, tasks int64) sampledJob {
	w := newWorld(t)
	for n := byte(10); n <= 60; n += 10 {
		w.host(n)
	}
	return w.sampledJob("science", publisher, tasks)
}

func (w *world) sampledJob(project string, owner task.Key, tasks int64) sampledJob {
	n := w.submitTo(project, owner, spec(tasks, 2))
	j, _ := w.s.Job(n)
	return sampledJob{w, j.ID, w.s.CurrentStage(n)}
}

func (j sampledJob) attend(stay task.Millis) {
	j.must(&state.Attend{Request: j.request(publisher), Attend: protocol.Attend{Scope: protocol.Scope{Job: j.id}, Stay: stay}})
}

// compute has some hosts return the same value for a task.
func (j sampledJob) compute(i uint64, value byte, hosts ...byte) {
	j.t.Helper()
	for _, n := range hosts {
		ids := j.give(key(n), j.stage, i)
		if len(ids) != 1 {
			j.t.Fatalf("host %d did not get task %d", n, i)
		}
		j.report(key(n), result(ids[0], value))
	}
}

func ruling(i uint64, value byte) protocol.Ruling {
	r := result(0, value)
	return protocol.Ruling{Index: i, Outcome: protocol.Outcome{Output: r.Output}, Work: r.Work}
}

func (j sampledJob) rule(by task.Key, rulings ...protocol.Ruling) *protocol.Error {
	return j.apply(&state.Rule{Request: j.request(by), Rule: protocol.Rule{Job: j.id, Rulings: rulings}})[0].Answer.Error
}

func (j sampledJob) endSample(reopened uint64, c protocol.Certificate) *protocol.Error {
	return j.apply(&state.EndSample{Request: j.request(publisher), Sample: protocol.EndSample{Job: j.id, Reopened: reopened, Certificate: c}})[0].Answer.Error
}

func (j sampledJob) convicted(host byte) bool {
	id, _, _ := j.s.HostByKey(key(host))
	return j.s.Trust.ConvictedAt(j.stage, id) != nil
}

// value returns a task's provisional result, or 0.
func (j sampledJob) value(i uint64) byte {
	if t, _ := j.s.Task(j.stage, i); t.State == state.TaskAccepted {
		return j.s.AcceptedResult(t).Output[0]
	}
	return 0
}

func (j sampledJob) held() bool { return j.s.Work.Held(j.stage, 0, j.now) }

func TestT6ResultsStayProvisionalWhileARefereeAttends(t *testing.T) {
	j := newSampledJob(t, 1)
	j.attend(10_000)
	j.compute(0, right, 10, 20)
	if !j.held() || !j.s.Work.Complete(j.stage) {
		t.Fatal("the complete level does not wait for its sample")
	}
	j.now += 10_001
	if j.held() {
		t.Error("the level waits for a referee that has stopped calling")
	}
	j.attend(10_000)
	if err := j.endSample(0, protocol.Certificate{Sample: 1}); err != nil || j.held() {
		t.Errorf("the level still waits after its sample: %v", err)
	}
}

func TestAMismatchConvictsAndReopens(t *testing.T) {
	j := newSampledJob(t, 3)
	j.attend(protocol.MaxStay)
	j.compute(0, wrong, 10, 20)
	j.compute(1, wrong, 10, 30)
	j.compute(2, right, 40, 50)
	if err := j.rule(publisher, ruling(0, right)); err != nil {
		t.Fatal(err)
	}
	if !j.convicted(10) || !j.convicted(20) || j.convicted(30) || j.value(0)+j.value(1) != 0 || j.value(2) != right {
		t.Fatal("the ruling did not withdraw exactly the results of the two liars")
	}
	if ids := j.give(j.host(11), j.stage, 1); len(ids) > 0 {
		t.Error("another host of a convicted account got a task")
	}
	j.compute(0, wrong, 30) // the ruling judges later results too
	if !j.convicted(30) {
		t.Error("the third liar was not convicted")
	}
	j.compute(0, right, 40)
	j.compute(1, right, 40, 50)
	if err := j.endSample(0, protocol.Certificate{Sample: 3}); !protocol.HasCode(err, protocol.CodeConflict) {
		t.Errorf("a sample of the earlier results was accepted: %v", err)
	}
	if err := j.endSample(j.s.Stage(j.stage).Sampling.Reopened, protocol.Certificate{Sample: 3, Round: 1}); err != nil {
		t.Error(err)
	}
	j.copied()
}

// New hosts leave a task to others for some minutes after its last loss, so that time must not lie in the future.
func TestATaskThatIsTakenBackDoesNotWaitForItsDeadline(t *testing.T) {
	j := newSampledJob(t, 2)
	j.compute(0, wrong, 10)
	j.give(key(10), j.stage, 1)
	if err := j.rule(publisher, ruling(0, right)); err != nil {
		t.Fatal(err)
	}
	if l := j.s.LossesAt(j.stage, 1); l.Count != 1 || l.Last > j.now {
		t.Errorf("at %d, the losses are %+v", j.now, l)
	}
}

func TestACertificateMustFitItsJob(t *testing.T) {
	j := newSampledJob(t, 1_000_000_000)
	for _, c := range []protocol.Certificate{{Sample: 2_000_000_000}, {Sample: 500_000_000, Round: 30, Refuted: true}} {
		if err := j.endSample(0, c); !protocol.HasCode(err, protocol.CodeInvalid) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestACertificateCanCountSmallerUnits(t *testing.T) {
	j := newSampledJob(t, 2)
	j.compute(0, right, 10, 20)
	j.compute(1, right, 10, 20)
	for _, c := range []protocol.Certificate{{Sample: 1, Units: 1}, {Sample: 101, Units: 100}, {Sample: 1, Units: task.MaxTasks + 1}} {
		if err := j.endSample(0, c); !protocol.HasCode(err, protocol.CodeInvalid) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for _, step := range []struct {
		sample       protocol.Certificate
		units, wrong uint64 // of the best sample so far
	}{
		{protocol.Certificate{Sample: 1}, 0, 1},
		{protocol.Certificate{Sample: 2, Units: 10_000}, 0, 1},
		{protocol.Certificate{Sample: 300, Units: 10_000}, 10_000, 105},
		{protocol.Certificate{Sample: 1}, 10_000, 105},
		{protocol.Certificate{Sample: 2}, 0, 0},
	} {
		err := j.endSample(0, step.sample)
		if x := j.copied().Stage(j.stage).Sampling; err != nil || x.Certificate.Units != step.units || x.WrongAtMost != step.wrong {
			t.Errorf("after %+v, %+v shows %d (%v); want %d units, and %d", step.sample, x.Certificate, x.WrongAtMost, err, step.units, step.wrong)
		}
	}
	if err := state.Fit(&state.EndSample{Sample: protocol.EndSample{Certificate: protocol.Certificate{Units: 2}}}, 4); err == nil {
		t.Error("a cluster of version 4 accepts units")
	}
}

func TestAReductionIsSampledByTasks(t *testing.T) {
	j := newSampledJob(t, 1)
	s := spec(2, 2)
	s.Reduce = &task.Reduce{Program: program, Meter: 1, FanIn: 2, Limits: s.Limits}
	n := j.submit(s)
	job, _ := j.s.Job(n)
	j.id, j.stage = job.ID, j.s.CurrentStage(n)
	j.compute(0, right, 10, 20)
	j.compute(1, right, 10, 20)
	j.lead()
	j.apply(&state.OpenStage{Job: n, Level: 1, Index: task.Digest{1}})
	sample := protocol.EndSample{Job: j.id, Level: 1, Certificate: protocol.Certificate{Sample: 1, Units: 5}}
	j.refusedAs(protocol.CodeInvalid, &state.EndSample{Request: j.request(publisher), Sample: sample})
}

func TestVotesPenalizeNobody(t *testing.T) {
	j := newSampledJob(t, 1)
	j.compute(0, right, 10)
	j.compute(0, wrong, 20, 30)
	if _, h, _ := j.s.HostByKey(key(10)); j.value(0) != wrong || h.Wrong > 0 || j.convicted(10) {
		t.Fatalf("the value is %d, and the outvoted host is %+v", j.value(0), h)
	}
	j.attend(protocol.MaxStay)
	if err := j.rule(publisher, ruling(0, right)); err != nil || j.value(0) != right || j.convicted(10) {
		t.Errorf("the ruling did not restore the outvoted result: %v", err)
	}
}

func TestADisputeWaitsOnlyWhileTheRefereeAttends(t *testing.T) {
	j := newSampledJob(t, 1)
	j.attend(10_000)
	j.compute(0, right, 10)
	j.compute(0, wrong, 20)
	if j.s.Trust.Disputes(j.stage) != 1 || len(j.give(key(30), j.stage, 0)) > 0 {
		t.Fatal("the dispute was not left to the referee")
	}
	j.now += 10_001
	j.apply(&state.Review{Stage: j.stage})
	j.compute(0, right, 30)
	if j.value(0) != right || j.convicted(20) {
		t.Error("the votes did not decide, or they convicted somebody")
	}
}

func TestALyingPublisherHarmsOnlyItsOwnJobs(t *testing.T) {
	j, rival := newSampledJob(t, 2), key(202)
	j.must(&state.CreateProject{Request: j.request(rival), Name: "rival"})
	j.must(&state.Publish{Request: j.request(rival), Project: "rival", App: "app", Program: program, Meter: 1, Size: 1000})
	paid, other := j.sampledJob("science", publisher, 1), j.sampledJob("rival", rival, 1)
	paid.compute(0, right, 10, 20)
	j.lead()
	other.compute(0, right, 10, 20)
	j.compute(0, right, 10, 20)
	id, _, _ := j.s.HostByKey(key(10))
	credit := j.s.Host(id).Earned

	if err := j.rule(rival, ruling(0, wrong)); !protocol.HasCode(err, protocol.CodeNotAllowed) {
		t.Errorf("a stranger's ruling: %v", err)
	}
	if err := j.rule(publisher, ruling(0, wrong)); err != nil || !j.convicted(10) {
		t.Fatalf("the publisher's ruling: %v", err)
	}
	if other.convicted(10) || other.value(0) != right {
		t.Error("the conviction reached another publisher's job")
	}
	if now := j.s.Host(id).Earned; credit == 0 || now != credit {
		t.Errorf("the host's credit went from %d to %d", credit, now)
	}
}

func TestANativeProgramConvictsOnlyForItself(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	w.vote("Ix Ix")
	job, _ := w.s.Job(w.s.JobOf(w.stage))
	w.must(&state.Rule{Request: w.request(publisher), Rule: protocol.Rule{Job: job.ID, Arch: "amd64", CPU: cpus['I'], Rulings: []protocol.Ruling{ruling(0, 'y')}}})
	same := sampledJob{world: w.world, stage: w.s.CurrentStage(w.submit(pinnedSpec(1, 2)))}
	other := w.sampledJob("science", publisher, 1)
	if !same.convicted(10) || other.convicted(10) {
		t.Errorf("excluded from the same program: %t; from another: %t", same.convicted(10), other.convicted(10))
	}
}

func TestASlowHostIsNotConvicted(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	host := w.join('I')
	late := result(w.take(host), 'x')
	late.Exit = task.ExitWorkLimit
	w.report(host, late)
	job, _ := w.s.Job(w.s.JobOf(w.stage))
	w.must(&state.Rule{Request: w.request(publisher), Rule: protocol.Rule{Job: job.ID, Arch: "amd64", CPU: cpus['I'], Rulings: []protocol.Ruling{ruling(0, 'y')}}})
	if (sampledJob{world: w.world, stage: w.stage}).convicted(10) {
		t.Error("running out of CPU time convicted the host")
	}
}

// No compare program runs if the exit codes differ, as when a native program crashes on the referee's CPU.
func TestAnotherExitCodeConvictsOnlyWithinTheCPUClass(t *testing.T) {
	s := pinnedSpec(1, 2)
	s.Compare = &task.Compare{Program: program, Meter: 1, Limits: s.Limits}
	w := newPinnedWorld(t, s)
	w.vote("Ix Ax")
	job, _ := w.s.Job(w.s.JobOf(w.stage))
	j := sampledJob{world: w.world, stage: w.stage}
	for exit, want := range []bool{false, true} {
		r := ruling(0, 'y')
		r.Outcome.Exit = task.Exit(exit)
		w.must(&state.Rule{Request: w.request(publisher), Rule: protocol.Rule{Job: job.ID, Arch: "amd64", CPU: cpus['I'], Rulings: []protocol.Ruling{r}}})
		if j.convicted(10) != want || j.convicted(20) {
			t.Errorf("exit code %d convicted the referee's class: %t, and another: %t", exit, j.convicted(10), j.convicted(20))
		}
	}
}

func TestAConvictedVoteFallsWithTheRulingThatConfirmedIt(t *testing.T) {
	j := newSampledJob(t, 2)
	j.attend(protocol.MaxStay)
	j.compute(0, right, 10)
	j.compute(1, wrong, 10)
	other := ruling(0, wrong)
	other.Rejects = true
	if err := j.rule(publisher, ruling(0, right), ruling(1, right), other); err != nil {
		t.Fatal(err)
	}
	j.compute(0, right, 20)
	if j.value(0) != 0 {
		t.Error("the vote of a convicted account made up the quorum")
	}
}

func TestALuckySampleDoesNotHideAWrongFinalResult(t *testing.T) {
	j := newSampledJob(t, 2)
	j.compute(0, wrong, 10, 20)
	j.compute(1, right, 10, 20)
	j.must(&state.Rule{Request: j.request(publisher), Rule: protocol.Rule{Job: j.id}, Final: []state.FinalResult{{Index: 0}}})
	if err := j.endSample(0, protocol.Certificate{Sample: 1}); err != nil {
		t.Fatal(err)
	}
	if c := j.s.Stage(j.stage).Sampling.Certificate; c == nil || !c.Refuted {
		t.Errorf("the certificate is %+v, want a refutation", c)
	}
}

func TestARefutationLastsUntilEveryWrongResultHasItsErratum(t *testing.T) {
	j := newSampledJob(t, 2)
	j.compute(0, wrong, 10, 20)
	j.compute(1, wrong, 10, 20)
	j.lead()
	j.must(&state.Rule{Request: j.request(publisher), Rule: protocol.Rule{Job: j.id}, Final: []state.FinalResult{{Index: 0}, {Index: 1}}})
	for i := range uint64(2) {
		j.must(&state.Revise{Stage: j.stage, Next: i + 1, Index: task.Digest{1}, Exams: []state.Exam{{Index: i}}})
		job, _ := j.s.Job(j.s.JobOf(j.stage))
		exam := sampledJob{world: j.world, stage: j.s.CurrentStage(job.Exam)}
		exam.compute(0, right, 30, 40)
		j.lead()
		j.must(&state.Conclude{Job: job.Exam, Errata: []state.Erratum{{Index: i, Now: ruling(i, right).Outcome}}})
		if err := j.endSample(0, protocol.Certificate{Sample: 1}); err != nil {
			t.Fatal(err)
		}
		if errata, c := j.s.Trust.Errata(j.stage), j.s.Stage(j.stage).Sampling.Certificate; errata != i+1 || c.Refuted != (i == 0) {
			t.Errorf("after revision %d, there are %d errata, and the certificate is %+v", i+1, errata, c)
		}
	}
}

func TestRepeatingAFinalLieCannotBlockItsErratum(t *testing.T) {
	j := newSampledJob(t, 1)
	j.compute(0, wrong, 10, 20)
	j.lead()
	j.attend(protocol.MaxStay)
	j.must(&state.Rule{Request: j.request(publisher), Rule: protocol.Rule{Job: j.id}, Final: []state.FinalResult{{Index: 0}}})
	j.must(&state.Revise{Stage: j.stage, Next: 1, Index: task.Digest{1}, Exams: []state.Exam{{Was: new(ruling(0, wrong).Outcome)}}})
	job, _ := j.s.Job(j.s.JobOf(j.stage))
	examination, _ := j.s.Job(job.Exam)
	exam := sampledJob{j.world, examination.ID, j.s.CurrentStage(job.Exam)}
	exam.compute(0, wrong, 30)
	if j.s.Trust.Disputes(exam.stage) != 1 {
		t.Fatal("the repeated lie did not go to the referee")
	}
	if err := exam.rule(publisher, ruling(0, right)); err != nil || !exam.convicted(30) {
		t.Fatalf("the colluder was not convicted: %v", err)
	}
	if exam.compute(0, right, 40); exam.value(0) != right {
		t.Error("the right result was not accepted")
	}
}

// The leader must be able to ask about every host, since most may not allow the project.
func TestAStallNamesEveryTaker(t *testing.T) {
	j := newSampledJob(t, 1)
	before := len(j.s.Trust.Stalled(j.stage).Takers)
	for n := range byte(15) {
		j.host(61 + 2*n)
	}
	if stall := j.s.Trust.Stalled(j.stage); stall.Many || len(stall.Takers) != before+15 {
		t.Errorf("got %+v, want %d takers and no others", stall, before+15)
	}
}

func TestAnOutdatedRefutationStopsNoJob(t *testing.T) {
	j := newSampledJob(t, 1)
	j.attend(protocol.MaxStay)
	j.compute(0, wrong, 10, 20)
	if err := j.rule(publisher, ruling(0, right)); err != nil {
		t.Fatal(err)
	}
	if err := j.endSample(0, protocol.Certificate{Refuted: true}); !protocol.HasCode(err, protocol.CodeConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}

func TestOnlyNamedKeysRefereeForTheCluster(t *testing.T) {
	j, referee := newSampledJob(t, 1), key(203)
	attend := func() *protocol.Error {
		return j.apply(&state.Attend{Request: j.request(referee), Attend: protocol.Attend{Stay: protocol.MaxStay}})[0].Answer.Error
	}
	if err := attend(); !protocol.HasCode(err, protocol.CodeNotAllowed) {
		t.Fatalf("a stranger attends: %v", err)
	}
	j.must(&state.SetOperator{Request: j.request(operator), Operator: protocol.Operator{Key: referee, Role: protocol.RoleReadOnly, Referee: true}})
	if err := attend(); err != nil {
		t.Fatal(err)
	}
	j.compute(0, wrong, 10, 20)
	if err := j.rule(referee, ruling(0, right)); err != nil || !j.held() || !j.convicted(10) {
		t.Errorf("the cluster's referee has no say: %v", err)
	}
}

func TestASecondRefereeStandsBy(t *testing.T) {
	j, first, second := newSampledJob(t, 1), key(203), key(204)
	for _, referee := range []task.Key{first, second} {
		j.must(&state.SetOperator{Request: j.request(operator), Operator: protocol.Operator{Key: referee, Role: protocol.RoleReadOnly, Referee: true}})
	}
	for k, step := range []struct {
		after         task.Millis
		attends, acts task.Key
	}{{0, first, first}, {6000, first, first}, {6000, second, first}, {6000, second, second}, {0, first, second}} {
		j.now += step.after
		if k > 0 && !j.s.Work.Attended(j.stage, j.now) {
			t.Errorf("before step %d, results could become final without a sample", k)
		}
		j.must(&state.Attend{Request: j.request(step.attends), Attend: protocol.Attend{Stay: 10_000}})
		if j.s.Cluster().Attendance.Acting != step.acts {
			t.Errorf("after step %d, the wrong referee acts", k)
		}
	}
}

// A referee's client does not try whether a program resumes exactly. That is safe because it judges only WebAssembly,
// which always does.
func TestARefereesClientGetsNoNativeDisputes(t *testing.T) {
	w := newPinnedWorld(t, pinnedSpec(1, 2))
	referee, facts := key(250), protocol.HostFacts{OS: "linux", Arch: "amd64", CPU: cpus['I']}
	w.must(&state.Enrol{Request: w.request(referee), Account: publisher, HostName: "referee", Referee: "science", Facts: facts})
	native := sampledJob{world: w.world, stage: w.stage}
	job, _ := w.s.Job(w.s.JobOf(w.stage))
	native.id = job.ID
	native.attend(protocol.MaxStay)
	w.vote("Ix Iy")
	if w.s.Trust.Disputes(w.stage) != 1 || len(w.give(referee, w.stage, 0)) > 0 {
		t.Error("want a native dispute that the client cannot take")
	}
	module := w.sampledJob("science", publisher, 1)
	module.compute(0, right, 10)
	module.compute(0, wrong, 20)
	if len(w.give(referee, module.stage, 0)) != 1 {
		t.Error("the client cannot take a dispute about WebAssembly either")
	}
}
