package main

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// partyNamed finds the one account or machine that has a name or a key. The first machine of an account often has
// the account's name: "account:" or "machine:" before it says which is meant.
func (s *session) partyNamed(a *app, name string) (protocol.PartyView, error) {
	name = strings.TrimSpace(name) // see shieldKeys
	kind, bare, cut := strings.Cut(name, ":")
	if !cut || kind != "account" && kind != "machine" {
		kind, bare = "", name
	}
	found, err := getUpgraded[[]protocol.PartyView](a, s, protocol.PathNamed+"?name="+url.QueryEscape(bare))
	found = slices.DeleteFunc(found, func(p protocol.PartyView) bool { return kind != "" && kind != kindOf(p) })
	switch {
	case err != nil:
		return protocol.PartyView{}, err
	case len(found) == 0:
		return protocol.PartyView{}, terminal.Usagef("no account and no machine has the name or the key %q; list them with sheaf operator accounts and sheaf operator machines", name)
	case !slices.ContainsFunc(found, func(p protocol.PartyView) bool { return p.Key != found[0].Key }):
		return found[0], nil
	}
	var list strings.Builder
	for _, p := range found {
		fmt.Fprintf(&list, "\n  %s  %s", p.Key, kindOf(p))
		if !p.Account.IsZero() {
			fmt.Fprintf(&list, " of account %s", p.Account)
		}
	}
	return protocol.PartyView{}, terminal.Usagef("several are named %q; write account:NAME or machine:NAME, or give the key of the one that you mean:%s", bare, &list)
}

func kindOf(p protocol.PartyView) string {
	if p.Account.IsZero() {
		return "account"
	}
	return "machine"
}

func partyText(p protocol.PartyView) string { return kindOf(p) + " " + terminal.Printable(p.Name) }

// checkReason refuses a reason that says nothing.
func checkReason(reason string) error {
	if strings.TrimSpace(reason) == "" {
		return terminal.Usagef("--reason: say why, in a few words")
	}
	return nil
}

type operatorBanCommand struct {
	Who        string        `arg:"" name:"account-or-host" help:"The name or the key of an account, or of a volunteer's machine. If both have the name: account:NAME or machine:NAME."`
	For        time.Duration `help:"How long the ban lasts, such as 12h or 30d. At most 3650d." required:"" placeholder:"TIME"`
	Reason     string        `help:"Why. The banned read it." required:"" placeholder:"TEXT"`
	CancelJobs bool          `help:"Go on even if the account has running jobs. They are cancelled for good."`
	serverFlags
}

func (c *operatorBanCommand) Run(a *app) error {
	request := protocol.Ban{For: task.Millis(c.For.Milliseconds()), Reason: c.Reason, CancelJobs: c.CancelJobs}
	if c.For < time.Second || request.For > protocol.MaxBan {
		return terminal.Usagef("--for: want 1s to 3650d")
	}
	if err := checkReason(c.Reason); err != nil {
		return err
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	p, err := s.partyNamed(a, c.Who)
	if err != nil {
		return err
	}
	request.Key = p.Key
	done, err := s.operate(a, protocol.PurposeBan, request)
	if err != nil {
		return err
	}
	until := done.Time + request.For // the answer is a moment later than the ban
	a.Print(map[string]any{"banned": p, "reason": c.Reason, "until_ms": until})
	a.Say("Banned the %s for %s, until %s UTC.", partyText(p), quantity.DurationText(c.For), dateText(until))
	if p.Account.IsZero() {
		a.Say("It has no running jobs now, and the tasks of its machines go to others.")
	} else {
		a.Say("Its tasks go to others. Its owner can add other machines, unless you ban the account: %s", p.Account)
	}
	return nil
}

type operatorUnbanCommand struct {
	Who string `arg:"" name:"account-or-host" help:"The name or the key of an account, or of a volunteer's machine. If both have the name: account:NAME or machine:NAME."`
	serverFlags
}

func (c *operatorUnbanCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	p, err := s.partyNamed(a, c.Who)
	if err != nil {
		return err
	}
	done, err := s.operate(a, protocol.PurposeBan, protocol.Ban{Key: p.Key})
	if err != nil {
		return err
	}
	a.Print(map[string]any{"unbanned": p, "was_banned": !done.Existed})
	if done.Existed {
		a.Say("The %s had no ban of its own.", partyText(p))
	} else {
		a.Say("Lifted the ban of the %s.", partyText(p))
	}
	bans, err := getUpgraded[[]protocol.BanView](a, s, protocol.PathBans)
	if slices.ContainsFunc(bans, func(b protocol.BanView) bool { return b.Banned.Key == p.Account }) {
		a.Say("Its account is still banned. To lift that, too: sheaf operator unban %s", p.Account)
	}
	return err
}

type operatorBansCommand struct{ serverFlags }

func (c *operatorBansCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	bans, err := getUpgraded[[]protocol.BanView](a, s, protocol.PathBans)
	if err != nil {
		return err
	}
	operators, err := getUpgraded[[]protocol.Operator](a, s, protocol.PathOperators)
	if err != nil {
		return err
	}
	if len(bans) == 0 {
		a.Say("Nobody is banned.")
	}
	for _, b := range bans {
		by := "the former operator " + b.By.String()
		if i := slices.IndexFunc(operators, func(o protocol.Operator) bool { return o.Key == b.By }); i >= 0 {
			by = operators[i].Name
		}
		a.Print(b)
		a.Say("%s, %s", partyText(b.Banned), b.Banned.Key)
		a.Item("until", "%s UTC", dateText(b.Until))
		a.Item("reason", "%s", terminal.Printable(b.Reason))
		a.Item("banned", "%s UTC by %s", dateText(b.Since), by)
	}
	return nil
}

// banText is an entry of the public log in words.
func banText(b *protocol.AnnouncedBan) string {
	if b.Until == 0 {
		return fmt.Sprintf("the ban of %s is lifted by the operator %s", identity.Name(b.Key), identity.Name(b.By))
	}
	return fmt.Sprintf("%s is banned until %s by the operator %s", identity.Name(b.Key), dateText(b.Until), identity.Name(b.By))
}

type operatorCancelCommand struct {
	Job    string `arg:"" help:"The job's id. Its name is not enough: anybody can choose the same."`
	Reason string `help:"Why. The job's publisher reads it." required:"" placeholder:"TEXT"`
	serverFlags
}

func (c *operatorCancelCommand) Run(a *app) error {
	id, err := task.ParseJobID(c.Job)
	if err != nil {
		return terminal.Usagef("%q is no id of a job; sheaf job list shows them", c.Job)
	}
	if err := checkReason(c.Reason); err != nil {
		return err
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	j, err := s.job(a.Context, id)
	if err != nil {
		return err
	}
	done, err := s.operate(a, protocol.PurposeCancel, protocol.Cancel{Job: id, Reason: c.Reason})
	if err != nil {
		return err
	}
	a.Print(map[string]any{"job": id, "had_ended": done.Existed, "publisher": j.Publisher})
	if done.Existed {
		a.Say("Job %s had ended already.", id)
		return nil
	}
	a.Say("Cancelled job %s of the project %s. The public log says so.", id, j.Project)
	a.Say("Its publisher can submit it again, unless you ban the account: %s", j.Publisher)
	return nil
}
