// Package profiles has the commands that edit what the website says about a cluster and its projects: names, contacts,
// pictures, links and news.
package profiles

import (
	"cmp"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

type app = terminal.Terminal

// ClusterCommand is sheaf operator profile.
type ClusterCommand struct {
	Name        *string `help:"The cluster's name." placeholder:"TEXT"`
	Institution *string `help:"Who runs the cluster." placeholder:"TEXT"`
	Contact     *string `help:"A public email address or web address for questions." placeholder:"ADDRESS"`
	Logo        *string `help:"A PNG or JPEG file. A large picture is scaled down." placeholder:"FILE"`
	Privacy     *string `help:"The address of your privacy notice." placeholder:"URL"`
	Terms       *string `help:"The address of your terms of use." placeholder:"URL"`
	operate.Flags
}

func (c *ClusterCommand) Run(a *app) error {
	p, err := c.apply(a)
	if err != nil {
		return err
	}
	a.Print(p)
	logo := "not set"
	if !p.Logo.IsZero() {
		logo = "served at " + protocol.PathLogo
	}
	a.Item("Name", "%s", cmp.Or(p.Name, "not set"))
	a.Item("Institution", "%s", cmp.Or(p.Institution, "not set"))
	a.Item("Contact", "%s", cmp.Or(p.Contact, "not set"))
	a.Item("Logo", "%s", logo)
	a.Item("Privacy", "%s", cmp.Or(p.Privacy, "not set"))
	a.Item("Terms", "%s", cmp.Or(p.Terms, "not set"))
	a.Item("News", "%s", terminal.Plural(len(p.News), "item"))
	return nil
}

// apply makes the changes that the flags ask for, if any, and returns the profile.
func (c *ClusterCommand) apply(a *app) (_ protocol.Profile, err error) {
	if cmp.Or(c.Name, c.Institution, c.Contact, c.Logo, c.Privacy, c.Terms) == nil {
		return readProfile(a, &c.Flags)
	}
	change := protocol.SetProfile{
		Name: c.Name, Institution: c.Institution, Contact: c.Contact, Privacy: c.Privacy, Terms: c.Terms,
		RemoveLogo: c.Logo != nil && *c.Logo == "",
	}
	if c.Logo != nil && !change.RemoveLogo {
		change.Logo, err = picture.Load(*c.Logo)
		if err != nil {
			return protocol.Profile{}, terminal.Usagef("--logo: %w", err)
		}
	}
	return changeProfile(a, &c.Flags, protocol.PurposeSetProfile, change)
}

func readProfile(a *app, f *operate.Flags) (protocol.Profile, error) {
	s, err := f.Observer(a)
	if err != nil {
		return protocol.Profile{}, err
	}
	return profileOf(a, s)
}

// changeProfile sends a request, and returns the resulting profile.
func changeProfile(a *app, f *operate.Flags, purpose protocol.Purpose, change any) (protocol.Profile, error) {
	s, err := f.Operator(a)
	if err != nil {
		return protocol.Profile{}, err
	}
	_, err = s.Call(a.Context, purpose, change)
	if err != nil {
		return protocol.Profile{}, err
	}
	return profileOf(a, s)
}

func profileOf(a *app, s *admin.Client) (protocol.Profile, error) {
	p, err := account.Get[protocol.Profile](a.Context, s.Account, protocol.PathProfile)
	return p.Sanitized(), err
}
