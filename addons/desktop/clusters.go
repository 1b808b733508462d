package desktop

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/service"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type joinCommand struct {
	URL         string   `arg:"" help:"URL of any coordinator of the cluster." placeholder:"URL"`
	Weight      int      `help:"This cluster's share of CPU time. Other clusters have a weight of 1 by default." default:"1" placeholder:"N"`
	Allow       []string `help:"The cluster's projects to allow, separated by commas, or all." placeholder:"PROJECT"`
	AllowNative []string `help:"The cluster's projects that may also run native programs, which are isolated only by the kernel. This works even if you have already joined the cluster." placeholder:"PROJECT"`
	accountFlags
	cli.PlainFlag
}

func (c *joinCommand) Run(a *app) error {
	if c.Weight < 1 || c.Weight > plan.MaxWeight {
		return terminal.Usagef("--weight %d: expected 1 to %d", c.Weight, plan.MaxWeight)
	}
	s, _, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	r, err := manage.Connect(remote.Config{URLs: []string{c.URL}, PlainHTTP: c.PlainHTTP, Patience: 10 * time.Second})
	if err != nil {
		return badUsage(err)
	}
	defer r.Close()
	view, err := r.Cluster(a.Context)
	if err != nil {
		return fmt.Errorf("cannot identify the cluster: %w", err)
	}
	j := control.Join{URL: c.URL, ID: view.Cluster, Weight: c.Weight, Allow: c.Allow, Native: c.AllowNative, First: view.Cluster == s.Cluster}
	joined := slices.IndexFunc(s.Clusters, func(k control.Cluster) bool { return k.ID == j.ID })
	switch {
	case len(s.Clusters) > 0 && s.Clusters[0].ID.IsZero():
		return steer.ErrFirstUnknown
	case joined < 0:
		return c.add(a, s, j, callsItself(view))
	case len(c.AllowNative) == 0:
		return c.move(a, j)
	}
	cluster := s.Clusters[joined].Name // matched by ID, so that consent cannot go to another cluster's project (V2)
	if s.Clusters[joined].First {
		cluster = ""
	}
	native := control.AppendFull(nil, cluster, c.AllowNative...)
	err = c.changeAndShow(a, control.Change{Allow: control.AppendFull(nil, cluster, c.Allow...), AllowNative: native}, func(control.Rules) { sayGranted(a, native) })
	if err == nil {
		c.checkAllowed(a, native)
	}
	return err
}

// add joins a new cluster. about is a sentence on the cluster, or "".
func (c *joinCommand) add(a *app, before control.Status, j control.Join, about string) error {
	address := plan.AddressOf(c.URL)
	cluster := address
	if j.First || before.Code == control.CodeSetup {
		cluster = ""
	}
	return c.changeAndShow(a, control.Change{Join: &j}, func(now control.Rules) {
		if before.NeedsCluster() {
			a.Say("The client now computes for %s.%s", address, about)
		} else {
			a.Say("The client now also computes for %s, with a weight of %d.%s", address, c.Weight, about)
		}
		if len(j.Native) > 0 {
			names := control.AppendFull(nil, address, j.Native...)
			if !slices.Contains(now.Native, names[0]) { // the client has taken the cluster as its first one
				names = j.Native
			}
			sayGranted(a, names)
		} else if len(j.Allow) == 0 {
			a.Say("None of its projects are allowed yet. To allow one: sheaf client allow %s", control.Full("PROJECT", cluster))
		}
	})
}

// move switches the client to its cluster's new address.
func (c *joinCommand) move(a *app, to control.Join) error {
	var s control.Status
	flags := finderFlags{accountFlags: c.accountFlags, PlainFlag: c.PlainFlag}
	running, err := flags.withFinder(a, func(ctx context.Context, f control.Finder) (err error) {
		s, err = f.Move(ctx, to)
		return err
	})
	if err != nil {
		return err
	}
	a.Print(s)
	a.Say("Your cluster has moved to %s. The client keeps its tasks, credit and allowed projects. To check the connection: sheaf client clusters", to.URL)
	if len(c.Allow) > 0 || c.Weight != 1 {
		a.Warn("--allow and --weight were not applied, because a move changes only the address")
	}
	sayIfStopped(a, running)
	return nil
}

