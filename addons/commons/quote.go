package commons

import (
	"fmt"
	"reflect"

	"github.com/sheafgrid/sheaf/addons/commons/quotes"
	"github.com/sheafgrid/sheaf/addons/porting"
	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// QuoteCommand is sheaf job quote.
type QuoteCommand struct {
	tables.JobFlags
	Tasks    int  `help:"How many tasks to try." default:"3"`
	Partners bool `help:"Compare this cluster with its partners, and print the command that submits to the best one."`
	cli.ServerFlags

	compared comparison
}

func (c *QuoteCommand) Run(a *app) error {
	if c.Partners && !reflect.DeepEqual(c.JobFlags, tables.JobFlags{File: c.File}) {
		return terminal.Usagef("--partners needs the whole job in a job file, so that it can print the command that submits it")
	}
	err := porting.TryEach(a, c.ServerFlags, &c.JobFlags, c.Tasks, c.quote)
	if err == nil && len(c.compared.jobs) > 0 {
		c.recommend(a)
	}
	return err
}

// quote tries one job, and prints its cost.
func (c *QuoteCommand) quote(a *app, job porting.Candidate) error {
	plan := job.Plan
	s, err := c.Reader(a) // a missing cluster is reported before the trial, which may be slow
	if err != nil {
		return err
	}
	if plan.Project == "" && s.Key != nil {
		plan.Project = s.Name()
	} else if plan.Project == "" {
		plan.Project = "your-first-project"
	}
	f, err := job.Try(a, sandbox.Engines()[:1])
	if err != nil {
		return err
	}
	if !f.Fit {
		return terminal.WithExit(fmt.Errorf("%s is not ready for volunteers yet, so its cost cannot be estimated: %s See: sheaf app check %s, with the same arguments", f.Job, f.Problems[0], terminal.ShellWord(c.File)), terminal.ExitInvalid)
	}
	q, err := quotes.Ask(a.Context, f, s.Account)
	if err != nil {
		return err
	}
	q.Step, q.Rounds = job.Step.Name, job.Step.Rounds
	job.Announce(a)
	if c.Partners {
		return c.compared.add(a, s, f, q)
	}
	a.Print(q)
	showQuote(a, q, plan.Spec.Slack)
	if n := s.Remote.Contact().View.Partners; n > 0 {
		a.Say("This cluster has %s. To compare prices and waits, add --partners.", terminal.Plural(n, "partner"))
	}
	if notice := s.ClosingNotice(a.Context); notice != "" {
		a.Warn("%s", notice)
	}
	return nil
}

func showHeading(a *app, q quotes.Quote) {
	a.Say("%s of project %s, estimated from %d of its %s:", q.Job, q.Project, q.Tried, terminal.Plural(q.Tasks, "task"))
}

// showQuote prints a quote. slack is how long the job may wait for cleaner power.
func showQuote(a *app, q quotes.Quote, slack task.Millis) {
	v := &q.Cluster
	showHeading(a, q)
	a.Item("cost", "about %s credits, including checks%s.", quantity.WorkText(q.Bill.Total), partsText(q.Bill))
	if q.Rounds > 1 {
		a.Item("rounds", "up to %d: about %s credits in all, if each round is like this one.", q.Rounds, quantity.WorkText(q.Bill.Total*uint64(q.Rounds)))
	}
	a.Item("share", "%s %s", shareText(v), classText(v))
	unable := v.Cores > 0 && q.Able() < q.Accounts
	switch {
	case unable:
		a.Item("wait", "forever, with the current fleet: each task needs machines from %s, but in the last hour only %d had a machine able to run such a task. A task may use %s of memory.", terminal.Plural(q.Accounts, "account"), q.Able(), quantity.BytesText(q.Counted.Memory))
	case len(q.Regions) > 0:
		a.Item("wait", "unknown: it runs only in %s, and forecasts cover only jobs that can run anywhere. If there are no volunteers there, it will wait forever.", cli.RegionsText(q.Regions))
	case v.Cores > 0 && q.Reach != nil && !q.Reach.Enough:
		a.Item("wait", "unknown: too few machines may run it, as explained below.")
		unable = true
	case v.Wait.Most == 0:
		a.Item("wait", "unknown: no job in class %s has had a result recently.", v.Class)
	default:
		a.Item("wait", "%s until its first result%s.%s", terminal.MillisText(v.Wait.Half), mostText("; 9 out of 10 jobs wait at most %s", v.Wait), accuracyText(v.Forecasts, v.Held))
	}
	switch {
	case unable || len(q.Regions) > 0: // the line about waiting has explained why there is no forecast
	case q.Finish.Most == 0:
		a.Item("done", "unknown: no job of this size has finished recently. %s", computingText(q))
	default:
		a.Item("done", "in %s%s.%s", terminal.MillisText(q.Finish.Half), mostText("; 9 out of 10 jobs of this size finish within %s", q.Finish), accuracyText(v.Runs, v.RunsHeld))
	}
	if slack > 0 {
		a.Item("slack", "the job may also wait up to %s for cleaner power.", terminal.MillisText(uint64(slack)))
	}
	a.Item("energy", "%s, estimated from the work.", energyText(q.WattHour))
	if q.Reach != nil {
		a.Say("%s", q.Reach.Text())
	}
	if v.Refusal != "" {
		a.Say("The cluster would reject this job: %s.", terminal.Printable(v.Refusal))
	}
	a.Say("Nothing was submitted.")
}

// mostText formats a forecast's 90th percentile, or returns "" if it would read the same as the median.
func mostText(format string, f charter.Forecast) string {
	if most := terminal.MillisText(f.Most); most != terminal.MillisText(f.Half) {
		return fmt.Sprintf(format, most)
	}
	return ""
}

// shareText describes the job's share of the volunteers' machines.
func shareText(v *protocol.QuoteView) string {
	switch {
	case v.Cores == 0:
		return "no machine has connected in the last hour."
	case v.Share == 1000:
		return fmt.Sprintf("all of the volunteers' machines, which offer %s now.", terminal.Plural(v.Cores, "core"))
	}
	return fmt.Sprintf("about %s of the volunteers' machines, which offer %s now. Other publishers also have work.", percentText(v.Share), terminal.Plural(v.Cores, "core"))
}

// classText explains what the job's scheduling class guarantees.
func classText(v *protocol.QuoteView) string {
	floor := v.Policy.Floors.Of(v.Class)
	switch {
	case v.Class == charter.Guest:
		return "Nobody has vouched for your account, so it is a guest: guests get the spare capacity."
	case floor > 0:
		return fmt.Sprintf("Its class, %s, always gets at least %s when it has work.", v.Class, percentText(floor))
	}
	return fmt.Sprintf("The job belongs to the class %s.", v.Class)
}

// computingText says how long the tasks take on the job's share of the machines, not counting any wait.
func computingText(q quotes.Quote) string {
	share := float64(q.Cluster.Cores) * float64(q.Cluster.Share) / 1000
	if share == 0 {
		return fmt.Sprintf("It takes %s on one core like this one.", q.Core)
	}
	return fmt.Sprintf("With that share, computing takes %s on cores like this one.", q.Core/trial.Seconds(min(share, float64(q.Attempts))))
}

// accuracyText says how many of the cluster's earlier forecasts were right.
func accuracyText(given, right uint64) string {
	if given == 0 {
		return " The accuracy of these forecasts is not known yet."
	}
	return fmt.Sprintf(" Of %s so far, %d were right.", terminal.Plural(given, "such forecast"), right)
}

// partsText itemizes a bill, or returns "" if work is its only item.
func partsText(b charter.Bill) string {
	if b.Total == b.Work {
		return ""
	}
	text := fmt.Sprintf(": %s for work", quantity.WorkText(b.Work))
	for _, x := range []struct {
		credits uint64
		what    string
	}{{b.Memory, "extra memory"}, {b.Transfer, "transfer"}, {b.Storage, "storage"}} {
		if x.credits > 0 {
			text += fmt.Sprintf(", %s for %s", quantity.WorkText(x.credits), x.what)
		}
	}
	return text
}

// percentText formats a share that is given in thousandths.
func percentText(permille uint16) string { return fmt.Sprintf("%g %%", float64(permille)/10) }

// energyText formats an amount of energy in a convenient unit.
func energyText(wattHours float64) string {
	units, v, i := []string{"mWh", "Wh", "kWh", "MWh"}, 1000*wattHours, 0
	for ; v >= 999.5 && i < len(units)-1; i++ {
		v /= 1000
	}
	if v < 0.1 {
		return "less than 0.1 mWh"
	}
	return fmt.Sprintf("about %.3g %s", v, units[i])
}
