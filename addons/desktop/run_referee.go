package desktop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/referee"
)

// refereeCluster is the referee of all the cluster's jobs until it is interrupted. It needs no client, since it takes no
// tasks from the scheduler.
func (c *RunCommand) refereeCluster(a *app) error {
	if len(c.Join) == 0 {
		return badUsage(errors.New("which cluster? Specify a coordinator with --join URL"))
	}
	if err := c.checkNative(a); err != nil {
		return err
	}
	a.Say("This machine is a referee for all the cluster's WebAssembly jobs: it settles disputes, and recomputes a sample of each job.")
	scopes := []protocol.Scope{{}}
	for _, project := range slices.Compact(slices.Sorted(slices.Values(c.AllowNative))) {
		a.Say("It also runs the native programs of %s, which are isolated only by the kernel.", project)
		scopes = append(scopes, protocol.Scope{Project: project})
	}
	var lent offload.Card
	if c.GPU {
		card, err := local.OpenCard(a.Context, a.Warn)
		if err != nil {
			return fmt.Errorf("--gpu: %w", err)
		}
		defer card.Close()
		lent = card
	}
	err := c.sample(a.Context, c.Join, newScreen(a).logger(true), lent, scopes...)
	if protocol.HasCode(err, protocol.CodeNotAllowed) || protocol.HasCode(err, protocol.CodeUnknownKey) {
		return fmt.Errorf("%w; an admin can name it one with: sheaf operator keys add KEY --role read-only --referee", err)
	}
	if a.Context.Err() != nil {
		a.Say("Stopped.")
		return nil
	}
	return err
}

// checkNative rejects an --allow-native that the cluster's referee cannot honour.
func (c *RunCommand) checkNative(a *app) error {
	switch {
	case len(c.AllowNative) == 0:
		return nil
	case slices.Contains(c.AllowNative, control.All):
		return badUsage(errAllNative)
	case sandbox.NativeMeter() == 0:
		return errors.New("--allow-native: native programs run only on Linux; start the referee on a Linux machine, or omit the flag")
	}
	runner, err := local.NewRunner(a.Say)
	if err != nil {
		return err
	}
	return local.CheckMeter(a.Context, runner, sandbox.NativeMeter())
}

// sampleProject certifies a project's jobs while the client settles their disputes.
func (s *session) sampleProject(ctx context.Context) {
	log := s.owner.Config.Logger
	for s.RefereeFor != "" && pace.Sleep(ctx, time.Second) {
		servers := s.owner.Status().Members // none until the client has reached the cluster
		if len(servers) == 0 {
			continue
		}
		err := s.sample(ctx, slices.Concat(s.Join, servers), log, s.card, protocol.Scope{Project: s.RefereeFor})
		if ctx.Err() == nil {
			log.Warn(fmt.Sprintf("This referee cannot sample jobs, and will try again in ten minutes: %v", err))
			pace.Sleep(ctx, 10*time.Minute)
		}
	}
}

// sample certifies the jobs in some scopes, until ctx ends or the cluster refuses one of the scopes. card may be nil.
func (c *RunCommand) sample(ctx context.Context, servers []string, log *slog.Logger, card offload.Card, scopes ...protocol.Scope) error {
	own, err := account.Connect(ctx, account.Config{Servers: servers, KeyFile: c.Account, PlainHTTP: c.PlainHTTP})
	if err != nil {
		return err
	}
	defer own.Remote.Close()
	if own.Key == nil {
		return fmt.Errorf("there is no account key in %s; give the referee's key with --account FILE", c.Account)
	}
	say := func(format string, args ...any) { log.Warn(fmt.Sprintf(format, args...)) }
	r := referee.New(own, referee.Config{Cores: c.Cores, Card: card, Say: say})
	group, ctx := errgroup.WithContext(ctx)
	for _, scope := range scopes {
		group.Go(func() error {
			err := r.Serve(ctx, scope)
			if protocol.HasCode(err, protocol.CodeNotFound) && scope.Project != "" {
				return fmt.Errorf("the cluster has no project %q; check the name, or have its publisher run: sheaf project create NAME", scope.Project)
			}
			return err
		})
	}
	return group.Wait()
}
