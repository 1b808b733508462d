package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type jobCommand struct {
	Run    jobRunCommand    `cmd:"" help:"Run a whole job on this machine, without a cluster."`
	Submit jobSubmitCommand `cmd:"" help:"Submit a job."`
	Quote  jobQuoteCommand  `cmd:"" help:"Estimate what a job will cost, and how long it will take."`
	Bill   jobBillCommand   `cmd:"" help:"Show what a job has cost, and check it against the public log."`
	List   jobListCommand   `cmd:"" help:"List the cluster's jobs, newest first."`
	Show   jobShowCommand   `cmd:"" help:"Show the state of a job."`
	Watch  jobWatchCommand  `cmd:"" help:"Follow a job until it ends."`
	Table  jobTableCommand  `cmd:"" help:"Show a job's parameters and results as a table, a CSV file or a plot."`
	Fetch  jobFetchCommand  `cmd:"" help:"Download a job's results into a folder."`
	Extend jobExtendCommand `cmd:"" help:"Add points to a sweep."`
	Retry  jobRetryCommand  `cmd:"" help:"Run only the failed tasks again, with other limits or a new build."`
	Cancel jobCancelCommand `cmd:"" help:"Cancel one of your jobs."`
	Forget jobForgetCommand `cmd:"" help:"Delete the results and inputs of one of your jobs from the cluster."`
}

type jobListCommand struct {
	Limit int `help:"How many." default:"20"`
	serverFlags
}

func (c *jobListCommand) Run(a *app) error {
	if err := terminal.InRange("--limit", int64(c.Limit), 1, 1e6, "jobs"); err != nil {
		return err
	}
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	jobs, err := get[[]protocol.JobView](a.Context, s, protocol.PathJobs)
	if err != nil {
		return err
	}
	jobs = jobs[:min(len(jobs), c.Limit)]
	a.Print(jobs)
	if len(jobs) == 0 {
		a.Say("No job has been submitted to this cluster yet. Submit one with: sheaf job submit FILE --server %s", s.servers)
		return nil
	}
	var rows [][]string
	for _, j := range jobs {
		var final string
		if j.Chain != nil {
			final = progressText(j.Chain)
		} else {
			final = fmt.Sprintf("%d/%d", j.Levels[0].Released, j.Levels[0].Tasks)
		}
		if bad := j.ErrorsText(strconv.Itoa); bad != "" {
			final += ", " + bad
		}
		rows = append(rows, []string{j.Job.String(), j.State, final, keptCell(j), j.Project, j.Name})
	}
	a.Table([]string{"JOB", "STATE", "FINAL", "KEPT", "PROJECT", "NAME"}, rows)
	s.warnOfLosses(a)
	return nil
}

type jobShowCommand struct {
	Job jobName `arg:"" help:"The job's id or name."`
	serverFlags
}

func (c *jobShowCommand) Run(a *app) error {
	s, id, err := c.readerOf(a, c.Job)
	if err != nil {
		return err
	}
	return s.show(a, id)
}

func (s *session) show(a *app, id task.JobID) error {
	j, err := s.job(a.Context, id)
	if err != nil {
		return err
	}
	if j.Chain != nil {
		a.Print(j)
		showChain(a, j)
		showSteps(a, j.Chain)
		return nil
	}
	kinds, err := s.taskErrors(a.Context, j)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(struct {
			protocol.JobView
			TaskErrors []taskError `json:"task_errors,omitempty"`
		}{j, kinds})
		return nil
	}
	spec, _ := s.spec(a.Context, j.Job) // an extra, and no reason to fail
	showJob(a, j, spec)
	showTaskErrors(a, j, kinds, s.servers)
	return nil
}

// showJob shows a job, with what its publisher asked for where spec is known.
func showJob(a *app, j protocol.JobView, spec *task.JobSpec) {
	a.Say("Job %s  %s", j.Job, j.Name)
	a.Say("  project      %s", j.Project)
	a.Say("  state        %s", j.State)
	if j.PartOf != nil {
		a.Say("  part of      %s", placeText(j.PartOf))
	}
	a.Say("  check        each task %s", checkText(j.Replicate, j.Bound, !j.Proof.IsZero()))
	if !j.Compare.IsZero() {
		a.Say("  compare      where bytes differ, the program %s says whether results are equal", j.Compare.Short())
	}
	showWishes(a, spec, j.Submitted)
	for _, l := range j.Levels {
		name := terminal.LevelName(l.Level)
		text := fmt.Sprintf("%d of %d final, %d begun", l.Released, l.Tasks, l.Begun)
		if l.Failed > 0 {
			text += fmt.Sprintf(", %d failed", l.Failed)
		}
		if l.Errors > 0 {
			text += fmt.Sprintf(", %d ended with an error of the program", l.Errors)
		}
		a.Say("  %-12s %s", name, text)
	}
	if j.Reused > 0 {
		a.Say("  reused       %s taken over from earlier jobs, and not computed again", terminal.Plural(j.Reused, "result"))
	}
	showDecided(a, j)
	if p := j.Progress; p != nil {
		a.Say("  attempts     %d handed out, %d returned, %d of them wrong%s", p.Attempts, p.Returned, p.Wrong, perResultText(j))
		if text := wrongText(j); text != "" {
			a.Say("  wrong        %s", text)
		}
		if p.Disputed > 0 {
			a.Say("  disputed     %s, left to your referee", terminal.Plural(p.Disputed, "task"))
		}
		a.Say("  credit       %s", quantity.Grouped(uint64(max(0, p.Credit))))
		if e := p.Energy; e != nil {
			a.Say("  energy       %s for each accepted result, checks included; modelled from the work, not measured", e)
		}
	}
	showEnd(a, j)
	if j.State == "running" {
		accepted, when := "enough equal results came back", ""
		if j.Bound > 0 {
			accepted, when = "a result came back, and whoever checked it agrees, until its machine is found to have returned a wrong one", ", once no more of them can be wrong than the bound allows"
		}
		a.Say("Begun: handed out at least once. Accepted: %s; only the publisher can fetch it. Final: released for all to fetch, in groups of up to 4,096 tasks%s.", accepted, when)
	}
}

