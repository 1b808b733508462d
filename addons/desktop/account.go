package desktop

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/site/invite"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// accountFlags select a client, and the key of the account that it belongs to.
type accountFlags struct {
	Account string `help:"File with your account's key. Default: the client's." default:"${accountFile}" type:"path" placeholder:"FILE"`
	dataFlag
}

// load returns the account key, and the clusters that the client has reached. It fails if there are none.
func (f *accountFlags) load(a *app) (ed25519.PrivateKey, []control.Cluster, error) {
	s, _, err := f.ask(a, nil)
	if err != nil {
		return nil, nil, err
	}
	key, err := manage.LoadAccount(f.Data, f.Account)
	reached := slices.DeleteFunc(s.Clusters, func(k control.Cluster) bool { return len(k.Members) == 0 })
	if err == nil && len(reached) == 0 {
		err = errors.New("the client has not reached its cluster yet; try again later")
	}
	return key, reached, err
}

type inviteCommand struct{ accountFlags }

func (c *inviteCommand) Run(a *app) error {
	account, clusters, err := c.load(a)
	if err != nil {
		return err
	}
	var links []string
	for _, k := range clusters {
		address, err := protocol.ParseAddress(k.Members[0])
		if err != nil {
			return err
		}
		invitation, err := invite.New(account, rand.Reader)
		if err != nil {
			return err
		}
		links = append(links, address.Base+"/give#invitation="+invite.Code(invitation))
	}
	a.Print(struct {
		Links []string `json:"links"`
	}{links})
	a.Say("Open this link in a single browser. The tab will then compute for your account, %s:\n", identity.Name(protocol.PublicKey(account)))
	for _, link := range links {
		a.Say("  %s\n", link)
	}
	a.Say("Create a new link for each browser, and do not share it. It does not contain your account's key.")
	return nil
}

// listFlags are shared by the commands that change the public list of volunteers.
type listFlags struct {
	Server []string `help:"The address of a cluster, for an account without a client here, such as a batch site's." placeholder:"URL"`
	accountFlags
	cli.PlainFlag
}

// clusters returns the account's key, and the cluster at --server or else those of the client.
func (f *listFlags) clusters(a *app) (ed25519.PrivateKey, []control.Cluster, error) {
	if len(f.Server) == 0 {
		return f.load(a)
	}
	server := cli.ServerFlags{Server: f.Server, Account: f.Account, Timeout: time.Minute, PlainFlag: f.PlainFlag}
	s, err := server.Reader(a)
	if err != nil {
		return nil, nil, err
	}
	if s.Key == nil {
		return nil, nil, terminal.Usagef("there is no key in %s; specify your account's key file with --account", server.Account)
	}
	return s.Key, []control.Cluster{{ID: s.Remote.ClusterID(), Name: s.Remote.Contact().At.Base, Members: f.Server}}, nil
}

type appearCommand struct {
	Name string `arg:"" help:"The name to show. It need not be your real name."`
	Team string `help:"The name of your team, such as 'Physics Club'." placeholder:"TEAM"`
	listFlags
}

func (c *appearCommand) Run(a *app) error {
	if c.Name == "" {
		return terminal.Usagef("a name is required; to remove yourself from the list, run: sheaf client hide")
	}
	return c.list(a, protocol.Appear{Name: c.Name, Team: c.Team})
}

type hideCommand struct{ listFlags }

func (c *hideCommand) Run(a *app) error { return c.list(a, protocol.Appear{}) }

// list sets the account's entry in each cluster's public list. An empty name removes the entry.
func (f *listFlags) list(a *app, want protocol.Appear) error {
	account, clusters, err := f.clusters(a)
	if err != nil {
		return err
	}
	var told []string
	for _, k := range clusters {
		to := remote.Config{URLs: k.Members, Cluster: k.ID, Referrer: k.Referrer, PlainHTTP: f.PlainHTTP, Patience: 20 * time.Second}
		if failed := manage.Call(a.Context, to, account, protocol.PurposeAppear, want); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", k.Name, failed))
		}
		told = append(told, k.Name)
	}
	if err != nil {
		return err
	}
	a.Print(struct {
		Clusters []string `json:"clusters"`
		Name     string   `json:"name"` // empty if the account is not listed
		Team     string   `json:"team,omitempty"`
	}{told, want.Name, want.Team})
	for _, name := range told {
		if want.Name == "" {
			a.Say("You are not listed at %s.", name)
		} else {
			a.Say("You are listed at %s as %s. To remove your name: sheaf client hide", name, control.Listing{Name: want.Name, Team: want.Team})
		}
	}
	return nil
}
