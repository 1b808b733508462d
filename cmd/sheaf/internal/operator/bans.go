package operator

import (
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

type banCommand struct {
	Who        string        `arg:"" name:"account-or-host" help:"The name or key of an account or a volunteer's machine. If the name is ambiguous, use account:NAME or machine:NAME."`
	For        time.Duration `help:"How long the ban lasts, such as 12h or 30d. At most 3650d." required:"" placeholder:"TIME"`
	Reason     string        `help:"The reason, which is shown to the banned user." required:"" placeholder:"TEXT"`
	CancelJobs bool          `help:"Proceed even if the account has running jobs. They are cancelled permanently."`
	operate.Flags
}

func (c *banCommand) Run(a *app) error {
	request := protocol.Ban{For: task.Millis(c.For.Milliseconds()), Reason: c.Reason, CancelJobs: c.CancelJobs}
	if c.For < time.Second || request.For > protocol.MaxBan {
		return terminal.Usagef("--for: expected 1s to 3650d")
	}
	if err := checkReason(c.Reason); err != nil {
		return err
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	p, err := s.FindParty(a.Context, c.Who)
	if err != nil {
		return err
	}
	request.Key = p.Key
	done, err := s.Call(a.Context, protocol.PurposeBan, request)
	if err != nil {
		return err
	}
	until := done.Time + request.For // the answer is a moment later than the ban
	a.Print(struct {
		Banned protocol.PartyView `json:"banned"`
		Reason string             `json:"reason"`
		Until  task.Millis        `json:"until_ms"`
	}{p, c.Reason, until})
	a.Say("Banned the %s for %s, until %s UTC.", partyText(p), quantity.DurationText(c.For), terminal.DateText(until))
	if p.Account.IsZero() {
		a.Say("It now has no running jobs, and its machines' tasks will be reassigned.")
	} else {
		a.Say("The machine's tasks will be reassigned. Its owner can add other machines, unless you ban the account: %s", p.Account)
	}
	return nil
}

type unbanCommand struct {
	Who string `arg:"" name:"account-or-host" help:"The name or key of an account or a volunteer's machine. If the name is ambiguous, use account:NAME or machine:NAME."`
	operate.Flags
}

func (c *unbanCommand) Run(a *app, s *session) error {
	p, err := s.FindParty(a.Context, c.Who)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeBan, protocol.Ban{Key: p.Key})
	if err != nil {
		return err
	}
	a.Print(struct {
		Unbanned  protocol.PartyView `json:"unbanned"`
		WasBanned bool               `json:"was_banned"`
	}{p, !done.Existed})
	if done.Existed {
		a.Say("The %s was not banned directly.", partyText(p))
	} else {
		a.Say("Lifted the ban on the %s.", partyText(p))
	}
	bans, err := account.Get[[]protocol.BanView](a.Context, s.Account, protocol.PathBans)
	if slices.ContainsFunc(bans, func(b protocol.BanView) bool { return b.Banned.Key == p.Account }) {
		a.Say("Its account is still banned. To lift that ban too: sheaf operator unban %s", p.Account)
	}
	return err
}

type bansCommand struct{ operate.Flags }

func (c *bansCommand) Run(a *app, s *session) error {
	bans, err := account.Get[[]protocol.BanView](a.Context, s.Account, protocol.PathBans)
	if err != nil {
		return err
	}
	operators, err := s.Operators(a.Context)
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
		a.Item("until", "%s UTC", terminal.DateText(b.Until))
		a.Item("reason", "%s", terminal.Printable(b.Reason))
		a.Item("banned", "%s UTC by %s", terminal.DateText(b.Since), by)
	}
	return nil
}

type cancelCommand struct {
	Job    string `arg:"" help:"The job's ID. Names are not accepted, because they are not unique."`
	Reason string `help:"The reason, which is shown to the job's publisher." required:"" placeholder:"TEXT"`
	operate.Flags
}

func (c *cancelCommand) Run(a *app) error {
	id, err := task.ParseJobID(c.Job)
	if err != nil {
		return terminal.Usagef("%q is not a job ID; see sheaf job list", c.Job)
	}
	if err := checkReason(c.Reason); err != nil {
		return err
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	j, err := s.Job(a.Context, id)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeCancel, protocol.Cancel{Job: id, Reason: c.Reason})
	if err != nil {
		return err
	}
	a.Print(struct {
		HadEnded  bool       `json:"had_ended"`
		Job       task.JobID `json:"job"`
		Publisher task.Key   `json:"publisher"`
	}{done.Existed, id, j.Publisher})
	if done.Existed {
		a.Say("Job %s had already ended.", id)
		return nil
	}
	a.Say("Cancelled job %s of project %s. This is recorded in the public log.", id, j.Project)
	a.Say("Its publisher can submit it again, unless you ban the account: %s", j.Publisher)
	return nil
}

func partyText(p protocol.PartyView) string {
	return admin.PartyKind(p) + " " + terminal.Printable(p.Name)
}

// checkReason rejects an empty reason.
func checkReason(reason string) error {
	if strings.TrimSpace(reason) == "" {
		return terminal.Usagef("--reason: give a short explanation")
	}
	return nil
}
