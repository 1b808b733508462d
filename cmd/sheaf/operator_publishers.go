package main

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type operatorPublishersCommand struct {
	Anyone bool       `help:"Anyone may publish."`
	Only   []task.Key `help:"Only these accounts may publish." placeholder:"KEY"`
	Add    []task.Key `help:"Put these accounts on the list." placeholder:"KEY"`
	Remove []task.Key `help:"Take these accounts off the list." placeholder:"KEY"`
	serverFlags
}

func (c *operatorPublishersCommand) Run(a *app) error {
	only, change := len(c.Only) > 0, len(c.Add)+len(c.Remove) > 0
	if c.Anyone && only || (c.Anyone || only) && change {
		return terminal.Usagef("give either --anyone or --only KEY; --add and --remove go without them")
	}
	if i := slices.IndexFunc(c.Add, func(key task.Key) bool { return slices.Contains(c.Remove, key) }); i >= 0 {
		return terminal.Usagef("%s is to be both added and removed; choose one", c.Add[i])
	}
	s, err := c.operator(a)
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

func (c *operatorPublishersCommand) set(a *app, s *session) error {
	if _, err := s.Call(a.Context, protocol.PurposeSetPublishers, protocol.SetPublishers{Anyone: c.Anyone, Listed: c.Only}); err != nil {
		return err
	}
	a.Print(map[string]any{"anyone": c.Anyone, "only": c.Only})
	if c.Anyone {
		a.Say("Now anybody may publish.")
	} else {
		a.Say("Now only %s may publish. Running jobs continue.", terminal.Plural(len(c.Only), "account"))
	}
	return nil
}

func (c *operatorPublishersCommand) change(a *app, s *session) error {
	done, err := s.operate(a, protocol.PurposeChangePublishers, protocol.ChangePublishers{Add: c.Add, Remove: c.Remove})
	switch {
	case err != nil:
		return err
	case done.Existed:
		a.Say("The list was like that already.")
	case len(c.Remove) > 0:
		a.Say("Changed the list. Running jobs continue; sheaf operator cancel ends one.")
	default:
		a.Say("Changed the list.")
	}
	return nil
}

func showPublishers(a *app, s *session) error {
	v, err := getUpgraded[protocol.PublishersView](a, s, protocol.PathPublishers)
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
			rows = append(rows, []string{p.Key.String(), cmp.Or(terminal.Printable(p.Name), "(has not been here yet)")})
		}
		a.Table([]string{"KEY", "NAME"}, rows)
	}
	return nil
}
