package trials

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/desk"
	"github.com/sheafgrid/sheaf/lab/figures"
)

// quantiles are the median of some measurements, what 99 of 100 stay below, and the highest.
func quantiles(all []float64) (p50, p99, most float64) {
	slices.Sort(all)
	return terminal.Round(figures.Median(all), 1), terminal.Round(all[(len(all)-1)*99/100], 1), terminal.Round(figures.Highest(all), 1)
}

// comeBack measures how long tasks go on when somebody comes back to the machine: a client asks a
// desktop that says so, as it asks GNOME. Where there is no message bus it is left out.
func (t *clientTest) comeBack(ctx context.Context, rounds int) error {
	dir := filepath.Join(t.Cluster.Dir, "desk")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	d, err := desk.Open(dir)
	if errors.Is(err, desk.ErrNoBus) {
		t.Say("Skipping the key press measurement: %v.", err)
		return nil
	}
	if err != nil {
		return err
	}
	defer d.Close()
	t.client.Kill()
	if err := os.Setenv("DBUS_SESSION_BUS_ADDRESS", d.Address); err != nil { // of the processes that follow
		return err
	}
	if err := t.Start(t.client); err != nil {
		return err
	}
	if err := t.WaitFor(ctx, time.Minute, "the client to answer", func() bool { return t.steer(ctx, false) == nil }); err != nil {
		return t.Explain(t.client, err)
	}
	if _, err := t.Command(ctx, "client", "set", "cores_in_use=0", "in_use_for=1s", "--data", t.dir); err != nil {
		return err
	}
	var keys []float64
	for range rounds {
		ms, err := t.untilStill(ctx, func() { d.Use(time.Now().Add(time.Hour)) }) // and stays for a while
		if err != nil {
			return fmt.Errorf("waiting for tasks to stop: %w", err)
		}
		keys = append(keys, ms)
		d.Use(time.Now().Add(-time.Hour))
	}
	r := &t.result
	r.KeyP50, r.KeyP99, r.KeyMax = quantiles(keys)
	return nil
}
