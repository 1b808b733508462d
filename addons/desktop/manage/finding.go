package manage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// WithFinder calls use with the client of a data directory. A stopped client is opened for the purpose, but computes
// nothing; if there is none yet, it is set up. account is as for AccountFile.
func WithFinder(ctx context.Context, dir, account string, plainHTTP bool, use func(control.Finder) error) (running bool, err error) {
	running, err = IsRunning(ctx, dir)
	if err != nil {
		return false, err
	}
	if running {
		return true, use(control.FinderAt(dir))
	}
	if IsForeign(dir) { // the client could not read the files that this process would create
		return false, fmt.Errorf("the client in %s belongs to another user, and is not running. Run this command as that user, or start the client first: sheaf client start", dir)
	}
	if HasRun(dir) {
		_, err = LoadAccount(dir, account) // the agent would create a missing key
	} else {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return false, err
	}
	c := &steer.Client{Setup: true, Rules: RulesFile(dir), Here: *machine.Here(), Config: client.Config{
		Dir: dir, AccountKey: AccountFile(dir, account), PlainHTTP: plainHTTP, Sandbox: sandbox.Runner{},
		Random: remote.NewRandom(), Logger: discard, Observe: func(client.Event) {},
	}}
	c.Config.Rules, err = rules.Load(c.Rules, &c.Here)
	if rules.Missing(err) {
		c.Config.Rules = settings.Usual(&c.Here)
	} else if err != nil {
		return false, err
	}
	c.Diary, err = diary.Open(filepath.Join(dir, diary.FileName))
	if c.Diary == nil {
		return false, err
	}
	err = c.OpenStopped()
	if err == nil {
		err = use(c)
	}
	if err == nil {
		err = Remember(dir, c.Config.AccountKey, Name(dir))
	}
	return false, errors.Join(err, c.Close())
}

// membershipIn returns the membership of the cluster whose journal is in clusterDir. If the file is unreadable, it
// allows only addresses on the Internet.
func membershipIn(dir, clusterDir string) steer.Membership {
	all, err := steer.LoadMemberships(dir)
	if err != nil {
		return steer.Membership{Referrer: remote.Internet}
	}
	var id task.ClusterID
	if filepath.Clean(clusterDir) != filepath.Clean(dir) {
		id, _ = task.ParseClusterID(filepath.Base(clusterDir)) // the client names these directories
	}
	return all[id]
}

// addMembership adds the Referrer and any closing notice to a stopped client's cluster.
func addMembership(k *control.Cluster, dir, clusterDir string) {
	m := membershipIn(dir, clusterDir)
	list, _ := partners.LoadList(dir, k.ID) // the client replaces a damaged list at its next start
	k.Referrer = m.Referrer
	if len(k.Members) > 0 {
		k.Closing = m.Closing(list, k.Members[0])
	}
}

// JoinTarget says which cluster the --join flag of a starting client refers to, and so who gets the permissions in its
// other flags (V2). Unless Other or Ignored is set, that is the first cluster.
type JoinTarget struct {
	Other   *plan.Cluster // an additional cluster, within the rules
	Ignored string        // if not empty, why the flags no longer apply
	First   []string      // the addresses for the first cluster's agent, which may still have results to deliver
}

// ResolveJoin interprets the addresses in --join. A service repeats its flags at every start, even after its owner has
// left that cluster or followed it elsewhere. If the owner has left every cluster, a new one is added to r.
func ResolveJoin(ctx context.Context, dir string, r *plan.Rules, cfg remote.Config) (JoinTarget, error) {
	m, given := membershipIn(dir, dir), directory.Entry{URLs: cfg.URLs}
	moved := m.URL != "" && len(m.Former) > 0 && !slices.Contains(cfg.URLs, m.URL)
	if len(cfg.URLs) == 0 || !r.Left && !moved {
		return JoinTarget{First: cfg.URLs}, nil
	}
	var first control.Cluster
	ReadJournal(dir, &first)
	address := directory.Short(cfg.URLs[0])
	outdated := JoinTarget{Ignored: "you have left " + address, First: cfg.URLs}
	if moved {
		outdated = JoinTarget{Ignored: fmt.Sprintf("you followed the cluster from %s to %s", address, directory.Short(m.URL))}
	}
	if slices.ContainsFunc(m.Former, given.Has) || r.Left && (first.ID.IsZero() || slices.ContainsFunc(first.Members, given.Has)) {
		return outdated, nil
	}
	for i := range r.Clusters {
		if r.Left && given.Has(r.Clusters[i].URL) {
			return JoinTarget{Other: &r.Clusters[i]}, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := given.Connect(ctx, cfg)
	if err != nil {
		return JoinTarget{Ignored: fmt.Sprintf("the cluster at %s cannot be identified (%v)", address, err)}, nil
	}
	conn.Close()
	id := conn.View.Cluster
	switch {
	case !r.Left:
		return JoinTarget{First: cfg.URLs}, nil
	case id == first.ID:
		return outdated, nil
	case r.Has(id):
		return JoinTarget{Ignored: fmt.Sprintf("you joined the cluster at %s under a different address", address)}, nil
	case fsutil.Exists(filepath.Join(dir, steer.Folder, id.String())):
		return JoinTarget{Ignored: "you have left " + address}, nil
	case !r.LeftAll():
		return JoinTarget{}, OtherCluster(dir, r.Clusters[0].ID, conn.URL, id)
	}
	r.Clusters = []plan.Cluster{{ID: id, URL: conn.URL, Weight: 1}}
	return JoinTarget{Other: &r.Clusters[0]}, nil
}
