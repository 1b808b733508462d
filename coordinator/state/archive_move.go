package state

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// fullBatch is the number of records at which a batch takes no further holding.
const fullBatch = 2048

// Batch is a set of forgotten jobs and chains that can be archived together.
type Batch struct {
	Holdings []task.JobID
	Records  []task.JobID // the holdings, with their rounds and examinations

	jobs   []task.JobNumber
	chains []ChainNumber
}

// Backlog returns the forgotten jobs and chains that are still in memory.
func (s *Archive) Backlog() (ids []task.JobID) {
	for n, j := range s.state.Work.Resident(1) {
		if s.state.Forgotten(n) {
			ids = append(ids, j.ID)
		}
	}
	for _, c := range s.state.Chains.chains.From(0) {
		if c.Retention.Forgotten != 0 {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// Batch returns the first of the given holdings that can be archived now. It scans no table, since Apply calls it.
func (s *Archive) Batch(ids []task.JobID) (b Batch) {
	w, taken := &s.state.Work, map[task.JobID]bool{}
	gone := func(id task.JobID) bool {
		_, archived := s.Find(id)
		return archived || taken[id]
	}
	for _, id := range ids {
		if len(b.Records) >= fullBatch {
			break
		}
		h, ok := s.state.Holding(id)
		if !ok || h.Forgotten == 0 || gone(id) {
			continue
		}
		jobs := w.withExams(s.state.Chains.jobsOf(h, func(c *Chain) bool { return !taken[c.ID] }))
		if slices.ContainsFunc(jobs, w.inUse) || h.IsChain && s.state.Chains.relays(h.Chain, gone) {
			continue
		}
		taken[id] = true
		b.Holdings, b.jobs = append(b.Holdings, id), append(b.jobs, jobs...)
		for _, n := range jobs {
			b.Records = append(b.Records, w.jobs.At(n).ID)
		}
		if h.IsChain {
			b.chains, b.Records = append(b.chains, h.Chain), append(b.Records, id)
		}
	}
	return b
}

// withExams appends the examinations of some jobs.
func (s *jobTable) withExams(jobs []task.JobNumber) []task.JobNumber {
	for _, n := range jobs {
		for _, child := range s.children[s.jobs.At(n).ID] {
			if s.jobs.At(child).Of != 0 {
				jobs = append(jobs, child)
			}
		}
	}
	return jobs
}

// inUse reports whether a forgotten job has an open examination or unsealed tasks, or has wrong results that belong in
// the chart of the last day.
func (s *taskTable) inUse(n task.JobNumber) bool {
	j := s.jobs.At(n)
	unsealed := func(id task.StageID) bool { return s.stages.At(id).Sealed < s.tasks[id].chunks.Len() }
	return j.Exam != 0 || slices.ContainsFunc(j.Stages, unsealed) || j.Wrong > 0 && s.cluster.Now-j.Finished < charter.Day
}

// relays reports whether an erratum could still pass through a forgotten chain: it reads or shares a job that stays in
// memory, and another chain comes after it. Such a reader is always newer, so chains never wait for each other.
func (s *Chains) relays(chain ChainNumber, gone func(task.JobID) bool) bool {
	id := s.At(chain).ID
	reads, isRead := false, len(s.readers[id]) > 0
	for step, spec := range s.Steps(chain) {
		reads = reads || slices.ContainsFunc(spec.After, func(l task.Link) bool { return !l.Job.IsZero() && !gone(l.Job) })
		for r := range s.Rounds(step) {
			reads = reads || s.usedBy(r.Job, func(c *Chain) bool { return c.ID != id && !gone(c.ID) })
			isRead = isRead || len(s.readers[s.work.jobs.At(r.Job).ID]) > 0 && s.PlaceOf(r.Job).Chain == id
		}
	}
	return reads && isRead
}

// ArchiveJobs replaces the records of a batch by stubs. Its pages are on a majority of nodes.
type ArchiveJobs struct {
	Holdings []task.JobID  `msgpack:"j,omitempty"`
	Pages    []ArchivePage `msgpack:"p,omitempty"`
}

// ArchivePage is a blob that describes the next few of Batch.Records.
type ArchivePage struct {
	Digest  task.Digest `msgpack:"d"`
	Records uint16      `msgpack:"n"`
}

func (c *ArchiveJobs) apply(s *State) (_ Answer) {
	records := 0
	for _, p := range c.Pages {
		records += int(p.Records)
	}
	b := s.Archive.Batch(c.Holdings)
	if !slices.Equal(b.Holdings, c.Holdings) || len(b.Records) != records {
		return
	}
	s.Archive.add(b.Records, c.Pages)
	var stages []task.StageID
	for _, n := range b.jobs {
		stages = append(stages, s.Work.jobs.At(n).Stages...)
		s.Registry.markArchived(s.Work.jobs.At(n))
	}
	s.Chains.remove(b.chains)
	s.Trust.removeStages(stages)
	s.Work.removeJobs(b.jobs, stages)
	return
}

// add creates the stubs of a batch.
func (s *Archive) add(ids []task.JobID, stored []ArchivePage) {
	for _, p := range stored {
		page := pages.Append(&s.pages, p.Digest)
		for _, id := range ids[:p.Records] {
			if n, ok := s.state.JobByID(id); ok {
				s.count(n)
				stub := s.Job(n)
				if s.state.Work.specs[n].Private != nil {
					stub.Name = 0 // or a search would confirm a guess
				}
				pages.Put(&s.jobs.Table, uint32(n), stub).Page = page
				s.index(&s.jobs, uint32(n))
			} else {
				n, _ := s.state.Chains.ByID(id)
				stub := s.Chain(n)
				if s.state.Chains.At(n).Access != nil {
					stub.Name = 0
				}
				pages.Put(&s.chains.Table, uint32(n), stub).Page = page
				s.index(&s.chains, uint32(n))
			}
		}
		ids = ids[p.Records:]
	}
}

func (s *Registry) markArchived(j *Job) {
	for _, version := range [...]task.VersionID{j.Map, j.Reduce, j.Examiner} {
		if version != 0 {
			s.versions.Edit(version).Archived = true
		}
	}
}

func (s *Chains) remove(chains []ChainNumber) {
	var steps []StepNumber
	var rounds []uint32
	for _, n := range chains {
		deleteKey(&s.numbers, s.At(n).ID)
		for step, spec := range s.Steps(n) {
			for _, l := range spec.After {
				deleteValue(&s.readers, l.Job, n)
			}
			for _, place := range s.index[step].rounds {
				job := s.rounds.At(place).Job
				deleteValue(&s.uses, job, place)
				if !s.Began(job) {
					deleteValue(&s.alike, s.kindOf(job), job)
				}
			}
			steps, rounds = append(steps, step), append(rounds, s.index[step].rounds...)
			deleteKey(&s.index, step)
		}
	}
	pages.Remove(&s.chains, chains...)
	pages.Remove(&s.steps, steps...)
	pages.Remove(&s.rounds, rounds...)
}

func (s *Trust) removeStages(stages []task.StageID) {
	var bounds, errata []uint32
	for _, id := range stages {
		if place := s.work.stages.At(id).Bound; place != 0 {
			bounds = append(bounds, place)
		}
		s.forgetCases(id)
		delete(s.errataOf, id)
	}
	for place, c := range s.errata.From(1) {
		if s.Errata(c.Stage) == 0 {
			errata = append(errata, place)
		}
	}
	pages.Remove(&s.bounds, bounds...)
	pages.Remove(&s.errata, errata...)
}

// removeJobs makes jobs and stages look like number 0, which is empty, to readers that still hold their numbers.
func (s *taskTable) removeJobs(jobs []task.JobNumber, stages []task.StageID) {
	var overflow []uint32
	for _, id := range stages {
		for _, chunk := range s.tasks[id].chunks.From(0) {
			if chunk.Overflow != 0 {
				overflow = append(overflow, chunk.Overflow)
			}
		}
		s.tasks[id], s.index[id] = s.tasks[0], s.index[0]
	}
	for _, n := range jobs {
		deleteKey(&s.numbers, s.jobs.At(n).ID)
		deleteValue(&s.children, s.parentOf(n), n)
		s.specs[n] = s.specs[0]
	}
	pages.Remove(&s.overflow, overflow...)
	pages.Remove(&s.stages, stages...)
	pages.Remove(&s.jobs, jobs...)
}

// deleteKey deletes a key. Maps never shrink by themselves, so it copies the map when its size falls to a power of two.
func deleteKey[K comparable, V any](m *map[K]V, key K) {
	delete(*m, key)
	if bits.OnesCount(uint(len(*m))) == 1 {
		*m = maps.Collect(maps.All(*m))
	}
}

// insertValue adds a value to a key's sorted list.
func insertValue[K comparable, V cmp.Ordered](m map[K][]V, key K, value V) {
	i, _ := slices.BinarySearch(m[key], value)
	m[key] = slices.Insert(m[key], i, value)
}

// deleteValue undoes insertValue, and deletes the key with its last value. It ignores a key that has no list.
func deleteValue[K, V comparable](m *map[K][]V, key K, value V) {
	list := (*m)[key]
	if i := slices.Index(list, value); len(list) > 1 {
		(*m)[key] = slices.Delete(list, i, i+1)
	} else if i == 0 {
		deleteKey(m, key)
	}
}
