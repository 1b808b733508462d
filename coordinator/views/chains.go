package views

import (
	"cmp"
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A chain is served at the same paths as a job. In lists it replaces the jobs that it started.

// withChain calls fn inside a view if the ID belongs to a chain, and reports whether it does.
func (s *Reader) withChain(text string, fn func(*state.State, state.ChainNumber)) (isChain bool) {
	id, err := task.ParseJobID(text)
	s.Node.View(func(v *state.State) {
		if n, ok := v.Chains.ByID(id); ok && err == nil {
			isChain = true
			fn(v, n)
		}
	})
	return isChain
}

// Chain returns what the reader may see of the chain with the given ID, if there is such a chain.
func (s *Reader) Chain(id string, reader task.Key) (protocol.JobView, bool) {
	if s.WithJob(id, func(*state.State, task.JobNumber) {}) == nil {
		return protocol.JobView{}, false // a plain job, whose status can be expensive
	}
	view, err := s.Status(id, reader)
	return view, err == nil && view.Chain != nil
}

// ChainRow returns a chain's summary. Its cost does not grow with the number of steps and rounds.
func ChainRow(v *state.State, n state.ChainNumber, reader task.Key) protocol.JobView {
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
		out.SetStop(&c.Stop)
	case c.State == state.JobDone:
		out.Chain.MaxRounds = out.Chain.Rounds
	}
	addRetention(v, &out, reader)
	if mayRead := v.MayReadChain(n, reader); c.Access != nil || !mayRead {
		return withPrivacy(out, cmp.Or(c.Access, &state.Access{}), v.Chains.Hidden(n), mayRead, reader)
	}
	return out
}

// chainView returns everything that the reader may see of a chain.
func chainView(v *state.State, n state.ChainNumber, reader task.Key, there *Census) protocol.JobView {
	out := ChainRow(v, n, reader)
	if out.Withheld() {
		return out
	}
	out.Salt = v.Chains.At(n).Refereeing.SaltBytes()
	out.Reason = visibleReason(v, v.Chains.At(n).Reason, out.Publisher, reader)
	var roots [][]task.RoundRoots
	for step, spec := range v.Chains.Steps(n) {
		one := protocol.StepView{Name: spec.Name, MaxRounds: spec.Rounds, Rounds: []protocol.RoundView{}}
		var ofStep []task.RoundRoots
		out.TrustedSites = out.TrustedSites || spec.Job.Check.TrustedSites
		for _, l := range spec.After {
			one.After = append(one.After, l.Name)
		}
		for r := range v.Chains.Rounds(step) {
			j, jobSpec := v.Job(r.Job)
			sample := sampleView(v, j, jobSpec)
			one.Rounds = append(one.Rounds, protocol.RoundView{Sample: sample, Job: j.ID, State: jobStates[j.State], Reused: r.Reused, Printed: r.Printed, Marked: r.Marked, Failed: v.Work.FailedInPart(r.Job)})
			ofStep = append(ofStep, task.RoundRoots{First: v.Stage(j.Stages[0]).Root, Last: v.Stage(v.CurrentStage(r.Job)).Root})
			if !r.Ended && j.State == state.JobDone && out.State == "running" {
				one.Rounds[len(one.Rounds)-1].State = "running" // what it printed is not known yet
			}
			for _, stage := range j.Stages {
				out.Errata += v.Trust.Errata(stage)
			}
			switch {
			case sample.Is(protocol.SampleCertified) && !sample.Errata: // errata do not reach the later jobs
				out.Chain.Certified++
			case sample.Is(protocol.SampleRefuted):
				out.Chain.Refuted++
			}
			out.CPUDifference = preferConfirmed(out.CPUDifference, cpuDifference(v, j, reader))
			out.Sites = protocol.AddSiteResults(out.Sites, siteResults(v, j)...)
			if j.State == state.JobRunning && out.WaitsFor == "" {
				explainWait(v, r.Job, &out, reader, there)
			}
		}
		one.State = stepState(&one, v.Chains.StepDone(step), out.State)
		out.Chain.Steps, roots = append(out.Chain.Steps, one), append(roots, ofStep)
	}
	switch {
	case out.State == "done":
		out.ResultRoot = task.ChainRoot(roots)
	case explainProblem(&out, there.outage):
	case out.State == "running" && out.WaitsFor == "":
		out.WaitsFor = waitsOutside(v, n)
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

// waitsOutside explains which other job a chain waits for while none of its own jobs is running.
func waitsOutside(v *state.State, n state.ChainNumber) string {
	for _, spec := range v.Chains.Steps(n) {
		for _, l := range spec.After {
			if runs(v, l.Job) {
				return fmt.Sprintf("%s begins when %s (job %s) is done.", spec.Name, l.Name, l.Job)
			}
		}
	}
	return "The next job is being prepared."
}

func runs(v *state.State, id task.JobID) bool {
	if n, ok := v.JobByID(id); ok {
		j, _ := v.Job(n)
		return j.State == state.JobRunning
	}
	n, ok := v.Chains.ByID(id)
	return ok && v.Chains.At(n).State == state.JobRunning
}
