package commons

import (
	"context"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// SitesCommand is sheaf operator sites.
type SitesCommand struct {
	List   sitesListCommand   `cmd:"" default:"withargs" help:"List the trusted sites."`
	Trust  sitesTrustCommand  `cmd:"" help:"Let an account's different machines confirm each other, in jobs that ask for it."`
	Remove sitesRemoveCommand `cmd:"" help:"Stop trusting a site."`
}

type sitesListCommand struct{ operate.Flags }

func (c *sitesListCommand) Run(a *app) error {
	s, err := c.Observer(a)
	if err != nil {
		return err
	}
	policy, err := s.Policy(a.Context)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, site := range policy.Sites.All() {
		a.Print(site)
		rows = append(rows, []string{terminal.Printable(site.Name), site.Account.String()})
	}
	if len(rows) == 0 {
		a.Say("No site is trusted. To add one: sheaf operator sites trust ACCOUNT --name NAME")
		return nil
	}
	a.Table([]string{"SITE", "ACCOUNT"}, rows)
	return nil
}

type sitesTrustCommand struct {
	Who  string `arg:"" name:"account" help:"The key or name of the site's account. Prefer the key, since anyone can choose any name."`
	Name string `help:"The site's public name, such as its institution and cluster." required:"" placeholder:"TEXT"`
	operate.Flags
}

func (c *sitesTrustCommand) Run(a *app) error {
	name := strings.TrimSpace(c.Name)
	if err := protocol.CheckSiteName(name); err != nil {
		return terminal.Usagef("--name: %v", err)
	}
	key, done, err := setSite(a, &c.Flags, c.Who, name)
	if err != nil {
		return err
	}
	a.Say("Account %s is %s the trusted site %q.", key, operate.AlreadyOrNow(done), name)
	a.Say("Its different machines may confirm each other, but only in jobs with --trusted-sites or check.trusted_sites.")
	return nil
}

type sitesRemoveCommand struct {
	Who string `arg:"" name:"site" help:"The site's name, or the key or name of its account."`
	operate.Flags
}

func (c *sitesRemoveCommand) Run(a *app) error {
	key, done, err := setSite(a, &c.Flags, c.Who, "")
	if err != nil {
		return err
	}
	if done.Existed {
		a.Say("Account %s was not a trusted site, so nothing changed. List the sites with: sheaf operator sites", key)
		return nil
	}
	a.Say("Account %s is no longer a trusted site. From now on, other accounts must confirm its results, even in running jobs.", key)
	a.Say("The results that it already confirmed remain, and their jobs name the site.")
	return nil
}

// setSite sends the request, and prints the answer for --json. An empty name removes the site.
func setSite(a *app, f *operate.Flags, who, name string) (key task.Key, done *protocol.Done, err error) {
	s, err := f.Operator(a)
	if err != nil {
		return key, nil, err
	}
	key, err = findSite(a.Context, s, who)
	if err != nil {
		return key, nil, err
	}
	done, err = s.Call(a.Context, protocol.PurposeSetSite, protocol.SetSite{Account: key, Name: name})
	if err != nil {
		return key, nil, err
	}
	a.Print(struct {
		Account task.Key `json:"account"`
		Name    string   `json:"name,omitempty"`
		Trusted bool     `json:"trusted"`
		Changed bool     `json:"changed"`
	}{key, name, name != "", !done.Existed})
	return key, done, nil
}

// findSite returns the account that a key, a trusted site's name or an account's name refers to. A key need not be known
// to the cluster.
func findSite(ctx context.Context, c *admin.Client, name string) (task.Key, error) {
	name = strings.TrimSpace(name)
	var key task.Key
	if key.UnmarshalText([]byte(strings.TrimPrefix(name, "public "))) == nil { // sites send that line of their key file
		return key, nil
	}
	policy, err := c.Policy(ctx)
	if err != nil {
		return task.Key{}, err
	}
	for _, site := range policy.Sites.All() {
		if strings.EqualFold(site.Name, name) {
			return site.Account, nil
		}
	}
	p, err := c.FindParty(ctx, "account:"+strings.TrimPrefix(name, "account:"))
	return p.Key, err
}
