package profiles

import (
	"fmt"
	"strconv"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// NewsCommand is sheaf operator news.
type NewsCommand struct {
	List   newsListCommand   `cmd:"" default:"withargs" help:"List the cluster's news."`
	Add    newsAddCommand    `cmd:"" help:"Post a news item."`
	Remove newsRemoveCommand `cmd:"" help:"Remove a news item."`
}

type newsListCommand struct{ operate.Flags }

func (c *newsListCommand) Run(a *app) error {
	p, err := readProfile(a, &c.Flags)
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
	operate.Flags
}

func (c *newsAddCommand) Run(a *app) error {
	p, err := changeProfile(a, &c.Flags, protocol.PurposeChangeNews, protocol.ChangeNews{Post: &protocol.NewsItem{Title: c.Title, Text: c.Text, URL: c.Link}})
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
	operate.Flags
}

func (c *newsRemoveCommand) Run(a *app) error {
	_, err := changeProfile(a, &c.Flags, protocol.PurposeChangeNews, protocol.ChangeNews{Remove: c.ID})
	if err != nil {
		return err
	}
	a.Print(struct {
		Removed uint32 `json:"removed"`
	}{c.ID})
	a.Say("Removed news item %d.", c.ID)
	return nil
}
