package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

type watchCommand struct {
	Job string `arg:"" help:"The job's ID or name."`
	cli.ResultFlags
}

func (c *watchCommand) Run(a *app) error {
	s, id, err := c.ReaderOf(a, c.Job)
	if err != nil {
		return err
	}
	return watch(a, s, id)
}

// watch follows a job until it ends, and prints its outcome.
func watch(a *app, s *cli.Session, id task.JobID) error {
	status, outcome := follow(a, s, id, s.Watch)
	if status == nil {
		return outcome
	}
	j := &status.View
	a.Print(showReport{JobView: *j, Statement: cli.Worded(status.Statement)})
	switch {
	case j.Chain != nil:
		j.WaitsFor, j.Helps = "", "" // the error repeats them
		showChain(a, *j, status.Statement)
	case !a.JSON:
		kinds, err := s.Failures(a.Context, *j)
		if err != nil {
			return err
		}
		showJob(a, *j, nil, status.Statement)
		showTaskErrors(a, *j, kinds, s.Servers())
	}
	if publisher.Done.Is(j.State) && !j.Forgotten() && !j.Withheld() {
		showNextSteps(a, s, id)
	}
	return outcome
}

func showNextSteps(a *app, s *cli.Session, id task.JobID) {
	a.Say("See its table with:    sheaf job table %s --server %s", id, s.Servers())
	a.Say("Fetch results with:    sheaf job fetch %s --out DIR --server %s", id, s.Servers())
	a.Say("See its bill with:     sheaf job bill %s --server %s", id, s.Servers())
}

// leave returns err. After Ctrl-C, or if the cluster is unreachable, it also says how to resume watching.
func leave(a *app, s *cli.Session, id task.JobID, err error) error {
	if a.Context.Err() != nil && errors.Is(err, context.Canceled) && !a.JSON {
		fmt.Fprintf(a.Stderr, "The job continues on the cluster. Watch it with: sheaf job watch %s --server %s; cancel it with: sheaf job cancel %[1]s --server %[2]s\n", id, s.Servers())
	} else if publisher.CodeOf(err) == publisher.CodeUnavailable && !a.JSON {
		fmt.Fprintf(a.Stderr, "Losing the connection does not cancel the job. Once the cluster answers again, resume with: sheaf job watch %s --server %s\n", id, s.Servers())
	}
	return err
}

// A chain's current job is shown only after it has run this long. A terminal erases that display again, but in a log it
// would bury the lines of the rounds.
const slowJob, slowJobInALog = 2 * time.Second, time.Minute

// waitFunc is cluster.Client.Watch, or Await if the results will be checked when they are read.
type waitFunc func(context.Context, task.JobID, func(publisher.Status)) (publisher.Status, error)

// follow shows a job's progress until it ends: bars on a terminal, a line for each change elsewhere, and an object for
// each change with --json. It returns what wait does, or nil and the reason why it gave up.
func follow(a *app, s *cli.Session, id task.JobID, wait waitFunc) (_ *publisher.Status, err error) {
	ended := false
	printed, since, meter := map[string]int{}, time.Now(), terminal.NewJobMeter(a)
	note, obstacles := cli.WaitNotes(a, s), s.Obstacles()
	last, err := wait(a.Context, id, func(status publisher.Status) {
		j := status.View
		if a.JSON { // otherwise the meter says it
			note(j)
		} else if kinds := obstacles.NewOverruns(a.Context, j); kinds != nil {
			meter.Clear()
			showOverruns(a, kinds)
			meter.Draw()
		}
		ended = status.State != publisher.Running
		if j.Chain == nil {
			meter.Show(j)
			return
		}
		for _, news := range newsOf(j.Chain, printed) {
			meter.Clear()
			a.Print(news)
			a.Say("%s", news)
			since, meter = time.Now(), terminal.NewJobMeter(a)
		}
		if waited := time.Since(since); ended {
			meter.Clear()
		} else if !a.JSON && (j.Compiling != "" || waited > slowJobInALog || waited > slowJob && meter.Width > 0) {
			meter.Show(s.CurrentJob(a.Context, j))
		}
	})
	if !ended {
		return nil, leave(a, s, id, err)
	}
	return &last, err
}

// roundNews describes a job of a chain that has ended.
type roundNews struct {
	Step    string     `json:"step"`
	Round   uint32     `json:"round,omitempty"` // 0: the step has no rounds
	Job     task.JobID `json:"job"`
	Reused  bool       `json:"reused,omitempty"`
	Printed string     `json:"printed,omitempty"`
}

// String returns the line for the screen.
func (n roundNews) String() string {
	text := "  " + terminal.Printable(n.Step)
	if n.Round > 0 {
		text += fmt.Sprintf(", round %d", n.Round)
	}
	if n.Reused {
		text += " (reused)"
	}
	if n.Printed == "" {
		return text
	}
	return text + ": " + terminal.Printable(n.Printed)
}

// newsOf returns the chain's finished jobs that have not been printed yet. told counts the printed jobs of each step.
func newsOf(c *protocol.ChainView, told map[string]int) (all []roundNews) {
	for _, s := range c.Steps {
		for k := told[s.Name]; k < len(s.Rounds) && s.Rounds[k].State == "done"; k++ {
			r := s.Rounds[k]
			all = append(all, roundNews{Step: s.Name, Round: min(uint32(k+1), s.MaxRounds), Job: r.Job, Reused: r.Reused, Printed: r.Printed})
			told[s.Name]++
		}
	}
	return all
}