type clustersCommand struct {
	Weights []string `arg:"" optional:"" help:"New weights, such as other.example:7710=3." placeholder:"CLUSTER=N"`
	dataFlag
}

func (c *clustersCommand) Run(a *app) error {
	s, _, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	change := control.Change{}
	for _, text := range c.Weights {
		at := strings.LastIndex(text, "=")
		if at < 0 {
			return terminal.Usagef("invalid weight %q; expected CLUSTER=N, such as other.example:7710=3", text)
		}
		change.Weigh = append(change.Weigh, control.Setting{Name: manage.ClusterName(text[:at], s.Clusters), Value: text[at+1:]})
	}
	if len(change.Weigh) > 0 {
		if s, _, err = c.ask(a, &change); err != nil {
			return err
		}
	}
	a.Print(s.Clusters)
	var rows [][]string
	for _, k := range s.Clusters {
		had := "-"
		if k.Seconds > 0 {
			had = fmt.Sprintf("%s, %d %%", control.SecondsText(k.Seconds), k.Part)
		}
		rows = append(rows, []string{control.Unpinned(k.Name), fmt.Sprint(k.Weight), had, fmt.Sprint(k.Runs), k.Text})
	}
	a.Table([]string{"CLUSTER", "WEIGHT", "RECENT USE", "RUNNING", ""}, rows)
	return nil
}

type leaveCommand struct {
	Cluster string `arg:"" optional:"" help:"Leave only this cluster, given by its address." placeholder:"CLUSTER"`
	Delete  bool   `help:"Also delete the client's local files, and erase the machine and account names from the cluster."`
	Anyway  bool   `help:"With --delete: proceed even if the cluster is unreachable. The cluster then keeps your account's and machine's names, and your tasks are not reassigned until their deadlines."`
	Account string `help:"File with your account's key. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	dataFlag
	cli.PlainFlag
}

func (c *leaveCommand) Run(a *app) error {
	if _, err := os.Stat(manage.HostKeyFile(c.Data)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no client has ever run in %s; specify the client's data directory with --data", c.Data)
	}
	if c.Cluster != "" {
		if c.Delete || c.Anyway {
			return terminal.Usagef("--delete and --anyway apply only when leaving all clusters")
		}
		return c.leaveOne(a)
	}
	if c.Anyway && !c.Delete {
		return terminal.Usagef("--anyway requires --delete")
	}
	if unit := service.New(service.SystemWide()); c.Delete && unit.Installed() {
		return fmt.Errorf("the client is installed as a service (%s) and would restart. Uninstall the service first: %s", unit.Path, unit.Command("uninstall"))
	}
	c.Account = manage.AccountFile(c.Data, c.Account)
	namesKept, err := manage.Departure{Dir: c.Data, Account: c.Account, Version: cli.Version, PlainHTTP: c.PlainHTTP, Delete: c.Delete, Anyway: c.Anyway}.Leave(a.Context)
	if err != nil {
		return err
	}
	if !c.Delete {
		a.Say("The client has stopped, and no projects are allowed any more. To rejoin: sheaf client allow PROJECT, then sheaf client")
		return nil
	}
	erased := "The cluster has erased your machine and account names"
	if namesKept {
		erased = "The cluster could not be reached, so it still has your machine and account names"
	}
	a.Say("%s. The client's data in %s has been deleted.", erased, c.Data)
	if fsutil.Exists(c.Data) {
		a.Say("The directory still contains files that do not belong to the client.")
	}
	a.Say("Your account's key is still in %s. Delete it only if none of your other machines or projects need it. Without the key, you lose the account's credit.", c.Account)
	return nil
}

// leaveOne leaves a single cluster. The client keeps computing for the others.
func (c *leaveCommand) leaveOne(a *app) error {
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	name := manage.ClusterName(c.Cluster, s.Clusters)
	if _, _, err := c.ask(a, &control.Change{Leave: name}); err != nil {
		return err
	}
	if !running {
		a.Say("The client has left %s. The remaining tasks will be returned the next time the client starts.", c.Cluster)
		return nil
	}
	a.Say("The client has left %s. It will upload finished results and return the other tasks.", c.Cluster)
	return nil
}
