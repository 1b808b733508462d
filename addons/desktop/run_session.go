package desktop

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/desktop/cgroup"
	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// session holds the parts of a client that runs in this process.
type session struct {
	*RunCommand
	lab        Lab
	screen     *screen
	sensors    Sensors
	simulation Simulation // nil on a real machine
	card       *gpu.Lender

	owner      *steer.Client
	restarting atomic.Bool // the client keeps its tasks on exit, because an update restarts it at once
}

// open tells the owner what will run, and opens the client. It returns the ID of the cluster in --join, if that cluster
// answered. If "sheaf client stop" intervenes, stopped is true and nothing is left open.
func (s *session) open(a *app) (cluster task.ClusterID, stopped bool, err error) {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return cluster, false, err
	}
	starting, started := a.Context, func() bool { return false }
	if !onTrial() {
		starting, started = supervise.StandIn(a.Context, s.Data)
	}
	defer started()
	here := machine.ForTasks(s.sensors.Known(time.Now()))
	own, err := s.startRules(starting, a, here)
	if err != nil {
		return cluster, false, err
	}
	s.owner = &steer.Client{
		Config: s.ClientConfig(own), Setup: s.Setup, Here: *here, Intensity: s.sensors.Intensity,
		Probes: steer.NewProbes(a.Context, sandbox.Runner{Command: command, Eager: true, Native: container.Runtime{}}, s.Data),
	}
	s.owner.Config.Logger = s.screen.logger(s.Verbose)
	if len(own.Native) > 0 {
		if err := s.owner.Probes.Native(); err != nil {
			a.Say("Native programs are disabled: %v.", err)
			s.screen.noNative = true
		}
	}

	cluster, err = s.introduce(starting, a, s.owner.Config.Logger, own)
	if err == nil && cluster.IsZero() {
		err = s.checkNewPermissions(starting, own, here)
	}
	if starting.Err() != nil && a.Context.Err() == nil {
		return cluster, true, nil
	}
	if err != nil {
		return cluster, false, err
	}
	if s.RefereeFor != "" {
		a.Say("This client is a referee: it computes only disputed tasks, and a sample of each job.")
	}

	err = s.equip(a.Context, command)
	if err == nil {
		err = s.owner.Open()
	}
	switch {
	case errors.Is(err, client.ErrBadConfig):
		err = badUsage(err)
	case err == nil && started():
		return cluster, true, s.owner.Close()
	}
	return cluster, false, err
}

// equip connects the client to the sandbox, the sensors and the screen. command starts a task's process.
func (s *session) equip(ctx context.Context, command []string) error {
	cfg := &s.owner.Config
	group, err := cgroup.Own()
	if err != nil {
		cfg.Logger.Warn("cannot use the cgroup assigned to this client; it will monitor its tasks itself", "error", err)
	}
	go logProtection(ctx, cfg.Logger) // after cgroup.Own, which needs the cgroup to be free of other processes
	cfg.Code = sandbox.NewCodeCache(filepath.Join(s.Data, "code"), userdir.CodeCacheSize)
	cfg.Sandbox, cfg.Card = sandbox.Runner{Command: command, Code: cfg.Code, Group: group, Native: container.Runtime{}, Card: s.card}, s.card
	cfg.RunsNative = func() bool { return s.owner.Probes.Native() == nil }
	cfg.Sense, cfg.Feel, cfg.Slept = s.sense, s.sensors.Feel, machine.Slept
	cfg.Observe, cfg.Returns = s.screen.event, s.restarting.Load
	s.restarting.Store(onTrial())
	if !urgent() {
		cfg.Processors = machine.Processors // tasks yield to other programs
	}
	if err := s.owner.Prepare(s.screen.say); err != nil || s.Lie <= 0 {
		return err
	}
	return s.lab.Lie(cfg, s.Lie, s.LieSeed, s.LieFrom, s.LieModel)
}

// sense reports what the machine offers to tasks.
func (s *session) sense() plan.Machine {
	m := plan.Machine{Cores: s.owner.Here.Cores, Memory: s.owner.Here.Memory}
	m.Asleep = s.simulation != nil && !s.simulation.Awake(time.Now())
	if !s.screen.noNative {
		m.Platform = sandbox.NativePlatform()
	}
	return m
}

// tell prints and records an event that does not come from an agent.
func (s *session) tell(e client.Event) {
	s.screen.event(e)
	s.owner.Event(e)
}

// serve runs the client until it is interrupted, finishes or is replaced by an update, and then closes it.
func (s *session) serve(a *app, servePage func(context.Context)) error {
	ctx, stop := context.WithCancel(a.Context)
	defer stop()
	var restart func() error
	notify := s.simulation == nil && s.Lie == 0 && !urgent() && !onTrial() // demos, tests and trials have no owner to notify
	var before control.Status
	err := s.owner.Serve(ctx, notify, s.sensors.Run, servePage, s.followSimulation, s.sampleProject,
		func(ctx context.Context) {
			<-ctx.Done()
			before = s.owner.Status()
		},
		func(ctx context.Context) { s.screen.follow(ctx, s.owner) },
		func(ctx context.Context) {
			restart = awaitUpdate(ctx, a, s.owner)
			if restart != nil {
				s.restarting.Store(true)
				stop()
			}
		})
	kept := s.owner.Kept()
	err = errors.Join(err, s.owner.Close())
	s.screen.end()
	if err == nil && a.Context.Err() == nil && restart != nil {
		err = restart()
	}
	if a.Context.Err() == nil || err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	if kept == 0 {
		a.Say("Stopped. No tasks remain on this machine.")
	} else {
		a.Say("Stopped. Saved for the next start: %s, in %s.", terminal.Plural(kept, "task"), s.Data)
	}
	sayLost(a, before)
	if s.RefereeFor != "" {
		a.Say("Without a referee, volunteers decide the disputes of %s by vote, and results become final without a sample.", s.RefereeFor)
	}
	return nil // Ctrl-C is the normal way to stop a client
}

// urgent reports whether a demo or a test is waiting for this client's tasks.
func urgent() bool { return os.Getenv(sandbox.Urgent) != "" }

// onTrial reports whether an older version has started this process to test an update.
func onTrial() bool { return os.Getenv(update.TrialMark) != "" }
