package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/protocol/rounds"
	"github.com/sheafgrid/sheaf/task"
)

// Chains are jobs that go on from results (task.Chain). Each round of a step is an ordinary job of Work. Results lie in
// blobs, so the leader reads them, and says by a command that a round has ended or what the next one reads; Moves tells
// it what is due.
//
// The tables begin with place 0, so that a cluster without chains has nothing of them in its snapshots.
type Chains struct {
	cluster *Cluster
	shares  *Shares
	trust   *Trust
	work    *Work
	archive *Archive

	chains pages.Table[ChainNumber, Chain]
	steps  pages.Table[StepNumber, Step]
	rounds pages.Table[uint32, Round] // in the order in which they began, so each stands behind those that it read

	numbers map[task.JobID]ChainNumber
	running []ChainNumber
	index   map[StepNumber]*stepIndex
	alike   map[jobKind][]task.JobNumber // the jobs that chains began, oldest first
	uses    map[task.JobNumber][]uint32  // the rounds in memory that began or reused each of them; it belongs to the first
	readers map[task.JobID][]ChainNumber // the chains in memory that come after each job or chain, once for each link
	events  uint64                       // changes of chains; see Events
}

// Places in the tables of Chains.
type (
	ChainNumber uint32
	StepNumber  uint32
)

// JobStopped is the state of a chain that cannot go on. No job has it.
const JobStopped JobState = 4

// Chain is one that was submitted.
type Chain struct {
	ID        task.JobID     `msgpack:"i"`
	Account   task.AccountID `msgpack:"a"`
	Project   task.ProjectID `msgpack:"p"`
	Name      string         `msgpack:"n"`
	First     StepNumber     `msgpack:"s"`
	Steps     StepNumber     `msgpack:"c"` // how many follow each other from First on
	State     JobState       `msgpack:"t"`
	Stop      task.Stop      `msgpack:"x"` // with JobStopped
	Submitted task.Millis    `msgpack:"b"`
	Finished  task.Millis    `msgpack:"f"`
	Done      StepNumber     `msgpack:"d"` // steps
	Rounds    uint32         `msgpack:"r"` // that have ended
	MaxRounds uint32         `msgpack:"m"`
	Reused    uint32         `msgpack:"u"` // rounds
	Marked    uint32         `msgpack:"k"` // rounds
	// Reason is why an operator cancelled it.
	Reason string `msgpack:"R,omitempty"`
	// Retention is how long the results of its rounds are kept.
	Retention Retention `msgpack:"K,omitempty"`

	Refereeing Refereeing `msgpack:"F,omitempty" since:"4"`
	Access     *Access    `msgpack:"A,omitempty" since:"5"` // nil if it was submitted as a public chain; replaced, but never modified
}

// Step is one of a chain.
type Step struct {
	Chain ChainNumber `msgpack:"c"`
	Spec  []byte      `msgpack:"s,omitempty"` // a task.Step
	Done  bool        `msgpack:"d,omitempty"`
}

// Round is one job of a step.
type Round struct {
	Step    StepNumber     `msgpack:"s"`
	Job     task.JobNumber `msgpack:"j"`
	Reused  bool           `msgpack:"u,omitempty"` // the job is an earlier round's
	Ended   bool           `msgpack:"e,omitempty"` // the leader has read its result
	Printed string         `msgpack:"p,omitempty"` // protocol.RoundView.Printed
	Marked  bool           `msgpack:"m,omitempty"` // it went on from a result that was corrected later, directly or not
}

// stepIndex is what follows from the tables of one step.
type stepIndex struct {
	spec   *task.Step
	after  []StepNumber // by link; of those within the chain
	rounds []uint32
}

// jobKind is what jobs have in common that must give the same results.
type jobKind struct {
	project task.ProjectID
	spec    task.Digest
}

func (s *Chains) kindOf(job task.JobNumber) jobKind {
	j := s.work.jobs.At(job)
	return newJobKind(j.Project, s.work.specs[job], j.Spec)
}

func newJobKind(project task.ProjectID, spec *task.JobSpec, encoded []byte) jobKind {
	if spec.Private != nil {
		encoded = withoutSalt(spec)
	}
	return jobKind{project, task.Sum(encoded)}
}

func newChains(s *State) Chains {
	return Chains{
		cluster: &s.cluster, shares: &s.Shares, trust: &s.Trust, work: &s.Work, archive: &s.Archive,
		numbers: map[task.JobID]ChainNumber{}, alike: map[jobKind][]task.JobNumber{}, readers: map[task.JobID][]ChainNumber{},
		uses: map[task.JobNumber][]uint32{}, index: map[StepNumber]*stepIndex{},
	}
}

// SubmitChain submits a chain. What its steps name was checked as for SubmitJob.
type SubmitChain struct {
	Request `msgpack:"q"`
	Project string      `msgpack:"p"`
	Chain   []byte      `msgpack:"c,omitempty"`
	Keep    task.Millis `msgpack:"k,omitempty"` // Retention.Keep

	Refereeing protocol.Refereeing `msgpack:"r,omitempty" since:"4,omit"`
}

