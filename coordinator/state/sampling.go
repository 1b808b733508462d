package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// From cluster version 4 on, volunteers only filter results (filter.go). A referee decides who is right (rulings.go), and
// certifies each level with a secret sample. This file keeps results provisional while a referee is present (T6).

const (
	// sampledSince is the cluster version from which jobs go by these rules.
	sampledSince = 4
	// firstStay gives a publisher time to attend the job that it has just submitted.
	firstStay task.Millis = 5_000
	// maxHeldChunks bounds the memory of a level that waits for its sample. Earlier chunks are released without it.
	maxHeldChunks = 512
	// maxRound bounds the work of finding out what a certificate shows.
	maxRound = 16
)

// Sampling is the state of a stage's checks under these rules.
type Sampling struct {
	Certificate *protocol.Certificate `msgpack:"c,omitempty"` // replaced, but never modified
	WrongAtMost uint64                `msgpack:"w,omitempty"` // what the certificate shows
	Round       validation.Round      `msgpack:"n,omitempty"` // how many samples have contained a wrong result
	Reopened    uint64                `msgpack:"o,omitempty"` // verdicts that were withdrawn
	Undrawn     uint64                `msgpack:"u,omitempty"` // the tasks below this one are yet to be drawn at Round's rate
	Veteran     task.Millis           `msgpack:"v,omitempty"` // when an experienced host last returned a result
	Single      uint64                `msgpack:"s,omitempty"` // results that were accepted without their quorum
	Doubted     bool                  `msgpack:"d,omitempty"` // a referee has contradicted a final result
	// Contradicted lists up to protocol.MaxRulings of those results. It is replaced, but never modified.
	Contradicted []uint64 `msgpack:"x,omitempty"`
	// Outvoted lists the hosts that have lost a vote, oldest first. It is replaced, but never modified.
	Outvoted []task.HostID `msgpack:"l,omitempty" since:"5"`
	// Rechecks counts the hosts at the end of Outvoted whose earlier results are yet to be reopened.
	Rechecks int `msgpack:"r,omitempty" since:"5"`
}

// Sampled reports whether a job is certified by samples. Only old jobs are not (legacy_convert.go).
func (j *Job) Sampled() bool { return j.Rules >= sampledSince }

func (s *jobTable) sampled(stage task.StageID) bool { return s.jobOf(stage).Sampled() }

// editSampling returns the state of a stage's checks, to be changed.
func (s *jobTable) editSampling(stage task.StageID) *Sampling { return &s.stages.Edit(stage).Sampling }

// certified reports whether a referee has ended the sampling of a stage, after which its verdicts stand.
func (s *jobTable) certified(stage task.StageID) bool {
	return s.stages.At(stage).Sampling.Certificate != nil
}

// identify returns the ID of what a request submits. From version 4 on, the ID covers the specification, and the salt
// lets anyone check that.
func (c *Cluster) identify(q Request, spec []byte) (id, salt task.JobID) {
	id = task.NewJobID(q.Key, q.Session, q.Number)
	if c.Version < sampledSince {
		return id, salt
	}
	return task.JobIDOf(id, spec), id
}

// Refereeing is what a job or a chain keeps of its publisher's wishes.
type Refereeing struct {
	Salt   task.JobID  `msgpack:"i,omitempty"` // see task.JobIDOf
	Strict bool        `msgpack:"s,omitempty"` // see protocol.Refereeing
	Until  task.Millis `msgpack:"u,omitempty"` // the service time until which the publisher is waiting
}

// SaltBytes returns the salt in a form that nobody mistakes for a job's ID, or nil if there is none.
func (r Refereeing) SaltBytes() []byte {
	if r.Salt.IsZero() {
		return nil
	}
	return r.Salt[:]
}

func (c *Cluster) newRefereeing(salt task.JobID, wish protocol.Refereeing) Refereeing {
	r := Refereeing{Salt: salt, Strict: wish.Strict}
	if wish.Attends {
		r.Until = c.serviceTime() + firstStay
	}
	return r
}

// MayReferee reports whether a key may be the referee of an account's jobs. Account 0 stands for all accounts.
func (s *Registry) MayReferee(key task.Key, publisher task.AccountID) bool {
	return s.cluster.IsReferee(key) && !s.cluster.Restricts(key) || publisher != 0 && s.accounts.At(publisher).Key == key
}

