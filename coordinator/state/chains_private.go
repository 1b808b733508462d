package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A private chain is shared and published as a whole. Several chains can use one job, so a round's job has the readers of
// all of them, and becomes public with the first.

// Hidden reports whether a chain is private, and has not been published.
func (s *Chains) Hidden(n ChainNumber) bool {
	access := s.At(n).Access
	return access != nil && access.hides(s.cluster.Now)
}

// MayReadChain is MayRead for a chain.
func (s *State) MayReadChain(n ChainNumber, reader task.Key) bool {
	chain := s.Chains.At(n)
	isPublic := !s.Chains.Hidden(n) && !s.cluster.Restricts(reader)
	return isPublic || s.isReader(reader, chain.Account, cmp.Or(chain.Access, &Access{}))
}

// PlaceFor is like Chains.PlaceOf, but names the first chain that the reader may see.
func (s *State) PlaceFor(job task.JobNumber, reader task.Key) *protocol.ChainPlace {
	for _, place := range s.Chains.uses[job] {
		if step := s.Chains.rounds.At(place).Step; s.MayReadChain(s.Chains.steps.At(step).Chain, reader) {
			return s.Chains.placeAt(place)
		}
	}
	return nil
}

// MayFollow reports whether an account's step may read the results that a link names. Everyone can see what a public step reads.
func (s *State) MayFollow(owner task.Key, step *task.Step, l task.Link) bool {
	if step.Job.Private == nil {
		owner = task.Key{}
	}
	if chain, ok := s.Chains.ByID(l.Job); ok {
		return s.MayReadChain(chain, owner)
	}
	job, ok := s.JobByID(l.Job)
	return !ok || s.MayRead(job, owner)
}

func (c *ShareJob) shareChain(s *State, n ChainNumber) Answer {
	chain := s.Chains.At(n)
	id := chain.ID
	switch {
	case s.Account(chain.Account).Key != c.Request.Key:
		return refuse(notYourJob, id)
	case s.gone(id):
		return refuse(noSuchJob, id)
	case !s.Chains.Hidden(n):
		return Answer{Job: id, Existed: true}
	}
	readers, why := c.change(chain.Access.Readers)
	if why != nil {
		return refusal(why)
	}
	access := &Access{Readers: readers, Opens: chain.Access.Opens}
	if c.Share.Publish {
		access.Opens = s.cluster.Now
	}
	s.Chains.setAccess(n, access)
	return Answer{Job: id}
}

func (s *Chains) setAccess(n ChainNumber, access *Access) {
	s.chains.Edit(n).Access = access
	s.updateRounds(n)
}

// updateRounds must follow every change to a private chain's access, and its deletion.
func (s *Chains) updateRounds(n ChainNumber) {
	for step := range s.Steps(n) {
		for round := range s.Rounds(step) {
			s.passOnAccess(round.Job)
		}
	}
}

// passOnAccess updates a job's access from the private chains that still use it.
func (s *Chains) passOnAccess(job task.JobNumber) {
	var readers []task.Key
	var opens task.Millis
	for _, place := range s.uses[job] {
		chain := s.chainOf(s.rounds.At(place).Step)
		if chain.Retention.Forgotten != 0 {
			continue
		}
		access := chain.Access
		for _, key := range access.Readers {
			if !slices.Contains(readers, key) {
				readers = append(readers, key)
			}
		}
		if opens == 0 || access.Opens != 0 && access.Opens < opens {
			opens = access.Opens
		}
	}
	s.work.share(job, readers, opens)
}

// withoutSalt returns the encoding by which equal private jobs are recognized.
func withoutSalt(spec *task.JobSpec) []byte {
	plain := *spec
	plain.Private = &task.Privacy{Volunteers: spec.Private.Volunteers, Sites: spec.Private.Sites}
	return protocol.EncodeSpec(&plain)
}
