// Package parts is a small state machine that breaks the rule of ownership in many ways.
package parts

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
)

type State struct {
	cluster Cluster
	Work    Work
	Trust   Trust
}

type Cluster struct{ Now int }

type Job struct {
	Credit int
	Stages []int
}

func (j *Job) pay() { j.Credit++ }

func payIndirectly(j *Job) { j.pay() }

type jobTable struct{ jobs pages.Table[uint32, Job] }

func (s *jobTable) edit() *Job { return s.jobs.Edit(1) }

type stage struct {
	open   int
	audits int `owner:"Trust"`
}

type Work struct {
	jobTable
	numbers map[int]int
	active  []int
	ripe    pages.Set[uint32]
	stages  []*stage
}

func (s *Work) indexJob() { s.ripe.Put(1, true) }

func (s *Work) change(do func(*Job)) {
	do(s.edit())
	payIndirectly(s.edit())
	s.indexJob()
	s.stages[0].audits++ // writes Trust
}

type Trust struct {
	cluster *Cluster
	work    *Work
}

func (s *Trust) allowed() {
	s.cluster.Now++
	s.work.stages[0].audits++
	s.work.change(func(*Job) {})
	local := *s.work.jobs.At(1)
	local.Credit++
	local.pay()
	payIndirectly(&local)
	slices.Sort(slices.Clone(s.work.active))
}

func (s *Trust) tablesAndIndexes() {
	pages.Append(&s.work.jobs, Job{}) // writes Work
	s.work.ripe.Put(1, true)          // writes Work
	s.work.numbers[1] = 1             // writes Work
	delete(s.work.numbers, 1)         // writes Work
	slices.Sort(s.work.active)        // writes Work
	s.work.indexJob()                 // writes Work
	*s.work = Work{}                  // writes Work
	table, tail := &s.work.jobs, s.work.active[1:]
	pages.Drop(table, 0, 1) // writes Work
	tail[0] = 1             // writes Work
	s.wipe(tail)            // writes Work
	for _, st := range s.work.stages {
		st.open++ // writes Work
	}
}

func (s *Trust) wipe(list []int) { clear(list) }

func (s *Trust) records(given *Job) {
	given.Credit++                             // writes Work
	s.work.jobs.At(1).Credit = 1               // writes Work
	s.work.edit().pay()                        // writes Work
	payIndirectly(s.work.edit())               // writes Work
	s.work.change(func(j *Job) { j.Credit++ }) // writes Work
	local, credit := *given, &given.Credit
	local.Stages[0] = 1 // writes Work
	*credit = 1         // writes Work
}

func (s *State) job() *Job { return s.Work.jobs.At(1) }

func reset(jobs *pages.Table[uint32, Job]) { *jobs.At(1) = Job{} }

func apply(s *State) {
	s.cluster.Now++
	s.job().Credit++    // writes Work
	reset(&s.Work.jobs) // writes Work
	s.Work.active = nil // writes Work
	s.Trust = Trust{}   // writes Trust
}

func load(s *State) { s.Work.active = nil }
