package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/client/machine"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type jobQuoteCommand struct {
	File  string `arg:"" help:"The job file, the folder with job.yaml, or a folder of job files." placeholder:"FILE"`
	Tasks int    `help:"How many tasks to try." default:"3"`
	serverFlags
}

// quote is what sheaf job quote found out, as --json prints it.
type quote struct {
	Job      string             `json:"job"`
	Project  string             `json:"project"`
	Tasks    uint64             `json:"tasks"`
	Tried    int                `json:"tried"`
	Attempts uint64             `json:"attempts"` // all checks included
	Counted  charter.Job        `json:"counted"`
	Bill     charter.Bill       `json:"bill"`
	Finish   charter.Forecast   `json:"finish_ms"` // zero: nothing is known
	Core     float64            `json:"core_seconds"`
	WattHour float64            `json:"watt_hours_estimated"`
	Accounts int                `json:"accounts"`          // so many have to compute a task, or to check it
	Regions  []task.Region      `json:"regions,omitempty"` // where alone it runs
	Cluster  protocol.QuoteView `json:"cluster"`
	Step     string             `json:"step,omitempty"`   // of a chain
	Rounds   uint32             `json:"rounds,omitempty"` // the most that the step has; all else is of the first
}

// joulesPerCredit is as the cluster reckons what a job took, so that both can be compared: a core that computes a
// thousand million instructions in a second is taken to draw so many watts.
const joulesPerCredit = machine.WattsEach / 1000.0

// accountsFor is how many accounts a task needs before its result can be accepted.
func accountsFor(spec *task.JobSpec) int {
	switch {
	case task.PlatformOf(spec.Meter).Native() && spec.Compare != nil:
		return 1 // they may have machines of different kinds, which are not counted together
	case spec.Check.Bound > 0 || spec.Prove != nil:
		return 2
	}
	return spec.Check.Quorum()
}

func (c *jobQuoteCommand) Run(a *app) error {
	if err := terminal.InRange("--tasks", int64(c.Tasks), 1, maxTried, ""); err != nil {
		return err
	}
	return c.tryEach(a, c.File, func(t triable) error { return c.quote(a, t) })
}

func (c *jobQuoteCommand) quote(a *app, t triable) error {
	plan := t.plan
	s, err := c.reader(a) // before the work: whoever has named no cluster hears it at once
	if err != nil {
		return err
	}
	if plan.Project == "" && s.Key != nil {
		plan.Project = s.Name()
	} else if plan.Project == "" {
		plan.Project = "your-first-project"
	}
	runner, err := userRunner(a)
	if err != nil {
		return err
	}
	meter := newTrialMeter(a, &plan.Spec, time.Now())
	samples, reductions, err := trial.Try(a.Context, trial.Config{
		Plan: plan, Runner: runner, Engines: sandbox.Engines()[:1], Tasks: c.Tasks, Parallel: min(runtime.NumCPU(), maxParallel),
		Tell: func(p trial.Progress) { meter.show(time.Now(), p) },
	})
	meter.clear()
	if err != nil {
		return err
	}
	f := judge(plan, samples, reductions)
	if !f.Fit {
		return terminal.WithExit(fmt.Errorf("%s is not fit for volunteers yet, so nobody can say what it would cost: %s See: sheaf app check %s", f.Job, f.Problems[0], terminal.ShellWord(c.File)), terminal.ExitInvalid)
	}
	q := quote{
		Job: f.Job, Project: plan.Project, Tasks: f.Tasks, Tried: len(samples), Attempts: f.Whole.Attempts, Counted: protocol.Counted(&plan.Spec),
		Accounts: accountsFor(&plan.Spec), Core: f.Whole.CoreSeconds, WattHour: f.Whole.Credits * joulesPerCredit / 3600,
	}
	if plan.Spec.Regions != nil {
		q.Regions = plan.Spec.Regions.Require
	}
	q.Counted.Credit, q.Counted.Tasks = uint64(math.Ceil(f.Whole.Credits)), f.Whole.Attempts
	if err := s.Remote.GetJSON(a.Context, protocol.QuotePath(plan.Project, q.Counted.Credit, plan.Spec.Limits.Memory, plan.Spec.Meter), &q.Cluster, s.Key); err != nil {
		return err
	}
	q.Finish = q.Cluster.Finish()
	q.Counted.Millis = q.Finish.Half
	q.Bill = q.Cluster.Policy.Prices.Bill(q.Counted)
	if t.step != nil {
		q.Step, q.Rounds = t.step.Name, t.step.Rounds
	}
	a.Print(q)
	t.announce(a)
	q.show(a, plan.Spec.Slack)
	return nil
}

