package state_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	results "github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

// stopped is a cluster that a released program has left in the middle of its work.
type stopped struct {
	*world
	sheaves []*sheaves.Sheaf // of the released tasks of jobs with a bound, as they were sealed
}

// replay applies entries of an old log, and keeps the sheaves that they seal.
func (s *stopped) replay(entries [][]byte) {
	for _, e := range entries {
		now, commands, err := state.DecodeEntry(e)
		if err != nil {
			s.t.Fatal(err)
		}
		for _, c := range commands {
			if seal, ok := c.(*state.Seal); ok {
				s.keepSheaf(seal)
			}
		}
		s.s.Apply(now, commands)
	}
}

func (s *stopped) keepSheaf(c *state.Seal) {
	kept, _ := s.s.Collect(c.Stage, c.Chunk, new(state.SheafRoom))
	if k, _ := s.s.Chunk(c.Stage, c.Chunk); kept != nil && k.Released && kept.Bound != 0 && kept.Digest() == c.Sheaf {
		s.sheaves = append(s.sheaves, kept)
	}
}

// fork returns the cluster as a node reads it from a snapshot.
func (s *stopped) fork() *stopped {
	w := &world{t: s.t, s: s.copied(), version: state.Newest, now: s.s.Cluster().Now, numbers: map[task.Key]uint64{}}
	return &stopped{w, slices.Clone(s.sheaves)}
}

// upgrade has every member support the newest version, and raises the cluster to it.
func (s *stopped) upgrade() {
	var upgraded []state.Command
	s.s.Members.All(func(m *state.Member) {
		c := &state.SetMember{Member: *m}
		c.Member.Version = state.Newest
		upgraded = append(upgraded, c)
	})
	s.apply(upgraded...)
	s.must(&state.RaiseVersion{Version: state.Newest})
}

// final describes what no upgrade may change: the released chunks, and each host's credit as its owner sees it.
func (s *stopped) final() (facts []string) {
	for stage := task.StageID(1); stage <= s.s.Stages(); stage++ {
		for c := uint64(0); c*state.ChunkTasks < s.s.Stage(stage).Cursor; c++ {
			if k, _ := s.s.Chunk(stage, c); k.Released {
				facts = append(facts, fmt.Sprint("stage ", stage, " chunk ", c, ": ", k.Root, k.Sheaf))
			}
		}
	}
	for id := range s.s.Registry.AllHosts(1) {
		facts = append(facts, fmt.Sprintf("host %d: %+v", id, s.s.Totals(id).Host))
	}
	return facts
}

// enrolHonest enrols enough hosts of every CPU class to finish any job of the old logs.
func (s *stopped) enrolHonest() (hosts []task.Key) {
	var commands []state.Command
	for class, cpu := range []string{"x", "y", "z", "", cpus['A'], cpus['I']} {
		for n := range byte(4) {
			host, account := task.Key{byte(class), n, 'H'}, task.Key{byte(class), n, 'A'}
			facts := protocol.HostFacts{OS: "linux", Arch: "amd64", CPU: cpu, Region: "DE"}
			commands = append(commands, &state.Enrol{Request: s.request(host), Account: account, HostName: "honest", Facts: facts})
			hosts = append(hosts, host)
		}
	}
	s.apply(commands...)
	return hosts
}

// computeWaiting offers every undecided task to each host, and has it return the right results.
func (s *stopped) computeWaiting(hosts []task.Key) {
	var waiting []state.Assignment
	for _, n := range s.s.ActiveJobs() {
		stage := s.s.CurrentStage(n)
		for i, st := uint64(0), s.s.Stage(stage); i < st.Count; i++ {
			if t, ok := s.s.Task(stage, i); i >= st.Cursor || ok && t.Want > 0 {
				waiting = append(waiting, state.Assignment{Stage: stage, Index: i})
			}
		}
	}
	var take, bring []state.Command
	for _, h := range hosts {
		take = append(take, &state.Exchange{Request: s.request(h), Assign: waiting})
	}
	for k, given := range s.apply(take...) {
		x := &state.Exchange{Request: s.request(hosts[k])}
		for _, id := range given.Answer.Attempts {
			x.Reports = append(x.Reports, result(id, right))
		}
		bring = append(bring, x)
	}
	s.apply(bring...)
}

