package desktop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/referee"
)

// refereeCluster is the referee of all the cluster's jobs until it is interrupted. It needs no client, since it takes no
// tasks from the scheduler.
func (c *RunCommand) refereeCluster(a *app) error {
	if len(c.Join) == 0 {
		return badUsage(errors.New("which cluster? Specify a coordinator with --join URL"))
	}
	a.Say("This machine is a referee for all the cluster's WebAssembly jobs: it settles disputes, and recomputes a sample of each job.")
	err := c.sample(a.Context, c.Join, newScreen(a).logger(true))
	if protocol.HasCode(err, protocol.CodeNotAllowed) || protocol.HasCode(err, protocol.CodeUnknownKey) {
		return fmt.Errorf("%w; an admin can name it one with: sheaf operator keys add KEY --role read-only --referee", err)
	}
	if a.Context.Err() != nil {
		a.Say("Stopped.")
		return nil
	}
	return err
}

// sampleProject certifies a project's jobs while the client settles their disputes.
func (s *session) sampleProject(ctx context.Context) {
	log := s.owner.Config.Logger
	for s.RefereeFor != "" && pace.Sleep(ctx, time.Second) {
		servers := s.owner.Status().Members // none until the client has reached the cluster
		if len(servers) == 0 {
			continue
		}
		err := s.sample(ctx, slices.Concat(s.Join, servers), log)
		if ctx.Err() == nil {
			log.Warn(fmt.Sprintf("This referee cannot sample jobs, and will try again in ten minutes: %v", err))
			pace.Sleep(ctx, 10*time.Minute)
		}
	}
}

// sample certifies the jobs that --referee-for names, until ctx ends.
func (c *RunCommand) sample(ctx context.Context, servers []string, log *slog.Logger) error {
	own, err := account.Connect(ctx, account.Config{Servers: servers, KeyFile: c.Account, PlainHTTP: c.PlainHTTP})
	if err != nil {
		return err
	}
	defer own.Remote.Close()
	if own.Key == nil {
		return fmt.Errorf("there is no account key in %s; give the referee's key with --account FILE", c.Account)
	}
	var scope protocol.Scope
	if c.RefereeFor != control.All {
		scope.Project = c.RefereeFor
	}
	say := func(format string, args ...any) { log.Warn(fmt.Sprintf(format, args...)) }
	return referee.New(own, referee.Config{Cores: c.Cores, Say: say}).Serve(ctx, scope)
}