// millisText is a time in milliseconds for people.
func millisText(ms uint64) string {
	return quantity.DurationText((time.Duration(min(ms, math.MaxInt64/1_000_000)) * time.Millisecond).Round(time.Second))
}

func (q *quote) show(a *app, slack task.Millis) {
	v := &q.Cluster
	a.Say("%s of the project %s, by %d of its %s:", q.Job, q.Project, q.Tried, terminal.Plural(q.Tasks, "task"))
	a.Item("cost", "about %s credits, with all checks%s.", quantity.WorkText(q.Bill.Total), partsText(q.Bill))
	if q.Rounds > 1 {
		a.Item("rounds", "up to %d: about %s credits in all, if each is like this one.", q.Rounds, quantity.WorkText(q.Bill.Total*uint64(q.Rounds)))
	}
	a.Item("share", "%s %s", shareText(v), classText(v))
	unable := v.Cores > 0 && v.Able < q.Accounts
	switch {
	case unable:
		a.Item("wait", "forever, as things are: each task needs machines of %s, and in the last hour only those of %d could run it. A task may use %s of memory.", terminal.Plural(q.Accounts, "account"), v.Able, quantity.BytesText(int64(q.Counted.Memory)))
	case len(q.Regions) > 0:
		a.Item("wait", "not known: it runs only in %s, and forecasts are for jobs that run anywhere. If nobody is there, it waits forever.", regionsText(q.Regions))
	case v.Wait.Most == 0:
		a.Item("wait", "not known: no job of the class %s had a result lately.", v.Class)
	default:
		a.Item("wait", "%s until its first result%s.%s", millisText(v.Wait.Half), mostText("; 9 of 10 jobs wait %s at most", v.Wait), heldText(v.Forecasts, v.Held))
	}
	switch {
	case unable || len(q.Regions) > 0: // it is said above
	case q.Finish.Most == 0:
		a.Item("done", "not known: no job of its size ended lately. %s", q.computing())
	default:
		a.Item("done", "in %s%s.%s", millisText(q.Finish.Half), mostText("; 9 of 10 jobs of its size in %s at most", q.Finish), heldText(v.Runs, v.RunsHeld))
	}
	if slack > 0 {
		a.Item("slack", "it may also wait up to %s for cleaner power.", millisText(uint64(slack)))
	}
	a.Item("energy", "%s, estimated from the work.", energyText(q.WattHour))
	a.Say("Nothing was submitted.")
}

// mostText adds the careful one of a forecast's two times, where it says more than the other.
func mostText(format string, f charter.Forecast) string {
	if most := millisText(f.Most); most != millisText(f.Half) {
		return fmt.Sprintf(format, most)
	}
	return ""
}

// shareText is the part of the fleet that a job gets.
func shareText(v *protocol.QuoteView) string {
	switch {
	case v.Cores == 0:
		return "no machine was here in the last hour."
	case v.Share == 1000:
		return fmt.Sprintf("all of the volunteers' machines, which offer %s now.", terminal.Plural(v.Cores, "core"))
	}
	return fmt.Sprintf("about %s of the volunteers' machines, which offer %s now. Others have work, too.", partText(v.Share), terminal.Plural(v.Cores, "core"))
}

// classText says what the class of a job means for it.
func classText(v *protocol.QuoteView) string {
	floor := v.Policy.Floors.Of(v.Class)
	switch {
	case v.Class == charter.Guest:
		return "Nobody has vouched for your account, so it is a guest: guests get what others leave."
	case floor > 0:
		return fmt.Sprintf("Its class, %s, always gets at least %s when it has work.", v.Class, partText(floor))
	}
	return fmt.Sprintf("The job belongs to the class %s.", v.Class)
}

// computing is how long the tasks take by themselves, on the part of the fleet that the job gets.
func (q *quote) computing() string {
	share := float64(q.Cluster.Cores) * float64(q.Cluster.Share) / 1000
	if share == 0 {
		return fmt.Sprintf("It takes %s of one core like this one.", quantity.DurationText(toDuration(q.Core)))
	}
	return fmt.Sprintf("Computing takes %s on that share, if its cores are like this one.", quantity.DurationText(toDuration(q.Core/min(share, float64(q.Attempts)))))
}

// heldText says how good forecasts have been.
func heldText(given, held uint64) string {
	if given == 0 {
		return " No such forecast could be tested yet."
	}
	return fmt.Sprintf(" Of %s so far, %d were right.", terminal.Plural(given, "such forecast"), held)
}

// partsText names the parts of a bill, where work is not all.
func partsText(b charter.Bill) string {
	if b.Total == b.Work {
		return ""
	}
	text := fmt.Sprintf(": %s for work", quantity.WorkText(b.Work))
	for _, x := range []struct {
		credits uint64
		what    string
	}{{b.Memory, "more memory than comes with a core"}, {b.Transfer, "transfer"}, {b.Storage, "storage"}} {
		if x.credits > 0 {
			text += fmt.Sprintf(", %s for %s", quantity.WorkText(x.credits), x.what)
		}
	}
	return text
}