// due returns what today's leader would propose. It has none of the commands that drove old jobs.
func (s *stopped) due() []state.Command {
	due := []state.Command{&state.Expire{Attempts: s.s.Work.Expired(s.now, 1<<20)}}
	s.s.Trust.Examined(func(_, exam task.JobNumber) {
		if j, _ := s.s.Job(exam); j.State == state.JobDone {
			due = append(due, &state.Conclude{Job: exam, Right: slices.Repeat([]byte{state.ExamRight}, len(j.Exams))})
		} else if j.State == state.JobCancelled {
			due = append(due, &state.Conclude{Job: exam})
		}
	})
	if stage, ok := s.s.Trust.Stuck(); ok {
		due = append(due, &state.StopWaiting{Stage: stage, Most: 100})
	}
	if stage, ok := s.s.Trust.NextUnrevised(0); ok {
		due = append(due, &state.Revise{Stage: stage, Next: s.s.Stage(stage).Count})
	}
	for _, n := range s.s.ActiveJobs() {
		stage := s.s.CurrentStage(n)
		st := s.s.Stage(stage)
		due = append(due, s.comparison(stage), s.proofs(stage), &state.Reuse{Stage: stage, Next: st.Count},
			&state.Review{Stage: stage, Newcomers: true}, &state.OpenStage{Job: n, Level: st.Level + 1, Index: task.Digest{1}})
		for c, ok := s.s.NextReleasable(stage, 0); ok; c, ok = s.s.NextReleasable(stage, c+1) {
			due = append(due, &state.Release{Stage: stage, Chunk: c})
		}
	}
	return due
}

// proofs is the examination of all results of a stage that wait for their proofs to be checked.
func (w *world) proofs(stage task.StageID) *state.Examine {
	x := &state.Examine{Stage: stage, Index: task.Digest{1}}
	for i, ok := w.s.Ripe(stage, 0); ok; i, ok = w.s.Ripe(stage, i+1) {
		w.s.Attempts(stage, i, func(id task.AttemptID, a *state.Attempt) {
			if a.State == state.AttemptReported {
				x.Exams = append(x.Exams, state.Exam{Index: i, Attempt: id, Host: a.Host})
			}
		})
	}
	return x
}

// unfinished returns the jobs that run or await errata. A chain's round that has failed in part is for its chain to stop.
func (s *stopped) unfinished() (jobs []task.JobNumber) {
	for n, j := range s.s.Work.Resident(1) {
		if j.State == state.JobRunning && !(j.Whole && s.s.Work.FailedInPart(n)) || s.s.Trust.Revising(n) {
			jobs = append(jobs, n)
		}
	}
	return jobs
}

// finish runs all jobs to their end, and seals them.
func (s *stopped) finish() {
	hosts := s.enrolHonest()
	for round := 0; len(s.unfinished()) > 0; round++ {
		if round == 60 {
			s.t.Fatalf("P4: jobs %v do not end", s.unfinished())
		}
		s.now += 5 * 60_000
		s.computeWaiting(hosts)
		s.apply(s.due()...)
	}
	for {
		var seals []state.Command
		for stage, c, ok := s.s.NextSealable(0, 0); ok; stage, c, ok = s.s.NextSealable(stage, c+1) {
			seal := s.sealing(stage, c)
			s.keepSheaf(seal)
			seals = append(seals, seal)
		}
		if len(seals) == 0 {
			return
		}
		s.apply(seals...)
	}
}

