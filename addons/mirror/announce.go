package mirror

import (
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// AnnounceCommand is sheaf operator mirror.
type AnnounceCommand struct {
	URL    string      `arg:"" help:"The URL at which volunteers reach the mirror." placeholder:"URL"`
	Region task.Region `help:"The region that the mirror serves: a country such as DE, or a subdivision of one. Default: all regions." placeholder:"REGION"`
	Remove bool        `help:"Remove the mirror from the list."`
	operate.Flags
}

func (c *AnnounceCommand) Run(a *terminal.Terminal) error {
	m := protocol.Mirror{URL: c.URL, Region: c.Region}
	action := protocol.ActionMirror
	if c.Remove {
		action, m.Region = protocol.ActionForget, ""
	} else if err := m.Check(); err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	if _, err := s.Call(a.Context, protocol.PurposeOperate, protocol.Operate{Action: action, Mirror: m}); err != nil {
		return err
	}
	a.Print(m)
	switch {
	case c.Remove:
		a.Say("Removed %s. Machines stop using it within an hour.", m.URL)
		return nil
	case m.Region == "":
		a.Say("All machines will learn about %s within an hour.", m.URL)
	default:
		a.Say("Machines in %s will learn about %s within an hour.", m.Region.Country(), m.URL)
	}
	if !strings.HasPrefix(m.URL, "https://") && !remote.IsLoopback(m.URL) {
		a.Say("Only clients started with --plain-http will use this mirror. Give it an https:// address to serve other clients too.")
		if !c.PlainHTTP {
			return nil // without that flag, this command does not call such an address either
		}
	}
	if err := remote.CheckCache(a.Context, m.URL); err != nil {
		a.Warn("warning: the mirror does not answer properly: %v. Check the address and that the mirror is running; machines use other sources meanwhile.", err)
	}
	return nil
}
