package jobs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/task"
)

type showCommand struct {
	Job string  `arg:"" help:"The job's ID or name."`
	Log *uint64 `help:"Show the unchecked log of this task instead. Only the job's publisher may read it." placeholder:"TASK"`
	cli.ServerFlags
}

func (c *showCommand) Run(a *app) error {
	s, id, err := c.ReaderOf(a, c.Job)
	if err != nil {
		return err
	}
	if c.Log == nil {
		return show(a, s, id)
	}
	log, err := s.TaskLog(a.Context, id, 0, *c.Log)
	if err == nil {
		a.Print(log)
		a.Say("Unchecked log of task %d, from one volunteer.\n\nEnd of stdout:%s\n\nEnd of stderr:%s", *c.Log, quoted(log.Stdout), quoted(log.Stderr))
	}
	return err
}

// showReport is what sheaf job show prints with --json.
type showReport struct {
	protocol.JobView
	Statement     cli.Statement          `json:"statement,omitzero"` // unlike the view's sample, it covers what the job has read
	TaskErrors    []cluster.Failure      `json:"task_errors,omitempty"`
	Overruns      []cluster.Failure      `json:"stopped_attempts,omitempty"`
	Disagreements []cluster.Disagreement `json:"disagreements,omitempty"`
	Environment   *lock.Lock             `json:"environment,omitempty"`
}

func show(a *app, s *cli.Session, id task.JobID) error {
	j, err := s.Job(a.Context, id)
	if err != nil {
		return err
	}
	if j.Withheld() {
		a.Print(j)
		showPrivacy(a, s, j)
		return nil
	}
	defer warnOfDamage(a, s, j)
	tracing, cancel := context.WithTimeout(a.Context, 5*account.SlowAnswer) // the job may have thousands of sources
	defer cancel()
	known, err := s.Statement(tracing, j)
	if err != nil {
		a.Warn("could not find out how well the results are checked: %v", err)
	}
	report := showReport{JobView: j, Statement: cli.Worded(known)}
	report.Disagreements, err = s.Disagreements(a.Context, j)
	if err != nil {
		a.Warn("could not check whether volunteers' results differ: %v", err)
	}
	report.Overruns, err = s.Overruns(a.Context, j)
	if err != nil {
		a.Warn("could not check whether attempts are ending without a result: %v", err)
	}
	if j.Chain != nil {
		a.Print(report)
		showChain(a, j, known)
		showSteps(a, j.Chain)
		showPrivacy(a, s, j)
		showDisagreements(a, report.Disagreements)
		showOverruns(a, report.Overruns)
		return nil
	}
	report.TaskErrors, err = s.Failures(a.Context, j)
	if protocol.HasCode(err, protocol.CodeDamaged) {
		a.Warn("could not check for failed tasks: %v", err)
	} else if err != nil {
		return err
	}
	spec, _ := s.Spec(a.Context, j.Job) // the job can be shown without it, and without its lock
	if spec != nil {
		recorded, _ := s.Lock(a.Context, spec)
		report.Environment, _ = lock.Decode(recorded)
	}
	if a.JSON {
		a.Print(report)
		return nil
	}
	showJob(a, j, spec, known)
	showPrivacy(a, s, j)
	if report.Environment != nil {
		a.Say("Environment: %s. sheaf job fetch saves the full list as %s.", environments.Summary(report.Environment), lock.FileName)
	}
	showDisagreements(a, report.Disagreements)
	showTaskErrors(a, j, report.TaskErrors, s.Servers())
	showOverruns(a, report.Overruns)
	return nil
}

