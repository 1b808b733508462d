package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/diary"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/power"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/client/steer"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// kept are the clusters of a client that does not run, and the tasks that it has of them.
func (f *steerFlags) kept(r plan.Rules) (all []control.Cluster, tasks []control.Task) {
	all, tasks = []control.Cluster{}, []control.Task{}
	if !r.Left {
		k := control.Cluster{Name: control.First, First: true, Weight: max(r.First, 1)}
		tasks = append(tasks, recall(f.Data, &k)...)
		if len(k.Members) > 0 {
			first := plan.Cluster{URL: k.Members[0]}
			k.Name = first.Name()
		}
		all = append(all, k)
	}
	for _, c := range r.Clusters {
		k := control.Cluster{Name: c.Name(), ID: c.ID, Weight: c.Weight, Members: []string{c.URL}}
		tasks = append(tasks, recall(filepath.Join(f.Data, steer.Folder, c.ID.String()), &k)...)
		all = append(all, k)
	}
	return all, tasks
}

// named is how a change names the cluster that its owner means, by the address of any of its coordinators or the
// beginning of its id.
func named(text string, all []control.Cluster) string {
	wanted := plan.Cluster{URL: text}
	if !strings.Contains(text, "://") {
		wanted.URL = "://" + text
	}
	for _, k := range all {
		is := func(url string) bool { c := plan.Cluster{URL: url}; return c.Name() == wanted.Name() }
		if k.Name != text && !slices.ContainsFunc(k.Members, is) && (len(text) < 4 || !strings.HasPrefix(k.ID.String(), text)) {
			continue
		}
		if k.First {
			return control.First
		}
		return k.Name
	}
	return text // which is refused, and named
}

type clientJoinCommand struct {
	URL    string   `arg:"" help:"URL of any coordinator of the cluster." placeholder:"URL"`
	Weight int      `help:"Its share of the processors. Other clusters have 1, unless you changed that." default:"1" placeholder:"N"`
	Allow  []string `help:"Its projects that may run here, separated by commas, or all." placeholder:"PROJECT"`
	steerFlags
	plainFlag
}

