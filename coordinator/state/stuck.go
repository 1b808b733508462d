package state

import (
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Tasks may wait for somebody who does not come: an examination for an account whose results it is not about, and a task
// of a pinned image for a second account in a class. The leader looks for such tasks now and then.

// StopWaiting goes on with such tasks of a stage.
type StopWaiting struct {
	Stage task.StageID `msgpack:"s"`
	Most  uint32       `msgpack:"m"` // tasks of each kind
}

func (c *StopWaiting) apply(s *State) (_ Answer) {
	if !s.Work.stages.Names(c.Stage) || !s.Work.running(c.Stage) {
		return
	}
	if s.Trust.fewerLeft(c.Stage) {
		s.Work.allowSelfChecks(c.Stage)
	}
	s.Trust.stopWaitingForChecks(c)
	for _, i := range s.Trust.overdueHolds(c.Stage, c.Most) {
		s.Trust.settleClasses(c.Stage, i, s.Trust.tallyClasses(c.Stage, i))
	}
	return
}

// fewerLeft reports whether a stage is an examination that was begun when more volunteers were there.
func (s *Trust) fewerLeft(stage task.StageID) bool {
	j := s.work.jobOf(stage)
	return j.Of != 0 && !j.Few && s.registry.few()
}

const (
	// away is how long after its last contact a host is not counted on any more.
	away = OnlineFor
	// smallFleet is how many hosts are few enough to ask about each of them.
	smallFleet = 64
)

// there are the hosts that may confirm results of a stage and called lately, where they are few. An account's batch
// hosts count as one, however many allocations it starts.
func (s *Trust) there(stage task.StageID) (hosts []task.HostID, few bool) {
	sites, others := map[task.AccountID]bool{}, 0
	for id, h := range s.registry.sampleOnline {
		if s.StandingAt(stage, id) != validation.Checks {
			continue
		}
		hosts = append(hosts, id)
		if h.Facts.Batch {
			sites[h.Account] = true
		} else {
			others++
		}
	}
	return hosts, len(sites)+others <= smallFleet && len(hosts) < lookedAt
}

// Stuck finds a stage for which StopWaiting is due.
func (s *Trust) Stuck() (task.StageID, bool) {
	for _, n := range s.work.active {
		if stage := s.work.current(n); s.work.sampled(stage) && (s.fewerLeft(stage) || len(s.overdueHolds(stage, 1)) > 0) {
			return stage, true
		}
	}
	return 0, false
}

// Idles finds a stage that waits for further results while nobody computes any. Then nothing is written, and the
// cluster's time stands still, by which is known who is there.
func (s *Trust) Idles() (task.StageID, bool) {
	for _, n := range s.work.active {
		stage := s.work.current(n)
		if x := s.work.index[stage]; x.open == 0 && x.wanting > 0 && s.work.sampled(stage) {
			return stage, true
		}
	}
	return 0, false
}
