package service

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/startup"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
)

// Start starts an installed service, and waits for the client to answer.
func (u *Unit) Start(ctx context.Context) error {
	if err := u.start(ctx); err != nil {
		return err
	}
	if err := supervise.WaitForStart(ctx, u.Data); err != nil {
		return fmt.Errorf("the service was started, but the client is not responding (%w); check the service's log: %s", err, u.Logs())
	}
	return nil
}

// StartInBackground saves the rules, starts this program as a supervised client, and waits for it to answer.
func StartInBackground(ctx context.Context, data string, args []string, ownRules RulesFunc) error {
	if manage.IsForeign(data) {
		return fmt.Errorf("%s belongs to another user; run this command as that user", data)
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if err := ownRules.save(data); err != nil {
		return err
	}
	c := supervise.Client{Program: program, Dir: data, Args: args}
	err = c.Start(ctx)
	if err != nil {
		return err
	}
	err = startup.Remember(c)
	if err != nil {
		return fmt.Errorf("the client is running, but its flags could not be saved for the next start: %w", err)
	}
	return nil
}

// Stop stops the client in a data directory, however it was started, and reports whether it was running.
func Stop(ctx context.Context, data string) (wasRunning bool, err error) {
	if u := Of(data); u != nil {
		silent := supervise.Ping(ctx, data)
		if errors.Is(silent, control.ErrForeign) {
			return true, fmt.Errorf("%w. Try: %s", control.ErrForeign, u.Command("stop"))
		}
		wasRunning = !errors.Is(silent, control.ErrNotRunning) || supervise.Active(data)
		err = u.stop(ctx)
	}
	stopped, stopErr := supervise.Stop(ctx, data)
	return wasRunning || stopped, errors.Join(err, stopErr)
}
