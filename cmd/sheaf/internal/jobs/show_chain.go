package jobs

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func showChain(a *app, j protocol.JobView, known protocol.Statement) {
	c := j.Chain
	a.Say("Chain %s  %s", j.Job, j.Name)
	a.Say("  project      %s", j.Project)
	a.Say("  state        %s", j.StateText())
	a.Say("  steps        %d of %d done, in %s", c.StepsDone, c.AllSteps, terminal.Plural(c.Rounds, "job"))
	if c.Reused > 0 {
		a.Say("  reused       %s from earlier chains", terminal.Plural(c.Reused, "job"))
	}
	showStatement(a, known)
	showEnd(a, j)
	showMarked(a, c)
}

// showMarked names the steps that used a result which was corrected later.
func showMarked(a *app, c *protocol.ChainView) {
	if c.Marked > 0 {
		a.Say("%s", markedText(c.Marked))
	}
	for _, s := range c.Steps {
		if k := slices.IndexFunc(s.Rounds, func(r protocol.RoundView) bool { return r.Marked }); k >= 0 && s.MaxRounds > 0 {
			a.Say("  %s, from round %d on", s.Name, k+1)
		} else if k >= 0 {
			a.Say("  %s", s.Name)
		}
	}
}

// markedText explains marked jobs, and says what to do about them.
func markedText(marked int) string {
	return fmt.Sprintf("Marked: %s depended on a result that turned out to be wrong. Submit the chain again to continue from the corrected result.", terminal.Plural(marked, "job"))
}

// showSteps prints a line for each step, with its latest job.
func showSteps(a *app, c *protocol.ChainView) {
	var rows [][]string
	for _, s := range c.Steps {
		row := []string{s.Name, s.State, "", "", ""}
		done := slices.DeleteFunc(slices.Clone(s.Rounds), func(r protocol.RoundView) bool { return !publisher.Done.Is(r.State) })
		if s.MaxRounds > 0 {
			row[2] = fmt.Sprintf("%d/%d", len(done), s.MaxRounds)
		}
		if len(s.Rounds) > 0 {
			row[3] = s.Rounds[len(s.Rounds)-1].Job.String()
		}
		if len(done) > 0 {
			row[4] = tables.CellText(done[len(done)-1].Printed)
		}
		if len(s.Rounds) > 0 && reusedRounds(&s) == len(s.Rounds) {
			row[1] += ", reused"
		}
		if slices.ContainsFunc(s.Rounds, func(r protocol.RoundView) bool { return r.Marked }) {
			row[1] += ", marked"
		}
		rows = append(rows, row)
	}
	a.Say("")
	a.Table([]string{"STEP", "STATE", "ROUNDS", "LATEST JOB", "PRINTED"}, rows)
}

// placeText describes a job's position in its chain.
func placeText(p *protocol.ChainPlace) string {
	if p.Round == 0 {
		return fmt.Sprintf("chain %s, as its step %s", p.Chain, p.Step)
	}
	return fmt.Sprintf("chain %s, as round %d of %s", p.Chain, p.Round, p.Step)
}

// chainText summarizes the steps of a chain.
func chainText(c *task.Chain) string {
	if len(c.Steps) > 1 {
		return "a chain of " + terminal.Plural(len(c.Steps), "step")
	}
	s := &c.Steps[0]
	text := terminal.Plural(s.Job.Count(0), "task")
	if s.Rounds > 0 {
		text = terminal.Plural(int(s.Rounds), "round") + " of " + text
	}
	if s.UntilEnough {
		text = "up to " + text
	}
	return text
}

func reusedRounds(s *protocol.StepView) (n int) {
	for _, r := range s.Rounds {
		if r.Reused {
			n++
		}
	}
	return n
}
