package jobs

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

type shareCommand struct {
	Job      string     `arg:"" help:"The job's ID or name."`
	Accounts []task.Key `arg:"" optional:"" help:"Their keys, which sheaf job show tells them. If omitted, lists the readers." placeholder:"KEY"`
	Remove   bool       `help:"Take their access away instead."`
	cli.ServerFlags
}

func (c *shareCommand) Run(a *app) error {
	request := protocol.Share{Add: c.Accounts}
	if c.Remove {
		request.Add, request.Remove = nil, request.Add
	}
	return share(a, &c.ServerFlags, c.Job, request)
}

type publishCommand struct {
	Job string `arg:"" help:"The job's ID or name."`
	cli.ServerFlags
}

func (c *publishCommand) Run(a *app) error {
	return share(a, &c.ServerFlags, c.Job, protocol.Share{Publish: true})
}

func share(a *app, f *cli.ServerFlags, name string, request protocol.Share) error {
	s, err := f.Connect(a)
	if err == nil {
		request.Job, err = s.Resolve(a, name)
	}
	if err != nil {
		return err
	}
	j, err := s.Job(a.Context, request.Job)
	reviewing := s.Remote.Contact().View.Unconfirmed && len(request.Remove) > 0 // operators may, after a restore
	if err == nil && !s.Owns(j) && !reviewing {
		err = fmt.Errorf("only the owner of job %s can share or publish it; choose that account with --account", j.Job)
	}
	if err == nil {
		_, err = s.Call(a.Context, protocol.PurposeShare, request)
	}
	if err == nil {
		j, err = s.Job(a.Context, request.Job)
	}
	if err != nil {
		return err
	}
	a.Print(j)
	if s.Owns(j) {
		showPrivacy(a, s, j)
	} else {
		a.Say("Job %s is no longer shared with them.", j.Job)
	}
	return nil
}

// showPrivacy says who can read a job that was submitted as a private one.
func showPrivacy(a *app, s *cli.Session, j protocol.JobView) {
	p := cmp.Or(j.Private, &protocol.PrivateView{})
	switch {
	case j.Private == nil:
		return
	case p.Published:
		a.Say("Job %s has been public since %s UTC. sheaf job fetch checks its results against their commitment in the public log.", j.Job, terminal.DateText(p.Opens))
		return
	case p.Withheld && j.Forgotten():
		a.Say("Job %s of project %s was private, and has been forgotten. Its name and results are deleted.", j.Job, j.Project)
		return
	case p.Withheld:
		a.Say("Job %s of project %s is private. It is %s.", j.Job, j.Project, j.StateText())
		if _, err := s.EnsureKey(); err == nil {
			a.Say("To let you read it, its owner can run: sheaf job share %s %s", j.Job, protocol.PublicKey(s.Key))
		}
	case !s.Owns(j):
		a.Say("Job %s is private. Its owner lets you read it.", j.Job)
	case j.PartOf != nil:
		a.Say("Job %s is private. It is shared and published with its chain.", j.Job)
	case len(p.Readers) == 0:
		a.Say("Job %s is private, and shared with nobody. Change that with sheaf job share, or sheaf job publish.", j.Job)
	default:
		a.Say("Job %s is private. These accounts can read it too:", j.Job)
		for _, key := range p.Readers {
			a.Say("  %s  %s", key, identity.Name(key))
		}
	}
	if p.Opens != 0 {
		a.Say("It becomes public on %s UTC.", terminal.DateText(p.Opens))
	}
}

// showAudience says who can see a job that has just been submitted.
func showAudience(a *app, j protocol.JobView) {
	switch {
	case !j.Hidden():
		a.Say("The job is public: everyone can read its program, inputs and results.")
	case j.Private.Opens != 0:
		a.Say("The job is private until %s UTC, but volunteers and operators see what they handle.", terminal.DateText(j.Private.Opens))
	default:
		a.Say("The job is private until you run sheaf job publish, but volunteers and operators see what they handle.")
	}
}

type openCommand struct {
	Job string `arg:"" optional:"" help:"The job's ID or name. If omitted, the link leads to the list of jobs."`
	cli.ServerFlags
}

func (c *openCommand) Run(a *app) error {
	s, err := c.Connect(a)
	if err != nil {
		return err
	}
	query := url.Values{}
	if c.Job != "" {
		id, err := s.Resolve(a, c.Job)
		if err != nil {
			return err
		}
		query.Set("job", id.String())
	}
	v, err := account.Get[protocol.SignInView](a.Context, s.Account, protocol.PathSignIn)
	if err != nil {
		return err
	}
	query.Set("code", v.Code)
	link := account.BaseURL(s.Config.Servers[0]) + "/signin?" + query.Encode()
	a.Print(map[string]string{"link": link})
	a.Say("Open this link within %s. It signs one browser in as %s, so keep it to yourself:\n\n    %s", terminal.MillisText(uint64(protocol.SignInLife)), s.Name(), link)
	return nil
}
