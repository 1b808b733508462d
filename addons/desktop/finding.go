package desktop

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

// finderFlags are shared by the commands that lead to a cluster that somebody else has named.
type finderFlags struct {
	Allow []string `help:"The new cluster's projects to allow, separated by commas, or all." placeholder:"PROJECT"`
	accountFlags
	cli.PlainFlag
}

func (f *finderFlags) withFinder(a *app, use func(context.Context, control.Finder) error) (running bool, err error) {
	err = checkDataDir(f.Data)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(a.Context, 2*time.Minute)
	defer cancel()
	return manage.WithFinder(ctx, f.Data, f.Account, f.PlainHTTP, func(c control.Finder) error { return use(ctx, c) })
}

func sayIfStopped(a *app, running bool) {
	if !running {
		a.Say("The client is not running. To start it: sheaf client start")
	}
}

type browseCommand struct {
	List  string `arg:"" help:"A cluster whose partners to show, or a list of clusters on the web or in a file." placeholder:"URL-OR-FILE"`
	Join  string `help:"Join the listed cluster that has this address." placeholder:"ADDRESS"`
	Local bool   `help:"Trust the list with addresses on this machine or in its network."`
	finderFlags
}

func (c *browseCommand) Run(a *app) error {
	if (c.Join == "") != (len(c.Allow) == 0) {
		return terminal.Usagef("--join and --allow go together, as in: --join hub.example.org:7710 --allow all")
	}
	network := remote.Config{PlainHTTP: c.PlainHTTP}
	list, err := directory.Read(a.Context, network, c.List)
	if err != nil {
		return err
	}
	account.ExpectStrangers()
	if c.Local {
		list.AllowLocal()
	}
	if c.Join != "" {
		return c.join(a, list)
	}
	survey := list.Survey(a.Context, network)
	if a.Context.Err() != nil {
		return a.Context.Err()
	}
	a.Print(survey)
	c.show(a, survey)
	if len(survey.Clusters) == 0 {
		a.Warn("none of the listed clusters is available")
		return terminal.Told(terminal.ExitUnavailable)
	}
	return nil
}

func (c *browseCommand) show(a *app, survey *directory.Survey) {
	for _, k := range survey.Clusters {
		a.Say("%s", k.Address())
		itemIfKnown(a, "name", k.Name)
		itemIfKnown(a, "run by", k.Institution)
		a.Item("projects", "%s", k.ProjectsText())
		if k.Load != nil {
			a.Item("load", "%s", k.Load)
		}
		if k.Closing {
			a.Item("note", "this cluster is closing")
		}
		a.Say("")
	}
	for _, k := range survey.Unavailable {
		a.Say("%s", k.Address())
		a.Item("unavailable", "%s", k.Problem)
		a.Say("")
	}
	for _, text := range survey.Skipped {
		a.Say("Skipped %s.", text)
	}
	command := "sheaf client browse " + terminal.ShellWord(c.List)
	if c.Local {
		command += " --local"
	} else if slices.ContainsFunc(survey.Unavailable, func(k directory.Cluster) bool { return k.Local }) {
		a.Say("If you trust this list with addresses inside your own network, add --local.")
	}
	if c.PlainHTTP {
		command += " --plain-http"
	}
	if len(survey.Clusters) > 0 {
		a.Say("Each cluster describes itself, so check its address. To join one:\n  %s --join ADDRESS --allow PROJECT", command)
	}
}

func (c *browseCommand) join(a *app, list *directory.List) error {
	e, err := list.Find(c.Join)
	if err != nil {
		return badUsage(err)
	}
	var s control.Status
	running, err := c.withFinder(a, func(ctx context.Context, f control.Finder) (err error) {
		s, err = f.JoinListed(ctx, control.Listed{URLs: e.URLs, Key: e.Key, Referrer: e.Referrer, Allow: c.Allow, PlainHTTP: c.PlainHTTP})
		return err
	})
	if err == nil && !running {
		s, _, err = c.ask(a, nil)
	}
	if err != nil {
		return err
	}
	a.Print(s)
	a.Say("You have joined %s, and allowed %s.", directory.Short(c.Join), allowedText(c.Allow))
	sayIfStopped(a, running)
	return nil
}

