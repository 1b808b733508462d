package volunteer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/manage"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/service"
	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type joinCommand struct {
	URL    string   `arg:"" help:"URL of any coordinator of the cluster." placeholder:"URL"`
	Weight int      `help:"Its share of the processors. Other clusters have 1, unless you changed that." default:"1" placeholder:"N"`
	Allow  []string `help:"Its projects that may run here, separated by commas, or all." placeholder:"PROJECT"`
	dataFlag
	cli.PlainFlag
}

func (c *joinCommand) Run(a *app) error {
	if c.Weight < 1 || c.Weight > plan.MaxWeight {
		return terminal.Usagef("--weight %d: allowed are 1 to %d", c.Weight, plan.MaxWeight)
	}
	s, running, err := c.ask(a, nil)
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
		return fmt.Errorf("cannot tell which cluster that is: %w", err)
	}
	first := control.Cluster{First: true}
	if !running {
		manage.ReadJournal(c.Data, &first)
	} else if len(s.Clusters) > 0 {
		first = s.Clusters[0]
	}
	if first.First && first.ID.IsZero() {
		return errors.New("the client has not reached its first cluster yet, so it cannot tell whether this is another one. Try again later")
	}
	j := control.Join{URL: c.URL, ID: view.Cluster, Weight: c.Weight, Allow: c.Allow, First: first.First && first.ID == view.Cluster}
	cluster := plan.Cluster{URL: c.URL}
	done := fmt.Sprintf("It computes for %s, too, with a weight of %d.", cluster.Name(), c.Weight)
	if len(c.Allow) == 0 {
		done += fmt.Sprintf(" None of its projects may compute here yet. To allow one: sheaf client allow %s", control.Full("PROJECT", cluster.Name()))
	}
	return c.change(a, control.Change{Join: &j}, done)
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
			return terminal.Usagef("%q changes nothing; write it as CLUSTER=N, such as other.example:7710=3", text)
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
		rows = append(rows, []string{k.Name, fmt.Sprint(k.Weight), had, fmt.Sprint(k.Runs), k.Text})
	}
	a.Table([]string{"CLUSTER", "WEIGHT", "HAD LATELY", "RUN NOW", ""}, rows)
	return nil
}

type leaveCommand struct {
	Cluster string `arg:"" optional:"" help:"Leave only this cluster, given by its address." placeholder:"CLUSTER"`
	Delete  bool   `help:"Also delete the client's files here, and the names of this machine and account at the cluster."`
	Anyway  bool   `help:"With --delete: go on even if the cluster does not answer. It then keeps the names, and others wait for your tasks until the deadline."`
	Account string `help:"File with your account's key. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	dataFlag
	cli.PlainFlag
}

func (c *leaveCommand) Run(a *app) error {
	if _, err := os.Stat(manage.HostKeyFile(c.Data)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no client was ever run with %s; name its folder with --data", c.Data)
	}
	if c.Cluster != "" {
		if c.Delete || c.Anyway {
			return terminal.Usagef("--delete and --anyway go with leaving all clusters")
		}
		return c.leaveOne(a)
	}
	if c.Anyway && !c.Delete {
		return terminal.Usagef("--anyway goes with --delete")
	}
	if unit := service.New(service.SystemWide()); c.Delete && unit.Installed() {
		return fmt.Errorf("a client is a service here, by %s, and would come back. Take that back first: %s", unit.Path, unit.Command("uninstall"))
	}
	c.Account = manage.AccountFile(c.Data, c.Account)
	namesKept, err := manage.Departure{Dir: c.Data, Account: c.Account, Version: cli.Version, PlainHTTP: c.PlainHTTP, Delete: c.Delete, Anyway: c.Anyway}.Leave(a.Context)
	if err != nil {
		return err
	}
	if !c.Delete {
		a.Say("The client has ended, and no project is allowed any more. To come back: sheaf client allow PROJECT, then sheaf client")
		return nil
	}
	erased := "The cluster has forgotten the names"
	if namesKept {
		erased = "The cluster was not reached, and keeps the names"
	}
	a.Say("%s. What the client kept in %s is deleted.", erased, c.Data)
	if fsutil.Exists(c.Data) {
		a.Say("The folder still has files that are not the client's.")
	}
	a.Say("Your account's key is still in %s. Delete it only if no other machine or project of yours needs it. Its credit is then lost.", c.Account)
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
		a.Say("It has left %s. Tasks that it still has are returned at the next start.", c.Cluster)
		return nil
	}
	a.Say("It has left %s. It delivers finished results and returns the other tasks.", c.Cluster)
	return nil
}