// warnOfDamage says so if the coordinator knows that results of a job, or of a chain's rounds, are lost.
func warnOfDamage(a *app, s *cli.Session, j protocol.JobView) {
	parts := map[task.JobID]bool{j.Job: true}
	if j.Chain != nil {
		for _, step := range j.Chain.Steps {
			for _, round := range step.Rounds {
				parts[round.Job] = true
			}
		}
	}
	ctx, cancel := context.WithTimeout(a.Context, account.SlowAnswer)
	defer cancel()
	v, _ := account.Get[protocol.StorageView](ctx, s.Account, protocol.PathStorage) // the job can be shown without it
	if slices.ContainsFunc(v.Lost, func(l protocol.Loss) bool { return parts[l.Job] }) {
		a.Warn("some of this job's results are damaged or lost; ask the cluster's operator to run 'sheaf operator repair'")
	}
}

// showJob prints the state of a job. spec may be nil.
func showJob(a *app, j protocol.JobView, spec *task.JobSpec, known protocol.Statement) {
	a.Say("Job %s  %s", j.Job, j.Name)
	a.Say("  project      %s", j.Project)
	a.Say("  state        %s", j.StateText())
	if j.PartOf != nil {
		a.Say("  part of      %s", placeText(j.PartOf))
	}
	check := cli.CheckText(j.Replicate, j.Bound, !j.Proof.IsZero(), j.TrustedSites)
	if len(j.Levels) > 0 && publisher.OnlyFiltered(j.Bound, j.Strict, j.Levels[0].Tasks) {
		check = cli.SpotChecked
	}
	a.Say("  check        each task %s", check)
	if !j.Compare.IsZero() {
		a.Say("  compare      if outputs are not bit-identical, program %s decides whether they match", j.Compare.Short())
	}
	showWishes(a, spec, j.Submitted)
	if j.Calls > 0 && spec != nil {
		a.Say("  calls        %d, up to %d in each task", j.Calls, spec.PerTask())
	}
	for _, l := range j.Levels {
		name := terminal.LevelName(l.Level)
		text := fmt.Sprintf("%d of %d final, %d started", l.Released, l.Tasks, l.Begun)
		if l.Failed+l.Errors > 0 {
			text += "; of the final tasks"
		}
		if l.Failed > 0 {
			text += fmt.Sprintf(", %d failed", l.Failed)
		}
		if l.Errors > 0 {
			text += fmt.Sprintf(", %d exited with an error", l.Errors)
		}
		a.Say("  %-12s %s", name, text)
	}
	if j.Reused > 0 {
		a.Say("  reused       %s from earlier jobs", terminal.Plural(j.Reused, "result"))
	}
	showDecided(a, j)
	if j.Single > 0 {
		a.Say("  unconfirmed  %s came from one account only, because no other was left after liars were excluded", terminal.Plural(j.Single, "result"))
	}
	showStatement(a, known)
	if p := j.Progress; p != nil {
		a.Say("  attempts     %d handed out, %d returned, %d of them rejected%s", p.Attempts, p.Returned, p.Wrong, perResultText(j))
		if text := wrongText(j); text != "" {
			a.Say("%s", terminal.Fold("  wrong        ", text))
		}
		if p.Excluded > 0 {
			a.Say("  excluded     %s, whose results differed from a referee's", terminal.Plural(p.Excluded, "account"))
		}
		if p.Disputed > 0 {
			a.Say("  disputed     %s, for your referee to decide", terminal.Plural(p.Disputed, "task"))
		}
		a.Say("  credit       %s", quantity.Grouped(uint64(max(0, p.Credit))))
		if e := p.Energy; e != nil {
			a.Say("  energy       %s per accepted result, including checks; estimated from the work, not measured", e)
		}
	}
	showEnd(a, j)
	if publisher.Running.Is(j.State) {
		a.Say("Started: handed out at least once. Accepted: enough matching results came back (this is withdrawn if one of the accounts is caught lying); only the publisher can fetch the result. " +
			"Final: released for anyone to fetch, unless the job is private, in groups of up to 4,096 tasks, after a waiting publisher or a referee has sampled them.")
	}
}

func showStatement(a *app, s protocol.Statement) {
	if s.State != "" {
		a.Say("%s", terminal.Fold("  sample       ", terminal.Printable(s.String())))
	}
}

