package desktop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/doctor"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/page"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// RunCommand is "sheaf client run". The commands that start a client in the background take the same flags.
type RunCommand struct {
	Join        []string  `help:"URL of any coordinator of the cluster. Needed only the first time." placeholder:"URL"`
	Setup       bool      `help:"If the client has no cluster yet, wait until you choose one on its web page." rare:""`
	Allow       []string  `help:"Projects that may run here, separated by commas, or all. In batch mode, PROJECT@ADDRESS names a partner's project." placeholder:"PROJECT" group:"What may run here:"`
	AllowNative []string  `help:"Projects that may also run native programs here, separated by commas. Native programs cannot see your files or use the network, but are isolated only by the kernel. Linux only." placeholder:"PROJECT" group:"What may run here:"`
	Partners    bool      `help:"Also compute for the cluster's partners, as with: sheaf client partners on." group:"What may run here:"`
	RefereeFor  string    `help:"Instead of volunteering, act as a referee for your own project: settle disputes, and certify each job with a sample. With all, do that for the whole cluster, which takes a key that an admin has named a referee; it then runs native programs only for the projects in --allow-native." placeholder:"PROJECT" group:"What may run here:" rare:""`
	Account     string    `help:"File with your account's key, created if necessary. Use the same one on all your machines. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	Data        string    `help:"Directory for the client's data. Default: ${dataHome}/client, or a separate directory with --referee-for." type:"path" placeholder:"DIR"`
	Cores       int       `help:"How many tasks run at once. Initially half the number of CPUs." default:"0" placeholder:"N" group:"Resources:"`
	Memory      *cli.Size `help:"How much memory a task may use, in MiB or with a unit, such as 2GiB. Initially a third of the machine's, from 1 to 4 GiB." placeholder:"SIZE" group:"Resources:"`
	GPU         bool      `name:"gpu" help:"Let tasks run models on the GPU, as with: sheaf client set gpu=yes." group:"Resources:"`
	Name        string    `help:"Public name of this machine, and of the account if it is new. Default: a generated name." placeholder:"NAME"`
	Trail       string    `help:"Write each accepted report to this file, as a line of JSON." type:"path" placeholder:"FILE" group:"Debugging:" rare:""`
	Page        string    `help:"Loopback address for the client's web page, or off. If the port is in use, another one is chosen." default:"127.0.0.1:7780" placeholder:"HOST:PORT" rare:""`
	Verbose     bool      `help:"Log everything that the client does." short:"v" group:"Debugging:" rare:""`
	cli.PlainFlag
	machineFlags `group:"Debugging:"`

	Lie     int    `hidden:"" help:"Return wrong results for this percentage of tasks; for demonstrations on one machine."`
	LieSeed uint64 `hidden:"" default:"1" help:"Seed that selects the tasks and the wrong results; clients with the same seed agree."`
	LieFrom uint64 `hidden:"" help:"Start lying after this many tasks."`

	LieModel string `hidden:"" help:"Lie by running this GGUF file instead of the task's model." type:"path"`

	given        manage.Flags // see skipRepeatedFlags
	formerNative []string     // the previous value of --allow-native, which a new --allow withdraws
}

// Run volunteers this machine until it is interrupted.
func (c *RunCommand) Run(a *app, lab Lab) error {
	terminal.OutliveReaders()
	a.IgnoreWriteErrors()
	if c.RefereeFor == control.All {
		return c.refereeCluster(a)
	}
	if err := c.resolveFlags(a); err != nil {
		return err
	}
	sensors, err := c.openSensors(a.Context, c.Data, lab)
	if err != nil {
		return err
	}
	defer sensors.Close()
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	s := &session{RunCommand: c, lab: lab, sensors: sensors, screen: newScreen(a)}
	s.simulation, _ = sensors.(Simulation)
	s.card = gpu.NewLender(gpu.Helper{Eager: urgent()}, func(why error) { s.tell(steer.CardEvent(why)) })
	defer s.card.Close()
	cluster, stopped, err := s.open(a)
	if stopped {
		a.Say("Stopped.")
	}
	if stopped || err != nil {
		return err
	}
	servePage, err := c.finishSetup(a, s.owner, cluster)
	if err != nil {
		return errors.Join(err, s.owner.Close())
	}
	return s.serve(a, servePage)
}

// resolveFlags chooses the data directory, fills in the account and name that it remembers, and checks the result.
func (c *RunCommand) resolveFlags(a *app) error {
	if c.Data == "" && c.RefereeFor != "" {
		c.Data = filepath.Join(userdir.Data(), "referee-"+c.RefereeFor)
	}
	c.Data = cmp.Or(c.Data, userdir.Client())
	a.Rewrite = AimAt(c.Data)
	if err := checkDataDir(c.Data); err != nil {
		return err
	}
	c.Account, c.Name = manage.AccountFile(c.Data, c.Account), cmp.Or(c.Name, manage.Name(c.Data))
	if err := c.CheckFlags(); err != nil {
		return badUsage(err)
	}
	c.skipRepeatedFlags(a)
	return nil
}

// Target returns how to reach the cluster in --join.
func (c *RunCommand) Target() remote.Config {
	return remote.Config{URLs: c.Join, PlainHTTP: c.PlainHTTP}
}

// ClientConfig returns the part of an agent's configuration that follows from the flags, the environment and the rules.
func (c *RunCommand) ClientConfig(own plan.Rules) client.Config {
	hub, offline := remote.UserHub()
	if offline {
		hub = ""
	}
	return client.Config{
		Dir: c.Data, URLs: c.Join, PlainHTTP: c.PlainHTTP, AccountKey: c.Account, AccountName: c.Name, HostName: c.Name,
		Version: cli.Version, Referee: c.RefereeFor, Rules: own, Random: remote.NewRandom(), Trail: c.Trail, Hub: hub,
	}
}

// checkNewPermissions is for a cluster in --join that did not answer. The flags may repeat the saved permissions, as a
// service's do, but may add to them only if the address is known to be that of the client's cluster.
func (c *RunCommand) checkNewPermissions(ctx context.Context, own plan.Rules, here *plan.Machine) error {
	saved, err := rules.Load(manage.RulesFile(c.Data), here)
	if len(c.Join) == 0 || own.Left || err == nil && !own.Exceeds(&saved.Projects) {
		return nil
	}
	return manage.CheckJoin(ctx, c.Data, c.Target())
}

// finishSetup does the steps that need the lock on the data directory: it checks that the directory belongs to the
// cluster in --join, saves the owner's choices, and opens the client's page. It returns a function that serves the page.
func (c *RunCommand) finishSetup(a *app, owner *steer.Client, cluster task.ClusterID) (func(context.Context), error) {
	st := owner.Status()
	if !st.Cluster.IsZero() && !cluster.IsZero() && st.Cluster != cluster {
		return nil, manage.OtherCluster(c.Data, st.Cluster, c.Join[0], cluster)
	}
	if err := errors.Join(rules.Save(owner.Rules, owner.Config.Rules, &owner.Here), manage.Remember(c.Data, c.Account, c.Name)); err != nil {
		return nil, fmt.Errorf("saving the rules: %w", err)
	}
	if err := c.given.Save(c.Data); err != nil {
		a.Warn("cannot save the flags, so the next start will apply them again: %v", err)
	}
	switch {
	case owner.InSetup():
	case st.Host == "": // the owner has left the first cluster, and the others are not open yet
		a.Say("This machine's keys and journal are in %s.", c.Data)
	default:
		a.Say("This machine is %s, of account %s. Its keys and journal are in %s.", st.Host, st.Account, c.Data)
	}
	if c.Page == "off" {
		return func(context.Context) {}, nil
	}
	secret, err := manage.PageSecret(c.Data)
	if err != nil {
		return nil, terminal.Usagef("the page's secret: %w", err)
	}
	p, err := page.New(page.Config{
		Machine: owner, Clusters: owner, Secret: secret, Protection: protection, Logger: owner.Config.Logger,
		Diagnostics: func() string { return doctor.Diagnostics(owner.Status(), cli.Version) },
	})
	if err != nil {
		return nil, err
	}
	listener, err := page.Listen(c.Page)
	if err != nil {
		return nil, terminal.Usagef("--page %s: %w", c.Page, err)
	}
	owner.Page, owner.Code = fmt.Sprintf("http://%s/", listener.Addr()), p.Login
	a.Say("To see and control it in a browser: sheaf client open")
	return func(ctx context.Context) {
		if err := p.Serve(ctx, listener); err != nil {
			p.Logger.Warn("cannot serve the client's web page", "error", err)
		}
	}, nil
}