func allowedText(projects []string) string {
	if slices.Contains(projects, control.All) {
		return "all of its projects, including future ones"
	}
	return strings.Join(projects, ", ")
}

type followCommand struct {
	File    string `arg:"" optional:"" help:"A signed notice from the cluster's operator, if the client has not received it." type:"path" placeholder:"FILE"`
	Cluster string `help:"The address of the closing cluster, if there are several." placeholder:"ADDRESS"`
	Decline bool   `help:"Stay, and stop being asked about this successor."`
	Yes     bool   `help:"Do not ask for confirmation."`
	finderFlags
}

func (c *followCommand) Run(a *app) error {
	q, err := c.request(a)
	if err != nil {
		return err
	}
	var s *control.Succession
	send := func(ctx context.Context, f control.Finder) (err error) {
		s, err = f.Follow(ctx, q)
		return err
	}
	_, err = c.withFinder(a, send)
	if err != nil {
		return err
	}
	if c.Decline {
		a.Print(s)
		a.Say("You are staying with %s. If you change your mind: sheaf client follow", s.Cluster)
		return nil
	}
	q.Notice, q.Cluster, q.Accept = nil, s.From, s.Token
	if len(q.Allow) == 0 {
		q.Allow = s.Suggested
	}
	err = c.confirm(a, s, q.Allow)
	if err != nil {
		return err
	}
	running, err := c.withFinder(a, send)
	if err != nil {
		return err
	}
	a.Print(s)
	a.Say("You have followed %s to %s.", s.Cluster, s.Successor)
	sayIfStopped(a, running)
	return nil
}

func (c *followCommand) request(a *app) (q control.Follow, err error) {
	q = control.Follow{Decline: c.Decline, Allow: c.Allow, PlainHTTP: c.PlainHTTP}
	switch {
	case c.Decline && len(c.Allow) > 0:
		return q, terminal.Usagef("--decline and --allow contradict each other; use only one")
	case c.File != "" && c.Cluster != "":
		return q, terminal.Usagef("a notice names its own cluster; leave out --cluster")
	}
	s, _, err := c.ask(a, nil)
	if err != nil {
		return q, err
	}
	if c.File != "" {
		q.Notice, err = fsutil.ReadSmall(a.Context, c.File, 4*protocol.MaxPartnerList) // room for UTF-16
		if err == nil && len(q.Notice) == 0 {
			err = fmt.Errorf("%s is empty; ask your cluster's operator for the original notice", c.File)
		}
	}
	if c.Cluster == "" {
		return q, err
	}
	for _, k := range s.Clusters {
		if !k.ID.IsZero() && (directory.Entry{URLs: append(k.Members, k.Name, k.ID.String())}).Has(c.Cluster) {
			q.Cluster = k.ID
			return q, nil
		}
	}
	return q, terminal.Usagef("this machine has not joined a cluster named %s; to list its clusters, run: sheaf client clusters", c.Cluster)
}

// confirm explains what following does, and asks for consent.
func (c *followCommand) confirm(a *app, s *control.Succession, allow []string) error {
	a.Say("%s", s.Text())
	itemIfKnown(a, "message", s.Message)
	a.Item("verified", "your cluster signed the notice, and %s has the key that it names", directory.Short(s.URL))
	for _, p := range firstN(s.Projects, 20) {
		a.Item("project", "%s: %s", p.Name, quantity.Clip(p.Summary(), 200))
	}
	a.Say("\nIf you follow:")
	for _, text := range s.Effects() {
		a.Say("%s", terminal.Fold("  * ", text))
	}
	if len(allow) > 0 {
		a.Say("  * The successor may run %s.", allowedText(allow))
	}
	a.Say("")
	if !c.Yes {
		a.Say("To stay, and not be asked again: sheaf client follow --decline")
	}
	if len(allow) == 0 && !s.Move && !s.Joined {
		return terminal.Usagef("nothing was changed; to follow, choose the successor's projects with --allow PROJECT, or --allow all")
	}
	return a.Confirm(c.Yes, "Follow?")
}
