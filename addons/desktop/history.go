package desktop

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// savedDiary returns the diary on disk if err says that the client is not running. It returns nil for any other error,
// and if there is no diary.
func (f *dataFlag) savedDiary(err error) *diary.Diary {
	path := filepath.Join(f.Data, diary.FileName)
	if !fsutil.Exists(path) || !errors.Is(err, control.ErrNotRunning) {
		return nil
	}
	d, _ := diary.Open(path) // an unreadable diary is treated as empty
	return d
}

// How many of the newest entries are printed as text. --json prints all of them.
const (
	shownJobs    = 5
	shownDays    = 7
	shownResults = 10
)

type creditCommand struct{ dataFlag }

func (c *creditCommand) Run(a *app) error {
	credit, err := read(a, c.Data, control.AskCredit)
	if d := c.savedDiary(err); d != nil {
		credit, err = steer.History(d), nil
		credit.Trouble = "no client is running"
	}
	if err != nil {
		return err
	}
	a.Print(credit)
	s, _, _ := c.ask(a, nil) // the credit is useful without the status
	if credit.Trouble != "" {
		a.Say("Cannot get the status of the latest results from the cluster: %s.", credit.Trouble)
	}
	if credit.Trouble == "" || credit.Tally != (protocol.Tally{}) {
		a.Say("Credit: %s", s.OwnCredit(credit.Tally))
	}
	for _, k := range credit.Clusters {
		a.Say("  %s: %s.", control.Unpinned(k.Name), control.CreditText(k.Tally, ""))
	}
	sayKnown(a, s.OtherCredit()...)
	if credit.Wrong > 0 {
		a.Say("%s different from what other volunteers computed. The usual causes are faulty memory and overclocking.", terminal.Count(credit.Wrong, "result was", "results were"))
	}
	sayHistory(a, credit)
	return nil
}

// sayHistory prints the newest jobs, days and results, and omits empty sections.
func sayHistory(a *app, credit control.Credit) {
	if len(credit.Jobs) > 0 {
		a.Say("")
	}
	for _, j := range firstN(credit.Jobs, shownJobs) {
		a.Say("%s", strings.TrimSpace(j.Text+" "+j.Page))
	}
	var days, results [][]string
	for _, d := range firstN(credit.Days, shownDays) {
		days = append(days, []string{d.Day, control.Grouped(int64(d.Results)), control.Grouped(d.Credit)})
	}
	sayTable(a, days, "DAY", "RESULTS", "CREDIT")
	for _, r := range firstN(credit.Results, shownResults) {
		earned := "-"
		if r.Credit != 0 {
			earned = fmt.Sprint(r.Credit)
		}
		results = append(results, []string{r.When().Local().Format("2 Jan 15:04"), r.Project + "/" + r.App, fmt.Sprint(r.Index), earned, r.Text})
	}
	sayTable(a, results, "WHEN", "FOR", "TASK", "CREDIT", "")
}

type energyCommand struct{ dataFlag }

func (c *energyCommand) Run(a *app) error {
	days, err := read(a, c.Data, control.AskEnergy)
	if d := c.savedDiary(err); d != nil {
		days, err = d.Days(), nil
	}
	if err != nil {
		return err
	}
	a.Print(days)
	if len(days) == 0 {
		a.Say("Nothing has been computed yet.")
		return nil
	}
	var rows [][]string
	for _, d := range firstN(days, 31) {
		rows = append(rows, []string{d.Day, fmt.Sprint(d.Results), quantity.DurationText(d.CPU), d.Energy(), cmp.Or(d.Carbon(), "-"), d.How()})
	}
	total := diary.Sum(days)
	a.Say("%s for %s of CPU time, %s.", total.Energy(), quantity.DurationText(total.CPU), total.How())
	if total.Priced > 0 {
		a.Say("%s of CO2e. %s", total.Carbon(), total.Sources())
	} else {
		a.Say("To see CO2e emissions, set your country: sheaf client set power_region=DE")
	}
	sayTable(a, rows, "DAY", "RESULTS", "CPU TIME", "ENERGY", "CO2E", "")
	return nil
}

// sayTable prints a table after a blank line, unless it has no rows.
func sayTable(a *app, rows [][]string, head ...string) {
	if len(rows) > 0 {
		a.Say("")
		a.Table(head, rows)
	}
}

// firstN returns at most n elements from the start of a list.
func firstN[T any](list []T, n int) []T { return list[:min(len(list), n)] }
