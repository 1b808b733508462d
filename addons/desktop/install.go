package desktop

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"

	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/service"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/remote"
)

type installCommand struct {
	Print bool `help:"Only show the service's definition."`
	RunCommand
}

func (c *installCommand) Run(a *app) error {
	u, err := c.unit()
	if err != nil {
		return badUsage(err)
	}
	if c.Print {
		if a.JSON {
			a.Print(struct {
				Text string `json:"text"`
			}{u.Text()})
		} else {
			fmt.Fprint(a.Stdout, u.Text())
		}
		return nil
	}
	if err := c.checkJoin(a); err != nil {
		return err
	}
	c.skipRepeatedFlags(a)
	if err := u.Install(a.Context, c.ownRules); err != nil {
		return err
	}
	if err := c.given.Save(c.Data); err != nil {
		return err
	}
	a.Print(struct {
		Data    string `json:"data"`
		Logs    string `json:"logs"`
		Path    string `json:"path"`
		Program string `json:"program"`
		Service string `json:"service"`
	}{u.Data, u.Logs(), u.Path, u.Program, service.Name})
	a.Say("The client now runs in the background. It starts %s, and restarts if it fails.", map[bool]string{true: "at boot", false: "when you log in"}[u.System])
	a.Item("program", "%s", u.Program)
	a.Item("service", "%s", u.Path)
	a.Item("data", "%s", c.Data)
	a.Item("log", "%s", u.Logs())
	a.Item("status", "%s", u.Command("status"))
	a.Item("undo", "%s", u.Command("uninstall"))
	warnIfElevated(a)
	if runtime.GOOS == "linux" && !u.System {
		a.Say("To let it run even while you are logged out: loginctl enable-linger")
	}
	return nil
}

// unit checks the flags, fills in c.Data, and returns the service that they describe.
func (c *installCommand) unit() (*service.Unit, error) {
	u := service.New(service.SystemWide())
	switch {
	case c.RefereeFor != "":
		return nil, errors.New("--referee-for: this command cannot install a referee as a service; start it manually, or write your own unit file")
	case !u.System:
		u.Data, u.Account = cmp.Or(c.Data, u.Data), c.Account
	case c.Data != "":
		return nil, fmt.Errorf("--data: the system-wide client always keeps its data in %s", service.Home)
	case c.Account != userdir.AccountFile():
		u.KeyFrom = c.Account
	}
	c.Data = u.Data
	if err := c.CheckFlags(); err != nil {
		return nil, err
	}
	args, err := c.backgroundArgs(u.Account)
	if err != nil {
		return nil, err
	}
	u.Args, u.Version = args, cli.Version
	return u, u.UseThisProgram()
}

// checkJoin keeps permissions that are meant for one cluster from being saved for another.
func (c *RunCommand) checkJoin(a *app) error {
	if len(c.Join) == 0 || len(c.Allow)+len(c.AllowNative) == 0 {
		return nil
	}
	return manage.CheckJoin(a.Context, c.Data, c.Target())
}

// backgroundArgs returns the arguments with which a service manager or a supervisor runs this client. Projects and limits
// are not among them: they are saved in the rules file, so that the owner's later changes survive a restart.
func (c *RunCommand) backgroundArgs(account string) ([]string, error) {
	args := []string{"client", "run", "--data", c.Data, "--account", account}
	for _, url := range c.Join {
		r, err := manage.Connect(remote.Config{URLs: []string{url}, PlainHTTP: c.PlainHTTP}) // checks the URL without sending anything
		if err != nil {
			return nil, fmt.Errorf("--join: %w", err)
		}
		r.Close()
		args = append(args, "--join", url)
	}
	if c.Name != "" {
		args = append(args, "--name", c.Name)
	}
	if c.Trail != "" {
		args = append(args, "--trail", c.Trail)
	}
	args = append(args, "--page", c.Page)
	if c.PlainHTTP {
		args = append(args, "--plain-http")
	}
	if c.Setup {
		args = append(args, "--setup")
	}
	if c.Verbose {
		args = append(args, "--verbose")
	}
	return args, nil
}

type uninstallCommand struct{}

func (*uninstallCommand) Run(a *app) error {
	u := service.New(service.SystemWide())
	if err := u.Uninstall(a.Context); err != nil {
		return err
	}
	a.Print(struct {
		Account string `json:"account"`
		Data    string `json:"data"`
		Service string `json:"service"`
	}{u.Account, u.Data, service.Name})
	a.Say("The client has stopped, and will no longer start automatically.")
	a.Say("Your account's key is still in %s, and other data in %s, unless you chose other locations.", u.Account, u.Data)
	if !u.System {
		a.Say("To start the client manually: sheaf client")
	}
	return nil
}
