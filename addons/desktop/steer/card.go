package steer

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
)

// cardLinger is how long a graphics card counts as in use after it has run a list.
const cardLinger = 5 * time.Second

// describeCard tells the owner what the graphics card is doing.
func describeCard(s client.CardStatus, now time.Time) *control.Card {
	c := &control.Card{Info: s.Info, Failed: s.Err != nil, Products: s.Products}
	c.InUse = s.Rests.Code == "" && s.Err == nil && now.Sub(s.UsedAt) < cardLinger
	switch {
	case s.Err != nil:
		c.Text = fmt.Sprintf("Not in use: %v.", s.Err)
	case s.Rests.Code != "":
		c.Text = s.Rests.Text
	case s.Name == "":
		c.Text = "Being tested and benchmarked."
	case c.InUse:
		c.Text = "In use."
	default:
		c.Text = "Ready for tasks that run models."
	}
	return c
}

// CardEvent tells the owner why tasks continue without the graphics card.
func CardEvent(why error) client.Event {
	return client.Event{Kind: client.EventCard, Text: fmt.Sprintf("The GPU is not being used: %v. Tasks continue on the CPU if they can. To learn more: sheaf client doctor", why)}
}
