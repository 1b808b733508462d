package operator

import (
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

type minVersionCommand struct {
	Version string `arg:"" optional:"" help:"The oldest version that gets work, such as 0.3.0, or none. If omitted, shows the current setting."`
	operate.Flags
}

func (c *minVersionCommand) Run(a *app) error {
	minimum := strings.TrimPrefix(c.Version, "v")
	if c.Version == "none" {
		minimum = ""
	} else if _, err := protocol.ParseReleaseVersion(minimum); err != nil && c.Version != "" {
		return terminal.Usagef("%w, or none", err)
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	application, err := boinc.Served(a.Context, s)
	if err != nil {
		return err
	}
	if c.Version == "" {
		var cluster protocol.ClusterView
		cluster, err = s.Remote.Cluster(a.Context)
		minimum = cluster.MinClient
	} else {
		_, err = s.Call(a.Context, protocol.PurposeSetMinClient, protocol.SetMinClient{Version: minimum})
	}
	if err != nil {
		return err
	}
	machines, outdated := 0, 0
	err = s.EachMachine(a.Context, false, func(m protocol.MachineView) {
		machines++
		if m.Outdated {
			outdated++
		}
	})
	if err != nil {
		return err
	}
	a.Print(struct {
		Machines  int    `json:"machines"`
		MinClient string `json:"min_client"`
		Outdated  int    `json:"outdated"`
	}{machines, minimum, outdated})
	if minimum == "" {
		a.Say("Clients of every version get work.")
		return nil
	}
	a.Say("Clients older than %s get no new tasks, and tell their owners to update.", minimum)
	a.Say("That affects %d of %s. List them with: sheaf operator machines outdated", outdated, terminal.Plural(machines, "machine"))
	boinc.SayOutdated(a, application, minimum)
	if protocol.Outdated(cli.Version, minimum) {
		a.Say("This program is only version %s. If that minimum is a mistake, run: sheaf operator min-version none", cli.Version)
	}
	return nil
}
