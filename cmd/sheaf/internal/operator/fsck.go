package operator

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/backup"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

type fsckCommand struct {
	Path  string `arg:"" help:"A backup, or the data directory of a stopped node." placeholder:"DIR|FILE" type:"path"`
	Entry uint64 `help:"Stop at this entry of the log, to compare the states of two nodes." placeholder:"N"`
}

func (c *fsckCommand) Run(a *app) error {
	info, err := os.Stat(c.Path)
	if err != nil {
		return fmt.Errorf("there is nothing to check at %s: %w", c.Path, err)
	}
	if !info.IsDir() {
		return c.backup(a, info.Size())
	}
	began := time.Now()
	r, err := coordinator.Fsck(a.Context, c.Path, c.Entry)
	if err != nil {
		return err
	}
	ok := len(r.Damage) == 0
	a.Print(struct {
		OK bool `json:"ok"`
		coordinator.Checkup
		Seconds float64 `json:"seconds"`
	}{ok, r, secondsSince(began)})
	a.Say("Node %s of cluster %s", r.Node, r.Cluster)
	if r.Snapshot > 0 {
		a.Say("  snapshot      up to entry %d", r.Snapshot)
	} else {
		a.Say("  snapshot      none")
	}
	if r.Last > 0 {
		a.Say("  log           entries %d to %d; applied up to at least %d", r.First, r.Last, r.Reached)
	}
	if r.Torn > 0 {
		a.Say("                and %s left by an interrupted write, which is harmless", quantity.BytesText(r.Torn))
	}
	if !r.State.IsZero() {
		a.Say("  state         %s at entry %d", r.State, r.Index)
	}
	a.Say("  blobs         %d for programs and inputs, %d for results", r.Public, r.Outputs)
	if r.Bucket != "" {
		a.Say("  not checked   the contents of %s: programs, inputs, packs and large results", r.Bucket)
	}
	if r.Missing > 0 {
		a.Say("  not here      at least %s that the state needs, such as %s: another coordinator must have them", terminal.Plural(r.Missing, "blob"), r.Example)
	}
	for _, d := range r.Damage {
		a.Say("DAMAGED  %s", d)
	}
	if !ok {
		a.Say("Problems: %d.", len(r.Damage))
		return terminal.Told(terminal.ExitInvalid)
	}
	a.Say("All is well; the check took %s.", quantity.DurationText(time.Since(began)))
	return nil
}

func (c *fsckCommand) backup(a *app, size int64) error {
	m, _, err := backup.Check(a.Context, c.Path)
	if err != nil && !errors.Is(err, backup.ErrCut) && !errors.Is(err, backup.ErrDamaged) {
		return err
	}
	damage := []string{}
	if err != nil {
		damage = append(damage, err.Error())
	}
	a.Print(struct {
		OK     bool     `json:"ok"`
		Damage []string `json:"damage"`
		Bytes  int64    `json:"bytes"`
		backup.Manifest
	}{err == nil, damage, size, m})
	if err != nil {
		a.Say("DAMAGED  %v", err)
		return terminal.Told(terminal.ExitInvalid)
	}
	a.Say("Backup of cluster %s, taken %s, %s", m.Cluster, time.UnixMilli(m.Wall).Format(time.RFC3339), quantity.BytesText(size))
	a.Say("  state         %s at entry %d", m.State, m.Index)
	a.Say("  blobs         %d for programs and inputs, %d for results", m.Public, m.Outputs)
	a.Say("All is well.")
	return nil
}
