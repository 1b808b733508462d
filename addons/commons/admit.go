package commons

import (
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task/charter"
)

// AdmitCommand is sheaf operator admit.
type AdmitCommand struct {
	Project string        `arg:"" help:"The project's name."`
	Class   charter.Class `help:"The class: open, newcomer, education or civic." required:"" placeholder:"CLASS"`
	operate.Flags
}

func (c *AdmitCommand) Run(a *app, s *admin.Client) error {
	done, err := s.Call(a.Context, protocol.PurposeAdmit, protocol.Admit{Project: c.Project, Class: c.Class})
	if err != nil {
		return err
	}
	a.Print(struct {
		Class   charter.Class `json:"class"`
		Existed bool          `json:"existed"`
		Project string        `json:"project"`
	}{c.Class, done.Existed, c.Project})
	a.Say("The project %s belongs to the class %s %s.", c.Project, c.Class, operate.AlreadyOrNow(done))
	return nil
}
