package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/machine"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/client/steer"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type clientStatusCommand struct{ steerFlags }

func (c *clientStatusCommand) Run(a *app) error {
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(s)
		return nil
	}
	sayWhy(a, s)
	a.Say("")
	if running {
		a.Item("machine", "%s, of account %s", s.Host, s.Account)
		a.Item("results", "%d since it was started, %d of them taken by the cluster so far", s.Computed, s.Accepted)
	}
	a.Item("projects", "%s", projectsText(s.Rules))
	if s.Card != nil {
		a.Item("graphics", "%s", cardText(s.Card))
	}
	if s.CacheFailure != "" {
		a.Item("cache", "failed when it was last used, so other sources took over: %s. Check it with: sheaf client doctor", s.CacheFailure)
	}
	cardAllowed := slices.ContainsFunc(s.Rules.Settings, func(one plan.Setting) bool { return one.Name == "gpu" && one.Value != "no" })
	var limits []string
	for _, one := range s.Rules.Settings {
		if one.Value != "" && one.Value != "any" && (cardAllowed || !ofCard(one)) {
			limits = append(limits, one.Name+" "+one.Value)
		}
	}
	a.Item("limits", "%s", strings.Join(limits, ", "))
	if len(s.Tasks) == 0 {
		return nil
	}
	a.Say("")
	sayTasks(a, s.Tasks)
	return nil
}

type clientWhyCommand struct{ steerFlags }

func (c *clientWhyCommand) Run(a *app) error {
	s, _, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(struct {
			Code     plan.Code `json:"reason"`
			Text     string    `json:"text"`
			Change   string    `json:"change,omitempty"`   // what would change it
			Programs []string  `json:"programs,omitempty"` // that it makes way for
		}{s.Code, s.Text, a.Rewritten(wouldChange[s.Code]), inTheWay(s.Code)})
		return nil
	}
	sayWhy(a, s)
	return nil
}

func sayWhy(a *app, s control.Status) {
	if s.Mistake != "" {
		a.Say("The rules file has a mistake, so the earlier rules still apply: %s", s.Mistake)
	}
	a.Say("%s", s.Text)
	if names := inTheWay(s.Code); len(names) > 0 {
		a.Say("Busiest now: %s.", strings.Join(names, ", "))
	}
	if what := wouldChange[s.Code]; what != "" {
		a.Say("%s", what)
	}
}

// inTheWay are the programs that tasks make way for, where that is the reason.
func inTheWay(why plan.Code) []string {
	if why != plan.CodeLoad && why != plan.CodeCrowded {
		return nil
	}
	return machine.Busiest()
}

// wouldChange says what the owner can do about a reason.
var wouldChange = map[plan.Code]string{
	plan.CodePaused:    "To go on: sheaf client resume",
	plan.CodeNoProject: "To let one compute here: sheaf client allow PROJECT",
	plan.CodeNoCores:   "To offer some: sheaf client set cores=2",
	plan.CodeNoMemory:  "To offer some: sheaf client set memory_mib=1024",
	plan.CodeInUse:     "To compute meanwhile, too: sheaf client set cores_in_use=1",
	plan.CodeBattery:   "To compute on battery, too: sheaf client set on_battery=50",
	plan.CodeVolume:    "To let more through: sheaf client set network_mib_per_day=1000, or any",
	plan.CodeMetered:   "To transfer over such networks, too: sheaf client set metered=yes",
	plan.CodeLoad:      "To compute beside them: sheaf client set others_percent=any",
	plan.CodeCrowded:   "To compute beside them: sheaf client set others_percent=any",
	plan.CodeHeat:      "To let them get hotter: sheaf client set celsius=90, or any",
	plan.CodePrograms:  "To compute beside it: sheaf client set unless_running=",
	plan.CodeHours:     "To compute at any time: sheaf client set hours=",
	plan.CodePower:     "To take any power: sheaf client set power_below=any power_hours=any",
	plan.CodeSun:       "To compute without the sun, too: sheaf client set solar_watts=any",
	plan.CodeUnknown:   "To see which setting needs it, and to change it: sheaf client set",
	plan.CodeFinishing: "To take new work again: sheaf client resume",
}

