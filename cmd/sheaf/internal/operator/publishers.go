package operator

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

type publishersCommand struct {
	Anyone bool       `help:"Anyone may publish."`
	Only   []task.Key `help:"Only these accounts may publish." placeholder:"KEY"`
	Add    []task.Key `help:"Put these accounts on the list." placeholder:"KEY"`
	Remove []task.Key `help:"Take these accounts off the list." placeholder:"KEY"`
	operate.Flags
}

func (c *publishersCommand) Run(a *app) error {
	only, change := len(c.Only) > 0, len(c.Add)+len(c.Remove) > 0
	if c.Anyone && only || (c.Anyone || only) && change {
		return terminal.Usagef("--anyone and --only cannot be combined with each other, or with --add or --remove")
	}
	if i := slices.IndexFunc(c.Add, func(key task.Key) bool { return slices.Contains(c.Remove, key) }); i >= 0 {
		return terminal.Usagef("%s cannot be both added and removed; choose one", c.Add[i])
	}
	s, err := c.Operator(a)
	switch {
	case err != nil:
		return err
	case c.Anyone || only:
		return c.set(a, s)
	case change:
		if err := c.change(a, s); err != nil {
			return err
		}
	}
	return showPublishers(a, s)
}

func (c *publishersCommand) set(a *app, s *session) error {
	if _, err := s.Call(a.Context, protocol.PurposeSetPublishers, protocol.SetPublishers{Anyone: c.Anyone, Listed: c.Only}); err != nil {
		return err
	}
	a.Print(struct {
		Anyone bool       `json:"anyone"`
		Only   []task.Key `json:"only"`
	}{c.Anyone, c.Only})
	if c.Anyone {
		a.Say("Now anybody may publish.")
	} else {
		a.Say("Now only %s may publish. Running jobs continue.", terminal.Plural(len(c.Only), "account"))
	}
	return nil
}

func (c *publishersCommand) change(a *app, s *session) error {
	done, err := s.Call(a.Context, protocol.PurposeChangePublishers, protocol.ChangePublishers{Add: c.Add, Remove: c.Remove})
	switch {
	case err != nil:
		return err
	case done.Existed:
		a.Say("The list is already up to date.")
	case len(c.Remove) > 0:
		a.Say("Changed the list. Running jobs continue; to stop them, run: sheaf operator cancel")
	default:
		a.Say("Changed the list.")
	}
	return nil
}

func showPublishers(a *app, s *session) error {
	v, err := account.Get[protocol.PublishersView](a.Context, s.Account, protocol.PathPublishers)
	if err != nil {
		return err
	}
	a.Print(v)
	switch {
	case v.Anyone:
		a.Say("Anybody may publish.")
	case len(v.Listed) == 0:
		a.Say("Only admins may publish.")
	default:
		a.Say("Admins and %s may publish:", terminal.Plural(len(v.Listed), "account"))
		var rows [][]string
		for _, p := range v.Listed {
			rows = append(rows, []string{p.Key.String(), cmp.Or(terminal.Printable(p.Name), "(not registered yet)")})
		}
		a.Table([]string{"KEY", "NAME"}, rows)
	}
	return nil
}

// VouchCommand is sheaf vouch.
type VouchCommand struct {
	Key task.Key `arg:"" help:"The account's public key, from the line marked public in its account.key."`
	cli.ServerFlags
}

func (c *VouchCommand) Run(a *app) error {
	s, err := c.Connect(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeVouch, protocol.Vouch{Account: c.Key})
	if err != nil {
		return err
	}
	a.Print(struct {
		Account task.Key `json:"account"`
		Existed bool     `json:"existed"`
	}{c.Key, done.Existed})
	if done.Existed {
		a.Say("You, or enough others, have already vouched for account %s.", c.Key)
	} else {
		a.Say("You vouched for account %s. This is recorded in the public log.", c.Key)
	}
	return nil
}
