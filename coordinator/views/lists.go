package views

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Jobs returns the newest jobs and chains. If name or first is set, it returns only those that have this name, or that
// continue this job. If before is set, it returns only the jobs that were submitted before that job, and no chains.
func (s *Reader) Jobs(ctx context.Context, reader task.Key, name string, first, before task.JobID) []protocol.JobView {
	sum := state.NameSum(name)
	stubs := s.newest(protocol.MaxJobsListed, before, func(j state.Stub) bool {
		return (name == "" || j.Name == sum) && (first.IsZero() || j.Parent == first)
	})
	return slices.DeleteFunc(s.rows(ctx, stubs, name, reader), func(j protocol.JobView) bool { return name != "" && j.Name != name })
}

// LatestJobs returns the summaries of a project's newest jobs and chains, and the number left out. Project 0
// means all projects.
func (s *Reader) LatestJobs(ctx context.Context, reader task.Key, most int, of task.ProjectID) (jobs []protocol.JobView, more int) {
	stubs := s.newest(most, task.JobID{}, func(j state.Stub) bool { return of == 0 || j.Project == of })
	s.Node.View(func(v *state.State) {
		for l, n := range v.Archive.Listed() {
			if of == 0 || l.Project == of {
				more += n
			}
		}
	})
	return s.rows(ctx, stubs, "", reader), more - len(stubs)
}

// newest lists the latest jobs and chains that match. Examinations belong to other jobs, and rounds to their chains.
func (s *Reader) newest(most int, before task.JobID, wanted func(state.Stub) bool) (stubs []state.Stub) {
	var job task.JobNumber // the jobs and chains below these numbers are still to be scanned
	var chain state.ChainNumber
	s.Node.View(func(v *state.State) {
		if before.IsZero() {
			job, chain = v.Jobs()+1, v.Chains.Len()
		} else {
			job = v.Archive.Number(before)
		}
	})
	more := func() bool { return len(stubs) < most && (job > 1 || chain > 0) }
	for more() {
		s.Node.View(func(v *state.State) {
			for i := 0; i < perView && more(); i++ {
				var next state.Stub
				if job > 1 {
					next = v.Archive.Job(job - 1)
				}
				if job > 1 && (chain == 0 || next.Submitted >= v.Archive.Chain(chain-1).Submitted) {
					job--
				} else {
					chain--
					next = v.Archive.Chain(chain)
				}
				if next.Listed() && wanted(next) {
					stubs = append(stubs, next)
				}
			}
		})
	}
	return stubs
}

// rows describes some jobs and chains, which have the given name if it is set. It leaves none out, because clients
// take a short list for the last one.
func (s *Reader) rows(ctx context.Context, stubs []state.Stub, name string, reader task.Key) []protocol.JobView {
	rows, there := make([]protocol.JobView, len(stubs)), s.Census()
	archived, chains := map[task.JobID]*protocol.JobView{}, map[task.JobID]*protocol.JobView{}
	var pages []task.Digest
	for from := 0; from < len(stubs); from += perView {
		s.Node.View(func(v *state.State) {
			for i := from; i < min(from+perView, len(stubs)); i++ {
				id := stubs[i].ID
				if n, ok := v.JobByID(id); ok {
					rows[i] = Job(v, n, reader, there)
				} else if n, ok := v.Chains.ByID(id); ok {
					rows[i], chains[id] = ChainRow(v, n, reader), &rows[i]
					explainProblem(&rows[i], there.outage)
				} else if stub, ok := v.Archive.Find(id); ok {
					rows[i], archived[id] = stubRow(v, stub), &rows[i]
					rows[i].Name = name
					if page := v.Archive.PageOf(stub); !slices.Contains(pages, page) {
						pages = append(pages, page)
					}
				}
			}
		})
	}
	s.Node.View(func(v *state.State) { // a chain waits for whatever its first running job waits for
		for _, n := range v.ActiveJobs() {
			if place := v.Chains.PlaceOf(n); place != nil {
				if row := chains[place.Chain]; row != nil && row.WaitsFor == "" && !row.Withheld() {
					explainWait(v, n, row, reader, there)
				}
			}
		}
	})
	s.completeRows(ctx, archived, pages, reader)
	return rows
}