// partText is a part of something in ‰, in percent.
func partText(permille uint16) string {
	if permille%10 == 0 {
		return fmt.Sprintf("%d %%", permille/10)
	}
	return fmt.Sprintf("%d.%d %%", permille/10, permille%10)
}

// energyText is an amount of electricity, in the unit that people would choose.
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

type jobBillCommand struct {
	Job     jobName `arg:"" help:"The job's id or name."`
	Explain bool    `help:"Show how each line was calculated."`
	logFlags
}

// jobTerms are the entries about a job in the public log.
type jobTerms struct {
	Agreement *protocol.AnnouncedAgreement `json:"agreement"`
	Bill      *protocol.AnnouncedBill      `json:"bill"` // null: the job has not ended
	Entries   [2]uint64                    `json:"entries"`
	ended     task.Millis                  // cluster time
	OK        bool                         `json:"ok"` // the bill follows from what both say
}

func (c *jobBillCommand) Run(a *app) error {
	id, err := task.ParseJobID(string(c.Job))
	if err != nil && c.Dir != "" {
		return terminal.Usagef("%v; only a cluster finds a job by its name", err)
	}
	if err != nil {
		if _, id, err = c.readerOf(a, c.Job); err != nil {
			return err
		}
	}
	files, err := c.files(a)
	if err != nil {
		return err
	}
	r, err := c.read(a.Context, files)
	if err != nil {
		return wrongLog(err)
	}
	if cluster, ok := files.(logFiles); ok {
		if j, err := cluster.job(a.Context, id); err == nil && j.Chain != nil {
			return c.ofChain(a, r, j)
		}
	}
	terms, err := findTerms(a.Context, r, id)
	if err != nil {
		return wrongLog(err)
	}
	wrong := terms.check()
	terms.OK = wrong == nil
	a.Print(terms)
	terms.show(a, c.Explain)
	if wrong != nil {
		return terminal.WithExit(wrong, terminal.ExitInvalid)
	}
	return nil
}

// findTerms reads a job's entries.
func findTerms(ctx context.Context, r *ledgerlog.Reader, job task.JobID) (*jobTerms, error) {
	terms, err := readTerms(ctx, r, []task.JobID{job})
	if err == nil && terms[job].Agreement == nil {
		err = fmt.Errorf("the public log has no agreement for a job %s; see which there are with: sheaf job list (the bill of a chain needs its cluster)", job)
	}
	return terms[job], err
}

