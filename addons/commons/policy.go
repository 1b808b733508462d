package commons

import (
	"fmt"
	"net/url"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/policyfile"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// PolicyCommand is sheaf operator policy.
type PolicyCommand struct {
	Set string `help:"File with the changes. Without --yes, only shows what would change." type:"path" placeholder:"FILE"`
	Yes bool   `help:"Announce the change in the public log."`
	operate.Flags
}

func (c *PolicyCommand) Run(a *app) error {
	if c.Set == "" {
		return c.show(a)
	}
	b, err := fsutil.ReadSmall(a.Context, c.Set, policyfile.MaxSize)
	if err != nil {
		return fmt.Errorf("--set: %w", err)
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	v, err := s.Policy(a.Context)
	if err != nil {
		return err
	}
	latest := v.Latest()
	next, err := policyfile.Read(b, latest)
	if err != nil {
		return terminal.WithExit(fmt.Errorf("%s: %w", c.Set, err), terminal.ExitInvalid)
	}
	changes := policyfile.Changes(&latest, &next)
	days := v.Policy.Days(&next)
	if next.Keep != latest.Keep && next.Keep > 0 {
		if err := showLosses(a, s, &next, v.Time+task.Millis(days)*charter.Day); err != nil {
			return err
		}
	}
	if len(changes) > 0 && c.Yes {
		if _, err := s.Call(a.Context, protocol.PurposeSetPolicy, protocol.SetPolicy{Policy: next}); err != nil {
			return err
		}
	}
	a.Print(struct {
		Changes   int            `json:"changes"`
		Announced bool           `json:"announced"`
		Days      uint16         `json:"days"` // until it takes effect
		Policy    charter.Policy `json:"policy"`
	}{len(changes), c.Yes && len(changes) > 0, days, next})
	if len(changes) == 0 {
		a.Say("%s matches the current or already announced policy. Nothing to change.", c.Set)
		return nil
	}
	a.Table([]string{"RULE", "LATEST", "THEN"}, changes)
	a.Say("")
	when := "immediately"
	if days > 0 {
		when = fmt.Sprintf("in %s, as the current policy requires", terminal.Plural(int(days), "day"))
	}
	if c.Yes {
		a.Say("Announced in the public log. It takes effect %s.", when)
	} else {
		a.Say("Nothing has changed yet. Add --yes to announce the change, which then takes effect %s.", when)
	}
	return nil
}

func (c *PolicyCommand) show(a *app) error {
	s, err := c.Observer(a)
	if err != nil {
		return err
	}
	v, err := s.Policy(a.Context)
	if err != nil {
		return err
	}
	a.Print(v)
	a.Say("# Policy %d, currently in effect.", v.Policy.Version)
	a.Say("%s", policyfile.Text(&v.Policy))
	showPartnerships(a, v.Partners)
	for _, site := range v.Sites.All() {
		a.Say("# Trusted site (see sheaf operator sites): %q, account %s", site.Name, site.Account)
	}
	if v.Coming != nil {
		from := time.Now().Add(time.Duration(v.From-v.Time) * time.Millisecond) // by this machine's clock
		a.Say("# From %s on, as policy %d:", from.Format("2006-01-02 15:04"), v.Coming.Version)
		for _, r := range policyfile.Changes(&v.Policy, v.Coming) {
			a.Say("#   %s: %s instead of %s", r[0], r[2], r[1])
		}
	}
	return nil
}

// showLosses prints how many additional jobs a policy deletes as soon as it takes effect.
func showLosses(a *app, s *admin.Client, next *charter.Policy, from task.Millis) error {
	before := max(1, from-task.Millis(next.Keep)*charter.Day)
	jobs, err := s.Kept(a.Context, url.Values{"ended_before": {fmt.Sprint(int64(before))}})
	lost, bytes := 0, uint64(0)
	for _, j := range jobs {
		if r := j.Retention; r == nil || r.Until > from {
			lost, bytes = lost+1, bytes+j.Stored
		}
	}
	if lost > 0 {
		a.Say("The new retention period (keep) will delete the results of %s%s as soon as it takes effect.", terminal.Plural(lost, "job"), cli.SizeText(bytes))
	}
	return err
}