func projectsText(r control.Rules) string {
	text := strings.Join(r.Projects, ", ")
	switch {
	case r.All:
		text = "all"
	case text == "":
		text = "none"
	}
	if len(r.Native) > 0 {
		text += "; native programs of " + strings.Join(r.Native, ", ")
	}
	if len(r.Weights) > 0 {
		text += "; by weight, " + weightsText(r.Weights)
	}
	return text
}

// weightsText names weights: a 3, b 2, others 1.
func weightsText(weights map[string]int) (text string) {
	for _, p := range slices.Sorted(maps.Keys(weights)) {
		text += fmt.Sprintf("%s %d, ", p, weights[p])
	}
	return text + "others 1"
}

type clientPauseCommand struct {
	For string `arg:"" optional:"" help:"How long, such as 30m, 8h or 3d. Without it, until you resume." placeholder:"TIME"`
	steerFlags
}

func (c *clientPauseCommand) Run(a *app) error {
	length, err := pauseOf(c.For)
	if err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	paused, change := true, control.Change{}
	change.Paused = &paused
	done := "Paused: nothing runs until sheaf client resume"
	if length > 0 {
		until := time.Now().Add(length).UTC().Truncate(time.Second)
		change.PausedUntil = &until
		done = fmt.Sprintf("Paused until %s. To go on sooner: sheaf client resume", until.Local().Format("15:04 on 2 January"))
	}
	return c.steer(a, change, done)
}

// pauseOf reads how long a pause is to last; nothing: until it is resumed.
func pauseOf(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := quantity.Duration(text)
	if err != nil || d <= 0 || d > 366*24*time.Hour {
		return 0, fmt.Errorf("%.40q is no length of a pause; write it as 30m, 8h or 3d", text)
	}
	return d, nil
}

type clientResumeCommand struct{ steerFlags }

func (c *clientResumeCommand) Run(a *app) error {
	no := false
	return c.steer(a, control.Change{Paused: &no, Finishing: &no}, "It continues.")
}

type clientFinishCommand struct{ steerFlags }

func (c *clientFinishCommand) Run(a *app) error {
	yes := true
	if _, err := control.Ask(a.Context, c.Data, nil); err != nil {
		return notRunning(err)
	}
	return c.steer(a, control.Change{Finishing: &yes}, "It finishes its tasks, takes no new ones, and then ends.")
}

type clientPresetCommand struct {
	Preset string `arg:"" enum:"quiet,standard,max" help:"quiet: you will not notice it. standard: half of the processors, fewer while you use the machine. max: all processors."`
	steerFlags
}

func (c *clientPresetCommand) Run(a *app) error {
	return c.steerAndShow(a, control.Change{Preset: c.Preset}, func(r control.Rules) {
		for _, p := range r.Presets {
			if p.Name == c.Preset {
				a.Say("The preset is %s now: %s.", p.Name, p.About)
			}
		}
		sayUnfelt(a, r)
	})
}

type clientNoticesCommand struct {
	Turn string `arg:"" optional:"" help:"on or off. Without it, shows which it is." placeholder:"on|off"`
	steerFlags
}

func (c *clientNoticesCommand) Run(a *app) error {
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
	a.Print(map[string]bool{"notices": on})
	if on {
		a.Say("Notices are on: a Linux desktop tells you once when the client needs you. To turn them off: sheaf client notices off")
	} else {
		a.Say("Notices are off. To turn them on: sheaf client notices on")
	}
	return nil
}

type clientSetCommand struct {
	Settings []string `arg:"" optional:"" help:"Settings to change, such as cores=2." placeholder:"NAME=VALUE"`
	steerFlags
}