// IsReferee reports whether an admin has named a key as a referee of all jobs.
func (c *Cluster) IsReferee(key task.Key) bool {
	i := placeOf(c.Operators, key)
	return i >= 0 && c.Operators[i].Referee
}

// RefuseScope returns why a key may not be the referee of a scope, or nil.
func (s *State) RefuseScope(key task.Key, scope protocol.Scope) *Refusal {
	var publisher task.AccountID
	found := true
	if !scope.Job.IsZero() {
		h, _ := s.Holding(scope.Job)
		publisher, found = h.Account, s.Chains.exists(scope.Job)
	} else if scope.Project != "" {
		var project task.ProjectID
		project, found = s.ProjectByName(scope.Project)
		publisher = s.Project(project).Owner
	}
	switch {
	case !found:
		return because(noSuchScope)
	case !s.Registry.MayReferee(key, publisher):
		return because(notReferee, key)
	}
	return nil
}

// Attendance describes the standing referees of a cluster or a project. One of them acts and the others stand by, since
// two samples would give the liars two chances.
type Attendance struct {
	Until       task.Millis `msgpack:"u,omitempty"` // the service time until which some referee is present
	Acting      task.Key    `msgpack:"k,omitempty"`
	ActingUntil task.Millis `msgpack:"a,omitempty"`
}

func (a *Attendance) renew(referee task.Key, now, until task.Millis) {
	if referee == a.Acting || now >= a.ActingUntil {
		a.Acting, a.ActingUntil = referee, until
	}
	a.Until = max(until, a.ActingUntil)
}

// Attend records how long a referee can be counted on.
type Attend struct {
	Request `msgpack:"q"`
	Attend  protocol.Attend `msgpack:"a"`
}

func (c *Attend) apply(s *State) Answer {
	scope, until := c.Attend.Scope, s.cluster.serviceTime()+max(0, min(c.Attend.Stay, protocol.MaxStay))
	if why := s.RefuseScope(c.Request.Key, scope); why != nil {
		return refusal(why)
	}
	switch chain, isChain := s.Chains.ByID(scope.Job); {
	case isChain:
		s.Chains.attend(chain, until)
	case !scope.Job.IsZero():
		s.Work.attend(s.Work.numbers[scope.Job], until)
	case scope.Project != "":
		s.Registry.attend(s.Registry.projectOf[scope.Project], c.Request.Key, until)
	default:
		s.cluster.Attendance.renew(c.Request.Key, s.cluster.serviceTime(), until)
	}
	return Answer{}
}

func (s *jobTable) attend(job task.JobNumber, until task.Millis) {
	if s.jobs.Names(job) {
		s.jobs.Edit(job).Refereeing.Until = until
	}
}

func (s *Registry) attend(project task.ProjectID, referee task.Key, until task.Millis) {
	s.projects.Edit(project).Attendance.renew(referee, s.cluster.serviceTime(), until)
}

// attend covers a chain's current jobs. Later rounds inherit the time.
func (s *Chains) attend(chain ChainNumber, until task.Millis) {
	s.chains.Edit(chain).Refereeing.Until = until
	for _, job := range s.CurrentJobs(chain) {
		s.work.attend(job, until)
	}
}

// CurrentJobs returns the latest job of each step of a chain that has started.
func (s *Chains) CurrentJobs(chain ChainNumber) (jobs []task.JobNumber) {
	for step := range s.Steps(chain) {
		if r := s.lastRound(s.index[step]); r != nil {
			jobs = append(jobs, r.Job)
		}
	}
	return jobs
}

// PublisherWaits reports whether a job's publisher is attending it.
func (s *jobTable) PublisherWaits(job task.JobNumber, now task.Millis) bool {
	return now-s.cluster.Leapt < s.owner(job).Refereeing.Until
}

// Attended reports whether a referee is present that samples a stage. The cluster's referees run native programs only for
// the projects that they also attend by name.
func (s *Work) Attended(stage task.StageID, now task.Millis) bool {
	until := s.registry.projects.At(s.jobOf(stage).Project).Attendance.Until
	if !s.Native(stage) {
		until = max(until, s.cluster.Attendance.Until)
	}
	return s.sampled(stage) && (now-s.cluster.Leapt < until || s.PublisherWaits(s.stages.At(stage).Job, now))
}

