package trials

import (
	"fmt"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/soak"
)

type benchSoakCommand struct {
	For            time.Duration `help:"How long to run the load. The run is extended until every kind of fault has occurred." default:"5m" placeholder:"TIME"`
	Seed           uint64        `help:"Seed for the order, victims and lengths of the faults, and for the jobs; 0: use the clock." default:"0"`
	UpgradeFrom    string        `help:"Start the cluster with this older sheaf program, and upgrade it under load, one coordinator at a time." type:"existingfile" placeholder:"PROGRAM"`
	NoHangingDisks bool          `help:"Skip the hanging-disk fault, which needs root."`
	Dir            string        `help:"Directory for the cluster's data, which takes up to 25 GB. Default: the system's directory for temporary files." type:"path" placeholder:"DIR"`
}

// Help is printed below the flags.
func (*benchSoakCommand) Help() string {
	return `Examples:

    sheaf-lab bench soak --for 5m
    sheaf-lab bench soak --for 2m --upgrade-from /usr/bin/sheaf

Starts three coordinators with 1,024 file descriptors each, on Linux. Real clients, simulated hosts and simulated BOINC clients return results of 100 bytes to 100 MB. Jobs with a large input and chains run alongside them, people read pages, liars are banned, jobs are forgotten, and backups are made. Meanwhile one process at a time is killed, frozen with SIGSTOP, stopped with SIGTERM, or given a hanging disk, which needs root. Processes that exit are restarted.

Every acknowledged result must be there with the right bytes, and be credited once. Backups must pass fsck. No coordinator may hang without a fault, or run out of descriptors. After the load, goroutines, descriptors and heap must return to their initial levels.

` + faults.Help
}

// Run runs the soak test.
func (c *benchSoakCommand) Run(a *terminal.Terminal) error {
	if c.For < 10*time.Second || c.For > 24*time.Hour {
		return terminal.Usagef("--for %s: want 10s to 24h", c.For)
	}
	if runtime.GOOS != "linux" {
		return fmt.Errorf("the soak test needs Linux, and this is %s", runtime.GOOS)
	}
	if err := processes.CheckDisks(); err != nil && !c.NoHangingDisks {
		return fmt.Errorf("%w, or leave that fault out with --no-hanging-disks", err)
	}
	return soak.Run(a, soak.Config{Duration: c.For, Seed: c.Seed, OldProgram: c.UpgradeFrom, HangingDisks: !c.NoHangingDisks, Dir: c.Dir})
}
