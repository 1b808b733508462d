package coordinatortest_test

import (
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
)

// Every node has the same chart, also after a restart, until a day has passed.
func TestFirstPageShowsTheLastDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		hosts := []*coordinatortest.Host{c.NewHost(1, liar), c.NewHost(2, honest), c.NewHost(3, honest)}
		job := work(t, c, c.NewPublisher(1, program(t)).Submit(spec(t, 8, 2)), hosts, nil)
		if job.Progress.Wrong == 0 {
			t.Fatal("the liar had no task")
		}
		restarted := followers(c)[0]
		c.Kill(restarted)
		c.Start(restarted)
		time.Sleep(10 * time.Second)
		for _, n := range []*coordinatortest.Node{restarted, c.LeaderNode()} {
			reads(t, c, n, "/", "<b>8</b> results became final", fmt.Sprintf("<b>%d</b> result", job.Progress.Wrong), " rejected in finished jobs", "8 tasks in ")
		}
		c.Skip(25 * time.Hour)
		time.Sleep(10 * time.Second)
		reads(t, c, c.LeaderNode(), "/", "!became final")
	})
}

// Charts look the same whether the results that came so far agree or not (T3).
func TestChartsTellNothingOfResultsBeforeTheirRelease(t *testing.T) {
	charts := regexp.MustCompile(`(?s)<figure.*</figure>|<td class="n" data-live[^>]*>\d+`)
	var seen [2]string
	for i := range seen {
		synctest.Test(t, func(t *testing.T) {
			c := coordinatortest.New(t, 1)
			defer c.Stop()
			job := c.NewPublisher(1, program(t)).Submit(spec(t, 20, 2))
			first := honest
			if i == 1 {
				first = liar
			}
			for _, h := range []*coordinatortest.Host{c.NewHost(1, first), c.NewHost(2, honest)} {
				h.Contact(4)
				h.Contact(0)
			}
			time.Sleep(10 * time.Second)
			for _, path := range []string{"/", "/jobs/" + job.String()} {
				_, page := send(t, c, "GET", path, nil)
				for _, part := range charts.FindAllString(page, -1) {
					seen[i] += regexp.MustCompile(job.String()).ReplaceAllString(part, "JOB")
				}
			}
		})
	}
	if seen[0] == "" || seen[0] != seen[1] {
		t.Errorf("with equal results:\n%s\nwith a wrong one:\n%s", seen[0], seen[1])
	}
}
