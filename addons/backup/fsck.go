package backup

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/addons/backup/fsck"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// FsckCommand is sheaf operator fsck.
type FsckCommand struct {
	Path  string `arg:"" help:"A backup, or the data directory of a stopped node." placeholder:"DIR|FILE" type:"path"`
	Entry uint64 `help:"Stop at this entry of the log, to compare the states of two nodes." placeholder:"N"`
}

// Run checks the file or the directory, and prints the verdict.
func (c *FsckCommand) Run(a *terminal.Terminal) error {
	info, err := os.Stat(c.Path)
	if err != nil {
		return fmt.Errorf("there is nothing to check at %s: %w", c.Path, err)
	}
	if !info.IsDir() {
		return checkBackup(a, c.Path, info.Size())
	}
	began := time.Now()
	r, err := fsck.Check(a.Context, c.Path, c.Entry)
	if err != nil {
		return err
	}
	ok := len(r.Damage) == 0
	a.Print(struct {
		OK bool `json:"ok"`
		fsck.Report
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
		a.Say("  state         %s at entry %d of term %d", r.State, r.Index, r.Term)
	}
	a.Say("  blobs         %d for programs and inputs, %d for results", r.Public, r.Outputs)
	if r.Bucket != "" {
		a.Say("  not checked   the contents of %s: programs, inputs, packs and large results", r.Bucket)
	}
	if r.Missing > 0 {
		a.Say("  not here      at least %s that the state needs, such as %s", terminal.Plural(r.Missing, "blob"), r.Example)
	}
	for _, d := range r.Damage {
		a.Say("DAMAGED  %s", d)
	}
	if !ok {
		a.Say("Problems: %d.", len(r.Damage))
		a.Say("To mend damaged or missing blobs, start the node, take a backup (which reads them all), and run 'sheaf operator repair'.")
		a.Say("If the node does not start, replace it or restore a backup.")
		return terminal.Told(terminal.ExitInvalid)
	}
	verdict := "All is well"
	if r.Missing > 0 {
		verdict = "Nothing here is damaged, but this node alone is incomplete"
	}
	a.Say("%s; the check took %s.", verdict, quantity.DurationText(time.Since(began)))
	return nil
}

// checkBackup verifies a backup file of the given size and prints the verdict.
func checkBackup(a *terminal.Terminal, path string, size int64) error {
	m, _, err := backupfile.Check(a.Context, path)
	if err != nil && !errors.Is(err, backupfile.ErrCut) && !errors.Is(err, backupfile.ErrDamaged) {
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
		backupfile.Manifest
	}{err == nil, damage, size, m})
	if err != nil {
		a.Say("DAMAGED  %v", err)
		return terminal.Told(terminal.ExitInvalid)
	}
	a.Say("Backup of cluster %s, taken %s, %s", m.Cluster, time.UnixMilli(m.Wall).Format(time.RFC3339), quantity.BytesText(size))
	a.Say("  state         %s at entry %d", m.State, m.Index)
	a.Say("  blobs         %d for programs and inputs, %d for results", m.Public, m.Outputs)
	if m.Lost > 0 {
		a.Say("The backup is intact, but lacks %s that the cluster had lost. A restore lists what is missing.", terminal.Plural(m.Lost, "file"))
		return nil
	}
	a.Say("All is well.")
	return nil
}
