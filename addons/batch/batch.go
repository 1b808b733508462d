package batch

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/batch/sharedcache"
	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Config describes a run.
type Config struct {
	// Client gives the cluster, the account, the rules and Observe. Run adds the directory, the sandbox and the machine.
	// In the rules, zero cores or memory mean all that the allocation has.
	Client client.Config

	RulesDir  string        // the directory of the ordinary client whose rules are used; "" for none
	Parent    string        // where to create the temporary directory; "" chooses a place on this node
	Until     time.Time     // when the client must have exited; zero asks Slurm
	IdleExit  time.Duration // 0 for no limit
	CacheDir  string        // shared with other nodes; "" for none
	CacheSize int64
	Say       func(text string) // prints a line of the log
}

// Run computes until the allocation ends. The summary is nil if the client could not start.
func Run(ctx context.Context, cfg Config) (_ *Summary, err error) {
	began, log := time.Now(), cfg.Client.Logger
	account, _, err := identity.LoadOrCreate(cfg.Client.AccountKey, identity.Account, rand.Reader)
	if err != nil {
		return nil, err
	}
	stop := stopTime(cfg.findEnd(ctx), time.Now())
	if !stop.IsZero() && time.Until(stop) <= 0 {
		return &Summary{Reason: TimeUp}, nil
	}
	parents := []string{cfg.Parent}
	if cfg.Parent == "" {
		parents = workParents(os.Getenv)
	}
	dir, err := newWorkDir(parents)
	if err != nil {
		return nil, err
	}
	defer func() {
		if fsutil.IsNoSpace(err) {
			err = fmt.Errorf("the disk that holds %s is full; choose another directory with --data, or use less of it with --set disk_mib=N", filepath.Dir(dir.root))
		}
		if err := dir.remove(); err != nil {
			log.Warn("cannot remove the temporary directory", "error", err)
		}
	}()
	owner, err := cfg.newClient(ctx, dir.data())
	if err != nil {
		return nil, err
	}
	if cfg.CacheDir != "" {
		cache := sharedcache.New(cfg.CacheDir, cfg.CacheSize, log)
		defer cache.Close()
		owner.Config.Shared = cache
		owner.Config.Code.Archive = sharedcache.Code{Cache: cache, Secret: account.Seed(), Node: owner.Config.Node}
	}
	summary, err := cfg.compute(ctx, owner, stop)
	if summary != nil {
		summary.Seconds = time.Since(began).Round(time.Millisecond).Seconds()
	}
	return summary, err
}

// findEnd returns and logs when the allocation ends. The time is zero if there is no known limit.
func (c *Config) findEnd(ctx context.Context) time.Time {
	end, source := c.Until, "--until"
	if end.IsZero() {
		var err error
		end, err = slurmEnd(ctx, os.Getenv)
		if err != nil && ctx.Err() == nil {
			c.Client.Logger.Warn("cannot find out when this Slurm job ends, so tasks may be cut off; specify the time with --until", "error", err)
		}
		source = "Slurm"
	}
	if end.IsZero() {
		c.Say("Batch mode, with no time limit.")
	} else {
		left := max(time.Until(end), 0).Round(time.Second)
		c.Say(fmt.Sprintf("Batch mode, until %s (%s left, from %s).", end.Local().Format("2006-01-02 15:04:05 MST"), quantity.DurationText(left), source))
	}
	return end
}

// newClient configures a client for the allocation's resources. It has no sensors, so it ignores the rest of the node.
func (c *Config) newClient(ctx context.Context, dir string) (*steer.Client, error) {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	if c.RulesDir != "" {
		err = steer.CopyOrigins(c.RulesDir, dir)
		if err != nil {
			return nil, err
		}
	}
	cfg, given := c.Client, slurmShare(os.Getenv, machine.OwnLimits())
	here, err := budget(given, mediumOf(dir), &cfg.Rules)
	if err != nil {
		return nil, err
	}
	here.Platform = sandbox.NativePlatform()
	resources := terminal.Plural(cfg.Rules.Cores, "core")
	if given.Memory > 0 {
		resources += " and " + quantity.BytesText(given.Memory) + " of memory"
	}
	c.Say(fmt.Sprintf("Using %s; a task may have up to %s.", resources, quantity.BytesText(cfg.Rules.Memory)))
	c.Say(fmt.Sprintf("Temporary directory: %s. Shared cache: %s.", filepath.Dir(dir), cmp.Or(c.CacheDir, "off")))

	cfg.Dir, cfg.Sense = dir, func() plan.Machine { return here }
	cfg.Code = sandbox.NewCodeCache(filepath.Join(dir, "code"), userdir.CodeCacheSize)
	runner := sandbox.Runner{Command: command, Code: cfg.Code, Batch: true, Native: container.Runtime{}}
	runner.Compiled = func() { time.AfterFunc(time.Second, debug.FreeOSMemory) } // the machine code passed through this process
	cfg.Sandbox = runner
	probes := steer.NewProbes(ctx, runner, dir)
	cfg.RunsNative = steer.Announced(c.Say, "Native programs", probes.Native)
	owner := &steer.Client{Config: cfg, Here: here, Probes: probes}
	return owner, owner.Prepare(c.Say)
}

// compute runs the client until the watcher stops it, or until it fails.
func (c *Config) compute(ctx context.Context, owner *steer.Client, stop time.Time) (*Summary, error) {
	var (
		mu       sync.Mutex // each cluster's agent adds to the summary
		summary  Summary
		disk     error
		enrolled atomic.Bool
	)
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	owner.Config.Batch = &client.Batch{Until: stop, Ended: func(o client.Outcome) {
		mu.Lock()
		defer mu.Unlock()
		summary.add(o)
		if o.Disk != nil { // all agents use that disk
			disk = o.Disk
			cancel()
		}
	}}
	owner.Config.Observe = func(e client.Event) {
		if e.Kind == client.EventEnrolled {
			enrolled.Store(true)
		}
		c.Client.Observe(e)
	}
	if err := owner.Open(); err != nil {
		return nil, err
	}
	c.Say(fmt.Sprintf("This host is %s.", owner.Status().Host))

	ended := make(chan error, 1)
	go func() {
		defer cancel()
		ended <- owner.Run(running)
	}()
	w := watcher{stop: stop, idleExit: c.IdleExit, status: owner.Status, enrolled: enrolled.Load, say: c.Say}
	reason, obstacle := w.wait(running)
	if reason == Signalled && ctx.Err() == nil {
		reason = Failed // the client ended by itself
	}
	cancel()
	err := errors.Join(<-ended, owner.Close())
	summary.Reason = reason
	return &summary, cmp.Or(disk, err, obstacle, summary.err())
}