// verify checks each sheaf as sheaf verify does, with the keys in the public log, and returns how many lots it drew again.
func (s *stopped) verify() uint64 {
	var lots results.Lots
	for _, a := range of[*protocol.AnnouncedEpoch](s.world) {
		if !a.Key.IsZero() {
			lots.Add(uint32(a.Epoch), a.Key)
		}
	}
	for _, kept := range s.sheaves {
		for i := kept.First; i < kept.First+uint64(len(kept.Tasks)); i++ {
			if t := kept.Task(i); t == nil || t.Reused() {
				continue
			}
			if err := lots.Check(kept, i); err != nil {
				s.t.Errorf("task %d of job %s: %v", i, kept.Job, err)
			}
		}
	}
	if lots.Waiting > 0 {
		s.t.Errorf("T4: the keys of %d lots were never published", lots.Waiting)
	}
	return lots.Drawn
}

// Each log of a released program is cut at several points. From there, the cluster is upgraded or restored from a backup.
// Nothing final changes, every job ends under today's rules, its results verify, and the public log passes the audit.
func TestUnfinishedOldJobsAreConverted(t *testing.T) {
	logs := oldLogs(t)
	for version := 1; version <= 4; version++ {
		b, err := os.ReadFile(filepath.Join(goldenDir, fmt.Sprint(version), "log"))
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, oldLog{name: fmt.Sprint("golden-", version), entries: decodeLog(t, b)})
	}
	cuts := 4
	if *long {
		cuts = 40
	}
	var converted, suspects int
	var drawn uint64
	for _, l := range logs {
		t.Run(l.name, func(t *testing.T) {
			old := &stopped{world: &world{t: t, s: state.New()}}
			for cut := range cuts {
				old.replay(l.entries[cut*len(l.entries)/cuts : (cut+1)*len(l.entries)/cuts])
				if old.s.Jobs() == 0 {
					continue
				}
				t.Log("cut", cut)
				s := old.fork()
				converted += s.convert(cut%4 == 2)
				s.finish()
				drawn += s.verify()
				suspects += s.suspects()
				s.audited()
			}
		})
	}
	t.Logf("%d jobs were converted, %d results are suspect, and %d lots were drawn again", converted, suspects, drawn)
	if converted == 0 || drawn == 0 {
		t.Error("too little happened to show anything")
	}
}

func TestASearchThatWasDueSurvivesTheConversion(t *testing.T) {
	for _, l := range oldLogs(t) {
		old := &stopped{world: &world{t: t, s: state.New()}}
		for i := range l.entries {
			old.replay(l.entries[i : i+1])
			for n := range old.s.Jobs() {
				if j, _ := old.s.Job(n + 1); old.s.Outdated(j.Stages[0]) {
					s := old.fork()
					s.upgrade()
					if !s.s.Trust.Revising(n + 1) {
						t.Errorf("%s: job %d is not searched for the results of a host that was caught", l.name, n+1)
					}
					return
				}
			}
		}
	}
	t.Error("no log has a job whose search is due")
}

// convert upgrades or restores the cluster, and returns how many jobs that has converted.
func (s *stopped) convert(byRestore bool) (converted int) {
	old := slices.DeleteFunc(s.unfinished(), func(n task.JobNumber) bool {
		j, _ := s.s.Job(n)
		return j.Sampled()
	})
	before, unfit := s.final(), s.unfit(old)
	if byRestore {
		s.restore()
	} else {
		s.upgrade()
	}
	s.s = s.copied()
	if after := s.final(); !slices.Equal(before, after) {
		s.t.Errorf("before the conversion: %q\nafter it: %q", before, after)
	}
	for _, n := range old {
		j, spec := s.s.Job(n)
		if !j.Sampled() || s.s.Trust.HasBound(j.Stages[0]) {
			s.t.Errorf("job %d keeps its old rules", n)
		}
		if !state.MayLackInputs(j, spec) {
			s.t.Errorf("job %d needs inputs that an old program may have deleted", n)
		}
	}
	if after := s.unfit(old); !slices.Equal(unfit, after) {
		s.t.Errorf("these jobs and hosts were kept apart: %v, and now these: %v", unfit, after)
	}
	return len(old)
}

