package cluster

import (
	"context"
	"fmt"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// Disagreement explains why volunteers returned different results for a job's tasks.
type Disagreement struct {
	Job  task.JobID `json:"job"`
	Step string     `json:"step,omitempty"` // if the job was found through its chain
	protocol.Disagreement
	Where  string `json:"where"`  // Example, in words
	Advice string `json:"advice"` // the usual causes, and what to do
}

// Disagreements returns the disagreement in a job, or in each running or failed step of a chain. It returns nothing
// unless the client's account is the publisher.
func (c *Client) Disagreements(ctx context.Context, j protocol.JobView) (found []Disagreement, err error) {
	if !c.Owns(j) || j.Forgotten() {
		return nil, nil
	}
	for _, d := range jobsToExplain(j) {
		d.Disagreement, err = account.Get[protocol.Disagreement](ctx, c.account, protocol.DisagreementPath(d.Job))
		switch {
		case protocol.HasCode(err, protocol.CodeNotFound): // the job was deleted meanwhile
		case protocol.HasCode(err, protocol.CodeNotAllowed): // a chain may reuse another account's job
		case err != nil:
			return nil, err
		case d.Example != nil:
			d.Where, d.Advice = differenceText(d.Example), disagreementAdvice(d.Disagreement)
			found = append(found, d)
		}
	}
	return found, nil
}

func jobsToExplain(j protocol.JobView) (jobs []Disagreement) {
	if j.Chain == nil {
		return []Disagreement{{Job: j.Job}}
	}
	for _, s := range j.Chain.Steps {
		if n := len(s.Rounds); n > 0 && (s.Rounds[n-1].Failed || publisher.Running.Is(s.Rounds[n-1].State)) {
			jobs = append(jobs, Disagreement{Job: s.Rounds[n-1].Job, Step: s.Name})
		}
	}
	return jobs
}

func differenceText(d *protocol.Difference) string {
	name, file := fmt.Sprintf("task %d", d.Task), terminal.Printable(d.File)
	if d.Level > 0 {
		name += " of " + terminal.LevelName(d.Level)
	}
	switch {
	case d.Exit:
		return name + " exited differently on two machines"
	case !d.Outputs:
		return name + " has the same outputs on two machines, but different amounts of work"
	case d.Missing:
		return fmt.Sprintf("%s wrote %s on one machine, but not on another", name, file)
	case d.Line > 0:
		return fmt.Sprintf("%s first differs in line %d of %s", name, d.Line, file)
	case file != "":
		return fmt.Sprintf("%s differs in %s", name, file)
	}
	return name + " differs in its outputs, which are no longer available for comparison"
}

func disagreementAdvice(d protocol.Disagreement) string {
	const check = " Test the program on your machine with: sheaf app check JOBFILE"
	if !d.Example.Native {
		return "Programs in the sandbox are deterministic, so the usual cause is a faulty or dishonest machine. " +
			"If it happens on many machines, the program may recurse too deeply or write the bits of a NaN." + check
	}
	if d.ByClass > 0 && d.Undecided+d.Failed == 0 {
		return "The results came from different kinds of CPU. Look at the code that computes this output."
	}
	if d.Example.Classes != "" {
		return fmt.Sprintf("The results came from %s; a second account on each will show whether the CPU matters. ", terminal.Printable(d.Example.Classes)) +
			"Other causes are a faulty or dishonest machine, and threads that finish in varying order." + check
	}
	if d.Example.Pinned {
		return "Random numbers and clocks are fixed in an environment, so the usual causes are a faulty or dishonest machine, " +
			"and threads or processes that finish in varying order. If only the order of the lines differs, sort them." + check
	}
	return "The usual causes are unseeded random numbers, timestamps (also inside PDF and ZIP files), and threads that sum values in varying order. " +
		"Seed the generator from an argument, and keep times out of the outputs. If the output is only a log, list it under compare.ignore. " +
		"If only the last digits differ, set compare: {numeric: {rel: 1e-9}}." + check
}
