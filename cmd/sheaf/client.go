package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/diary"
	"github.com/sheafgrid/sheaf/client/machine"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/power"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/client/steer"
	"github.com/sheafgrid/sheaf/client/update"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/gpu"
	"github.com/sheafgrid/sheaf/internal/lab/liar"
	"github.com/sheafgrid/sheaf/internal/lab/script"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/usage"
	"github.com/sheafgrid/sheaf/internal/yamlfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"golang.org/x/sync/errgroup"
)

type clientCommand struct {
	Join        []string  `help:"URL of any coordinator of the cluster. Needed only the first time." placeholder:"URL"`
	Allow       []string  `help:"Projects that may run here, separated by commas, or all." placeholder:"PROJECT"`
	AllowNative []string  `help:"Projects that may also run native programs here, separated by commas. Native programs cannot see your files or use the network, but only the kernel holds them back. Linux only." placeholder:"PROJECT"`
	RefereeFor  string    `help:"Do not volunteer, but decide where volunteers' results differ in this project of yours." placeholder:"PROJECT"`
	Account     string    `help:"File with your account's key, created if necessary. Use the same one on all your machines. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	Data        string    `help:"Folder for the client's data. Default: ${dataHome}/client; another one with --referee-for." type:"path" placeholder:"DIR"`
	Cores       int       `help:"How many tasks run at once. At first, half of the processors." default:"0" placeholder:"N"`
	Memory      *sizeFlag `help:"How much memory a task may use, in MiB or with a unit, such as 2GiB. At first, 1 GiB." placeholder:"SIZE"`
	GPU         bool      `name:"gpu" help:"Let tasks multiply matrices on the graphics card, as with: sheaf client set gpu=yes. Linux only."`
	Name        string    `help:"Public name of this machine and account. By default, one is made up." placeholder:"NAME"`
	Trail       string    `help:"Write each accepted report to this file, as a line of JSON." type:"path" placeholder:"FILE"`
	Page        string    `help:"Address of the client's page, on this machine only; or off. If the port is in use, it takes another one." default:"127.0.0.1:7780" placeholder:"HOST:PORT"`
	Verbose     bool      `help:"Log everything that the client does." short:"v"`
	plainFlag
	machineFlags

	Lie     int    `hidden:"" help:"Return wrong results for so many of a hundred tasks; for demonstrations on one machine."`
	LieSeed uint64 `hidden:"" default:"1" help:"About which tasks, and what; clients with the same number agree."`
	LieFrom uint64 `hidden:"" help:"After so many tasks."`
}

// Run volunteers this machine until it is interrupted.
func (c *clientCommand) Run(a *app) error {
	terminal.OutliveReaders()
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	switch {
	case c.Data == "" && c.RefereeFor != "":
		c.Data = filepath.Join(dataHome(), "referee-"+c.RefereeFor)
	case c.Data == "":
		c.Data = filepath.Join(dataHome(), "client")
	}
	a.Rewrite = aimAt(c.Data)
	if err := ownFolder(c.Data, coordinatorMark, "a coordinator"); err != nil {
		return err
	}
	c.Account, c.Name = keyOf(c.Data, c.Account), nameOf(c.Data, c.Name)
	if _, err := c.rules(); err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	if err := c.checkJoin(); err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	feels, awake, err := c.feeler(a.Context, c.Data)
	if err != nil {
		return err
	}
	defer feels.Close()
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	here := known(feels)
	own, err := c.ownRules(&here)
	if err != nil {
		return err
	}
	screen := newClientScreen(a)
	log := screen.logger(c.Verbose)
	if len(own.Native) > 0 {
		if err := (sandbox.Runner{Command: command, Eager: true}).TryNative(a.Context); err != nil {
			a.Say("Native programs are left out: %v.", err)
			screen.noNative = true
		}
	}
	cluster, err := c.introduce(a, log, own)
	if err != nil {
		return err
	}
	if c.RefereeFor != "" {
		a.Say("It is a referee: it computes only tasks for which volunteers returned different results.")
	}
	group, err := sandbox.OwnGroup()
	if err != nil {
		log.Warn("the system gave this client a control group that it cannot use; it watches its tasks by itself", "error", err)
	}
	owner := &steer.Client{Rules: rulesPath(c.Data), Here: here, Intensity: feels.Intensity}
	if owner.Diary, err = diary.Open(filepath.Join(c.Data, diary.FileName)); err != nil {
		log.Warn("the record of earlier days cannot be read", "error", err)
	}
	var returns atomic.Bool // it ends for a new version, or is one on trial: it is started again at once
	returns.Store(os.Getenv(update.TrialMark) != "")
	code := sandbox.NewCodeCache(filepath.Join(c.Data, "code"), codeRoom)
	tell := func(e client.Event) { screen.event(e); owner.Event(e) }
	card := gpu.NewLender(gpu.Helper{}, func(why error) { tell(client.CardEvent(why)) })
	defer card.Allow(gpu.Off, false)
	cfg := client.Config{
		Dir: c.Data, URLs: c.Join, PlainHTTP: c.PlainHTTP, AccountKey: c.Account, AccountName: c.Name, HostName: c.Name, Version: version,
		Referee: c.RefereeFor, Rules: own, Sandbox: sandbox.Runner{Command: command, Code: code, Group: group, Card: card}, Code: code, Random: newRandom(), Logger: log, Trail: c.Trail,
		Observe: screen.event, Feel: feels.Feel, Slept: machine.Slept, Card: card,
		Processors: processors(), Returns: returns.Load,
		RunsImages: sync.OnceValue(func() bool {
			err := imageTrouble(a, c.Data)
			if err != nil {
				screen.say(fmt.Sprintf("Container images are left out: %v. Once that is mended, start the client again.", err))
			}
			return err == nil
		}),
		Sense: func() plan.Machine {
			m := plan.Machine{Cores: here.Cores, Memory: here.Memory, Asleep: !awake()}
			if !screen.noNative {
				m.Platform = sandbox.NativePlatform()
			}
			return m
		},
	}
	if c.Lie > 0 {
		lies := liar.Lies{Seed: c.LieSeed, Percent: c.Lie, After: c.LieFrom}
		if err := lies.Install(&cfg); err != nil {
			return terminal.WithExit(err, terminal.ExitUsage)
		}
	}
	owner.Config = cfg
	if err := owner.Open(); err != nil {
		if errors.Is(err, client.ErrBadConfig) {
			return terminal.WithExit(err, terminal.ExitUsage)
		}
		return err
	}
	if err := errors.Join(rules.Save(rulesPath(c.Data), own, &here), keepKeyOf(c.Data, c.Account), keepNameOf(c.Data, c.Name)); err != nil {
		return errors.Join(fmt.Errorf("keeping the rules: %w", err), owner.Close())
	}
	st := owner.Status()
	if !st.Cluster.IsZero() && !cluster.IsZero() && st.Cluster != cluster {
		return errors.Join(fmt.Errorf("the data folder %s belongs to cluster %s, and %s is another cluster (%s). To compute for both, by share: sheaf client join %s. Or give it a folder of its own with --data DIR",
			c.Data, st.Cluster, c.Join[0], cluster, c.Join[0]), owner.Close())
	}
	a.Say("This machine is %s, of account %s. Its keys and journal are in %s.", st.Host, st.Account, c.Data)
	show, err := c.page(a, owner, log)
	if err != nil {
		return errors.Join(terminal.WithExit(err, terminal.ExitUsage), owner.Close())
	}
	g, ctx := errgroup.WithContext(a.Context)
	ctx, stop := context.WithCancel(ctx)
	g.Go(func() error {
		defer stop()
		err := owner.Run(ctx)
		if err != nil && ctx.Err() == nil && c.hasOwner() {
			owner.NotifyEnd(ctx, machine.Notify, err)
		}
		return err
	})
	if c.hasOwner() {
		g.Go(func() error { owner.Notify(ctx, machine.Notify); return nil })
	}
	g.Go(func() error { owner.Tally(ctx); return nil })
	g.Go(func() error { return screen.follow(ctx, owner) })
	newer := newUpdates(c.Data, log)
	g.Go(func() error { newer.follow(ctx, owner, func() { returns.Store(true); stop() }); return nil })
	g.Go(func() error { machine.FollowSleep(ctx, owner); return nil })
	g.Go(func() error { followMachine(ctx, feels, tell); return nil })
	g.Go(func() error { feels.Run(ctx); return nil })
	g.Go(func() error { owner.Follow(ctx, log); return nil })
	g.Go(func() error { owner.Write(ctx, log); return nil })
	g.Go(func() error { return show(ctx) })
	g.Go(func() error {
		listener, err := control.Listen(c.Data)
		if err == nil {
			err = control.Serve(ctx, listener, owner)
		}
		if err != nil {
			log.Warn("it cannot be steered from elsewhere", "error", err)
		}
		return nil
	})
	err = g.Wait()
	kept := len(owner.Status().Tasks)
	err = errors.Join(err, owner.Close())
	screen.end()
	if err == nil && a.Context.Err() == nil {
		err = newer.take(a)
	}
	if a.Context.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
		if kept == 0 {
			a.Say("Stopped. No task is left here.")
		} else {
			a.Say("Stopped. Left for the next start: %s, in %s.", terminal.Plural(kept, "task"), c.Data)
		}
		if c.RefereeFor != "" {
			a.Say("For an hour, tasks of %s on which volunteers disagree wait for this referee. Then more volunteers decide.", c.RefereeFor)
		}
		return nil // Ctrl-C is how a volunteer ends it
	}
	return err
}

// hasOwner reports whether somebody is to get its notices. Clients of demonstrations, tests and trials show none.
func (c *clientCommand) hasOwner() bool {
	return c.Machine == "" && c.Lie == 0 && os.Getenv(sandbox.Urgent) == "" && os.Getenv(update.TrialMark) == ""
}

// processors tells tasks what other programs need, unless somebody waits for them.
func processors() func() (usage.Machine, error) {
	if os.Getenv(sandbox.Urgent) != "" {
		return nil
	}
	return usage.Now
}

// checkJoin wants an address the first time.
func (c *clientCommand) checkJoin() error {
	if len(c.Join) > 0 {
		return nil
	}
	if _, err := os.Stat(filepath.Join(c.Data, clientMark)); err != nil {
		return errors.New("which cluster? Name one of its coordinators with --join URL")
	}
	return nil
}

func (c *clientCommand) rules() (plan.Rules, error) {
	memory := sizeFlag(plan.UsualMemory)
	if c.Memory != nil {
		memory = *c.Memory
	}
	if err := memory.checkMemory(); err != nil {
		return plan.Rules{}, err
	}
	r := plan.Rules{Cores: c.Cores, Memory: uint64(memory), When: plan.Conditions{Grace: plan.UsualGrace, Load: plan.AllLoad}}
	if c.Cores == 0 {
		r.Cores = max(1, ownMachine().Cores/2)
	}
	if c.RefereeFor != "" {
		if len(c.Allow)+len(c.AllowNative) > 0 {
			return r, errors.New("--referee-for: a referee computes for no project but its own; leave --allow and --allow-native out, or start another client for them")
		}
		if err := task.CheckHandle(c.RefereeFor); err != nil {
			return r, fmt.Errorf("--referee-for: %w", err)
		}
		r.Allow = []string{c.RefereeFor}
	}
	for _, p := range c.Allow {
		if p == "all" {
			r.AllowAll = true
		} else {
			r.Allow = append(r.Allow, p)
		}
	}
	for _, p := range c.AllowNative {
		if p == "all" {
			return r, errors.New("--allow-native all: native programs are allowed for one project at a time; name those that you trust")
		}
		r.Native = append(r.Native, p)
		if !r.Allows(p) {
			r.Allow = append(r.Allow, p)
		}
	}
	return r, r.Validate()
}

// introduce says what this machine will run and for whom, before it does. A cluster that does not answer now is no
// reason not to start: it will.
func (c *clientCommand) introduce(a *app, log *slog.Logger, rules plan.Rules) (cluster task.ClusterID, err error) {
	if len(c.Join) == 0 {
		a.Say("It continues with the cluster that it knows.")
		sayAllowed(a, rules, nil)
		return cluster, nil
	}
	r, err := remote.Open(remote.Config{URLs: c.Join, PlainHTTP: c.PlainHTTP, Patience: 5 * time.Second, Random: newRandom(), Logger: log})
	if err != nil {
		return cluster, terminal.WithExit(err, terminal.ExitUsage)
	}
	defer r.Close()
	view, err := r.Cluster(a.Context)
	switch {
	case errors.Is(err, remote.ErrUnreachable):
		a.Say("%v. The client keeps trying.", err)
		sayAllowed(a, rules, nil)
		return cluster, nil
	case err != nil && a.Context.Err() == nil && isThere(filepath.Join(c.Data, clientMark)): // a service repeats its first --join
		a.Say("The address in --join does not work (%v). Trying the coordinators that this client already knows.", err)
		sayAllowed(a, rules, nil)
		return cluster, nil
	case err != nil:
		return cluster, err
	}
	projects := []protocol.ProjectView{}
	if err := r.GetJSON(a.Context, protocol.PathProjects, &projects, nil); err != nil {
		return view.Cluster, nil // what there is to run is said by the cluster later
	}
	if text := missingProject(c.RefereeFor, projects); c.RefereeFor != "" && text != "" {
		return view.Cluster, fmt.Errorf("--referee-for %s: %s A project begins with its first job: submit that, with the same account", c.RefereeFor, text)
	}
	a.Say("Cluster %s.", view.Cluster)
	sayAllowed(a, rules, projects)
	return view.Cluster, nil
}

// machineFlags put a scripted machine in place of the real one.
type machineFlags struct {
	Machine string        `help:"For tests: simulate the machine that this file describes, as in examples/machines." type:"path" placeholder:"FILE"`
	Day     time.Duration `help:"With --machine: how long a simulated day takes, such as 10m. It starts on Monday at 8:00." placeholder:"TIME"`
}

// feeler feels what a machine does besides: machine.Machine, or a script.
type feeler interface {
	Feel(now time.Time, c *plan.Conditions) plan.Senses
	Known(now time.Time) plan.Sense
	Intensity(now time.Time) (grams int, from string) // of its electricity, and who says so
	Run(ctx context.Context)                          // asks for that
	Close()
}

// ownMachine is what tasks may take of this one. A quarter of the memory stays for everything else.
func ownMachine() plan.Machine {
	l := machine.OwnLimits()
	return plan.Machine{Cores: l.Cores, Memory: l.Memory / 4 * 3}
}

// followMachine tells what happens on a machine that is played, until ctx ends.
func followMachine(ctx context.Context, f feeler, tell func(client.Event)) {
	p, played := f.(*script.Player)
	if !played {
		return
	}
	for when, what := range p.Changes(time.Now()) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(when)):
		}
		if what != "" {
			tell(client.Event{Kind: client.EventMachine, Text: what})
		}
	}
}

// realMachine is this one, with the electricity that its owner's rules name.
type realMachine struct {
	*machine.Machine
	*power.Power
}

// Feel feels both.
func (m realMachine) Feel(now time.Time, c *plan.Conditions) plan.Senses {
	return m.Power.Feel(now, c, m.Machine.Feel(now, c))
}

// feeler is the machine that was asked for, and whether that is on. data is the client's folder.
func (f *machineFlags) feeler(ctx context.Context, data string) (_ feeler, awake func() bool, err error) {
	switch {
	case f.Day != 0 && (f.Machine == "" || f.Day < time.Minute || f.Day > 24*time.Hour):
		return nil, nil, terminal.Usagef("--day %s: it takes 1m to 24h, and only the day of a machine that --machine names can be shortened", f.Day)
	case f.Machine == "":
		return realMachine{machine.Open(), power.New(data, newRandom())}, func() bool { return true }, nil
	}
	b, err := fsutil.ReadSmall(ctx, f.Machine, script.MaxFile)
	if err != nil {
		return nil, nil, terminal.Usagef("--machine: %w", err)
	}
	s, err := script.Parse(b, time.Local)
	if err != nil {
		return nil, nil, terminal.Usagef("%s: %w", f.Machine, err)
	}
	p := s.Play(time.Now(), f.Day)
	return p, func() bool { return p.Awake(time.Now()) }, nil
}

// sayAllowed says what will run on a volunteer's machine, and how much of it. projects are those of the cluster; nil
// where it could not be asked.
func sayAllowed(a *app, rules plan.Rules, projects []protocol.ProjectView) {
	if rules.Paused && (rules.PausedUntil.IsZero() || time.Now().Before(rules.PausedUntil)) {
		a.Say("It is paused. To go on: sheaf client resume")
	}
	here := ownMachine()
	a.Say("On up to %s, at the lowest priority, with up to %s of memory for each task, it will run:", terminal.Plural(rules.Cores, "core"), quantity.BytesText(int64(here.Offers(&rules))))
	for _, p := range projects {
		if rules.Allows(p.Name) {
			text := p.Description
			if text == "" {
				text = "no description"
			}
			a.Say("    %-20s %s (by %s...)", p.Name, text, p.Owner.String()[:12])
		}
	}
	switch {
	case rules.AllowAll && projects == nil:
		a.Say("    every project of the cluster, because you allowed all.")
	case rules.AllowAll && len(projects) == 0:
		a.Say("    every future project, because you allowed all. The cluster has none yet.")
	case rules.AllowAll:
		a.Say("    and every future project, because you allowed all.")
	case len(rules.Allow) == 0:
		text := "nothing: you have allowed no project."
		if projects != nil {
			text += " Projects here: " + projectNames(projects) + "."
		}
		a.Say("    %s Allow some while it runs: sheaf client allow NAME, or all.", text)
	}
	for _, name := range rules.Allow {
		if projects == nil {
			a.Say("    %s", name)
		} else if text := missingProject(name, projects); text != "" {
			a.Say("    %-20s %s", name, text)
		}
	}
	if len(rules.Native) > 0 {
		a.Say("Native programs, which only the kernel holds back, may run of %s.", strings.Join(rules.Native, ", "))
	}
	if rules.When.Card.Allowed {
		a.Say("Tasks may multiply matrices on the graphics card. To turn that off: sheaf client set gpu=no")
	}
	if len(rules.Weights) > 0 {
		a.Say("Its work is divided by weight: %s.", weightsText(rules.Weights))
	}
	if text := rules.When.About(); text != "" {
		a.Say("When: %s. To change that: sheaf client preset, or set.", text)
	}
	for _, text := range doubts(rules, &here) {
		a.Say("%s", text)
	}
}

// doubts are what somebody perhaps did not mean who offers a machine.
func doubts(rules plan.Rules, m *plan.Machine) (texts []string) {
	if text := moreThan(m.Cores, rules.Cores); text != "" {
		texts = append(texts, text)
	}
	if m.Offers(&rules) < rules.Memory {
		texts = append(texts, fmt.Sprintf("This machine has %s for tasks, so no task gets more.", quantity.BytesText(int64(m.Memory))))
	}
	if rules.Memory < publisher.DefaultMemory {
		texts = append(texts, fmt.Sprintf("It gets only tasks that need so little memory. Most jobs ask for %s. Offer more with --memory.", quantity.BytesText(publisher.DefaultMemory)))
	}
	return texts
}

// moreThan says that there are not as many processors as somebody offers; "" where there are.
func moreThan(processors, offered int) string {
	if offered <= processors {
		return ""
	}
	return fmt.Sprintf("This machine has %s, so it runs no more tasks than that at once.", terminal.Plural(processors, "processor"))
}

// missingProject says of an allowed project that the cluster does not have it, and which one was perhaps meant; ""
// where it has.
func missingProject(name string, projects []protocol.ProjectView) string {
	var names []string
	for _, p := range projects {
		if p.Name == name {
			return ""
		}
		names = append(names, p.Name)
	}
	text := "this cluster does not have it yet"
	if meant := yamlfile.Nearest(name, names); meant != "" {
		return text + "; did you mean " + meant + "?"
	}
	return text + "; it has " + projectNames(projects) + "."
}

// projectNames are the names of the first projects, or that there is none.
func projectNames(projects []protocol.ProjectView) string {
	if len(projects) == 0 {
		return "none yet"
	}
	var names []string
	for _, p := range projects[:min(len(projects), 20)] {
		names = append(names, p.Name)
	}
	return strings.Join(names, ", ")
}
