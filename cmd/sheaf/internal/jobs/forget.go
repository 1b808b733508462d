package jobs

import (
	"fmt"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type forgetCommand struct {
	Job string `arg:"" help:"The job's ID or name."`
	Yes bool   `help:"Do not ask for confirmation."`
	cli.ServerFlags
}

// deletion is what sheaf job forget prints with --json.
type deletion struct {
	Forgotten    bool                `json:"forgotten"`
	Job          task.JobID          `json:"job"`
	Retention    *protocol.Retention `json:"retention"`
	WasForgotten bool                `json:"was_forgotten"`
}

func (c *forgetCommand) Run(a *app) error {
	s, err := c.Reader(a)
	if err != nil {
		return err
	}
	j, err := s.FindForgettable(a.Context, c.Job)
	if err != nil {
		return err
	}
	already := j.Forgotten()
	if !already {
		if j, err = c.forget(a, s, j); err != nil {
			return err
		}
	}
	r := j.Retention
	a.Print(deletion{j.Forgotten(), j.Job, r, already})
	switch {
	case already:
		a.Say("Job %s was already forgotten on %s UTC, %s.", j.Job, terminal.DateText(r.Forgotten), terminal.Printable(r.Why()))
	case j.Forgotten():
		a.Say("Forgot job %s. This is recorded in the public log.", j.Job)
		a.Say(cli.DeletionText)
	default:
		a.Say("Job %s will be forgotten %s.", j.Job, cli.NeededText(j))
	}
	return nil
}

// forget says what will be deleted, asks for confirmation, and returns the updated job.
func (c *forgetCommand) forget(a *app, s *cli.Session, j protocol.JobView) (protocol.JobView, error) {
	others, err := s.OtherJobs(a.Context, j)
	if err != nil {
		return j, err
	}
	a.Say("Job %s  %s, ended %s UTC", j.Job, terminal.Printable(j.Name), terminal.DateText(j.Finished))
	a.Item("goes", "the job's results and their evidence%s, permanently and for everyone; its inputs and programs, unless other jobs use them", cli.SizeText(j.Stored))
	a.Item("stays", "its name, arguments, roots and bill, and its entries in the public log: a directory that was fetched earlier can still be verified")
	if len(others) > 0 {
		lost := "The sweep's table will lack this job's results."
		if j.Continues.IsZero() {
			lost += " Without its first job, the sweep cannot be extended or retried."
		}
		a.Warn("This job forms a sweep with %s, whose results are kept. %s", table.JobsText(others), lost)
	}
	if err := a.Confirm(c.Yes, "Forget it?"); err != nil {
		return j, err
	}
	return s.Forget(a.Context, j.Job)
}

// showRetention says how long the results of a job are kept.
func showRetention(a *app, j protocol.JobView) {
	r := j.Retention
	switch {
	case r == nil && (j.PartOf != nil || publisher.Running.Is(j.State)):
	case r == nil:
		a.Say("  kept         indefinitely%s", cli.SizeText(j.Stored))
	case r.Forgotten != 0:
		a.Say("  forgotten    on %s UTC, %s; its results are deleted", terminal.DateText(r.Forgotten), terminal.Printable(r.Why()))
	case !r.NeededBy.IsZero():
		a.Say("  kept         it will be forgotten %s, %s", cli.NeededText(j), terminal.Printable(r.Why()))
	case r.Until != 0:
		a.Say("  kept         until %s UTC%s, %s", terminal.DateText(r.Until), cli.SizeText(j.Stored), terminal.Printable(r.Why()))
	default:
		a.Say("  kept         for %s after it ends, %s", cli.KeepText(r.Keep), r.Why())
	}
}

// warnOfLosses lists the user's jobs whose results will be deleted soon. It is only a remark, so errors are ignored.
func warnOfLosses(a *app, s *cli.Session) {
	if a.JSON {
		return
	}
	jobs, _ := s.Expiring(a.Context)
	if len(jobs) == 0 {
		return
	}
	fmt.Fprintf(a.Stderr, "The results of %s that you submitted will be deleted soon. Download what you need with sheaf job fetch:\n", terminal.Plural(len(jobs), "job"))
	for _, j := range jobs[:min(len(jobs), maxListed)] {
		fmt.Fprintf(a.Stderr, "  %s  on %s UTC, %s\n", j.Job, terminal.DateText(j.Retention.Until), terminal.Printable(j.Retention.Why()))
	}
	if len(jobs) > maxListed {
		fmt.Fprintf(a.Stderr, "  and %d more after that\n", len(jobs)-maxListed)
	}
}
