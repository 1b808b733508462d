package httpapi

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// A chain is read at the paths of jobs, and stands in their lists in the place of the jobs that it began.

// withChain calls fn if the request names a chain, and reports whether it does.
func (s *Server) withChain(r *http.Request, fn func(view, state.ChainNumber)) (isChain bool) {
	id, err := task.ParseJobID(r.PathValue("job"))
	s.view(func(v view) {
		var n state.ChainNumber
		if n, isChain = v.Chains.ByID(id); isChain && err == nil {
			fn(v, n)
		}
	})
	return isChain && err == nil
}

// withChains merges the newest chains that are wanted into a list of the newest jobs, and counts those left out.
func (v view) withChains(jobs []protocol.JobView, most int, wanted func(*state.Chain) bool) (all []protocol.JobView, more int) {
	all = jobs
	for n := v.Chains.Len(); n > 0; n-- {
		switch {
		case !wanted(v.Chains.At(n - 1)):
		case len(all) < len(jobs)+most:
			all = append(all, v.chainRow(n-1))
		default:
			more++
		}
	}
	slices.SortStableFunc(all, func(a, b protocol.JobView) int { return cmp.Compare(b.Submitted, a.Submitted) })
	return all[:min(len(all), most)], more + max(0, len(all)-most)
}

// chainRow is a chain in a list: its cost does not grow with steps and rounds.
func (v view) chainRow(n state.ChainNumber) protocol.JobView {
	c := v.Chains.At(n)
	out := protocol.JobView{
		Job: c.ID, Name: c.Name, Project: v.Project(c.Project).Name, Publisher: v.Account(c.Account).Key, Class: v.Shares.ClassOf(c.Project),
		State: jobStates[c.State], Submitted: c.Submitted, Finished: c.Finished, Collect: task.CollectFiles, Levels: []protocol.LevelView{},
		Chain: &protocol.ChainView{
			AllSteps: int(c.Steps), StepsDone: int(c.Done), Rounds: int(c.Rounds), MaxRounds: int(c.MaxRounds), Reused: int(c.Reused), Marked: int(c.Marked),
		},
	}
	switch {
	case c.State == state.JobStopped:
		out.WaitsFor, out.Helps = c.Stop.Explain()
	case c.State == state.JobDone:
		out.Chain.MaxRounds = out.Chain.Rounds
	}
	v.addRetention(&out, task.Key{})
	return out
}

// chain is all that a reader may see of a chain.
func (v view) chain(n state.ChainNumber, reader task.Key, there *census) protocol.JobView {
	out := v.chainRow(n)
	out.Reason = v.reason(v.Chains.At(n).Reason, out.Publisher, reader)
	v.addRetention(&out, reader)
	var roots [][]task.RoundRoots
	for step, spec := range v.Chains.Steps(n) {
		one := protocol.StepView{Name: spec.Name, MaxRounds: spec.Rounds, Rounds: []protocol.RoundView{}}
		var ofStep []task.RoundRoots
		for _, l := range spec.After {
			one.After = append(one.After, l.Name)
		}
		for r := range v.Chains.Rounds(step) {
			j, _ := v.Job(r.Job)
			one.Rounds = append(one.Rounds, protocol.RoundView{Job: j.ID, State: jobStates[j.State], Reused: r.Reused, Printed: r.Printed, Marked: r.Marked})
			ofStep = append(ofStep, task.RoundRoots{First: v.Stage(j.Stages[0]).Root, Last: v.Stage(v.CurrentStage(r.Job)).Root})
			if !r.Ended && j.State == state.JobDone && out.State == "running" {
				one.Rounds[len(one.Rounds)-1].State = "running" // what it printed is not known yet
			}
			for _, stage := range j.Stages {
				out.Errata += v.Trust.Errata(stage)
			}
			if j.State == state.JobRunning && out.WaitsFor == "" {
				out.WaitsFor, out.Helps = v.waitsFor(r.Job, reader == out.Publisher, there)
			}
		}
		one.State = stepState(&one, v.Chains.StepDone(step), out.State)
		out.Chain.Steps, roots = append(out.Chain.Steps, one), append(roots, ofStep)
	}
	switch {
	case out.State == "done":
		out.ResultRoot = task.ChainRoot(roots)
	case out.State == "running" && out.WaitsFor == "":
		out.WaitsFor = v.waitsOutside(n)
	}
	return out
}