// unfit pairs each of some jobs that has a bound with the hosts that are barred from it, or whose CPUs compute it wrongly.
func (s *stopped) unfit(jobs []task.JobNumber) (pairs []string) {
	for _, n := range jobs {
		j, spec := s.s.Job(n)
		for id := range s.s.Registry.AllHosts(1) {
			standing := s.s.Trust.StandingAt(j.Stages[0], id)
			if spec.Check.Bound != 0 && (standing == validation.Unfit || standing == validation.Barred) && s.s.Trust.Convicted(id) == nil {
				pairs = append(pairs, fmt.Sprint(n, "/", id))
			}
		}
	}
	return pairs
}

// suspects counts the released results that rest on a host that was caught, in sheaves from before and after the conversion.
func (s *stopped) suspects() (n int) {
	for _, kept := range s.sheaves {
		number, ok := s.s.JobByID(kept.Job)
		if !ok {
			continue
		}
		j, _ := s.s.Job(number)
		for k := range kept.Tasks {
			if kept.Tasks[k].Missing {
				continue
			}
			if _, caught := s.s.Trust.RestsOnCaught(j.Stages[0], kept, kept.First+uint64(k)); caught {
				n++
			}
		}
	}
	return n
}

// oldJob submits a job to a cluster of an old version, which has the hosts 10 to 60.
func oldJob(t *testing.T, version uint16, s *task.JobSpec) sampledJob {
	w := newWorldAt(t, version)
	for n := byte(10); n <= 60; n += 10 {
		w.host(n)
	}
	job, _ := w.s.Job(w.submit(s))
	return sampledJob{w, job.ID, job.Stages[0]}
}

func TestRecordedResultsBecomeVotes(t *testing.T) {
	j := oldJob(t, 1, spec(3, 2))
	j.compute(0, right, 10, 20) // these wait for the leader's verdict
	j.compute(1, right, 10)
	j.compute(1, wrong, 20)
	open := j.give(key(10), j.stage, 2)[0]
	if j.value(0) != 0 || !j.s.Work.AwaitsUpgrade(j.stage) {
		t.Fatal("the old job does not wait")
	}
	j.raiseTo(state.Newest)
	if j.value(0) != right || j.s.Work.AwaitsUpgrade(j.stage) {
		t.Fatal("two equal results were not accepted")
	}
	j.compute(1, right, 30)
	wantAcks(t, j.report(key(10), result(open, right)), protocol.AckAccepted)
	j.compute(2, right, 30)
	j.lead()
	j.wantHost(key(10), 3, 0, 0, 15)
	j.wantHost(key(20), 1, 0, 0, 5)
	if job, _ := j.s.Job(1); job.State != state.JobDone || job.Attempts != 7 || job.Counted != 6 || job.Used != 6*5 || job.Measured() {
		t.Errorf("the job is %+v", job)
	}
}

func TestSpotChecksSurviveTheConversion(t *testing.T) {
	s := spec(40, 1)
	s.Check.Bound = task.MaxBound
	j := oldJob(t, 3, s)
	j.computeAll(0, 40, right, 10)
	unchecked := j.accepted(0, 40)
	j.raiseTo(state.Newest)
	if _, told := j.s.Epochs.Told(1); !told || unchecked == 40 || j.accepted(0, 40) != unchecked {
		t.Fatalf("the key is published: %t; %d results were accepted, and now %d", told, unchecked, j.accepted(0, 40))
	}
	if checks := j.computeAll(0, 40, right, 20); checks != 40-unchecked || j.accepted(0, 40) != 40 {
		t.Errorf("%d results were checked, want the %d that were drawn", checks, 40-unchecked)
	}
}

func TestAConvictionReachesAConvertedJob(t *testing.T) {
	old := oldJob(t, 3, spec(1, 2))
	old.compute(0, wrong, 10, 30)
	old.raiseTo(4)
	newer := old.sampledJob("science", publisher, 1)
	newer.compute(0, wrong, 10)
	if err := newer.rule(publisher, ruling(0, right)); err != nil || old.value(0) != wrong {
		t.Fatalf("the ruling ended with %v, and the old job has the value %d", err, old.value(0))
	}
	old.raiseTo(state.Newest)
	if old.value(0) != 0 {
		t.Error("the convicted account's vote still counts")
	}
}

