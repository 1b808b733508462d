package operator

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

type accessCommand struct {
	Access string `arg:"" optional:"" enum:"public,members,confirm," default:"" help:"public, members, or confirm to reopen a restored cluster. If omitted, shows who has access."`
	operate.Flags
}

func (c *accessCommand) Run(a *app, s *session) (err error) {
	v := protocol.AccessView{MembersOnly: s.Remote.Contact().View.MembersOnly, Unconfirmed: s.Remote.Contact().View.Unconfirmed}
	switch c.Access {
	case "confirm":
		v.Unconfirmed = false
		_, err = s.Call(a.Context, protocol.PurposeSetAccess, protocol.SetAccess{Confirm: true})
	case "public", "members":
		v.MembersOnly = c.Access == "members"
		_, err = s.Call(a.Context, protocol.PurposeSetAccess, protocol.SetAccess{MembersOnly: &v.MembersOnly})
	}
	if err == nil && v.Unconfirmed {
		v, err = account.Get[protocol.AccessView](a.Context, s.Account, protocol.PathAccess)
	}
	if err != nil {
		return err
	}
	a.Print(v)
	if v.Unconfirmed {
		showUnconfirmed(a, v)
	} else if v.MembersOnly {
		a.Say("Only operators and members can read, submit and volunteer. Existing accounts need approval too.\nList members with: sheaf operator accounts member\nAdd them with:     sheaf operator invite")
	} else {
		a.Say("Anyone can volunteer, and read all jobs that are not private.")
	}
	return nil
}

// showUnconfirmed lists the access that a restored cluster would give back.
func showUnconfirmed(a *app, v protocol.AccessView) {
	audience := "open to everyone; to close it, run: sheaf operator access members"
	if v.MembersOnly {
		audience = "for members only."
	}
	a.Say("This cluster has been restored. Until you confirm who has access, it admits only you and the owners of jobs, and hands out no tasks.")
	a.Say("It will then be %s\n", audience)
	var rows [][]string
	for _, o := range v.Operators {
		rows = append(rows, []string{terminal.Printable(o.Name), o.Key.String(), "operator, " + o.Role.String()})
	}
	for _, m := range v.Members {
		rows = append(rows, []string{terminal.Printable(m.Name), m.Key.String(), "member"})
	}
	for _, share := range v.Shares {
		rows = append(rows, []string{terminal.Printable(share.Reader.Name), share.Reader.Key.String(), fmt.Sprintf("reads job %s of project %s", share.Job, share.Project)})
	}
	a.Table([]string{"NAME", "KEY", "ACCESS"}, rows)
	a.Say(`
Recent withdrawals may have been lost, so repeat them first.
Remove an operator:  sheaf operator keys remove KEY
Withdraw a member:   sheaf operator withdraw KEY
Withdraw a share:    sheaf job share JOB KEY --remove
Also review:         sheaf operator bans, publishers and sites
Then run:            sheaf operator access confirm`)
}

type inviteCommand struct {
	Who string        `arg:"" optional:"" help:"The name or key of an account to approve at once, without a link."`
	For time.Duration `help:"How long the link works, up to 90d." default:"7d" placeholder:"TIME"`
	operate.Flags
}

func (c *inviteCommand) Run(a *app) error {
	life := task.Millis(c.For.Milliseconds())
	if life < 1000 || life > protocol.MaxInvitationLife {
		return terminal.Usagef("--for: expected 1s to 90d")
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	if c.Who != "" {
		return setApproved(a, s, c.Who, true)
	}
	address, err := protocol.ParseAddress(s.Config.Servers[0])
	if err != nil {
		return err
	}
	code := rand.Text()
	done, err := s.Call(a.Context, protocol.PurposeSetAccess, protocol.SetAccess{Invitation: task.Sum([]byte(code)), For: life})
	if err != nil {
		return err
	}
	link := address.WithInvitation(code)
	a.Print(map[string]any{"link": link, "expires_ms": done.Time + life})
	a.Say("This link makes one account a member, until %s UTC:\n\n    %s\n", terminal.DateText(done.Time+life), link)
	a.Say("To volunteer:  sheaf client --join LINK --allow all\nTo submit:     sheaf job submit FILE --server LINK")
	return nil
}

type withdrawCommand struct {
	Who string `arg:"" help:"An account's name or key, or an invitation's link."`
	operate.Flags
}

func (c *withdrawCommand) Run(a *app, s *session) error {
	code := protocol.InvitationIn(c.Who)
	if code == "" {
		return setApproved(a, s, c.Who, false)
	}
	done, err := s.Call(a.Context, protocol.PurposeSetAccess, protocol.SetAccess{Invitation: task.Sum([]byte(code))})
	if err != nil {
		return err
	}
	if done.Existed {
		return errors.New("that invitation has expired or been used; find its account with sheaf operator accounts, and withdraw that")
	}
	a.Print(map[string]bool{"withdrawn": true})
	a.Say("The link no longer works.")
	return nil
}

func setApproved(a *app, s *session, who string, approved bool) error {
	key, err := task.ParseKey(strings.TrimSpace(who)) // see shieldKeys in package main
	name := identity.Name(key)
	if err != nil {
		var p protocol.PartyView
		if p, err = s.FindParty(a.Context, "account:"+strings.TrimPrefix(who, "account:")); err != nil {
			return err
		}
		key, name = p.Key, terminal.Printable(p.Name)
	}
	request, text := protocol.SetAccess{Withdraw: key}, "Account %s is not a member now. Its jobs go on unless you cancel them, and an operator's key keeps its access."
	if approved {
		request, text = protocol.SetAccess{Approve: key}, "Account %s is a member."
	}
	if _, err := s.Call(a.Context, protocol.PurposeSetAccess, request); err != nil {
		return err
	}
	a.Print(map[string]any{"account": key, "approved": approved})
	a.Say(text, name)
	return nil
}
