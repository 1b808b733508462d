package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Spot checks leave most results unconfirmed, so a lost vote is often the only sign of a faulty machine. The loser's
// results then get a second result: the provisional ones of its whole account, and the host's own later ones.
//
// The loser may be the honest one, so it is not penalized, and its results keep their votes. Each task still needs only
// two matching results, which limits what colluders can add to a job's cost.

const (
	// rechecksSince is the cluster version from which a lost vote has these effects.
	rechecksSince = 5
	// maxOutvoted is how many of a stage's latest outvoted hosts are remembered.
	maxOutvoted = 256
)

func (s *jobTable) outvoted(stage task.StageID, host task.HostID) bool {
	return slices.Contains(s.stages.At(stage).Sampling.Outvoted, host)
}

// noteOutvoted records that a host has lost a vote. Its earlier results are left to a Review, since there may be millions.
func (s *jobTable) noteOutvoted(stage task.StageID, host task.HostID) {
	if s.cluster.Version < rechecksSince || !s.spotChecked(stage) || s.outvoted(stage, host) {
		return
	}
	x := s.editSampling(stage)
	kept := x.Outvoted[max(0, len(x.Outvoted)+1-maxOutvoted):]
	x.Outvoted = append(slices.Clone(kept), host)
	x.Rechecks = min(x.Rechecks+1, maxOutvoted)
}

// recheck asks for second results for the next outvoted host's account, for up to redrawnAtOnce tasks.
func (s *Trust) recheck(stage task.StageID) {
	x := &s.work.stages.At(stage).Sampling
	host := x.Outvoted[len(x.Outvoted)-x.Rechecks]
	reopened := 0
	for _, slot := range s.work.resultsOf(s.registry.hosts.At(host).Account) {
		if reopened == redrawnAtOnce {
			return
		}
		a := s.work.attempts.At(slot)
		if a.Stage == stage && a.State == AttemptValid && s.work.mayReopen(a.task()) && s.drawCheck(slot, 0) {
			s.rejudge(a.task())
			reopened++
		}
	}
	s.work.endRecheck(stage)
}

func (s *jobTable) endRecheck(stage task.StageID) { s.editSampling(stage).Rechecks-- }
