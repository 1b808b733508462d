package commons

import (
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/logtext"
	"github.com/sheafgrid/sheaf/addons/commons/verify"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type compareCommand struct {
	Partner    string `arg:"" help:"The other cluster's address, or a directory with a copy of its log." placeholder:"URL"`
	PartnerKey string `help:"The key of the other cluster's log, if you know it." placeholder:"KEY"`
	sourceFlags
}

func (c *compareCommand) Run(a *app) error {
	other := sourceFlags{Key: c.PartnerKey, Dir: c.Partner, ServerFlags: c.ServerFlags}
	if strings.Contains(c.Partner, "://") {
		other.Dir, other.Server = "", []string{c.Partner}
	}
	first, err := c.open(a)
	if err != nil {
		return err
	}
	second, err := other.open(a)
	if err != nil {
		return err
	}
	if first.Key == second.Key {
		return terminal.Usagef("both logs belong to cluster %s; give the address of its partner", first.Origin)
	}
	found, err := verify.Compare(a.Context, first, second)
	if err != nil {
		return withExitCode(err)
	}
	a.Print(found)
	showLoan(a, "Lent to "+c.Partner, &found.Loans[0])
	showLoan(a, "Borrowed from "+c.Partner, &found.Loans[1])
	if !found.OK {
		a.Say("NOT verified: the two logs disagree. Tell both operators, and keep a copy of each log: sheaf log mirror DIR")
		return terminal.Told(terminal.ExitInvalid)
	}
	a.Say("Verified: the two logs do not contradict each other. Figures compared: %d.", found.Loans[0].Matched+found.Loans[1].Matched)
	return nil
}

func showLoan(a *app, title string, l *verify.Loan) {
	a.Say("%s:", title)
	a.Say("  in the borrower's log: %s", logtext.Given(l.Borrowed))
	a.Say("  in the lender's log:   %s", logtext.Given(l.Lent))
	if l.Flag == protocol.LoanUnreachable {
		a.Say("  The lender cannot reach the borrower.")
	} else if l.Lent != l.Borrowed && len(l.Problems) == 0 {
		a.Say("  The lender has not recorded the latest figure.")
	}
	if l.Skipped > 0 {
		a.Say("  Not compared: %s for other keys, as after a restore.", entriesText(uint64(l.Skipped)))
	}
	for _, problem := range l.Problems {
		a.Say("  WRONG  %s", terminal.Printable(problem))
	}
}
