package manage

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// leaveTimeout limits how long leaving may take, for all clusters together.
const leaveTimeout = time.Minute

// Departure describes how a machine stops volunteering.
type Departure struct {
	Dir       string // the client's data directory
	Account   string // the account key's path, from AccountFile
	Version   string // of this program
	PlainHTTP bool
	Delete    bool // also erase the public names from the clusters, and delete the client's files
	Anyway    bool // continue even if a cluster does not answer
}

// Leave stops the client, returns its tasks to their clusters, and denies all projects. It never deletes files that
// are not the client's. namesKept reports that, because of Anyway, a cluster still has the names.
func (d Departure) Leave(ctx context.Context) (namesKept bool, err error) {
	account, err := LoadAccount(d.Dir, d.Account)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := d.stopClient(ctx, protocol.PublicKey(account)); err != nil && !d.Anyway {
		return false, err
	}
	if _, err := supervise.Dismiss(ctx, d.Dir); err != nil && !d.Anyway { // it may be about to restart a client that crashed
		return false, err
	}
	hostKeys, err := filepath.Glob(filepath.Join(d.Dir, steer.Folder, "*", hostKeyFile)) // each cluster has its own
	if err != nil {
		return false, err
	}
	hostKeys = slices.Insert(hostKeys, 0, HostKeyFile(d.Dir))
	clusters := map[string]remote.Config{}
	for _, path := range hostKeys {
		dir := filepath.Dir(path)
		clusters[path], err = d.returnTasks(ctx, client.Config{Dir: dir, Referrer: membershipIn(d.Dir, dir).Referrer})
		if err != nil && !d.Anyway {
			return false, err
		}
	}
	d.leavePartners(ctx, account)
	if err := d.denyAll(); err != nil || !d.Delete {
		return false, err
	}
	for _, path := range hostKeys {
		if err := d.eraseNames(ctx, account, path, clusters[path]); err != nil {
			if !d.Anyway {
				return false, fmt.Errorf("the cluster has not erased the names, so nothing was deleted locally: %w. Try again later, or use --anyway to skip this step", err)
			}
			namesKept = true
		}
	}
	for _, name := range slices.Concat(supervise.Files, clientFiles) {
		if err := fsutil.RemoveAll(filepath.Join(d.Dir, name)); err != nil {
			return false, err
		}
	}
	_ = os.Remove(d.Dir) // the directory stays if it contains other files
	return namesKept, nil
}

// stopClient tells a running client to return its tasks, and waits for it to exit. The client must belong to account.
func (d Departure) stopClient(ctx context.Context, account task.Key) error {
	if s, err := control.Ask(ctx, d.Dir, nil); err == nil && s.Owner != account {
		return fmt.Errorf("the client in %s belongs to account %s, but %s is the key of a different account; specify the right key with --account", d.Dir, s.Account, d.Account)
	}
	_, err := control.Ask(ctx, d.Dir, &control.Change{Deny: []string{control.All}, Paused: new(false), Finishing: new(true)})
	for err == nil {
		if !pause(ctx) {
			return fmt.Errorf("the client did not exit within %s, because its cluster has not yet accepted its results and returned tasks. It will exit once that happens; then run this command again", leaveTimeout)
		}
		_, err = control.Ask(ctx, d.Dir, nil)
	}
	if errors.Is(err, control.ErrNotRunning) || ctx.Err() == nil {
		return nil // the client exited, possibly in the middle of a request
	}
	return err
}

// returnTasks delivers the results and tasks that are left in the journal in cfg.Dir. It returns how to reach the
// cluster. That includes its ID, so that it cannot obtain a signature for another cluster.
func (d Departure) returnTasks(ctx context.Context, cfg client.Config) (to remote.Config, err error) {
	cfg.PlainHTTP, cfg.AccountKey, cfg.Rules = d.PlainHTTP, d.Account, plan.Rules{Finishing: true, Memory: 1, Cores: 1}
	cfg.Sandbox, cfg.Random, cfg.Logger = sandbox.Runner{}, remote.NewRandom(), discard
	agent, err := client.Open(cfg)
	for errors.Is(err, client.ErrInUse) && pause(ctx) { // a client that is exiting holds the lock a moment longer
		agent, err = client.Open(cfg)
	}
	if errors.Is(err, client.ErrBadConfig) && HasRun(cfg.Dir) {
		return to, nil // cfg lacks only a coordinator, so the client has never reached a cluster
	}
	if err != nil {
		return to, err
	}
	err = agent.Run(ctx)
	s := agent.Status()
	left := len(s.Tasks)
	to = remote.Config{URLs: client.URLs(s.Members), Cluster: s.Cluster, Referrer: cfg.Referrer}
	if err = errors.Join(err, agent.Close()); err == nil && left > 0 {
		err = fmt.Errorf("%s could not be returned within %s: no coordinator is reachable. Run this command again when the cluster is reachable", terminal.Plural(left, "task"), leaveTimeout)
	}
	return to, err
}

// denyAll changes the saved rules so that no project of any cluster runs at the next start.
func (d Departure) denyAll() error {
	none, here := control.Change{Deny: []string{control.All}}, &plan.Machine{}
	r, err := rules.Load(RulesFile(d.Dir), here)
	if err != nil {
		r = plan.Rules{Memory: 1, Cores: 1}
	}
	if r, err = none.Apply(r, here); err != nil {
		return err
	}
	return errors.Join(rules.Save(RulesFile(d.Dir), r, here), Flags{}.Save(d.Dir)) // so that the old flags rejoin
}

// eraseNames makes a cluster forget the names of the machine and the account, by enrolling again without names.
func (d Departure) eraseNames(ctx context.Context, account ed25519.PrivateKey, hostKey string, to remote.Config) error {
	host, err := identity.Load(hostKey, identity.Host)
	if err != nil || len(to.URLs) == 0 {
		return err // without URLs, the client has never reached a cluster
	}
	to.PlainHTTP, to.Patience = d.PlainHTTP, leaveTimeout
	return Call(ctx, to, host, protocol.PurposeEnrol, protocol.Enrol{
		Account: protocol.PublicKey(account), Certificate: protocol.Certify(account, protocol.PublicKey(host)), Facts: protocol.HostFacts{Client: d.Version},
	})
}
