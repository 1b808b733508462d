// Package faults breaks clusters of real processes, and checks that they kept their promises.
//
// A Kind is one fault that can begin and end. A Harness adds what most fault tests need: it restarts processes as a
// supervisor would, waits for victims to recover, audits jobs, runs the final checks, and prints the report. The test
// itself supplies the load and the order of the faults.
//
// Only one goroutine may inject faults and supervise. Any goroutine may record problems, and await or audit jobs.
package faults

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// Kind names a fault, as reports do. Wrong clocks and damaged files have parameters; see Clock and Damage.
type Kind string

// The disk faults need a coordinator with a disk from Cluster.AddDisk.
const (
	Killed          Kind = "sigkill"
	VolunteerKilled Kind = "volunteer_killed"
	Terminated      Kind = "sigterm"
	Frozen          Kind = "sigstop"      // its connections stay open
	HangingDisk     Kind = "hanging_disk" // every write blocks
	FullDisk        Kind = "full_disk"    // no byte is free
	RolledBack      Kind = "rolled_back"  // killed, and its disk is replaced with the last Disk.Snapshot
	Destroyed       Kind = "destroyed"    // killed, and its data is deleted; a new coordinator replaces it
)

// stopLimit is how long a process may take to exit after SIGTERM.
const stopLimit = 30 * time.Second

// Begin gives a process the fault.
func (k Kind) Begin(ctx context.Context, c *processes.Cluster, p *processes.Process) error {
	switch k {
	case Terminated:
		return terminate(ctx, p)
	case Frozen:
		return processes.Suspend(p.Cmd.Process)
	case HangingDisk:
		return c.DiskOf(p).Freeze()
	case FullDisk:
		return c.DiskOf(p).Fill()
	case RolledBack:
		p.Kill()
		return c.DiskOf(p).RollBack()
	case Destroyed:
		p.Kill()
		return os.RemoveAll(c.DataOf(p))
	case Killed, VolunteerKilled:
		p.Kill()
	}
	return nil
}

// End removes the fault, and starts the process if the fault stopped it. For Destroyed, it waits until the replacement votes.
func (k Kind) End(ctx context.Context, c *processes.Cluster, p *processes.Process) error {
	switch k {
	case Frozen:
		return processes.Resume(p.Cmd.Process)
	case HangingDisk:
		return c.DiskOf(p).Thaw()
	case FullDisk:
		return c.DiskOf(p).MakeRoom()
	case Destroyed:
		return c.ReplaceCoordinator(ctx, slices.Index(c.Coordinators, p), nextName(c))
	default:
		return c.Start(p)
	}
}

// stops reports whether the process stays down until the fault ends.
func (k Kind) stops() bool {
	return slices.Contains([]Kind{Killed, VolunteerKilled, Terminated, RolledBack, Destroyed}, k)
}

func terminate(ctx context.Context, p *processes.Process) error {
	const panicked = 2 // Go's exit code
	processes.Interrupt(p.Cmd.Process)
	select {
	case <-p.Done:
		if p.Cmd.ProcessState.ExitCode() == panicked {
			return fmt.Errorf("%s crashed after SIGTERM: %s", p.Name, processes.LastWords(p.Log))
		}
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(stopLimit):
		p.Kill()
		return fmt.Errorf("%s was still running %s after SIGTERM", p.Name, quantity.DurationText(stopLimit))
	}
}

// nextName returns a name that no coordinator has had. The newest coordinator always has the highest number.
func nextName(c *processes.Cluster) string {
	highest := 0
	for _, p := range c.Coordinators {
		n, _ := strconv.Atoi(strings.TrimPrefix(p.Name, "n")) // other names count as 0
		highest = max(highest, n)
	}
	return fmt.Sprint("n", highest+1)
}
