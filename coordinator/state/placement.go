package state

import (
	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Native programs may leave other bytes on another kind of machine. So all results that are compared come from machines
// of one class, as far as hosts tell the truth about theirs; a lie costs them no more than a result that nobody
// confirms. Pinned images are the exception (pinned.go).

// setFacts notes what a host says of itself now.
func (s *Registry) setFacts(id task.HostID, f *protocol.HostFacts) {
	h := s.hosts.Edit(id)
	if h.Facts.Class() != f.Class() {
		h.Changed = s.cluster.Now
	}
	s.holdings.move(h, f.Region, s.cluster.today())
	s.roster.setActive(id, h, false)
	s.roster.setOnline(id, h, false)
	h.Facts = *f
	s.roster.file(id, h)
}

// Alike reports whether the results of a class of machines can be compared with those that a task has, or may get from
// attempts that are out. Where a program compares them, those of all can.
//
// Attempts that a host was given before it changed its class do not tell of which class their results are. They bind
// nobody: else a task would wait for machines like one that nobody else has, and whoever likes could leave it so.
func (s *Work) Alike(stage task.StageID, i uint64, class task.Class) bool {
	if !s.hasRecord(stage, i) || s.anyClass(stage) {
		return true
	}
	if s.Pinned(stage) {
		return s.trust.NeededClasses(stage, i)&pinned.Of(class) != 0
	}
	lasts := s.limitsOf(stage).Deadline
	free := true
	for _, a := range s.attemptsAt(stage, i) {
		if h := s.registry.hosts.At(a.Host); a.State.Counts() && (h.Changed == 0 || a.Deadline-lasts > h.Changed) {
			if h.Facts.Class() == class {
				return true
			}
			free = false
		}
	}
	return free
}

// mayCompute reports whether a host is where its job wants a task to run, and of the kind of machine that it needs.
// WebAssembly runs on all.
func (s *Work) mayCompute(stage task.StageID, i uint64, host task.HostID) bool {
	h, spec := s.registry.hosts.At(host), s.specs[s.stages.At(stage).Job]
	if h.Referee == 0 && !spec.Regions.Admit(h.Facts.Region) {
		return false // a referee is the publisher's own, wherever he has it
	}
	if !s.Native(stage) || s.boincApp(stage) != nil && h.Facts.BOINC() {
		return true
	}
	class := h.Facts.Class()
	return class.CanRun(s.meterOf(stage)) && s.Alike(stage, i, class)
}

// mayTake reports whether a task waits for a host, and can run on it.
func (s *Work) mayTake(stage task.StageID, i uint64, host task.HostID) bool {
	return s.MayHave(stage, i, host) && s.mayCompute(stage, i, host)
}

// mostRepeated bounds the attempts at a task that hosts on trial repeat.
const mostRepeated = 12

// MayHave reports whether a task waits for an attempt that a host may make.
func (s *Work) MayHave(stage task.StageID, i uint64, host task.HostID) bool {
	t := s.taskAt(stage, i)
	if s.registry.isReferee(host) {
		return t.State == TaskLive && t.Want > 0 && t.Disputed && s.trust.awaitsReferee(stage, i, host)
	}
	h := s.registry.hosts.At(host)
	switch standing := s.trust.StandingAt(stage, host); {
	case standing == validation.Barred, standing == validation.Unfit,
		s.Taken(stage, i, host, s.cluster.Voter(h.Account, h.Facts.Machine)), s.trust.HasBound(stage) && s.near(stage, i, host):
		return false
	case standing == validation.Repeats:
		return t.State == TaskAccepted && t.Reported > 1 && t.Tries < mostRepeated
	case standing == validation.Computes && t.Reported > 0:
		return false
	}
	return t.State == TaskLive && t.Want > 0 && !t.Disputed
}

// Whoever decides what is right had better not all be in one country: what is usual, ordered or forbidden there would
// hold for all of them. Who checks a result is chosen by the scheduler; here it is only counted.

// Lands says whether attempts that count at a touched task are of hosts in a country, and whether any are of hosts
// elsewhere. Hosts of which it is not known are in one, "".
func (s *State) Lands(stage task.StageID, i uint64, country task.Region) (here, elsewhere bool) {
	for _, a := range s.Work.attemptsAt(stage, i) {
		if a.State.Counts() {
			if s.Host(a.Host).Facts.Region.Country() == country {
				here = true
			} else {
				elsewhere = true
			}
		}
	}
	return here, elsewhere
}