func (c *SubmitChain) apply(s *State) Answer {
	project, why := s.Registry.ownProject(c.Request.Key, c.Project)
	why = cmp.Or(why, refuseKeep(c.Keep))
	if why != nil {
		return refusal(why)
	}
	spec, err := protocol.DecodeChain(c.Chain)
	if err != nil {
		return s.cluster.refuseInvalid(protocol.AsError(err))
	}
	id, salt := s.cluster.identify(c.Request, c.Chain)
	chain := Chain{
		ID: id, Account: s.Registry.accountOf[c.Request.Key], Project: project,
		Name: spec.Name, First: s.Chains.steps.Len(), Steps: StepNumber(len(spec.Steps)), State: JobRunning, Submitted: s.cluster.Now,
		Retention: Retention{Keep: c.Keep}, Refereeing: s.cluster.newRefereeing(salt, c.Refereeing),
	}
	if s.Chains.exists(chain.ID) {
		return refuse(jobExists, chain.ID)
	}
	if why := s.cluster.refusePrivacy(spec.Privacy()); why != nil {
		return refusal(why)
	}
	if p := spec.Privacy(); p != nil {
		chain.Access = new(s.cluster.newAccess(p))
	}
	for i := range spec.Steps {
		step := &spec.Steps[i]
		if _, why := s.Work.newJob(chain.ID, chain.Account, project, &step.Job); why != nil {
			return refusal(why)
		}
		for _, l := range step.After {
			if !l.Job.IsZero() && (!s.Chains.exists(l.Job) || s.Archive.byID(l.Job).Kind == StubExam) { // examinations read what is not released
				return refuse(linkNotFound, step.Name, l.Job)
			}
			if !l.Job.IsZero() && s.gone(l.Job) {
				return refuse(linkForgotten, step.Name, l.Job)
			}
		}
		chain.MaxRounds += max(step.Rounds, 1)
	}
	s.cluster.HasPrivate = s.cluster.HasPrivate || chain.Access != nil // even before its first round
	s.Chains.add(chain, spec.Steps)
	return Answer{Job: chain.ID}
}

// add records a new chain and its steps.
func (s *Chains) add(chain Chain, steps []task.Step) {
	number := pages.Append(&s.chains, chain)
	for i := range steps {
		pages.Append(&s.steps, Step{Chain: number, Spec: wire.Marshal(&steps[i])})
	}
	s.indexChain(number, steps)
}

// exists reports whether a job or a chain has an id.
func (s *Chains) exists(id task.JobID) bool {
	_, job := s.work.numbers[id]
	_, chain := s.numbers[id]
	_, archived := s.archive.Find(id)
	return job || chain || archived
}

// indexChain adds a chain and its steps to the indexes.
func (s *Chains) indexChain(number ChainNumber, steps []task.Step) {
	chain, named := s.chains.At(number), map[string]StepNumber{}
	s.numbers[chain.ID] = number
	if chain.State == JobRunning {
		s.running = append(s.running, number)
	}
	for i := range steps {
		x := stepIndex{spec: &steps[i]}
		for _, l := range x.spec.After {
			x.after = append(x.after, named[l.Name])
			if !l.Job.IsZero() {
				insertValue(s.readers, l.Job, number)
			}
		}
		named[x.spec.Name] = chain.First + StepNumber(i)
		s.index[chain.First+StepNumber(i)] = &x
	}
	s.events++
}

// BeginRound begins the next job of a step. The results that it reads are on a majority of nodes, for volunteers.
type BeginRound struct {
	Step    StepNumber   `msgpack:"s"`
	Round   uint32       `msgpack:"r"` // from 1 on
	Results []task.Input `msgpack:"f,omitempty"`
	Errata  uint32       `msgpack:"e"` // of the whole cluster when the results were read (Move.Errata)
}

func (c *BeginRound) apply(s *State) (_ Answer) {
	s.Chains.beginRound(c)
	return
}

// beginRound does nothing unless the round is due. It takes over an equal job that is done.
func (s *Chains) beginRound(c *BeginRound) {
	move, due := s.move(c.Step)
	if !due || move.Kind != MoveBegin || move.Round != c.Round || move.Errata != c.Errata {
		return
	}
	number, step := s.steps.At(c.Step).Chain, s.index[c.Step].spec
	chain, encoded := s.chains.At(number), protocol.EncodeSpec(step.Round(c.Round, c.Results))
	spec, err := protocol.DecodeSpec(encoded)
	id := task.RoundID(chain.ID, int(c.Step-chain.First), c.Round)
	if err != nil || s.exists(id) { // to do nothing would leave it due for ever
		s.stop(number, task.Stop{Cause: task.StopNotAllowed, Step: step.Name})
		return
	}
	round := Round{Step: c.Step}
	if alike := s.alike[newJobKind(chain.Project, spec, encoded)]; len(alike) > 0 {
		round.Job = alike[len(alike)-1]
	}
	round.Reused = round.Job != 0 && s.work.mayTakeOver(round.Job)
	if round.Reused {
		s.chains.Edit(number).Reused++
	} else {
		job, _ := s.work.newJob(id, chain.Account, chain.Project, spec) // its programs were there when the chain came
		job.Spec, job.Whole = encoded, step.Rounds > 0
		job.Refereeing = Refereeing{Strict: chain.Refereeing.Strict, Until: chain.Refereeing.Until}
		job.Terms = s.shares.agree(&job, spec, &SubmitJob{})
		round.Job = s.work.addJob(job, spec, spec.Split.Index())
	}
	s.indexRound(pages.Append(&s.rounds, round))
	if spec.Private != nil {
		s.passOnAccess(round.Job)
	}
}

