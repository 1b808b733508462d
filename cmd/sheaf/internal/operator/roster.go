package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type accountsCommand struct {
	Text string `arg:"" optional:"" help:"List only accounts with this text in their name, key or notes."`
	operate.Flags
}

func (c *accountsCommand) Run(a *app, s *session) error {
	var rows [][]string
	err := admin.EachPage(a.Context, s, protocol.PathAccounts+"?", func(page protocol.AccountsPage) uint32 {
		for _, v := range page.Accounts {
			note := notes(map[string]bool{"BOINC": v.BOINC, "banned": v.Banned, "vouched": v.Vouched, "member": v.Approved})
			if matches(c.Text, v.Name, v.Key.String(), note) {
				a.Print(v)
				rows = append(rows, []string{terminal.Printable(v.Name), v.Key.String(), terminal.DateText(v.Created), fmt.Sprint(v.Machines), fmt.Sprint(v.Credit), note})
			}
		}
		return page.Next
	})
	if err != nil {
		return err
	}
	showRoster(a, "account", []string{"NAME", "KEY", "CREATED (UTC)", "MACHINES", "CREDIT", "NOTES"}, rows)
	return nil
}

type machinesCommand struct {
	Text    string `arg:"" optional:"" help:"List only machines with this text in their name, key, account, system, client version or notes."`
	Retired bool   `help:"Include machines that have left, or have not contacted the cluster for 30 days."`
	operate.Flags
}

func (c *machinesCommand) Run(a *app, s *session) error {
	var rows [][]string
	err := s.EachMachine(a.Context, c.Retired, func(m protocol.MachineView) {
		system := m.OS + "/" + m.Arch
		note := notes(map[string]bool{"banned": m.Banned, "outdated": m.Outdated, "referee": m.Referee != "", "retired": m.Retired})
		if matches(c.Text, m.Name, m.Host.String(), m.Account, m.AccountKey.String(), system, m.Client, note) {
			a.Print(m)
			rows = append(rows, []string{
				terminal.Printable(m.Name), terminal.Printable(m.Account), terminal.Printable(system), terminal.Printable(m.Client),
				terminal.DateText(m.Seen), fmt.Sprint(m.Valid), fmt.Sprint(m.Wrong), note,
			})
		}
	})
	if err != nil {
		return err
	}
	showRoster(a, "machine", []string{"NAME", "ACCOUNT", "SYSTEM", "CLIENT", "LAST SEEN (UTC)", "VALID", "WRONG", "NOTES"}, rows)
	return nil
}

// notes lists the words that apply, in alphabetical order.
func notes(words map[string]bool) string {
	maps.DeleteFunc(words, func(_ string, applies bool) bool { return !applies })
	return strings.Join(slices.Sorted(maps.Keys(words)), ", ")
}

// matches reports whether any field contains the text, ignoring case.
func matches(text string, fields ...string) bool {
	return strings.Contains(strings.ToLower(strings.Join(fields, "\n")), strings.ToLower(strings.TrimSpace(text)))
}

func showRoster(a *app, noun string, head []string, rows [][]string) {
	if len(rows) > 0 {
		a.Table(head, rows)
		a.Say("")
	}
	a.Say("%s.", terminal.Plural(len(rows), noun))
}
