package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/task"
)

// hangingFollower is the last coordinator of a loaded cluster, on a disk that can be frozen.
type hangingFollower struct {
	*LoadedCluster
	disk *processes.Disk
}

// addHangingFollower must be called before the coordinators start.
func addHangingFollower(b *LoadedCluster) (*hangingFollower, error) {
	if b.Flags.Nodes < 3 {
		return nil, terminal.Usagef("--freeze needs a majority without the frozen follower; use --nodes 3 or more")
	}
	disk, err := b.AddDisk(fmt.Sprintf("n%d", b.Flags.Nodes))
	return &hangingFollower{b, disk}, err
}

func (f *hangingFollower) process() *processes.Process { return f.Coordinators[len(f.Coordinators)-1] }

func (f *hangingFollower) freeze() error {
	if f.Leader() == f.process() {
		return errors.New("the coordinator chosen for the disk freeze has become the leader; run the bench again")
	}
	f.Say("Freezing the disk of %s", f.process().Name)
	return f.disk.Freeze()
}

// recover thaws the disk and restarts the follower, as its supervisor would. It returns how long the follower took to
// get as many large outputs as any other coordinator has.
func (f *hangingFollower) recover(ctx context.Context) (time.Duration, error) {
	p, began := f.process(), time.Now()
	f.Say("Thawing the disk, and waiting for %s to catch up", p.Name)
	if err := f.disk.Thaw(); err != nil {
		return 0, err
	}
	p.Kill()
	if err := f.Start(p); err != nil {
		return 0, err
	}
	err := f.WaitFor(ctx, drainLimit, p.Name+" to catch up", func() bool {
		time.Sleep(time.Second / 2)
		var most, own int64
		for _, node := range f.Coordinators {
			count, err := countBlobs(ctx, filepath.Join(f.Dir, node.Name, "outputs"))
			if err != nil {
				return false // the node was changing its files
			}
			most, own = max(most, count), count // the follower is the last
		}
		return own == most
	})
	return time.Since(began), err
}

// countBlobs counts the distinct blobs in a store. Usage would not do: a blob that arrives twice while volumes are being
// enabled can end up in both a file and a volume.
func countBlobs(ctx context.Context, path string) (count int64, err error) {
	store, err := dir.OpenReadOnly(ctx, dir.Config{Path: path})
	if err != nil {
		return 0, err
	}
	err = store.List(ctx, func(task.Digest, int64) error {
		count++
		return nil
	})
	return count, errors.Join(err, store.Close())
}