func (s *Chains) indexRound(place uint32) {
	r := s.rounds.At(place)
	s.index[r.Step].rounds = append(s.index[r.Step].rounds, place)
	if !s.Began(r.Job) {
		insertValue(s.alike, s.kindOf(r.Job), r.Job)
	}
	insertValue(s.uses, r.Job, place)
	s.events++
}

// EndRound says what the result of a round's job holds.
type EndRound struct {
	Step    StepNumber `msgpack:"s"`
	Round   uint32     `msgpack:"r"`
	Printed string     `msgpack:"p,omitempty"`
	Enough  bool       `msgpack:"n,omitempty"` // task.JobResult.Enough
	Empty   bool       `msgpack:"y,omitempty"` // task.JobResult.Empty
	Errata  uint32     `msgpack:"e"`           // as in BeginRound
}

func (c *EndRound) apply(s *State) (_ Answer) {
	s.Chains.endRound(c)
	return
}

// endRound does nothing unless that is due. It ends the step after its last round, and the chain after its last step.
func (s *Chains) endRound(c *EndRound) {
	move, due := s.move(c.Step)
	if !due || move.Kind != MoveEnd || move.Round != c.Round || move.Errata != c.Errata || len(c.Printed) > protocol.MaxPrinted {
		return
	}
	number, x := s.steps.At(c.Step).Chain, s.index[c.Step]
	round, chain := s.rounds.Edit(x.rounds[c.Round-1]), s.chains.Edit(number)
	round.Ended, round.Printed = true, c.Printed
	chain.Rounds++
	s.events++
	switch more, cause := rounds.Next(x.spec, c.Round, c.Empty, c.Enough); {
	case cause != 0:
		s.stop(number, s.ownStop(cause, c.Step, c.Round))
	case !more:
		s.steps.Edit(c.Step).Done = true
		chain.Done++
		if chain.Done == chain.Steps {
			s.end(number, JobDone)
		}
	}
}

// StopChain ends the chain of a step that cannot go on.
type StopChain struct {
	Step StepNumber `msgpack:"s"`
	Stop task.Stop  `msgpack:"x"`
}

func (c *StopChain) apply(s *State) (_ Answer) {
	if _, due := s.Chains.move(c.Step); due {
		s.Chains.stop(s.Chains.steps.At(c.Step).Chain, c.Stop)
	}
	return
}

func (s *Chains) stop(number ChainNumber, why task.Stop) {
	s.chains.Edit(number).Stop = why
	s.end(number, JobStopped)
}

// cancel ends a running chain. The reason is an operator's, or empty.
func (s *Chains) cancel(number ChainNumber, reason string) {
	s.chains.Edit(number).Reason = reason
	s.end(number, JobCancelled)
}

// end ends a chain that runs, and its jobs with it.
func (s *Chains) end(number ChainNumber, state JobState) {
	chain := s.chains.Edit(number)
	chain.State, chain.Finished = state, s.cluster.Now
	s.running = slices.DeleteFunc(s.running, func(n ChainNumber) bool { return n == number })
	for step := range s.Steps(number) {
		if r := s.lastRound(s.index[step]); r != nil && s.work.jobs.At(r.Job).State == JobRunning {
			s.work.cancelJob(r.Job, "")
		}
	}
	s.events++
}

// lastRound is nil where a step has not begun.
func (s *Chains) lastRound(x *stepIndex) *Round {
	if len(x.rounds) == 0 {
		return nil
	}
	return s.rounds.At(x.rounds[len(x.rounds)-1])
}

// mark marks all rounds that went on from a job with a new erratum, directly or not, and stops their chains.
func (s *Chains) mark(corrected task.JobNumber) {
	for place, r := range s.rounds.From(0) {
		x := s.index[r.Step]
		before, _ := slices.BinarySearch(x.rounds, place)
		for _, from := range s.sources(r.Step, uint32(before)+1) {
			if s.rounds.At(place).Marked || from.Job != corrected && !from.marked {
				continue
			}
			number := s.steps.At(r.Step).Chain
			s.rounds.Edit(place).Marked = true
			s.chains.Edit(number).Marked++
			if s.chains.At(number).State == JobRunning {
				s.stop(number, s.sourceStop(task.StopCorrected, r.Step, uint32(before)+1, from))
			}
		}
	}
}
