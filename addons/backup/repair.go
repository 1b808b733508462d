package backup

import (
	"os"

	"github.com/sheafgrid/sheaf/addons/backup/repair"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// RepairCommand is sheaf operator repair.
type RepairCommand struct {
	Paths []string `arg:"" optional:"" help:"Where to look for good copies: fetched results, backups, or any other files and directories." type:"path" placeholder:"PATH"`
	operate.Flags
}

// Run repairs what it can, and lists what is still lost.
func (c *RepairCommand) Run(a *terminal.Terminal, s *admin.Client) error {
	scratch, err := os.MkdirTemp("", "sheaf-repair")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	r := repair.Repair{Account: s.Account, Scratch: scratch, Say: a.Say}
	report, err := r.Run(a.Context, c.Paths)
	if err != nil {
		return err
	}
	a.Print(report)
	if len(report.Lost) == 0 {
		a.Say("Repaired %s. No other losses are known.", terminal.Plural(len(report.Repaired), "stored file"))
		a.Say("Damage is noticed only when a file is read. To read them all now, take a backup.")
		return nil
	}
	for _, f := range report.Lost {
		a.Say("Still lost: %s: %s", f.Loss, f.Why)
	}
	a.Say("Run this command again with a backup or fetched results, or submit the job again, which uploads its program, inputs and index. To give up a damaged job, use 'sheaf operator forget'.")
	return terminal.Told(terminal.ExitInvalid)
}
