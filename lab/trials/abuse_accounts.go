package trials

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/lab/sybil"
)

// abuseAccounts plays each case, and prints its line.
func abuseAccounts(t *trial) {
	const line = "%-41s %-25s %9s %9s%s"
	t.Say(line, "New accounts", "honest users wait for", "without", "with", "")
	var outcomes []sybil.Outcome
	for _, c := range sybil.Cases() {
		o := get(c.Play(t.Context))
		outcomes = append(outcomes, o)
		t.Say(line, o.Case, o.Waits, waitText(o.Quiet), waitText(o.Attacked), fmt.Sprintf("  %.2f times", o.Ratio()))
		if !o.Harmless() {
			t.problem("%s: %s", o.Case, cmp.Or(o.Failed, "the wait more than doubled"))
		}
	}
	t.figures["accounts"] = outcomes
	if len(t.problems) == 0 {
		t.Say("All wait times stayed within twice their baseline.")
	}
}

func waitText(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
