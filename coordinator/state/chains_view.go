package state

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Len is how many chains there are; their numbers begin with 0.
func (s *Chains) Len() ChainNumber { return s.chains.Len() }

// At is a chain's record.
func (s *Chains) At(number ChainNumber) *Chain { return s.chains.At(number) }

// chainOf returns the chain that a step belongs to.
func (s *Chains) chainOf(step StepNumber) *Chain { return s.chains.At(s.steps.At(step).Chain) }

// ByID finds a chain.
func (s *Chains) ByID(id task.JobID) (ChainNumber, bool) {
	number, ok := s.numbers[id]
	return number, ok
}

// Steps goes through those of a chain, with their specifications.
func (s *Chains) Steps(number ChainNumber) iter.Seq2[StepNumber, *task.Step] {
	return func(yield func(StepNumber, *task.Step) bool) {
		chain := s.chains.At(number)
		for step := chain.First; step < chain.First+chain.Steps && yield(step, s.index[step].spec); step++ {
		}
	}
}

// StepDone reports whether a step has had its last round.
func (s *Chains) StepDone(step StepNumber) bool { return s.steps.At(step).Done }

// Rounds goes through those of a step that were begun.
func (s *Chains) Rounds(step StepNumber) iter.Seq[*Round] {
	return func(yield func(*Round) bool) {
		for _, place := range s.index[step].rounds {
			if !yield(s.rounds.At(place)) {
				return
			}
		}
	}
}

// Spec is a chain as it was submitted.
func (s *Chains) Spec(number ChainNumber) *task.Chain {
	spec := &task.Chain{Name: s.chains.At(number).Name}
	for _, step := range s.Steps(number) {
		spec.Steps = append(spec.Steps, *step)
	}
	return spec
}

// Began reports whether a chain began a job.
func (s *Chains) Began(job task.JobNumber) bool { return len(s.uses[job]) > 0 }

// usedBy reports whether a job is a round of any chain that matches.
func (s *Chains) usedBy(job task.JobNumber, match func(*Chain) bool) bool {
	return slices.ContainsFunc(s.uses[job], func(place uint32) bool { return match(s.chainOf(s.rounds.At(place).Step)) })
}

// PlaceOf returns a job's place in the chain that began it, or nil if none did. Once that chain is archived, the job
// belongs to the next chain that reused it.
func (s *Chains) PlaceOf(job task.JobNumber) *protocol.ChainPlace {
	if !s.Began(job) {
		return nil
	}
	return s.placeAt(s.uses[job][0])
}

func (s *Chains) placeAt(place uint32) *protocol.ChainPlace {
	step := s.rounds.At(place).Step
	x := s.index[step]
	before, _ := slices.BinarySearch(x.rounds, place)
	return &protocol.ChainPlace{Chain: s.chainOf(step).ID, Step: x.spec.Name, Round: min(uint32(before)+1, x.spec.Rounds)}
}

// Unfinished goes through what the steps of running chains will still read: their own jobs, or those of their last
// rounds, which also name the results that further rounds keep (Move.Kept).
func (s *Chains) Unfinished() iter.Seq[*task.JobSpec] {
	return func(yield func(*task.JobSpec) bool) {
		for _, number := range s.running {
			for step, spec := range s.Steps(number) {
				job := &spec.Job
				if last := s.lastRound(s.index[step]); last != nil {
					job = s.work.specs[last.Job]
				}
				if !s.StepDone(step) && !yield(job) {
					return
				}
			}
		}
	}
}

// rebuild refuses tables that name what is not there, and derives the rest.
func (s *Chains) rebuild() error {
	for number, chain := range s.chains.From(0) {
		steps, err := s.readSteps(number, chain)
		if err != nil {
			return fmt.Errorf("chain %d: %w", number, err)
		}
		s.indexChain(number, steps)
	}
	for step := range s.steps.From(0) {
		if s.index[step] == nil {
			return dangling("step", step)
		}
	}
	for place, r := range s.rounds.From(0) {
		if !s.steps.Has(r.Step) || !s.work.jobs.Names(r.Job) {
			return dangling("round", place)
		}
		s.indexRound(place)
	}
	return nil
}

func (s *Chains) readSteps(number ChainNumber, chain *Chain) ([]task.Step, error) {
	registry := s.work.registry
	if !s.steps.Has(chain.First) || chain.Steps > s.steps.Len()-chain.First || !registry.accounts.Names(chain.Account) || !registry.projects.Names(chain.Project) {
		return nil, errors.New("it refers to a missing record")
	}
	spec := task.Chain{Name: chain.Name, Steps: make([]task.Step, chain.Steps)}
	for i := range spec.Steps {
		step := s.steps.At(chain.First + StepNumber(i))
		if err := wire.Unmarshal(step.Spec, &spec.Steps[i]); err != nil {
			return nil, err
		}
		absent := func(l task.Link) bool { return !l.Job.IsZero() && !s.exists(l.Job) }
		if step.Chain != number || slices.ContainsFunc(spec.Steps[i].After, absent) {
			return nil, dangling("step", i)
		}
	}
	return spec.Steps, spec.Validate()
}

// chains: a chain counts its steps and rounds; a round begins only when those before it have ended; no job outlives its
// chain.
func (c *checker) chains() {
	s := &c.s.Chains
	for number, chain := range s.chains.From(0) {
		counted := *chain
		counted.Done, counted.Rounds, counted.Reused, counted.Marked = 0, 0, 0, 0
		for step := range s.Steps(number) {
			c.step(step, &counted)
		}
		c.expect(counted == *chain, "the counters of chain %d do not match its steps and rounds: got %+v, expected %+v", number, *chain, counted)
		c.expect((chain.State == JobDone) == (chain.Done == chain.Steps), "chain %d is in state %d with %d of %d steps done", number, chain.State, chain.Done, chain.Steps)
		c.expect((chain.State == JobRunning) == slices.Contains(s.running, number), "chain %d is in state %d, but the index of running chains disagrees", number, chain.State)
	}
}

func (c *checker) step(step StepNumber, counted *Chain) {
	s, x := &c.s.Chains, c.s.Chains.index[step]
	count := func(n *uint32, yes bool) {
		if yes {
			*n++
		}
	}
	for k, place := range x.rounds {
		r := s.rounds.At(place)
		state := s.work.jobs.At(r.Job).State
		c.expect(r.Ended || k == len(x.rounds)-1 && !s.StepDone(step), "step %d advanced before round %d had ended", step, k+1)
		c.expect(state == JobDone || !r.Ended && !r.Reused, "round %d of step %d has ended before its job", k+1, step)
		c.expect(state != JobRunning || counted.State == JobRunning, "the job of round %d of step %d outlives its chain", k+1, step)
		for _, from := range s.sources(step, uint32(k)+1) {
			c.expect(from.state == JobDone && (r.Marked || !from.marked), "round %d of step %d depends on %s, which is unfinished or marked", k+1, step, from.Name)
		}
		count(&counted.Rounds, r.Ended)
		count(&counted.Reused, r.Reused)
		count(&counted.Marked, r.Marked)
	}
	c.expect(len(x.rounds) <= int(max(x.spec.Rounds, 1)), "step %d has %d rounds", step, len(x.rounds))
	if s.StepDone(step) {
		counted.Done++
	}
}