func (c *clientSetCommand) Run(a *app) error {
	change := control.Change{}
	for _, s := range c.Settings {
		name, value, ok := strings.Cut(s, "=")
		if !ok {
			return terminal.Usagef("%q changes nothing; write it as NAME=VALUE, such as cores=2", s)
		}
		change.Set = append(change.Set, control.Setting{Name: strings.TrimSpace(name), Value: value})
	}
	return c.steerAndShow(a, change, func(r control.Rules) {
		if len(change.Set) > 0 {
			r.Settings = slices.DeleteFunc(r.Settings, func(s plan.Setting) bool {
				return !slices.ContainsFunc(change.Set, func(c control.Setting) bool { return c.Name == s.Name })
			})
			r.Unfelt = "" // it was not asked for
		}
		sayRules(a, r)
	})
}

// sayRules shows all limits and conditions.
func sayRules(a *app, r control.Rules) {
	var rows [][]string
	for _, s := range r.Settings {
		value := s.Value
		if value == "" {
			value = "-"
		}
		rows = append(rows, []string{s.Name, value, s.About})
	}
	a.Table([]string{"SETTING", "VALUE", ""}, rows)
	for _, s := range r.Settings {
		if n, err := strconv.Atoi(s.Value); err == nil && s.Name == "cores" && moreThan(machine.OwnLimits().Cores, n) != "" {
			a.Say("")
			a.Say("%s", moreThan(machine.OwnLimits().Cores, n))
		}
	}
	sayUnfelt(a, r)
}

// sayUnfelt says what this machine cannot measure, and what follows from that.
func sayUnfelt(a *app, r control.Rules) {
	if r.Missing != "" {
		a.Say("")
		a.Say("With these settings nothing runs, because one needs something that this machine cannot measure: %s. Set it to any, to yes, or to nothing.", r.Missing)
	} else if r.Unfelt != "" {
		a.Say("")
		a.Say("This machine cannot measure: %s. Presets leave out settings that need it, because nothing would run.", r.Unfelt)
	}
}

// clientCommands are what a volunteer does: run the client, and steer it from elsewhere.
type clientCommands struct {
	Run      clientCommand         `cmd:"" default:"withargs" help:"Let this machine compute for science. You can leave out the word run."`
	Status   clientStatusCommand   `cmd:"" help:"Show what the client does, and why."`
	Top      clientTopCommand      `cmd:"" help:"Watch the client live in this terminal."`
	Why      clientWhyCommand      `cmd:"" help:"Explain why it works or waits, and what would change that."`
	Tasks    clientTasksCommand    `cmd:"" help:"List its tasks, and why each runs or waits."`
	Credit   clientCreditCommand   `cmd:"" help:"Show what it earned each day, and what its results were part of."`
	Energy   clientEnergyCommand   `cmd:"" help:"Show how much electricity its tasks used each day."`
	Projects clientProjectsCommand `cmd:"" help:"List the cluster's projects, and which of them you allow."`
	Pause    clientPauseCommand    `cmd:"" help:"Stop all work at once, for some time or until you resume it."`
	Resume   clientResumeCommand   `cmd:"" help:"Continue after a pause."`
	Finish   clientFinishCommand   `cmd:"" help:"Finish the current tasks, then end."`
	Allow    clientAllowCommand    `cmd:"" help:"Allow projects to run here."`
	Deny     clientDenyCommand     `cmd:"" help:"Stop allowing projects."`
	Preset   clientPresetCommand   `cmd:"" help:"Choose a set of limits: quiet, standard or max."`
	Open     clientOpenCommand     `cmd:"" help:"Open the client's page in your browser."`
	Invite   clientInviteCommand   `cmd:"" help:"Print a link that lets a browser tab compute for your account."`
	Join     clientJoinCommand     `cmd:"" help:"Compute for another cluster as well."`
	Clusters clientClustersCommand `cmd:"" help:"List its clusters, and change the share of each."`
	Appear   clientAppearCommand   `cmd:"" help:"Show your name, and team, on the public list of volunteers."`
	Hide     clientHideCommand     `cmd:"" help:"Remove your name from the public list."`
	Leave    clientLeaveCommand    `cmd:"" help:"Stop for good, or leave one cluster."`
	Doctor   clientDoctorCommand   `cmd:"" help:"Find out what keeps this machine from working, and how to fix it."`
	Set      clientSetCommand      `cmd:"" help:"Show and change how much it may use, and when."`
	Notices  clientNoticesCommand  `cmd:"" help:"Turn notices on the desktop on or off."`
	Update   clientUpdateCommand   `cmd:"" help:"Update to the newest version."`

	Install   clientInstallCommand   `cmd:"" help:"Install the client as a service that starts by itself."`
	Uninstall clientUninstallCommand `cmd:"" help:"Remove the service. Your keys and data stay."`
}

