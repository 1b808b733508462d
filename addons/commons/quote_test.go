package commons

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/quotes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// A quote must be true of the job in question, and not just of other jobs in its class.
func TestQuoteSays(t *testing.T) {
	known := charter.Forecast{Half: 2000, Most: 5000}
	for name, c := range map[string]struct {
		quote quotes.Quote
		slack task.Millis
		want  []string
		not   string
	}{
		"everything is known": {
			quotes.Quote{Bill: charter.Bill{Work: 10912, Total: 10912}, Finish: known, WattHour: 0.0045, Cluster: protocol.QuoteView{
				ClassWait: protocol.ClassWait{Class: charter.Civic, Wait: known, Forecasts: 16, Held: 15}, Policy: charter.Default(), Share: 1000, Cores: 4,
			}},
			0,
			[]string{
				"about 10.9k credits, including checks.", "all of the volunteers' machines, which offer 4 cores now. Its class, civic, always gets at least 5 % when it has work.",
				"2 s until its first result; 9 out of 10 jobs wait at most 5 s. Of 16 such forecasts so far, 15 were right.", "in 2 s; 9 out of 10 jobs of this size finish within 5 s.", "about 4.5 mWh",
			},
			"where",
		},
		"a guest beside others, in a fleet that never had such a job": {
			quotes.Quote{Bill: charter.Bill{Work: 4e12, Memory: 2e12, Total: 6e12}, Core: 864000, Attempts: 1000, Cluster: protocol.QuoteView{
				ClassWait: protocol.ClassWait{Class: charter.Guest, Wait: charter.Forecast{Half: 5000, Most: 5000}}, Share: 500, Cores: 20,
			}},
			0,
			[]string{
				"about 6T credits, including checks: 4T for work, 2T for extra memory.", "about 50 % of the volunteers' machines, which offer 20 cores now. Other publishers also have work.",
				"guests get the spare capacity", "5 s until its first result. The accuracy of these forecasts is not known", "With that share, computing takes 1 d on cores like this one.",
			},
			"9 out of 10",
		},
		"one task takes one core": {
			quotes.Quote{Core: 60, Attempts: 2, Cluster: protocol.QuoteView{Share: 1000, Cores: 100}}, 0, []string{"With that share, computing takes 30 s"}, "where",
		},
		"no machine, and a job that has time": {
			quotes.Quote{Core: 3}, 3 * task.MinSlack, []string{"no machine has connected in the last hour.", "It takes 3 s on one core like this one.", "also wait up to 3 h for cleaner power"}, "that share",
		},
		"nobody can compute it": {
			quotes.Quote{Accounts: 2, Cluster: protocol.QuoteView{Cores: 4, Able: 1}}, 0, []string{"forever, with the current fleet: each task needs machines from 2 accounts, but in the last hour only 1 had"}, "done",
		},
		"only somewhere": {
			quotes.Quote{Regions: []task.Region{"AT"}, Finish: known, Cluster: protocol.QuoteView{Cores: 4, Able: 4}}, 0, []string{"unknown: it runs only in AT"}, "done",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var b bytes.Buffer
			showQuote(&app{Stdout: &b}, c.quote, c.slack)
			got := strings.Join(strings.Fields(b.String()), " ")
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("it does not say %q", want)
				}
			}
			if strings.Contains(got, c.not) {
				t.Errorf("it says %q", c.not)
			}
			if t.Failed() {
				t.Log(b.String())
			}
		})
	}
}
