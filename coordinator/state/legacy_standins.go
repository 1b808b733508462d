package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// A batch host or lent host that has ended never returns, so a job's last checks could wait for it forever. Opening them
// to all hosts would let a few new accounts outvote the honest ones, and replace every unreleased result. Instead, another
// host of the same account stands in for it. The account could have got that checker by keeping the old host's key.

// Limits of a stage's stand-ins.
const (
	maxStandIns           = 1024
	maxStandInsPerAccount = 32
)

// standInsDue reports whether a stage only lacks checks that new hosts may not take. It holds at most once a minute.
func (s *Trust) standInsDue(stage task.StageID) bool {
	reserved := s.awaitsChecks(stage) && s.work.programOf(stage).Fleet.checkers() >= validation.FewCheckers
	return reserved && s.cluster.Version >= 3 && s.registry.HostCounts().Ended > 0 && s.cluster.Now >= s.boundOf(stage).Appointed+minute
}

// appointStandIns replaces a stage's stand-ins. Hosts that have just ended get any places that are left, so that a gap
// between two allocations does not make the fleet look deserted.
func (s *Trust) appointStandIns(stage task.StageID) {
	b, vacant := s.editBound(stage), s.vacancies(s.work.versionOf(stage))
	b.StandIns, b.Appointed = nil, s.cluster.Now
	first, waits := s.work.Waiting(stage, 0, validation.Checks)
	var chosen []task.HostID
	for _, ended := range []bool{false, true} {
		for id, h := range s.registry.OnlineHosts() {
			candidate := h.Computes() && h.Closed == ended && vacant[h.Account] > 0 && (!waits || s.work.mayCompute(stage, first, id))
			if candidate && len(chosen) < maxStandIns && s.StandingAt(stage, id) == validation.Computes {
				vacant[h.Account] = min(vacant[h.Account], maxStandInsPerAccount) - 1
				chosen = append(chosen, id)
			}
		}
	}
	slices.Sort(chosen)
	b.StandIns = chosen
}

// vacancies counts each account's qualified hosts that have ended. Every record that was reset costs the account a
// place, or it could replace a stand-in that was caught.
func (s *reputation) vacancies(version task.VersionID) map[task.AccountID]int {
	vacant := map[task.AccountID]int{}
	for _, l := range s.lives.From(1) {
		if l.Version != version {
			continue
		}
		switch h := s.registry.hosts.At(l.Host); {
		case l.State == LifeOver:
			vacant[h.Account]--
		case l.State == LifeActive && h.Ended() && !h.Ban.Holds(s.cluster.Now) && validation.MayCheck(l.Tenure, l.Clean, 0):
			vacant[h.Account]++
		}
	}
	return vacant
}

func (s *auditor) standsIn(stage task.StageID, host task.HostID) bool {
	_, found := slices.BinarySearch(s.boundOf(stage).StandIns, host)
	return found
}
