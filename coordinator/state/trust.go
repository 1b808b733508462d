package state

import (
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// Trust is the part that decides which results are right, and whom to believe. It judges the tasks of Work, and asks
// Work to carry out each verdict (transitions.go). Its records lie in components, which never judge a task.
type Trust struct {
	neighbours
	ballots
	auditor
	reviser
	convictions
}

// neighbours are the parts that Trust and its components read and call.
type neighbours struct {
	cluster  *Cluster
	log      *Log
	registry *Registry
	work     *Work
	epochs   *Epochs
}

// reputation records how reliable each host has been with each program, and says what the host may do.
type reputation struct {
	neighbours
	lives   pages.Table[uint32, Life]
	present map[lifeKey]uint32 // the latest life of each host with each version
	over    pages.Set[uint32]  // lives that are over, of which votes still stand
}

// ballots record what each result counts as, and tally the votes at a task.
type ballots struct {
	reputation
	kinds    pages.Sparse[uint32, uint32]    // of results that a program compares: the slot of the first result of the same kind
	votes    pages.Sparse[uint32, Vote]      // of attempts at jobs with a bound
	classes  pages.Sparse[uint32, ClassVote] // of attempts at pinned stages
	machines pages.Sparse[uint32, uint64]    // of attempts at jobs that ask for trusted sites: HostFacts.Machine
}

// auditor keeps the spot-check rates of each stage with a bound, and estimates how many of its results are wrong.
type auditor struct {
	neighbours
	bounds pages.Table[uint32, Bound]
	caseAt map[caseKey]uint32 // indexes in stageTables.cases
}

type caseKey struct {
	stage task.StageID
	life  uint32
}

// reviser tracks which jobs are being examined or revised, and keeps the corrections of released results.
type reviser struct {
	neighbours
	errata    pages.Table[uint32, Correction]
	errataOf  map[task.StageID][]uint32 // the newest correction of each corrected task
	examined  pages.Set[task.JobNumber] // whose results are being examined
	unrevised pages.Set[task.StageID]   // of ended jobs, whose released results are to be looked through
}

func newTrust(s *State) Trust {
	n := neighbours{&s.cluster, &s.Log, &s.Registry, &s.Work, &s.Epochs}
	return Trust{
		n,
		ballots{reputation: reputation{neighbours: n, present: map[lifeKey]uint32{}}},
		auditor{neighbours: n, caseAt: map[caseKey]uint32{}},
		reviser{neighbours: n, errataOf: map[task.StageID][]uint32{}},
		convictions{neighbours: n, latest: map[convictionKey]uint32{}, byJob: map[task.JobID]uint64{}},
	}
}

func (s *Trust) rebuild() {
	for i, l := range s.lives.From(1) {
		s.present[lifeKey{l.Host, l.Version}] = i // the latest one stays
		s.over.Put(i, s.voidable(i))
	}
	for stage := range s.work.stages.From(1) {
		for i, c := range s.work.tasks[stage].cases.From(0) {
			s.caseAt[caseKey{stage, c.Life}] = i
		}
	}
	for i := range s.errata.From(1) {
		s.indexErratum(i)
	}
	for i := range s.convictions.table.From(0) {
		s.convictions.index(i)
	}
	for i := range s.work.jobs.From(1) {
		s.jobAdvanced(i)
	}
}
