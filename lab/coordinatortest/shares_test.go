package coordinatortest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Who had how much of the fleet is there for everybody: today's account as it grows, and, when
// the day is over, for good.
func TestSharesArePublic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		hosts := []*coordinatortest.Host{c.NewHost(1, honest), c.NewHost(2, honest)}
		for day := range 3 {
			work(t, c, p.Submit(spec(t, 50, 2)), hosts, nil)
			var today protocol.SharesView
			var past protocol.DaysView
			c.GetJSON(protocol.PathShares, &today)
			c.GetJSON(protocol.PathDays, &past)
			if guests := today.Classes[charter.Guest]; len(past.Days) != day || guests.Part == nil || *guests.Part != 100 {
				t.Errorf("day %d: %d days before, guests %+v", day, len(past.Days), guests)
			}
			for _, d := range past.Days {
				if d.Day >= today.Day || d.Used == 0 || d.Classes[charter.Guest].Used != d.Used {
					t.Errorf("day %d: an account of the past is %+v", day, d)
				}
			}
			c.Skip(24 * time.Hour)
			hosts[0].Contact(1)
			p.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: p.Project, Description: "It is a new day."})
		}
		_, page := send(t, c, "GET", "/shares", nil)
		if _, days, _ := strings.Cut(page, `id="days"`); strings.Count(days, "<g><title>") != 3 {
			t.Errorf("the chart does not have three days:\n%s", page)
		}
	})
}