// disputed returns a job with a bound in which host 10 has lost a vote against hosts 20 and 40, and that task. The other
// task has matching results of the latter two.
func disputed(t *testing.T, meter uint16) (j sampledJob, lost, confirmed uint64) {
	w := newWorldAt(t, 3)
	for n := byte(10); n <= 60; n += 10 {
		w.machine(n, "amd64", "x")
	}
	w.must(&state.Publish{Request: w.request(publisher), Project: "science", App: "app", Program: program, Meter: meter, Size: 1000})
	s := spec(40, 1)
	s.Meter, s.Check.Bound = meter, task.MaxBound
	job, _ := w.s.Job(w.submit(s))
	j = sampledJob{w, job.ID, job.Stages[0]}
	slowly := func(i uint64, host byte) { // a native result cannot claim more work than time has passed
		id := j.give(key(host), j.stage, i)[0]
		j.now += 8
		j.report(key(host), result(id, right))
	}
	for i := range uint64(40) {
		slowly(i, 40)
	}
	lost, _ = j.s.Work.Waiting(j.stage, 0, validation.Checks)
	confirmed, _ = j.s.Work.Waiting(j.stage, lost+1, validation.Checks)
	slowly(confirmed, 20)
	j.compute(lost, wrong, 10)
	j.compute(lost, right, 20)
	if x, _ := j.s.Trust.Audit(j.stage, lost); !x.Settled || j.value(confirmed) != right {
		t.Fatalf("the dispute is not settled: %+v", x)
	}
	return j, lost, confirmed
}

func TestConvertedDisputeStillNeedsTwoResults(t *testing.T) {
	old, lost, _ := disputed(t, 1)
	old.raiseTo(state.Newest)
	newer := old.sampledJob("science", publisher, 1)
	newer.compute(0, wrong, 20)
	if err := newer.rule(publisher, ruling(0, right)); err != nil || old.value(lost) != 0 {
		t.Errorf("the ruling ended with %v, and one vote against another gives the value %d", err, old.value(lost))
	}
}

func TestConvertedNativeResultsMayDifferInWork(t *testing.T) {
	j, _, confirmed := disputed(t, task.MeterLinuxAMD64)
	wantAcks(t, j.report(key(10), worked(j.give(key(10), j.stage, confirmed)[0], right, 1)), protocol.AckAccepted) // a trial
	j.raiseTo(state.Newest)
	j.copied()
}

func TestConvertedJobIsSearchedForCaughtHosts(t *testing.T) {
	j, _, _ := disputed(t, 1)
	j.raiseTo(state.Newest)
	j.computeAll(0, 40, right, 30)
	j.lead()
	if stage, ok := j.s.Trust.NextUnrevised(0); !ok || stage != j.stage || !j.s.Trust.Revising(1) {
		t.Fatal("the job is settled without a search")
	}
	for host, want := range map[byte]bool{10: true, 40: false} {
		kept := &sheaves.Sheaf{Bound: task.MaxBound, Hosts: []task.Key{key(host)}, Tasks: []sheaves.Task{{Attempts: []sheaves.Attempt{{End: sheaves.Valid}}}}}
		if _, got := j.s.Trust.RestsOnCaught(j.stage, kept, 0); got != want {
			t.Errorf("host %d's unconfirmed result is suspect: %t", host, got)
		}
	}
	j.must(&state.Revise{Stage: j.stage, Next: 40, Index: task.Digest{1}, Exams: []state.Exam{{Was: new(ruling(0, right).Outcome)}, {Index: 1}}})
	job, _ := j.s.Job(1)
	if _, exam := j.s.Job(job.Exam); exam.Check.Replicate < 2 {
		t.Error("one vote could issue an erratum")
	}
}
