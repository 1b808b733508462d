package commons

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/bills"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// TestBillSays shows what became of promises, and that each line's formula gives its credits.
func TestBillSays(t *testing.T) {
	prices := charter.Default().Prices
	for name, c := range map[string]struct {
		terms   protocol.AnnouncedAgreement
		bill    protocol.AnnouncedBill
		counted charter.Job
		ended   task.Millis
		want    []string
	}{
		"late, and with twice the memory of a core": {
			protocol.AnnouncedAgreement{Due: 1000_000, Wait: charter.Forecast{Half: 2000, Most: 3000}},
			protocol.AnnouncedBill{Late: true, Wait: 62_000},
			charter.Job{Credit: 10862, Memory: 4 << 30, Tasks: 24},
			1048_000,
			[]string{
				"It ended 48 s late, which counts as a broken agreement", "1 min 2 s for the first result; longer than the forecast of at most 3 s for 9 out of 10 jobs",
				"memory 10,862 10,862 for work × 1000 / 1000, because the limit per task is 4.0 GiB", "total 21,724", "transfer 0 no charge",
			},
		},
		"as forecast": {
			protocol.AnnouncedAgreement{Wait: charter.Forecast{Half: 2000, Most: 3000}},
			protocol.AnnouncedBill{Wait: 3000},
			charter.Job{Credit: 100, Memory: 1 << 20, Tasks: 8, Reads: 2 << 20, Inputs: 1 << 30, Millis: charter.Day},
			0,
			[]string{"3 s for the first result; the forecast was at most 3 s for 9 out of 10 jobs", "transfer 16 8 tasks handed out × 2.0 MiB", "storage 1,000 1.0 GiB of inputs × 1 d × 1000"},
		},
		"cancelled": {protocol.AnnouncedAgreement{}, protocol.AnnouncedBill{Cancelled: true}, charter.Job{}, 0, []string{"ended It was cancelled."}},
	} {
		t.Run(name, func(t *testing.T) {
			c.terms.Prices, c.bill.Counted, c.bill.Bill = prices, c.counted, prices.Bill(c.counted)
			terms := &bills.Terms{Agreement: &c.terms, Bill: &c.bill, Ended: c.ended}
			var b bytes.Buffer
			showTerms(&app{Stdout: &b}, terms, true)
			got := strings.Join(strings.Fields(b.String()), " ")
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("it does not say %q:\n%s", want, b.String())
				}
			}
		})
	}
}
