package monitoring

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/table"
)

// UsageCommand is sheaf operator usage.
type UsageCommand struct {
	By  []string `help:"Group by month, account, project, or several of these, separated by commas." default:"month,account,project" enum:"month,account,project" placeholder:"WHAT"`
	CSV bool     `name:"csv" help:"Print CSV, with sizes in bytes."`
	operate.Flags
}

// Run prints the report.
func (c *UsageCommand) Run(a *terminal.Terminal) error {
	if c.CSV && a.JSON {
		return terminal.Usagef("give --csv or --json, not both")
	}
	if len(c.By) == 0 {
		return terminal.Usagef("--by: expected month, account, project, or several of them")
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	all, err := account.Get[[]protocol.Usage](a.Context, s.Account, protocol.PathUsage)
	if err != nil {
		return err
	}
	lines := c.group(all)
	if c.CSV {
		return c.writeCSV(a.Stdout, lines)
	}
	a.Print(lines)
	if len(lines) == 0 {
		a.Say("No job has been submitted to this cluster yet.")
		return nil
	}
	c.show(a, lines)
	return nil
}

func (c *UsageCommand) by(what string) bool { return slices.Contains(c.By, what) }

// group sums the usage by the columns in --by. Within a month, the lines with the most disk space come first.
func (c *UsageCommand) group(all []protocol.Usage) []protocol.Usage {
	lines, index := []protocol.Usage{}, map[protocol.Usage]int{}
	for _, u := range all {
		var key protocol.Usage
		if c.by("month") {
			key.Month = u.Month
		}
		if c.by("account") {
			key.Account, key.Name = u.Account, u.Name
		}
		if c.by("project") {
			key.Project = u.Project
		}
		if _, ok := index[key]; !ok {
			index[key], lines = len(lines), append(lines, key)
		}
		lines[index[key]].Add(u)
	}
	slices.SortStableFunc(lines, func(u, v protocol.Usage) int {
		return cmp.Or(cmp.Compare(u.Month, v.Month), cmp.Compare(v.Disk, u.Disk))
	})
	return lines
}

// labels returns the cells of the columns that --by selects.
func (c *UsageCommand) labels(month string, account []string, project string) (cells []string) {
	if c.by("month") {
		cells = append(cells, month)
	}
	if c.by("account") {
		cells = append(cells, account...)
	}
	if c.by("project") {
		cells = append(cells, project)
	}
	return cells
}

func (c *UsageCommand) show(a *terminal.Terminal, lines []protocol.Usage) {
	numbers := func(u protocol.Usage) []string {
		return []string{quantity.Grouped(u.Jobs), quantity.BytesText(u.Disk), quantity.Grouped(u.Work), quantity.BytesText(u.Transfer)}
	}
	var rows [][]string
	var sum protocol.Usage
	for _, u := range lines {
		sum.Add(u)
		rows = append(rows, append(c.labels(u.Month, []string{u.Name}, u.Project), numbers(u)...))
	}
	total := c.labels("", []string{""}, "")
	total[0] = "all"
	a.Table(append(c.labels("MONTH", []string{"ACCOUNT"}, "PROJECT"), "JOBS", "DISK", "WORK", "TRANSFER"), append(rows, append(total, numbers(sum)...)))
	a.Say("")
	a.Item("month", "when the job ended; running jobs count toward the current month")
	a.Item("disk", "results and inputs currently stored: one copy, before compression")
	a.Item("work", "credits that volunteers earned")
	a.Item("transfer", "inputs read by tasks, counted each time a task was handed out, as on bills")
	if sum.Unmeasured > 0 {
		a.Say("The results of %s from before the upgrade were not measured, and are not included in DISK.", terminal.Plural(sum.Unmeasured, "job"))
	}
}

func (c *UsageCommand) writeCSV(w io.Writer, lines []protocol.Usage) error {
	var b strings.Builder
	b.WriteString(table.CSVLine(append(c.labels("month", []string{"account", "account_name"}, "project"), "jobs", "disk_bytes", "work_credits", "transfer_bytes", "unmeasured_jobs")))
	for _, u := range lines {
		cells := c.labels(u.Month, []string{u.Account.String(), u.Name}, u.Project)
		for _, n := range []uint64{u.Jobs, u.Disk, u.Work, u.Transfer, u.Unmeasured} {
			cells = append(cells, fmt.Sprint(n))
		}
		b.WriteString(table.CSVLine(cells))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
