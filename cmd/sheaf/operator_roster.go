package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// upgradedOperator is operator for the commands that came with cluster version 3. A new cluster needs a moment to reach it.
func (f *serverFlags) upgradedOperator(a *app) (*session, error) {
	s, err := f.operator(a)
	if err != nil {
		return nil, err
	}
	_, err = s.awaitCluster(a, func(v protocol.ClusterView) error {
		if v.Version < 3 {
			return errors.New("some coordinators are too old for this command; upgrade all of them first (sheaf operator members shows their versions)")
		}
		return nil
	})
	return s, err
}

// awaitCluster gives the cluster a few seconds to pass a check.
func (s *session) awaitCluster(a *app, check func(protocol.ClusterView) error) (protocol.ClusterView, error) {
	for deadline := time.Now().Add(4 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		cluster, err := s.Remote.Cluster(a.Context)
		if err != nil {
			return cluster, err
		}
		if err := check(cluster); err == nil || time.Now().After(deadline) {
			return cluster, err
		}
	}
}

// eachPage reads a paged list. The query ends with "?" or "&", and use returns where the next page begins.
func eachPage[P any](a *app, s *session, query string, use func(P) (next uint32)) error {
	for last, from := uint32(0), uint32(1); from > last; {
		page, err := get[P](a.Context, s, fmt.Sprintf("%sfrom=%d", query, from))
		if err != nil {
			return err
		}
		last, from = from, use(page)
	}
	return nil
}

func (s *session) eachMachine(a *app, retired bool, use func(protocol.MachineView)) error {
	query := protocol.PathMachines + "?"
	if retired {
		query += "retired=1&"
	}
	return eachPage(a, s, query, func(page protocol.MachinesPage) uint32 {
		for _, m := range page.Machines {
			use(m)
		}
		return page.Next
	})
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

type operatorAccountsCommand struct {
	Text string `arg:"" optional:"" help:"List only accounts with this text in their name, key or notes."`
	serverFlags
}

func (c *operatorAccountsCommand) Run(a *app) error {
	s, err := c.upgradedOperator(a)
	if err != nil {
		return err
	}
	var rows [][]string
	err = eachPage(a, s, protocol.PathAccounts+"?", func(page protocol.AccountsPage) uint32 {
		for _, v := range page.Accounts {
			note := notes(map[string]bool{"BOINC": v.BOINC, "banned": v.Banned, "vouched": v.Vouched})
			if matches(c.Text, v.Name, v.Key.String(), note) {
				a.Print(v)
				rows = append(rows, []string{terminal.Printable(v.Name), v.Key.String(), dateText(v.Created), fmt.Sprint(v.Machines), fmt.Sprint(v.Credit), note})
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

type operatorMachinesCommand struct {
	Text    string `arg:"" optional:"" help:"List only machines with this text in their name, key, account, system, client version or notes."`
	Retired bool   `help:"Include machines that have not called for 30 days."`
	serverFlags
}

func (c *operatorMachinesCommand) Run(a *app) error {
	s, err := c.upgradedOperator(a)
	if err != nil {
		return err
	}
	var rows [][]string
	err = s.eachMachine(a, c.Retired, func(m protocol.MachineView) {
		system := m.OS + "/" + m.Arch
		note := notes(map[string]bool{"banned": m.Banned, "outdated": m.Outdated, "referee": m.Referee != "", "retired": m.Retired})
		if matches(c.Text, m.Name, m.Host.String(), m.Account, m.AccountKey.String(), system, m.Client, note) {
			a.Print(m)
			rows = append(rows, []string{
				terminal.Printable(m.Name), terminal.Printable(m.Account), terminal.Printable(system), terminal.Printable(m.Client),
				dateText(m.Seen), fmt.Sprint(m.Valid), fmt.Sprint(m.Wrong), note,
			})
		}
	})
	if err != nil {
		return err
	}
	showRoster(a, "machine", []string{"NAME", "ACCOUNT", "SYSTEM", "CLIENT", "LAST SEEN (UTC)", "VALID", "WRONG", "NOTES"}, rows)
	return nil
}