// thisMachine is what presets must know of it.
func thisMachine() plan.Machine {
	m := machine.Open()
	defer m.Close()
	return known(m)
}

// knows is a machine that tells which senses it has.
type knows interface {
	Known(now time.Time) plan.Sense
}

func known(m knows) plan.Machine {
	here := ownMachine()
	here.Senses.Known = m.Known(time.Now())
	return here
}

// steerFlags name the client that is meant.
type steerFlags struct {
	Data string `help:"The client's data folder. Default: ${default}." default:"${clientHere}" type:"path" placeholder:"DIR"`
}

// clientHere is the data folder of the client that is meant where nobody names one: one's own, or, where there is none,
// that of the whole machine's service.
func clientHere(own, service string) string {
	if _, err := os.Stat(own); err == nil {
		return own
	}
	if _, err := os.Stat(service); err == nil {
		return filepath.Join(service, "client")
	}
	return own
}

// ask asks the client that is meant. Where none runs, a change holds from its next start on.
func (f *steerFlags) ask(a *app, change *control.Change) (s control.Status, running bool, err error) {
	ctx, cancel := context.WithTimeout(a.Context, 10*time.Second)
	defer cancel()
	s, err = control.Ask(ctx, f.Data, change)
	if !errors.Is(err, control.ErrNotRunning) {
		return s, true, err
	}
	path, m := rulesPath(f.Data), thisMachine()
	r, err := rules.Load(path, &m)
	if first := change != nil && len(change.Set)+len(change.Allow)+len(change.Preset) > 0; rules.Missing(err) && first {
		r = plan.Usual(&m) // whoever chooses limits may do so before the first start
		err = ownFolder(f.Data, coordinatorMark, "a coordinator")
	}
	if rules.Missing(err) {
		return s, false, fmt.Errorf("%w: %s. Start one with: sheaf client --join URL --allow PROJECT", control.ErrNotRunning, f.Data)
	}
	if err == nil && change != nil {
		if r, err = change.Apply(r, &m); err == nil {
			err = errors.Join(os.MkdirAll(f.Data, 0o700), rules.Save(path, r, &m))
		}
	}
	clusters, tasks := f.kept(r)
	return control.Status{Text: a.Rewritten(notRunningText(f.Data)), Rules: steer.View(r, &m), Tasks: tasks, Clusters: clusters, Notices: steer.Notices(f.Data)}, false, err
}

// steer changes something, and says in a sentence what holds now.
func (f *steerFlags) steer(a *app, change control.Change, done string) error {
	return f.steerAndShow(a, change, func(control.Rules) { a.Say("%s", done) })
}

// steerAndShow changes something, and shows what holds now.
func (f *steerFlags) steerAndShow(a *app, change control.Change, show func(control.Rules)) error {
	aside := rules.Aside(rulesPath(f.Data))
	before, _ := os.Stat(aside)
	s, running, err := f.ask(a, &change)
	if err != nil {
		return err
	}
	a.Print(s)
	show(s.Rules)
	if now, err := os.Stat(aside); err == nil && (before == nil || !os.SameFile(before, now)) {
		a.Say("The rules file had to be written anew. Your old one, with your comments, is in %s.", aside)
	}
	if !running {
		a.Say("No client runs with %s. The change takes effect when it starts.", f.Data)
	}
	return nil
}