// readTerms reads the entries of some jobs, from the newest ones back to their agreements.
func readTerms(ctx context.Context, r *ledgerlog.Reader, jobs []task.JobID) (map[task.JobID]*jobTerms, error) {
	terms := map[task.JobID]*jobTerms{}
	for _, job := range jobs {
		terms[job] = &jobTerms{}
	}
	for to, missing := r.Size, len(terms); to > 0 && missing > 0; {
		from := (to - 1) / protocol.BundleEntries * protocol.BundleEntries
		err := r.Entries(ctx, from, to, func(i uint64, text []byte) error {
			e, err := protocol.DecodeLogEntry(text)
			switch w := e.What.(type) {
			case *protocol.AnnouncedAgreement:
				if t := terms[w.Job]; t != nil {
					t.Agreement, t.Entries[0], missing = w, i, missing-1
				}
			case *protocol.AnnouncedBill:
				if t := terms[w.Job]; t != nil {
					t.Bill, t.Entries[1], t.ended = w, i, e.Time
				}
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		to = from
	}
	return terms, nil
}

// check says what does not add up, if anything.
func (t *jobTerms) check() error {
	if t.Bill == nil {
		return nil
	}
	g, b := t.Agreement, t.Bill
	if got := g.Prices.Bill(b.Counted); got != b.Bill {
		return fmt.Errorf("the bill is wrong: by the agreed prices it is %d credits, not %d", got.Total, b.Bill.Total)
	}
	if b.Counted.Memory != g.Memory || b.Counted.Inputs != g.Inputs || b.Counted.Reads != g.Reads {
		return errors.New("the bill counts another memory limit, or other inputs, than were agreed on")
	}
	return nil
}

func (t *jobTerms) show(a *app, explain bool) {
	g, b := t.Agreement, t.Bill
	a.Say("Job %s of the project %s, class %s", g.Job, g.Project, g.Class)
	a.Item("agreed", "the prices of policy %d; each task %s.", g.Policy, checkText(g.Replicate, g.Bound, false))
	for _, text := range whereText(&task.Regions{Require: g.Require, Prefer: g.Prefer}) {
		a.Item("where", "%s", text)
	}
	if b == nil {
		if g.Due > 0 {
			a.Item("due", "%s UTC", dateText(g.Due))
		}
		a.Say("That is entry %d of the public log. The job has not ended; its bill comes then.", t.Entries[0])
		return
	}
	if g.Due > 0 {
		kept := "It was done by then."
		if b.Late {
			kept = fmt.Sprintf("It ended %s later: the agreement was broken, and is counted as such.", millisText(uint64(max(1000, t.ended-g.Due))))
		} else if b.Cancelled {
			kept = "It was cancelled before."
		}
		a.Item("due", "%s UTC. %s", dateText(g.Due), kept)
	}
	if b.Wait > 0 {
		a.Item("waited", "%s for the first result; %s.", quantity.DurationText(time.Duration(b.Wait)*time.Millisecond), keptText(g.Wait.Most, uint64(b.Wait)))
	}
	if b.Cancelled && g.Due == 0 {
		a.Item("ended", "It was cancelled.")
	}
	rows := billRows(&g.Prices, b)
	if !explain {
		for i := range rows {
			rows[i] = rows[i][:2]
		}
		a.Table([]string{"  FOR", "CREDITS"}, rows)
	} else {
		a.Table([]string{"  FOR", "CREDITS", "WHICH IS"}, rows)
		if b.Checks > 0 {
			a.Say("Of the credit %s was earned with programs that check or compare the results.", quantity.Grouped(b.Checks))
		}
	}
	if e := b.Electricity.Energy(); e != nil {
		a.Say("Each accepted result took %s, checks included. That is modelled from the work, not measured, and charged to nobody.", e)
	}
	if t.OK {
		a.Say("Calculated again from entries %d and %d of the public log: the bill is right.", t.Entries[0], t.Entries[1])
	}
}

// keptText holds a wait against the time, in ms, in which 9 of 10 jobs were to have their first result.
func keptText(most, wait uint64) string {
	switch {
	case most == 0:
		return "nothing was forecast"
	case wait > most:
		return fmt.Sprintf("longer than forecast: 9 of 10 jobs were to wait %s at most", millisText(most))
	}
	return fmt.Sprintf("9 of 10 jobs were to wait %s at most", millisText(most))
}

// billRows are the lines of a bill, each with its formula (charter.Prices.Bill).
func billRows(p *charter.Prices, b *protocol.AnnouncedBill) [][]string {
	c := &b.Counted
	memory := fmt.Sprintf("nothing: a task may have %s, and %d MiB come with a core", quantity.BytesText(int64(c.Memory)), p.Memory)
	if weight := p.Weight(c.Memory); weight > 1000 {
		memory = fmt.Sprintf("%s for work × %d / 1000, as a task may have %s, and %d MiB come with a core", quantity.Grouped(b.Bill.Work), weight-1000, quantity.BytesText(int64(c.Memory)), p.Memory)
	}
	transfer, storage := "nothing: tasks read no inputs", "nothing: there are no inputs"
	if c.Reads > 0 {
		transfer = fmt.Sprintf("%s handed out × %s read by each × %d for a MiB", terminal.Plural(c.Tasks, "task"), quantity.BytesText(int64(c.Reads)), p.Transfer)
	}
	if c.Inputs > 0 {
		storage = fmt.Sprintf("%s of inputs × %s × %d for a GiB and day", quantity.BytesText(int64(c.Inputs)), millisText(c.Millis), p.Storage)
	}
	return [][]string{
		{"  work", quantity.Grouped(b.Bill.Work), fmt.Sprintf("%s credits that volunteers earned × %d / 1000", quantity.Grouped(c.Credit), p.Work)},
		{"  memory", quantity.Grouped(b.Bill.Memory), memory},
		{"  transfer", quantity.Grouped(b.Bill.Transfer), transfer},
		{"  storage", quantity.Grouped(b.Bill.Storage), storage},
		{"  total", quantity.Grouped(b.Bill.Total), "the sum"},
	}
}

// termsText is an agreement or a bill in the public log, in a line.
func termsText(a protocol.Announcement) string {
	if b, ok := a.(*protocol.AnnouncedBill); ok {
		text := fmt.Sprintf("job %s cost %d credits", b.Job, b.Bill.Total)
		if b.Late {
			text += ", and ended after it was due"
		}
		return text
	}
	g := a.(*protocol.AnnouncedAgreement)
	text := fmt.Sprintf("job %s of the project %s, %s, class %s, by the prices of policy %d", g.Job, g.Project, terminal.Plural(g.Tasks, "task"), g.Class, g.Policy)
	if g.Due > 0 {
		text += ", to be done by " + dateText(g.Due)
	}
	return text
}
