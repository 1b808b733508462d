package desktop

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/service"
	"github.com/sheafgrid/sheaf/addons/desktop/startup"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// runState is the outcome of the start and stop commands.
type runState struct {
	Changed bool   `json:"changed"`
	Data    string `json:"data"`
	Logs    string `json:"logs,omitempty"`
	Running bool   `json:"running"`
}

type startCommand struct{ RunCommand }

func (c *startCommand) Run(a *app, parsed *kong.Context) error {
	c.Data = cmp.Or(c.Data, DefaultData())
	running, err := manage.IsRunning(a.Context, c.Data)
	unit, flag, logs := service.Of(c.Data), settingFlag(parsed), supervise.LogFile(c.Data)
	switch {
	case err != nil:
		return err
	case running && flag != "":
		return fmt.Errorf("the client is already running, so --%s would have no effect. Stop it first: sheaf client stop", flag)
	case running:
		a.Print(runState{Data: c.Data, Running: true})
		a.Say("The client is already running.")
		return nil
	case unit == nil:
		err = c.inBackground(a, settingFlag(parsed, ruleFlags...) == "")
	case flag != "":
		return terminal.Usagef("--%s: the service starts with the flags it was installed with. Leave out the flag, or remove the service first: %s", flag, unit.Command("uninstall"))
	default:
		logs, err = unit.Logs(), unit.Start(a.Context)
	}
	if err != nil {
		return err
	}
	a.Print(runState{Changed: true, Data: c.Data, Logs: logs, Running: true})
	a.Say("The client is running in the background.")
	if !manage.HasRun(c.Data) {
		a.Say("It has no cluster yet. Choose one on its page.")
	}
	a.Item("page", "sheaf client open")
	a.Item("stop", "sheaf client stop")
	a.Item("log", "%s", logs)
	warnIfElevated(a)
	return nil
}

func warnIfElevated(a *app) {
	if service.Elevated() {
		a.Say("The client has inherited this terminal's administrator rights, which it does not need. Stop it, and start it again from an ordinary terminal.")
	}
}

// inBackground starts a supervised client. If asBefore is set, it repeats the flags of the last start.
func (c *startCommand) inBackground(a *app, asBefore bool) error {
	if c.RefereeFor != "" {
		return terminal.Usagef("--referee-for: this command cannot start a referee; use: sheaf client run")
	}
	if err := checkDataDir(c.Data); err != nil {
		return err
	}
	c.Setup = true
	if err := c.CheckFlags(); err != nil {
		return badUsage(err)
	}
	args, err := c.backgroundArgs(c.Account)
	if err != nil {
		return badUsage(err)
	}
	if asBefore {
		last, err := startup.LastArgs(c.Data)
		if err != nil {
			return err
		}
		if last != nil {
			args = last
		}
	}
	if err := c.checkJoin(a); err != nil {
		return err
	}
	c.skipRepeatedFlags(a)
	if err := service.StartInBackground(a.Context, c.Data, args, c.ownRules); err != nil {
		return err
	}
	return c.given.Save(c.Data)
}

// ruleFlags are saved in the owner's rules instead of being passed to the client.
var ruleFlags = []string{"allow", "allow-native", "cores", "memory", "gpu", "partners"}

// settingFlag returns the name of the first given flag that changes how the client runs and is not ignored, or "".
func settingFlag(parsed *kong.Context, ignored ...string) string {
	ignored = append([]string{"data", "json", "setup"}, ignored...)
	for _, p := range parsed.Path {
		if p.Flag != nil && !slices.Contains(ignored, p.Flag.Name) {
			return p.Flag.Name
		}
	}
	return ""
}

type stopCommand struct {
	dataFlag
	Installed bool `hidden:"" help:"Stop the client that starts at sign-in, wherever its data is. Newer Windows installers rely on this flag."`
}

func (c *stopCommand) Run(a *app) error {
	if c.Installed {
		installed, _ := startup.Load("") // falls back to the default client
		c.Data = installed.Dir
	}
	before, _ := control.Ask(a.Context, c.Data, nil) // it may not be running
	wasRunning, err := service.Stop(a.Context, c.Data)
	if err != nil {
		return err
	}
	a.Print(runState{Changed: wasRunning, Data: c.Data})
	if wasRunning {
		a.Say("The client has stopped. To start it again: sheaf client start")
		sayLost(a, before)
	} else {
		a.Say("No client is running in %s.", c.Data)
	}
	return nil
}

// sayLost tells the owner what a stop has cost, given the status just before it.
func sayLost(a *app, s control.Status) {
	tasks, work := 0, time.Duration(0)
	for _, t := range s.Tasks {
		if t.Seconds >= 1 && !t.Resumable {
			tasks, work = tasks+1, work+time.Duration(t.Seconds)*time.Second
		}
	}
	if tasks > 0 {
		a.Say("%s no recent checkpoint, so up to %s of computing will be repeated.", terminal.Count(tasks, "task had", "tasks had"), quantity.DurationText(work))
	}
}

// superviseCommand is the process that startCommand leaves in the background.
type superviseCommand struct {
	Args []string `arg:"" help:"The client's command line."`
	dataFlag
}

func (c *superviseCommand) Run(a *app) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	s, err := supervise.Client{Program: program, Dir: c.Data, Args: c.Args}.Claim(a.Context)
	if err != nil {
		return err
	}
	return s.Run(a.Context)
}
