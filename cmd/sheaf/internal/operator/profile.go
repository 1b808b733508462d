package operator

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
)

type profileCommand struct {
	Name        *string `help:"The cluster's name." placeholder:"TEXT"`
	Institution *string `help:"Who runs the cluster." placeholder:"TEXT"`
	Contact     *string `help:"A public email address or web address for questions." placeholder:"ADDRESS"`
	Logo        *string `help:"A PNG or JPEG file. A large picture is scaled down." placeholder:"FILE"`
	operatorFlags
}

func (c *profileCommand) Run(a *app) error {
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
	a.Item("News", "%s", terminal.Plural(len(p.News), "item"))
	return nil
}

// apply makes the changes that the flags ask for, if any, and returns the profile.
func (c *profileCommand) apply(a *app) (_ protocol.Profile, err error) {
	if cmp.Or(c.Name, c.Institution, c.Contact, c.Logo) == nil {
		return c.readProfile(a)
	}
	change := protocol.SetProfile{Name: c.Name, Institution: c.Institution, Contact: c.Contact, RemoveLogo: c.Logo != nil && *c.Logo == ""}
	if c.Logo != nil && !change.RemoveLogo {
		change.Logo, err = picture.Load(*c.Logo)
		if err != nil {
			return protocol.Profile{}, terminal.Usagef("--logo: %w", err)
		}
	}
	return c.changeProfile(a, protocol.PurposeSetProfile, change)
}

func (f *operatorFlags) readProfile(a *app) (protocol.Profile, error) {
	s, err := f.reader(a)
	if err != nil {
		return protocol.Profile{}, err
	}
	return profileOf(a, s)
}

// changeProfile sends a request, and returns the resulting profile.
func (f *operatorFlags) changeProfile(a *app, purpose protocol.Purpose, change any) (protocol.Profile, error) {
	s, err := f.upgradedOperator(a)
	if err != nil {
		return protocol.Profile{}, err
	}
	_, err = s.Call(a.Context, purpose, change)
	if err != nil {
		return protocol.Profile{}, err
	}
	return profileOf(a, s)
}

func profileOf(a *app, s *session) (protocol.Profile, error) {
	p, err := account.Get[protocol.Profile](a.Context, s.Account, protocol.PathProfile)
	if protocol.HasCode(err, protocol.CodeNotFound) {
		err = errors.New("this cluster is too old to have a profile or news; upgrade its coordinators first")
	}
	return p.Sanitized(), err
}

type newsCommand struct {
	List   newsListCommand   `cmd:"" default:"withargs" help:"List the cluster's news."`
	Add    newsAddCommand    `cmd:"" help:"Post a news item."`
	Remove newsRemoveCommand `cmd:"" help:"Remove a news item."`
}

type newsListCommand struct{ operatorFlags }

func (c *newsListCommand) Run(a *app) error {
	p, err := c.readProfile(a)
	if err != nil {
		return err
	}
	if len(p.News) == 0 {
		a.Say("There is no news. Post an item with: sheaf operator news add TITLE")
		return nil
	}
	var rows [][]string
	for _, item := range p.News {
		a.Print(item)
		rows = append(rows, []string{strconv.Itoa(int(item.ID)), terminal.DateText(item.Posted), item.Title})
	}
	a.Table([]string{"ID", "POSTED (UTC)", "TITLE"}, rows)
	return nil
}

type newsAddCommand struct {
	Title string `arg:"" help:"The headline."`
	Text  string `help:"Plain text of up to 1,000 characters. Each line becomes a paragraph." placeholder:"TEXT"`
	Link  string `help:"A web address at which to read more." placeholder:"URL"`
	operatorFlags
}

func (c *newsAddCommand) Run(a *app) error {
	p, err := c.changeProfile(a, protocol.PurposeChangeNews, protocol.ChangeNews{Post: &protocol.NewsItem{Title: c.Title, Text: c.Text, URL: c.Link}})
	if err != nil {
		return err
	}
	if len(p.News) == 0 {
		return fmt.Errorf("the cluster accepted %q, but does not list it; check with: sheaf operator news", c.Title)
	}
	a.Print(p.News[0])
	a.Say("Posted news item %d: %s", p.News[0].ID, p.News[0].Title)
	if len(p.News) == protocol.MaxNews {
		a.Say("The cluster keeps only its latest %d items, so each new one replaces the oldest.", protocol.MaxNews)
	}
	return nil
}

type newsRemoveCommand struct {
	ID uint32 `arg:"" help:"The item's ID, from sheaf operator news."`
	operatorFlags
}

func (c *newsRemoveCommand) Run(a *app) error {
	_, err := c.changeProfile(a, protocol.PurposeChangeNews, protocol.ChangeNews{Remove: c.ID})
	if err != nil {
		return err
	}
	a.Print(struct {
		Removed uint32 `json:"removed"`
	}{c.ID})
	a.Say("Removed news item %d.", c.ID)
	return nil
}