// Held reports whether a chunk must stay provisional, because a referee is going to sample it, or an outvoted host's
// results are about to be reopened.
func (s *Work) Held(stage task.StageID, chunk uint64, now task.Millis) bool {
	st := s.stages.At(stage)
	recent := chunk+maxHeldChunks >= chunksOf(st.Cursor)
	return recent && s.jobOf(stage).Of == 0 && !s.certified(stage) && (st.Sampling.Rechecks > 0 || s.Attended(stage, now))
}

// Complete reports whether every task of a stage has a verdict that no pending check may withdraw.
func (s *jobTable) Complete(stage task.StageID) bool {
	st := s.stages.At(stage)
	return st.Accepted+st.Failed == st.Count && st.Sampling.Undrawn == 0 && st.Sampling.Rechecks == 0
}

// RefereedStage finds the stage that a referee's request is about.
func (s *State) RefereedStage(key task.Key, job task.JobID, level uint8) (task.StageID, *Refusal) {
	j := s.Work.jobs.At(s.Work.numbers[job])
	if int(level) >= len(j.Stages) || !j.Sampled() {
		return 0, because(noSuchLevel, job, level)
	}
	return j.Stages[level], s.RefuseScope(key, protocol.Scope{Job: job})
}

// EndSample records the outcome of a referee's sample.
type EndSample struct {
	Request `msgpack:"q"`
	Sample  protocol.EndSample `msgpack:"s"`
}

func (c *EndSample) apply(s *State) Answer {
	stage, why := s.RefereedStage(c.Request.Key, c.Sample.Job, c.Sample.Level)
	if why != nil {
		return refusal(why)
	}
	return refusal(s.Work.certify(stage, c.Sample.Reopened, c.Sample.Certificate))
}

// certify lets a stage be released, or stops its job if the referee has given up. A final stage keeps its best sample.
func (s *Work) certify(stage task.StageID, reopened uint64, c protocol.Certificate) *Refusal {
	st := s.stages.At(stage)
	was := st.Sampling.Certificate
	open := was == nil && !s.stageReleased(stage)
	switch {
	case !st.fits(c) || s.jobOf(stage).Of != 0:
		return because(sampleMismatch)
	case open && (reopened != st.Sampling.Reopened || !c.Refuted && !s.Complete(stage)):
		return because(sampleOutdated)
	case was != nil && !was.Refuted && !c.Refuted && !st.improvedBy(c):
		return nil
	}
	x := s.editSampling(stage)
	if x.Doubted && !c.Refuted && (s.trust.Errata(stage) == 0 || len(s.uncorrected(stage)) > 0) { // a lucky sample
		c = protocol.Certificate{Refuted: true}
	}
	x.Certificate, x.WrongAtMost = &c, st.wrongAtMost(c)
	errataFollow := x.Doubted && s.Complete(stage)
	if open && c.Refuted && !errataFollow && s.running(stage) {
		s.cancelJob(st.Job, "")
	}
	return nil
}

// units returns how many units a sample of the stage was drawn from.
func (st *Stage) units(c protocol.Certificate) uint64 { return cmp.Or(c.Units, st.Count) }

// fits reports whether a certificate can be about the stage. Its limits also keep wrongAtMost cheap.
func (st *Stage) fits(c protocol.Certificate) bool {
	if c.Units != 0 && (st.Level > 0 || c.Units < st.Count || c.Units > task.MaxTasks) {
		return false
	}
	return c.Sample <= st.units(c) && c.Round <= maxRound
}

func (st *Stage) wrongAtMost(c protocol.Certificate) uint64 {
	return validation.Round(c.Round).WrongAtMost(st.units(c), c.Sample)
}

// improvedBy reports whether a sample is better than the stage's present one. Samples of different units are compared
// by the share that can still be wrong.
func (st *Stage) improvedBy(c protocol.Certificate) bool {
	was := *st.Sampling.Certificate
	if c.Units == was.Units {
		return c.Sample > was.Sample
	}
	return st.wrongAtMost(c)*st.units(was) < st.Sampling.WrongAtMost*st.units(c)
}

// refutedJob reports whether a job has results that a referee found wrong, so that no later job should reuse them.
func (s *jobTable) refutedJob(j *Job) bool {
	return slices.ContainsFunc(j.Stages, func(id task.StageID) bool {
		x := &s.stages.At(id).Sampling
		return x.Doubted || x.Certificate != nil && x.Certificate.Refuted
	})
}