func stepState(s *protocol.StepView, done bool, ofChain string) string {
	switch {
	case done:
		return "done"
	case ofChain != "running":
		return "cancelled"
	case len(s.Rounds) > 0:
		return "running"
	}
	return "waiting"
}

// waitsOutside says for which other job a chain waits when none of its own runs.
func (v view) waitsOutside(n state.ChainNumber) string {
	for _, spec := range v.Chains.Steps(n) {
		for _, l := range spec.After {
			if v.runs(l.Job) {
				return fmt.Sprintf("%s begins when %s (job %s) is done.", spec.Name, l.Name, l.Job)
			}
		}
	}
	return "The next job is being prepared."
}

func (v view) runs(id task.JobID) bool {
	if n, ok := v.JobByID(id); ok {
		j, _ := v.Job(n)
		return j.State == state.JobRunning
	}
	n, ok := v.Chains.ByID(id)
	return ok && v.Chains.At(n).State == state.JobRunning
}

// curveOf has a row for each round that is done, of the steps that have rounds.
func curveOf(chain *protocol.ChainView) table.Sheet {
	var rounds []table.Round
	for _, step := range chain.Steps {
		for i, r := range step.Rounds {
			if step.MaxRounds > 0 && r.State == "done" {
				rounds = append(rounds, table.Round{Step: step.Name, Number: uint32(i + 1), Job: r.Job, Done: true, Marked: r.Marked, Printed: r.Printed})
			}
		}
	}
	sheet := table.Reader{}.Rounds(rounds).Sheet()
	sheet.Columns = slices.DeleteFunc(sheet.Columns, func(c table.Column) bool { return c.Kind == table.Status })
	sheet.Columns = sheet.Columns[:min(len(sheet.Columns), columnsShown)]
	return sheet
}

// withCurve gives fn the curve of the chain that a request names, one request at a time.
func (s *Server) withCurve(r *http.Request, fn func(protocol.JobView, table.Sheet) error) (isChain bool, err error) {
	var chain protocol.JobView
	there := s.census()
	if !s.withChain(r, func(v view, n state.ChainNumber) { chain = v.chain(n, task.Key{}, there) }) {
		return false, nil
	}
	done, err := s.tables.drawing.take(r.Context())
	if err != nil {
		return true, err
	}
	defer done()
	return true, fn(chain, curveOf(chain.Chain))
}

// chainPage draws, unless the reader chooses, the first number that the rounds printed.
func chainPage(r *http.Request, top web.Top, chain protocol.JobView, curve table.Sheet) web.Chain {
	page := web.Chain{Top: top, Job: chain, Results: web.Results{Query: tableQuery(r), Running: chain.State == "running", Rounds: true}}
	if len(curve.Lines) == 0 {
		return page
	}
	addRows(&page.Results, curve)
	first := slices.IndexFunc(curve.Columns, func(c table.Column) bool { return c.Kind == table.Printed && curve.Numeric(&c) })
	if q := page.Results.Query; first >= 0 && !q.Has("x") && !q.Has("y") {
		q.Set("x", "round")
		q.Set("y", curve.Columns[first].Name)
		if by := curve.Column("step"); by != nil && by.Kind == table.Parameter {
			q.Set("by", "step")
		}
	}
	if page.Results.Query.Has("x") {
		addPlot(&page.Results, curve)
	}
	return page
}

// serveCurve is serveCSV, if the request names a chain.
func (s *Server) serveCurve(w http.ResponseWriter, r *http.Request) (isChain bool, err error) {
	var b bytes.Buffer
	var name string
	isChain, err = s.withCurve(r, func(chain protocol.JobView, curve table.Sheet) error {
		name = chain.Job.String() + ".csv"
		return curve.WriteCSV(&b)
	})
	if isChain && err == nil {
		sendDownload(w, "text/csv; charset=utf-8", name, b.Bytes())
	}
	return isChain, err
}
