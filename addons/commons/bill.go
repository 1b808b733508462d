package commons

import (
	"fmt"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/bills"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// BillCommand is sheaf job bill.
type BillCommand struct {
	Job     string `arg:"" help:"The job's ID or name."`
	Explain bool   `help:"Show how each line was calculated."`
	sourceFlags
}

func (c *BillCommand) Run(a *app) error {
	id, err := task.ParseJobID(c.Job)
	if err != nil && c.Dir != "" {
		return terminal.Usagef("%v; looking up a job by name requires a cluster", err)
	}
	if err != nil {
		if _, id, err = c.ReaderOf(a, c.Job); err != nil {
			return err
		}
	}
	r, err := c.open(a)
	if err != nil {
		return err
	}
	if c.session != nil {
		if j, err := c.session.Job(a.Context, id); err == nil && j.Chain != nil {
			return c.ofChain(a, r, j)
		}
	}
	found, err := bills.Find(a.Context, r, id)
	if err != nil {
		return withExitCode(err)
	}
	terms := found[id]
	if terms.Agreement == nil {
		return fmt.Errorf("the public log has no agreement for job %s; list the jobs with: sheaf job list (a chain's bill is only available from its cluster)", id)
	}
	a.Print(terms)
	showTerms(a, terms, c.Explain)
	if !terms.OK {
		return terminal.WithExit(terms.Check(), terminal.ExitInvalid)
	}
	return nil
}

func showTerms(a *app, t *bills.Terms, explain bool) {
	g, b := t.Agreement, t.Bill
	a.Say("Job %s of project %s, class %s", g.Job, g.Project, g.Class)
	a.Item("agreed", "the prices of policy %d; each task %s.", g.Policy, cli.CheckText(g.Replicate, g.Bound, false, g.TrustedSites))
	for _, text := range cli.WhereText(&task.Regions{Require: g.Require, Prefer: g.Prefer}) {
		a.Item("where", "%s", text)
	}
	if b == nil {
		if g.Due > 0 {
			a.Item("due", "%s UTC", terminal.DateText(g.Due))
		}
		a.Say("This is entry %d of the public log. The job will be billed when it ends.", t.Entries[0])
		return
	}
	if g.Due > 0 {
		kept := "It finished on time."
		if b.Late {
			kept = fmt.Sprintf("It ended %s late, which counts as a broken agreement.", terminal.MillisText(uint64(max(1000, t.Ended-g.Due))))
		} else if b.Cancelled {
			kept = "It was cancelled before then."
		}
		a.Item("due", "%s UTC. %s", terminal.DateText(g.Due), kept)
	}
	if b.Wait > 0 {
		a.Item("waited", "%s for the first result; %s.", quantity.DurationText(time.Duration(b.Wait)*time.Millisecond), forecastText(g.Wait.Most, uint64(b.Wait)))
	}
	if b.Cancelled && g.Due == 0 {
		a.Item("ended", "It was cancelled.")
	}
	rows := billRows(&g.Prices, b)
	if !explain {
		for i := range rows {
			rows[i] = rows[i][:2]
		}
		a.Table([]string{"  ITEM", "CREDITS"}, rows)
	} else {
		a.Table([]string{"  ITEM", "CREDITS", "CALCULATION"}, rows)
		if b.Checks > 0 {
			a.Say("Of these credits, %s were earned by running programs that verify or compare the results.", quantity.Grouped(b.Checks))
		}
	}
	if e := b.Electricity.Energy(); e != nil {
		a.Say("Each accepted result consumed %s, including checks. This is estimated from the work, not measured, and is not billed.", e)
	}
	if t.OK {
		a.Say("Recalculated from entries %d and %d of the public log: the bill is correct.", t.Entries[0], t.Entries[1])
	}
}

// forecastText compares a wait with the time within which 9 of 10 jobs should have had their first result. Both are in
// milliseconds.
func forecastText(most, wait uint64) string {
	switch {
	case most == 0:
		return "there was no forecast"
	case wait > most:
		return fmt.Sprintf("longer than the forecast of at most %s for 9 out of 10 jobs", terminal.MillisText(most))
	}
	return fmt.Sprintf("the forecast was at most %s for 9 out of 10 jobs", terminal.MillisText(most))
}

// billRows returns the lines of a bill, each with its formula from charter.Prices.Bill.
func billRows(p *charter.Prices, b *protocol.AnnouncedBill) [][]string {
	c := &b.Counted
	memory := fmt.Sprintf("no charge: the limit per task is %s, and %d MiB per core is included", quantity.BytesText(c.Memory), p.Memory)
	if weight := p.Weight(c.Memory); weight > 1000 {
		memory = fmt.Sprintf("%s for work × %d / 1000, because the limit per task is %s and only %d MiB per core is included", quantity.Grouped(b.Bill.Work), weight-1000, quantity.BytesText(c.Memory), p.Memory)
	}
	transfer, storage := "no charge: tasks read no inputs", "no charge: there are no inputs"
	if c.Reads > 0 {
		transfer = fmt.Sprintf("%s handed out × %s read by each × %d credits per MiB", terminal.Plural(c.Tasks, "task"), quantity.BytesText(c.Reads), p.Transfer)
	}
	if c.Inputs > 0 {
		storage = fmt.Sprintf("%s of inputs × %s × %d credits per GiB per day", quantity.BytesText(c.Inputs), terminal.MillisText(c.Millis), p.Storage)
	}
	return [][]string{
		{"  work", quantity.Grouped(b.Bill.Work), fmt.Sprintf("%s credits that volunteers earned × %d / 1000", quantity.Grouped(c.Credit), p.Work)},
		{"  memory", quantity.Grouped(b.Bill.Memory), memory},
		{"  transfer", quantity.Grouped(b.Bill.Transfer), transfer},
		{"  storage", quantity.Grouped(b.Bill.Storage), storage},
		{"  total", quantity.Grouped(b.Bill.Total), "the sum"},
	}
}

// ofChain prints a chain's bill, with one row for each step.
func (c *BillCommand) ofChain(a *app, r *publiclog.Reader, j protocol.JobView) error {
	sum, err := bills.OfChain(a.Context, r, j)
	if err != nil {
		return withExitCode(err)
	}
	var rows [][]string
	for i, s := range j.Chain.Steps {
		rows = append(rows, []string{"  " + s.Name, strconv.Itoa(len(s.Rounds)), strconv.Itoa(sum.Steps[i].Reused), quantity.Grouped(sum.Steps[i].Credits)})
	}
	a.Print(sum)
	a.Say("Chain %s of project %s", j.Job, j.Project)
	a.Table([]string{"  STEP", "JOBS", "REUSED", "CREDITS"}, append(rows, []string{"  total", strconv.Itoa(sum.Ran + sum.Reused), strconv.Itoa(sum.Reused), quantity.Grouped(sum.Bill.Total)}))
	for _, t := range sum.Jobs {
		if c.Explain {
			a.Say("")
			showTerms(a, t, true)
		}
	}
	if !sum.OK {
		return terminal.WithExit(sum.Wrong, terminal.ExitInvalid)
	}
	a.Say("This is the sum of %s, each recalculated from the public log. Reused jobs cost nothing.", terminal.Plural(sum.Billed, "bill"))
	if publisher.Running.Is(j.State) || sum.Billed < sum.Ran {
		a.Say("More bills will follow: each job is billed when it ends.")
	}
	return nil
}
