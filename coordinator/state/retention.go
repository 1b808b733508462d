package state

import (
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Retention is what was asked for and decided about keeping the results of a job or a chain.
type Retention struct {
	Keep task.Millis `msgpack:"k,omitempty"` // after its end, as its publisher asked; 0: as long as the policy allows
	// Who has asked to have it forgotten, and from when on. Once it is, Cause says why in any case.
	Cause     protocol.ForgetCause `msgpack:"c,omitempty"`
	By        task.Key             `msgpack:"b,omitempty"`
	From      task.Millis          `msgpack:"f,omitempty"`
	Reason    string               `msgpack:"r,omitempty"`
	Forgotten task.Millis          `msgpack:"g,omitempty"` // when; 0: it is not
}

// Holding is what is kept or forgotten as a whole: a chain, or a job that is no part of another.
type Holding struct {
	Retention
	ID       task.JobID
	Account  task.AccountID
	Project  task.ProjectID
	State    JobState
	Finished task.Millis

	IsChain bool
	Chain   ChainNumber
	Job     task.JobNumber
}

// Holding finds one. If it is archived, its numbers and dates are unknown.
func (s *State) Holding(id task.JobID) (Holding, bool) {
	if n, ok := s.Chains.numbers[id]; ok {
		return s.chainHolding(n), true
	}
	if n, ok := s.Work.numbers[id]; ok {
		return s.jobHolding(n)
	}
	if stub, ok := s.Archive.Find(id); ok {
		return Holding{Retention: Retention{Forgotten: 1}, ID: id, Account: s.Project(stub.Project).Owner, Project: stub.Project, State: stub.State}, stub.Listed()
	}
	return Holding{}, false
}

func (s *State) chainHolding(n ChainNumber) Holding {
	c := s.Chains.At(n)
	return Holding{Retention: c.Retention, ID: c.ID, Account: c.Account, Project: c.Project, State: c.State, Finished: c.Finished, IsChain: true, Chain: n}
}

func (s *State) jobHolding(n task.JobNumber) (Holding, bool) {
	j := s.Work.jobs.At(n)
	return Holding{Retention: j.Retention, ID: j.ID, Account: j.Account, Project: j.Project, State: j.State, Finished: j.Finished, Job: n}, j.Of == 0 && !s.Chains.Began(n)
}

// Holdings goes through those that have ended and are not forgotten: the jobs, then the chains.
func (s *State) Holdings() iter.Seq[Holding] {
	return func(yield func(Holding) bool) {
		for n, j := range s.Work.jobs.From(1) {
			if j.State == JobRunning || j.Retention.Forgotten != 0 {
				continue
			}
			if h, ok := s.jobHolding(n); ok && !yield(h) {
				return
			}
		}
		for n, c := range s.Chains.chains.From(0) {
			if c.State != JobRunning && c.Retention.Forgotten == 0 && !yield(s.chainHolding(n)) {
				return
			}
		}
	}
}

// Until is when one that has ended is to be forgotten, and why: the earliest of what somebody asked for, what it was
// submitted with, and what the policy allows. A policy that is announced counts from its beginning on.
func (h *Holding) Until(c *Cluster) (until task.Millis, cause protocol.ForgetCause) {
	until, cause = h.From, h.Cause
	sooner := func(at task.Millis, why protocol.ForgetCause) {
		if cause == protocol.ForgetNever || at < until {
			until, cause = at, why
		}
	}
	if h.Keep > 0 {
		sooner(h.Finished+h.Keep, protocol.ForgetKeep)
	}
	if end := h.Finished + keepOf(&c.Policy); c.Policy.Keep > 0 && (c.From == 0 || end < c.From) {
		sooner(end, protocol.ForgetPolicy)
	}
	if c.From != 0 && c.Coming.Keep > 0 {
		sooner(max(c.From, h.Finished+keepOf(&c.Coming)), protocol.ForgetPolicy)
	}
	return until, cause
}

func keepOf(p *charter.Policy) task.Millis { return task.Millis(p.Keep) * charter.Day }

func (h *Holding) due(c *Cluster, now task.Millis) bool {
	until, cause := h.Until(c)
	return h.State != JobRunning && h.Forgotten == 0 && cause != protocol.ForgetNever && until <= now
}

// OwnJobs are the jobs that go with a holding: of a chain, those that no other chain has that is kept.
func (s *State) OwnJobs(h Holding) []task.JobNumber {
	return s.Chains.jobsOf(h, func(c *Chain) bool { return c.Retention.Forgotten == 0 })
}

// jobsOf returns the jobs of a holding, except those that it shares with a chain that stays.
func (s *Chains) jobsOf(h Holding, stays func(*Chain) bool) (jobs []task.JobNumber) {
	if !h.IsChain {
		return []task.JobNumber{h.Job}
	}
	other := func(c *Chain) bool { return c.ID != h.ID && stays(c) }
	for step := range s.Steps(h.Chain) {
		for r := range s.Rounds(step) {
			if !s.usedBy(r.Job, other) {
				jobs = append(jobs, r.Job)
			}
		}
	}
	slices.Sort(jobs)
	return slices.Compact(jobs) // a chain may take over its own
}

// Needs knows whose results other jobs still have to read. It holds until the next Apply, and forgetting changes
// nothing of it.
type Needs struct {
	s       *State
	readers map[task.JobNumber]task.JobID // nil until somebody asks
}

// Needs is cheap; the first question to it goes through all stages.
func (s *State) Needs() *Needs { return &Needs{s: s} }

// Of is a job that needs the results of a holding; zero if none does.
func (x *Needs) Of(h Holding) (by task.JobID) {
	for _, n := range x.s.OwnJobs(h) {
		by = x.ofJob(n)
		if !by.IsZero() {
			break
		}
	}
	return by
}

func (x *Needs) ofJob(n task.JobNumber) task.JobID {
	j := x.s.Work.jobs.At(n)
	if j.State == JobDone && !x.s.Trust.settled(n) { // its errata are being computed
		return j.ID
	}
	return x.reader(n)
}

// KeptOnlyForErrata reports whether a job would be forgotten now if it were not being searched for errata.
func (s *State) KeptOnlyForErrata(job task.JobNumber, now task.Millis) bool {
	needs := s.Needs()
	read := func(n task.JobNumber) bool { return !needs.reader(n).IsZero() }
	for h := range s.Holdings() {
		if h.due(&s.cluster, now) && slices.Contains(s.OwnJobs(h), job) {
			return s.Trust.Revising(job) && !slices.ContainsFunc(s.OwnJobs(h), read)
		}
	}
	return false
}

func (x *Needs) reader(n task.JobNumber) task.JobID {
	if x.readers == nil {
		x.readers = map[task.JobNumber]task.JobID{}
		x.findLinks()
		x.findReuse()
	}
	return x.readers[n]
}

// findLinks notes what steps come after that have not begun. One that has begun has copies of its own.
func (x *Needs) findLinks() {
	chains := &x.s.Chains
	for _, number := range chains.running {
		for step := range chains.Steps(number) {
			if len(chains.index[step].rounds) > 0 {
				continue
			}
			for _, from := range chains.sources(step, 1) {
				x.readers[from.Job] = chains.At(number).ID
			}
		}
	}
}

// findReuse notes the origins of results that were taken over and are not sealed. A sealed one is in the later job's
// own pack.
func (x *Needs) findReuse() {
	w := &x.s.Work
	for id, st := range w.stages.From(1) {
		if st.Reused == 0 || st.Sealed == w.tasks[id].chunks.Len() {
			continue
		}
		for _, chunk := range w.tasks[id].chunks.From(0) {
			for _, r := range chunk.Reused {
				x.readers[w.stages.At(r.Origin).Job] = w.jobs.At(st.Job).ID
			}
		}
	}
}