// showEnd prints the outcome of a job or a chain, or what it is waiting for.
func showEnd(a *app, j protocol.JobView) {
	for _, site := range j.Sites {
		a.Say("%s", terminal.Fold("  site         ", site.String()))
	}
	if d := j.CPUDifference; d != nil {
		summary := d.Summary
		if d.Job != j.Job {
			summary += fmt.Sprintf(" This happened in job %s.", d.Job)
		}
		a.Say("%s", terminal.Fold("  CPUs         ", terminal.Printable(summary)))
		a.Say("%s", terminal.Fold("  advice       ", terminal.Printable(d.Advice)))
	}
	if j.Errata > 0 {
		a.Say("  errata       %s later turned out to be wrong; sheaf job fetch also downloads the corrections", terminal.Plural(j.Errata, "result"))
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
	if j.Reason != "" {
		a.Say("  cancelled    by an operator: %s", terminal.Printable(j.Reason))
	}
	showRetention(a, j)
	if j.WaitsFor != "" {
		a.Say("  %s", j.WaitsFor)
	}
	if j.WaitsSince != 0 {
		a.Say("  last change  %s UTC", terminal.DateText(j.WaitsSince))
	}
	if j.Helps != "" {
		a.Say("  suggestion   %s", j.Helps)
	}
}

// wrongText gives the estimate of wrong results for a job with a bound that was done before cluster version 4.
func wrongText(j protocol.JobView) string {
	const certify = "; to certify the results, fetch them and run sheaf verify DIR --bound RATE"
	switch p := j.Progress; {
	case p.WrongAtMost == 0 || j.Sample != nil || !publisher.Done.Is(j.State):
		return ""
	case p.WrongAtMost > j.Bound:
		return "unknown: the spot checks could not establish the bound" + certify
	default:
		return fmt.Sprintf("at most %.2g %% of the results, at 95 %% confidence, but only if most checkers were honest", float64(p.WrongAtMost)*100/task.BoundScale) + certify
	}
}

// perResultText gives the cost of checking a job with an error-rate bound: returned results per accepted result.
func perResultText(j protocol.JobView) string {
	if j.Bound == 0 || len(j.Levels) != 1 || j.Progress.Accepted <= j.Reused {
		return ""
	}
	return fmt.Sprintf("; %.2f attempts returned per accepted result", float64(j.Progress.Returned)/float64(j.Progress.Accepted-j.Reused))
}

// showDecided prints the number of tasks whose results are accepted but not final.
func showDecided(a *app, j protocol.JobView) {
	decided, tasks := unreleased(j)
	p := j.Progress
	switch {
	case j.Forgotten():
	case p != nil && publisher.Running.Is(j.State):
		text := fmt.Sprintf("%d of %d", p.Accepted, tasks)
		if p.Failed > 0 {
			text += fmt.Sprintf(", and %d failed", p.Failed)
		}
		if decided > 0 {
			text += fmt.Sprintf("; %d of them not final yet", decided)
		}
		a.Say("  accepted     %s (only the publisher sees this, while the job runs)", text)
	case publisher.Cancelled.Is(j.State) && decided > 0 && fetchable(p):
		a.Say("  not final    %d of %d were decided; only the publisher can fetch them", decided, tasks)
	case publisher.Cancelled.Is(j.State) && decided > 0:
		a.Say("  lost         %d of %d were decided but not final, so they cannot be fetched", decided, tasks)
	}
}

// showWishes prints the regions and the delay that the publisher asked for, which often explain why a job waits.
// spec may be nil.
func showWishes(a *app, spec *task.JobSpec, submitted task.Millis) {
	if spec == nil {
		return
	}
	for _, text := range cli.WhereText(spec.Regions) {
		a.Say("  where        %s", text)
	}
	if spec.Slack > 0 {
		a.Say("  slack        it may wait for cleaner power until %s UTC", terminal.DateText(submitted+spec.Slack))
	}
}
