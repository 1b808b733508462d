package desktop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
)

type pauseCommand struct {
	For string `arg:"" optional:"" help:"How long to pause, such as 30m, 8h or 3d. Default: until you resume." placeholder:"TIME"`
	dataFlag
}

func (c *pauseCommand) Run(a *app) error {
	change := control.Change{Paused: new(true)}
	if c.For == "" {
		return c.change(a, change, "Paused: nothing runs until sheaf client resume")
	}
	length, err := quantity.Duration(c.For)
	if err != nil || length <= 0 || length > 366*24*time.Hour {
		return terminal.Usagef("invalid pause duration %.40q; expected a value such as 30m, 8h or 3d", c.For)
	}
	until := time.Now().Add(length).Truncate(time.Second)
	change.PausedUntil = new(until.UTC())
	return c.change(a, change, fmt.Sprintf("Paused until %s. To resume sooner: sheaf client resume", until.Format("15:04 on 2 January")))
}

type resumeCommand struct{ dataFlag }

func (c *resumeCommand) Run(a *app) error {
	return c.change(a, control.Change{Paused: new(false), Finishing: new(false)}, "Resumed.")
}

type finishCommand struct{ dataFlag }

func (c *finishCommand) Run(a *app) error {
	if _, err := control.Ask(a.Context, c.Data, nil); err != nil {
		return notRunning(err)
	}
	return c.change(a, control.Change{Finishing: new(true)}, "The client will finish its current tasks without taking new ones, and then exit.")
}

type presetCommand struct {
	Preset string `arg:"" enum:"quiet,standard,max" help:"quiet: you will not notice the client. standard: half of the CPUs, fewer while you use the machine. max: all CPUs."`
	dataFlag
}

func (c *presetCommand) Run(a *app) error {
	return c.changeAndShow(a, control.Change{Preset: c.Preset}, func(r control.Rules) {
		for _, p := range r.Presets {
			if p.Name == c.Preset {
				a.Say("The preset is now %s: %s.", p.Name, p.About)
			}
		}
		sayUnmeasurable(a, r)
	})
}

type noticesCommand struct {
	Turn string `arg:"" optional:"" help:"on or off. If omitted, shows the current setting." placeholder:"on|off"`
	dataFlag
}

func (c *noticesCommand) Run(a *app) error {
	if !slices.Contains([]string{"", "on", "off"}, c.Turn) {
		return terminal.Usagef("notices can be on or off, not %.40q", c.Turn)
	}
	if _, _, err := c.ask(a, nil); err != nil {
		return err
	}
	if c.Turn != "" {
		if err := steer.SetNotices(c.Data, c.Turn == "on"); err != nil {
			return err
		}
	}
	on := steer.Notices(c.Data)
	a.Print(struct {
		Notices bool `json:"notices"`
	}{on})
	if on {
		a.Say("Notifications are on: you are notified once when the client needs attention. To turn them off: sheaf client notices off")
	} else {
		a.Say("Notifications are off. To turn them on: sheaf client notices on")
	}
	return nil
}

type setCommand struct {
	Settings []string `arg:"" optional:"" help:"Settings to change, such as cores=2." placeholder:"NAME=VALUE"`
	dataFlag
}

func (c *setCommand) Run(a *app) error {
	change := control.Change{}
	for _, s := range c.Settings {
		name, value, ok := strings.Cut(s, "=")
		if !ok {
			return terminal.Usagef("invalid setting %q; expected NAME=VALUE, such as cores=2", s)
		}
		change.Set = append(change.Set, control.Setting{Name: strings.TrimSpace(name), Value: value})
	}
	for _, s := range change.Set {
		// A running client would refuse it too, but in text that has no code. Scripts rely on the exit code.
		if err := settings.Choose(new(plan.Rules), s.Name, s.Value); err != nil {
			return terminal.WithExit(publisher.CodeUsage.Errorf("%w", err), terminal.ExitFailed)
		}
	}
	return c.changeAndShow(a, change, func(r control.Rules) {
		if len(change.Set) > 0 {
			r.Settings = slices.DeleteFunc(r.Settings, func(s settings.Setting) bool {
				return !slices.ContainsFunc(change.Set, func(c control.Setting) bool { return c.Name == s.Name })
			})
			r.Unfelt = "" // mentioned only when all settings are listed
		}
		sayRules(a, r)
		if gpu := settings.Values(r.Settings)["gpu"]; len(change.Set) > 0 && gpu != "" && gpu != "no" {
			a.Say("\n%s", settings.CardTerms)
		}
	})
}

// sayRules prints a table of settings, followed by any warnings.
func sayRules(a *app, r control.Rules) {
	var rows [][]string
	var shown plan.Rules
	for _, s := range r.Settings {
		rows = append(rows, []string{s.Name, cmp.Or(s.Value, "-"), s.About})
		_ = settings.Set(&shown, s.Name, s.Value) // a setting that stays zero causes no warning
	}
	a.Table([]string{"SETTING", "VALUE", ""}, rows)
	for _, warning := range excessWarnings(shown, machine.ForTasks(0)) {
		a.Say("\n%s", warning)
	}
	sayUnmeasurable(a, r)
}

// sayUnmeasurable prints which conditions this machine cannot detect, and the consequence.
func sayUnmeasurable(a *app, r control.Rules) {
	if r.Missing != "" {
		a.Say("\n%s Change that setting to any, yes or an empty value.", r.MissingText())
	} else if r.Unfelt != "" {
		a.Say("\n%s", r.UnfeltText())
	}
}
