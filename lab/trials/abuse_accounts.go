package trials

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/sybil"
)

// accountsResult is what new accounts did to honest people's waits.
type accountsResult struct {
	OK       bool            `json:"ok"`
	Accounts []sybil.Outcome `json:"accounts"`
}

// abuseAccounts plays each case, and prints its line.
func abuseAccounts(a *terminal.Terminal) (r accountsResult, err error) {
	const line = "%-41s %-25s %9s %9s%s"
	a.Say(line, "New accounts", "honest users wait for", "without", "with", "")
	r.OK = true
	for _, c := range sybil.Cases() {
		o, err := c.Play(a.Context)
		if err != nil {
			return r, err
		}
		r.OK, r.Accounts = r.OK && o.Harmless(), append(r.Accounts, o)
		verdict := fmt.Sprintf("  %.2f times", o.Ratio())
		if o.Failed != "" {
			verdict = "  failed: " + o.Failed
		}
		a.Say(line, o.Case, o.Waits, waitText(o.Quiet), waitText(o.Attacked), verdict)
	}
	if r.OK {
		a.Say("All wait times stayed within twice their baseline.")
	}
	return r, nil
}

func waitText(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
