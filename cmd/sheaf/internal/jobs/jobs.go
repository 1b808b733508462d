// Package jobs has the publisher's commands: sheaf job and sheaf verify. They parse flags and print; the work is done
// by the packages publisher/cluster and publisher/local.
package jobs

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/addons/commons"
	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

type app = terminal.Terminal

// Command is sheaf job.
type Command struct {
	Run     runCommand           `cmd:"" help:"Run a whole job on this machine, without a cluster."`
	Submit  submitCommand        `cmd:"" help:"Submit a job."`
	Quote   commons.QuoteCommand `cmd:"" help:"Estimate what a job will cost, and how long it will take."`
	Bill    commons.BillCommand  `cmd:"" help:"Show what a job has cost, and check it against the public log."`
	List    listCommand          `cmd:"" help:"List the cluster's jobs, newest first."`
	Show    showCommand          `cmd:"" help:"Show the state of a job."`
	Watch   watchCommand         `cmd:"" help:"Follow a job until it ends."`
	Table   tables.TableCommand  `cmd:"" help:"Show a job's parameters and results as a table, a CSV file or a plot."`
	Fetch   fetchCommand         `cmd:"" help:"Download a job's results into a directory."`
	Extend  tables.ExtendCommand `cmd:"" help:"Add points to a sweep."`
	Retry   tables.RetryCommand  `cmd:"" help:"Run the failed or cancelled tasks again, optionally with different limits or a new build."`
	Open    openCommand          `cmd:"" help:"Print a link that signs you in to the cluster's site."`
	Share   shareCommand         `cmd:"" help:"Let other accounts read one of your private jobs."`
	Publish publishCommand       `cmd:"" help:"Make one of your private jobs public, for good."`
	Cancel  cancelCommand        `cmd:"" help:"Cancel one of your jobs."`
	Forget  forgetCommand        `cmd:"" help:"Delete the results and inputs of one of your jobs from the cluster."`
	Stream  tables.StreamCommand `cmd:"" hidden:"" help:"Run the jobs of a stream, for the Python package."`
}

// ProvideWatch is called by kong for the commands whose Run method takes a tables.WatchFunc.
func (*Command) ProvideWatch() (tables.WatchFunc, error) { return watch, nil }

// maxListed is how many jobs or steps a remark names.
const maxListed = 10

type listCommand struct {
	Limit int `help:"Maximum number of jobs to list." default:"20"`
	cli.ServerFlags
}

func (c *listCommand) Run(a *app) error {
	if err := terminal.InRange("--limit", int64(c.Limit), 1, 1e6, "jobs"); err != nil {
		return err
	}
	s, err := c.Reader(a)
	if err != nil {
		return err
	}
	jobs, err := s.Jobs(a.Context)
	if err != nil {
		return err
	}
	all := len(jobs)
	jobs = jobs[:min(all, c.Limit)]
	a.Print(jobs)
	if len(jobs) == 0 {
		a.Say("No job has been submitted to this cluster yet. Submit one with: sheaf job submit FILE --server %s", s.Servers())
		return nil
	}
	var rows [][]string
	for _, j := range jobs {
		var final string
		switch {
		case j.Forgotten() && j.Finished == 0:
			final = "unknown" // the coordinator did not read its archive page
		case j.Chain != nil:
			final = fmt.Sprintf("%s/%s jobs", quantity.Grouped(uint64(j.Chain.Rounds)), quantity.Grouped(uint64(j.Chain.MaxRounds)))
		default:
			final = fmt.Sprintf("%d/%d", j.Levels[0].Released, j.Levels[0].Tasks)
		}
		if bad := j.ErrorsText(strconv.Itoa); bad != "" {
			final += ", " + bad
		}
		rows = append(rows, []string{j.Job.String(), j.StateText(), final, cli.KeptCell(j), j.Project, j.Name})
	}
	a.Table([]string{"JOB", "STATE", "FINAL", "KEPT", "PROJECT", "NAME"}, rows)
	if all > len(jobs) {
		a.Warn("only the newest of %d jobs are listed; for all, add --limit %[1]d", all)
	}
	if i := slices.IndexFunc(jobs, func(j protocol.JobView) bool { return j.Blocked != "" }); i >= 0 {
		a.Say("Job %s is blocked. %s", jobs[i].Job, terminal.Printable(jobs[i].WaitsFor))
	}
	warnOfLosses(a, s)
	return nil
}
