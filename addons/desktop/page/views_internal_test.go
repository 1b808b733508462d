package page

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
)

// TestEverySettingIsOffered: the form has each once, and the client takes every choice and calls it the same.
func TestEverySettingIsOffered(t *testing.T) {
	var names []string
	for _, g := range groups(4) {
		for _, f := range g.Fields {
			names = append(names, f.Name)
			values := slices.Clone(f.Examples)
			for _, c := range f.Choices {
				values = append(values, c.Value)
			}
			if f.Switch {
				values = []string{"yes", "no"}
			}
			for _, value := range values {
				var r plan.Rules
				if err := settings.Choose(&r, f.Name, value); err != nil || settings.Values(settings.Of(&r))[f.Name] != value {
					t.Errorf("%s=%s gives %q, %v", f.Name, value, settings.Values(settings.Of(&r))[f.Name], err)
				}
			}
		}
	}
	if slices.Sort(names); !slices.Equal(names, slices.Sorted(slices.Values(settings.Names()))) {
		t.Errorf("the form has %v", names)
	}
}

// TestDaysHaveNoGaps: days on which the machine was off have their columns, and earlier ones none.
func TestDaysHaveNoGaps(t *testing.T) {
	now := time.Date(2027, 1, 2, 0, 30, 0, 0, time.FixedZone("east", 13*3600))
	known := []diary.Day{{Day: "2027-01-02", Credit: 5, Results: 1}, {Day: "2026-12-31", Credit: 10}, {Day: "2026-12-30", Credit: 99}}
	c := chartDays(known, now, 3)
	if len(c.Days) != 3 || c.Days[1].Day != "2027-01-01" || c.Today.Credit != 5 || c.Credit.Sum != 15 || len(c.Busy()) != 2 {
		t.Errorf("the chart is %+v", c)
	}
	if chartDays(known, now.AddDate(0, 1, 0), 3) != nil {
		t.Error("there is a chart of nothing")
	}
}

func TestTinyTasksClaimNoInstructions(t *testing.T) {
	for credit, want := range map[int64]string{108: "", 108_000: "108 billion"} {
		var s score
		s.Valid, s.Credit = 108, credit
		if got := s.Instructions(); got != want {
			t.Errorf("%d credit: got %q, want %q", credit, got, want)
		}
	}
}

func TestScoreMentionsWorkForPartners(t *testing.T) {
	p, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	status := control.Status{Clusters: []control.Cluster{{Totals: &protocol.Totals{}}}, Partners: []control.Partner{{Seconds: 60}}}
	var page strings.Builder
	err = p.pages.ExecuteTemplate(&page, "score", scoreOf(status))
	if got := page.String(); err != nil || !strings.Contains(got, "work for partners") || strings.Contains(got, "first credit") {
		t.Errorf("got %s (%v)", got, err)
	}
}