// showEnd shows what a job or a chain has come to, or waits for.
func showEnd(a *app, j protocol.JobView) {
	if j.Errata > 0 {
		a.Say("  errata       %s turned out to be wrong later; sheaf job fetch also gets the right ones", terminal.Plural(j.Errata, "result"))
	}
	if !j.ResultRoot.IsZero() {
		a.Say("  result root  %s", j.ResultRoot)
	}
	if !j.ReduceRoot.IsZero() {
		a.Say("  reduce root  %s", j.ReduceRoot)
	}
	if j.Finished > 0 {
		a.Say("  took         %s", quantity.DurationText(time.Duration(j.Finished-j.Submitted)*time.Millisecond))
	}
	showReason(a, j)
	showRetention(a, j)
	if j.WaitsFor != "" {
		a.Say("  %s", j.WaitsFor)
	}
	if j.WaitsSince != 0 {
		a.Say("  last change  %s UTC", dateText(j.WaitsSince))
	}
	if j.Helps != "" {
		a.Say("  would help   %s", j.Helps)
	}
}

// wrongText says how many results of a job with a bound may be wrong by now.
func wrongText(j protocol.JobView) string {
	p := j.Progress
	switch {
	case j.Bound == 0 || p.WrongAtMost == 0:
		return ""
	case p.WrongAtMost > j.Bound && j.State == "done":
		return "too few results to say more of them than that others confirmed each"
	case p.WrongAtMost > task.BoundScale/4:
		return "too few results yet to say how many"
	}
	text := fmt.Sprintf("at most %.2g %% of the results, at 95 %% confidence", float64(p.WrongAtMost)*100/task.BoundScale)
	if j.State == "running" {
		text += "; they are final once that is within the bound"
	}
	return text
}

// perResultText says of a job with a bound how many results were returned for each that counts: that is what its checks
// cost.
func perResultText(j protocol.JobView) string {
	if j.Bound == 0 || len(j.Levels) != 1 || j.Progress.Accepted <= j.Reused {
		return ""
	}
	return fmt.Sprintf("; %.2f returned for each accepted one", float64(j.Progress.Returned)/float64(j.Progress.Accepted-j.Reused))
}

// showDecided says what is known of tasks that are not final yet, or never will be.
func showDecided(a *app, j protocol.JobView) {
	decided, tasks := unreleased(j)
	p := j.Progress
	switch {
	case j.Forgotten():
	case p != nil && j.State == "running":
		text := fmt.Sprintf("%d of %d", p.Accepted, tasks)
		if p.Failed > 0 {
			text += fmt.Sprintf(", and %d failed", p.Failed)
		}
		if decided > 0 {
			text += fmt.Sprintf("; %d of them not final yet", decided)
		}
		a.Say("  accepted     %s (only the publisher sees this, while the job runs)", text)
	case j.State == "cancelled" && decided > 0 && fetchable(p):
		a.Say("  not final    %d of %d were decided; only the publisher can fetch them", decided, tasks)
	case j.State == "cancelled" && decided > 0:
		a.Say("  lost         %d of %d were decided and not final, so they cannot be fetched", decided, tasks)
	}
}

// spec reads what a job was submitted with.
func (s *session) spec(ctx context.Context, job task.JobID) (*task.JobSpec, error) {
	b, err := s.read(ctx, protocol.SpecPath(job), protocol.MaxSpec)
	if err != nil {
		return nil, err
	}
	return protocol.DecodeSpec(b)
}

// showWishes says where and when a job's tasks are to run, if its publisher has said so: often that is why a job waits.
// A nil spec is one that could not be read.
func showWishes(a *app, spec *task.JobSpec, submitted task.Millis) {
	if spec == nil {
		return
	}
	for _, text := range whereText(spec.Regions) {
		a.Say("  where        %s", text)
	}
	if spec.Slack > 0 {
		a.Say("  slack        it may wait for cleaner power until %s UTC", dateText(submitted+spec.Slack))
	}
}

// whereText says where tasks run, or had better.
func whereText(r *task.Regions) (all []string) {
	if r != nil && len(r.Require) > 0 {
		all = append(all, "only in "+regionsText(r.Require))
	}
	if r != nil && len(r.Prefer) > 0 {
		all = append(all, "in "+regionsText(r.Prefer)+" first, while machines are free there")
	}
	return all
}

func regionsText(all []task.Region) string {
	var names []string
	for _, r := range all {
		names = append(names, string(r))
	}
	return strings.Join(names, ", ")
}

// checkText says how each task's result is checked.
func checkText(replicate uint8, bound uint32, proof bool) string {
	switch {
	case proof:
		return "computed once, its proof checked by two accounts"
	case bound > 0:
		return "computed once, some checked by others, at most " + task.BoundText(bound) + " wrong"
	case replicate < 2:
		return "computed once, by one account"
	case replicate == 2:
		return "computed 2 times, by different accounts; 2 equal results decide"
	}
	return fmt.Sprintf("computed up to %d times, by different accounts; %d equal results decide", replicate, replicate/2+1)
}