func (c *clientJoinCommand) Run(a *app) error {
	if c.Weight < 1 || c.Weight > plan.MaxWeight {
		return terminal.Usagef("--weight %d: allowed are 1 to %d", c.Weight, plan.MaxWeight)
	}
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	r, err := remote.Open(remote.Config{URLs: []string{c.URL}, PlainHTTP: c.PlainHTTP, Patience: 10 * time.Second, Random: newRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	defer r.Close()
	view, err := r.Cluster(a.Context)
	if err != nil {
		return fmt.Errorf("cannot tell which cluster that is: %w", err)
	}
	first := control.Cluster{First: true}
	if !running {
		recall(c.Data, &first)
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
	return c.steer(a, control.Change{Join: &j}, done)
}

type clientClustersCommand struct {
	Weights []string `arg:"" optional:"" help:"New weights, such as other.example:7710=3." placeholder:"CLUSTER=N"`
	steerFlags
}

func (c *clientClustersCommand) Run(a *app) error {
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
		change.Weigh = append(change.Weigh, control.Setting{Name: named(text[:at], s.Clusters), Value: text[at+1:]})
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
			had = fmt.Sprintf("%s, %d %%", secondsText(k.Seconds), k.Part)
		}
		rows = append(rows, []string{k.Name, fmt.Sprint(k.Weight), had, fmt.Sprint(k.Runs), k.Text})
	}
	a.Table([]string{"CLUSTER", "WEIGHT", "HAD LATELY", "RUN NOW", ""}, rows)
	return nil
}

// leaveOne has the client leave one of its clusters, which goes on for the others.
func (c *clientLeaveCommand) leaveOne(a *app) error {
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	name := named(c.Cluster, s.Clusters)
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

// recall reads which cluster a folder belongs to, of which no client runs, and which tasks it has.
func recall(dir string, k *control.Cluster) (tasks []control.Task) {
	path := filepath.Join(dir, "journal.db")
	if _, err := os.Stat(path); err != nil {
		return nil // it has met none
	}
	j, err := journal.Open(path)
	if err != nil {
		return nil // which the client says at its next start
	}
	defer func() { _ = j.Close() }() // nothing was written
	state, err := j.State()
	if err != nil || state.Owner == nil {
		return nil
	}
	k.ID, k.Members = state.Owner.Cluster, nil
	for _, m := range state.Members {
		k.Members = append(k.Members, m.URL)
	}
	name := k.Name
	if k.First {
		name = ""
	}
	for _, h := range state.Held {
		of, v := &h.Attempt.Task, &h.Attempt.Version
		t := control.Task{
			Project: control.Full(v.Project, name), App: v.App, Job: of.Job, Level: of.Level, Index: of.Index, Deadline: h.Deadline,
			Code: plan.CodeWaiting, Text: "It is kept for the client's next start.",
		}
		if h.Result != nil {
			t.Code, t.Text = plan.CodeReporting, "It has ended; the client reports it at its next start."
		}
		tasks = append(tasks, t)
	}
	return tasks
}

// listFlags say whose account is meant, and with which client's clusters.
type listFlags struct {
	Account string `help:"File with your account's key. Default: the client's." default:"${accountFile}" type:"path" placeholder:"FILE"`
	steerFlags
	plainFlag
}

type clientAppearCommand struct {
	Name string `arg:"" help:"The name to show. It need not be your real name."`
	Team string `help:"The name of your team: a-z, 0-9 and dashes." placeholder:"TEAM"`
	listFlags
}

func (c *clientAppearCommand) Run(a *app) error {
	if c.Name == "" {
		return terminal.Usagef("a name is needed; to be taken off the list: sheaf client hide")
	}
	return c.list(a, protocol.Appear{Name: c.Name, Team: c.Team})
}

type clientHideCommand struct{ listFlags }

func (c *clientHideCommand) Run(a *app) error { return c.list(a, protocol.Appear{}) }

// list tells each cluster under which name the account is listed, if at all.
func (f *listFlags) list(a *app, want protocol.Appear) error {
	s, _, err := f.ask(a, nil)
	if err != nil {
		return err
	}
	account, err := identity.Load(keyOf(f.Data, f.Account), identity.Account)
	if err != nil {
		return fmt.Errorf("the account that the client belongs to: %w. Name the file of its key with --account", err)
	}
	told, failed := []string{}, error(nil)
	for _, k := range s.Clusters {
		if len(k.Members) == 0 {
			continue // it has met nobody there yet
		}
		if err := f.tell(k, func(r *remote.Remote) error {
			_, err := r.NewSession(account).Call(a.Context, protocol.PurposeAppear, want)
			return err
		}); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", k.Name, err))
			continue
		}
		told = append(told, k.Name)
	}
	if failed != nil {
		return failed
	}
	if len(told) == 0 {
		return errors.New("the client has not reached its cluster yet; try again later")
	}
	a.Print(struct {
		Clusters []string `json:"clusters"`
		Name     string   `json:"name"` // "": not listed
		Team     string   `json:"team,omitempty"`
	}{told, want.Name, want.Team})
	for _, name := range told {
		switch {
		case want.Name == "":
			a.Say("You are not listed at %s.", name)
		case want.Team != "":
			a.Say("You are listed at %s as %s, of the team %s. To remove your name: sheaf client hide", name, want.Name, want.Team)
		default:
			a.Say("You are listed at %s as %s. To remove your name: sheaf client hide", name, want.Name)
		}
	}
	return nil
}

// tell opens a way to a cluster.
func (f *listFlags) tell(k control.Cluster, call func(*remote.Remote) error) error {
	r, err := remote.Open(remote.Config{URLs: k.Members, Cluster: k.ID, PlainHTTP: f.PlainHTTP, Patience: 20 * time.Second, Random: newRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer r.Close()
	return call(r)
}

type clientLeaveCommand struct {
	Cluster string `arg:"" optional:"" help:"Leave only this cluster, given by its address." placeholder:"CLUSTER"`
	Delete  bool   `help:"Also delete the client's files here, and the names of this machine and account at the cluster."`
	Anyway  bool   `help:"With --delete: go on even if the cluster does not answer. It then keeps the names, and others wait for your tasks until the deadline."`
	Account string `help:"File with your account's key. Default: ${default}." default:"${accountFile}" type:"path" placeholder:"FILE"`
	steerFlags
	plainFlag
}

// giveBackFor is how long a cluster may take to hear what this machine will not compute.
const giveBackFor = time.Minute

func (c *clientLeaveCommand) Run(a *app) error {
	if _, err := os.Stat(filepath.Join(c.Data, clientMark)); errors.Is(err, fs.ErrNotExist) {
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
	unit := clientUnit{system: onWholeMachine()}
	if path, err := unit.path(); err == nil && path != "" && c.Delete {
		if _, err := os.Stat(path); err == nil {
			return fmt.Errorf("a client is a service here, by %s, and would come back. Take that back first: %s", path, unit.command("uninstall"))
		}
	}
	c.Account = keyOf(c.Data, c.Account)
	account, err := identity.Load(c.Account, identity.Account)
	if err != nil {
		return fmt.Errorf("the account that the client belongs to: %w. Name the file of its key with --account", err)
	}
	ctx, cancel := context.WithTimeout(a.Context, giveBackFor)
	defer cancel()
	if err := c.end(ctx, protocol.PublicKey(account)); err != nil && !c.Anyway {
		return err
	}
	folders, err := c.folders()
	if err != nil {
		return err
	}
	members := map[string][]string{} // of each folder's cluster
	for _, dir := range folders {
		if members[dir], err = c.giveBack(ctx, dir); err != nil && !c.Anyway {
			return err
		}
	}
	if err := c.allowNobody(); err != nil {
		return err
	}
	if !c.Delete {
		a.Say("The client has ended, and no project is allowed any more. To come back: sheaf client allow PROJECT, then sheaf client")
		return nil
	}
	erased := "The cluster has forgotten the names"
	for _, dir := range folders {
		if err := c.erase(ctx, account, dir, members[dir]); err != nil && !c.Anyway {
			return fmt.Errorf("the cluster has not erased the names, so nothing was deleted here: %w. Try again later, or do without with --anyway", err)
		} else if err != nil {
			erased = "The cluster was not reached, and keeps the names"
		}
	}
	left, err := c.remove()
	if err != nil {
		return err
	}
	a.Say("%s. What the client kept in %s is deleted.", erased, c.Data)
	if left {
		a.Say("The folder still has files that are not the client's.")
	}
	a.Say("Your account's key is still in %s. Delete it only if no other machine or project of yours needs it. Its credit is then lost.", c.Account)
	return nil
}

// end has a client that runs give everything back, and waits until it has ended. It must belong to the account.
func (c *clientLeaveCommand) end(ctx context.Context, account task.Key) error {
	if s, err := control.Ask(ctx, c.Data, nil); err == nil && s.Owner != account {
		return fmt.Errorf("the client with %s belongs to the account %s, and %s is the key of another one; name the right one with --account", c.Data, s.Account, c.Account)
	}
	yes, no := true, false
	_, err := control.Ask(ctx, c.Data, &control.Change{Deny: []string{control.All}, Paused: &no, Finishing: &yes})
	for err == nil {
		select {
		case <-ctx.Done():
			return fmt.Errorf("the client has not ended within %s: its cluster does not take what it has. It will end when it does; then say this again", giveBackFor)
		case <-time.After(100 * time.Millisecond):
		}
		_, err = control.Ask(ctx, c.Data, nil)
	}
	if errors.Is(err, control.ErrNotRunning) || ctx.Err() == nil {
		return nil // it ended while it was asked
	}
	return err
}

// folders are those of all clusters: the client's own, and one for each further cluster.
func (c *clientLeaveCommand) folders() ([]string, error) {
	folders, err := filepath.Glob(filepath.Join(c.Data, steer.Folder, "*", clientMark))
	for i := range folders {
		folders[i] = filepath.Dir(folders[i])
	}
	return append([]string{c.Data}, folders...), err
}

// giveBack delivers what is left in a folder's journal, and returns the cluster's coordinators.
func (c *clientLeaveCommand) giveBack(ctx context.Context, dir string) (urls []string, err error) {
	var agent *client.Agent
	nothing := plan.Rules{Finishing: true, Memory: 1, Cores: 1}
	for { // a client that has just ended holds the folder a moment longer
		agent, err = client.Open(client.Config{
			Dir: dir, PlainHTTP: c.PlainHTTP, AccountKey: c.Account, Rules: nothing, Sandbox: sandbox.Runner{}, Random: newRandom(), Logger: slog.New(slog.DiscardHandler),
		})
		if !errors.Is(err, client.ErrInUse) || ctx.Err() != nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if errors.Is(err, protocol.ErrBadAddress) {
		return nil, nil // it never met a cluster
	}
	if err != nil {
		return nil, err
	}
	err = agent.Run(ctx)
	left := len(agent.Status().Tasks)
	for _, m := range agent.Status().Members {
		urls = append(urls, m.URL)
	}
	if err = errors.Join(err, agent.Close()); err == nil && left > 0 {
		err = fmt.Errorf("%s could not be given back within %s: no coordinator answers. Say this again when one does", terminal.Plural(left, "task"), giveBackFor)
	}
	return urls, err
}

// allowNobody has no project of any cluster compute at the next start.
func (c *clientLeaveCommand) allowNobody() error {
	none, here := control.Change{Deny: []string{control.All}}, plan.Machine{}
	r, err := rules.Load(rulesPath(c.Data), &here)
	if err != nil {
		r = plan.Rules{Memory: 1, Cores: 1}
	}
	if r, err = none.Apply(r, &here); err != nil {
		return err
	}
	return rules.Save(rulesPath(c.Data), r, &here)
}

// erase has the cluster forget what the machine and the account were called.
func (c *clientLeaveCommand) erase(ctx context.Context, account ed25519.PrivateKey, dir string, urls []string) error {
	host, err := identity.Load(filepath.Join(dir, "host.key"), identity.Host)
	if err != nil || len(urls) == 0 {
		return err // it never met a cluster
	}
	r, err := remote.Open(remote.Config{URLs: urls, PlainHTTP: c.PlainHTTP, Patience: giveBackFor, Random: newRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = r.NewSession(host).Call(ctx, protocol.PurposeEnrol, protocol.Enrol{
		Account: protocol.PublicKey(account), Certificate: protocol.Certify(account, protocol.PublicKey(host)), Facts: protocol.HostFacts{Client: version},
	})
	return err
}

// ofClient is what a client keeps in its data folder, its mark the last.
var ofClient = []string{
	steer.Folder, steer.NoNotices, "cache", "code", "checkpoints", "states", "outputs", rules.FileName, rules.Aside(rules.FileName), diary.FileName, diary.FileName + ".damaged", power.KeyFile, power.CacheFile, secretFile, "update.json", "updated.json", accountMark, nameMark, "control.sock", "lock", "journal.db", clientMark,
}

// remove deletes what the client kept, and nothing else. left reports that the folder has more.
func (c *clientLeaveCommand) remove() (left bool, err error) {
	for _, name := range ofClient {
		if err := os.RemoveAll(filepath.Join(c.Data, name)); err != nil {
			return true, err
		}
	}
	return os.Remove(c.Data) != nil, nil
}
