package plan_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/carbon"
)

// curve is how clean power is in each hour from noon on.
func curve(hours int, grams func(hour int) int) carbon.Curve {
	c := carbon.Curve{Made: noon}
	for i := range hours {
		c.Spans = append(c.Spans, carbon.Span{From: in(time.Duration(i) * time.Hour), To: in(time.Duration(i+1) * time.Hour), Grams: grams(i), Forecast: true})
	}
	return c
}

// TestPower: tasks take the power that their machine's owner wants, and the reason says until when
// they wait. What is not known is a no.
func TestPower(t *testing.T) {
	sunny := func(hour int) int { // it is clean from 15:00 to 18:00
		if hour >= 3 && hour < 6 {
			return 120
		}
		return 312
	}
	clean := func(int) int { return 90 }
	sun := func(watts int) plan.Sun { return plan.Sun{Known: true, Watts: watts} }
	tests := map[string]struct {
		power plan.Power
		curve carbon.Curve
		sun   plan.Sun
		runs  bool // a task ran before
		code  plan.Code
		says  string
		wake  time.Duration
	}{
		"any power":             {plan.Power{}, carbon.Curve{}, plan.Sun{}, true, plan.CodeComputing, "", 0},
		"too dirty":             {plan.Power{Below: 200}, curve(24, sunny), plan.Sun{}, true, plan.CodePower, "Waiting for cleaner power: 312 g/kWh now, your limit is 200 g/kWh; expected at 15:00.", 3 * time.Hour},
		"always too dirty":      {plan.Power{Below: 100}, curve(24, sunny), plan.Sun{}, true, plan.CodePower, "your limit is 100 g/kWh.", 0},
		"clean":                 {plan.Power{Below: 200}, curve(24, clean), plan.Sun{}, true, plan.CodeComputing, "", 0},
		"nobody knows":          {plan.Power{Below: 200}, carbon.Curve{}, plan.Sun{}, true, plan.CodeUnknown, "unknown. Its source sleeps.", 0},
		"other hours are best":  {plan.Power{Hours: 2}, curve(24, sunny), plan.Sun{}, true, plan.CodePower, "312 g/kWh now, this hour is not among the day's 2 cleanest; expected at 15:00.", 3 * time.Hour},
		"tomorrow":              {plan.Power{Hours: 1}, curve(24, func(hour int) int { return 300 - hour }), plan.Sun{}, true, plan.CodePower, "expected at 11:00 tomorrow.", 23 * time.Hour},
		"this hour is the best": {plan.Power{Hours: 2}, curve(24, clean), plan.Sun{}, true, plan.CodeComputing, "", 2 * time.Hour},
		"half a day's forecast": {plan.Power{Hours: 2}, curve(12, clean), plan.Sun{}, true, plan.CodeUnknown, "has no forecast for the next 24 hours", 0},
		"no sun":                {plan.Power{Surplus: 60}, carbon.Curve{}, sun(60), false, plan.CodeSun, "the surplus is 60 W, and tasks need more than 60 W", 0},
		"sun":                   {plan.Power{Surplus: 60}, carbon.Curve{}, sun(61), false, plan.CodeComputing, "", 0},
		"what tasks take":       {plan.Power{Surplus: 60}, carbon.Curve{}, sun(5), true, plan.CodeComputing, "", 0},
		"a cloud":               {plan.Power{Surplus: 60}, carbon.Curve{}, sun(-5), true, plan.CodeSun, "the surplus is 0 W", 0},
		"no meter":              {plan.Power{Surplus: 60}, carbon.Curve{}, plan.Sun{Missing: "Buy one."}, true, plan.CodeUnknown, "is unknown. Buy one.", 0},
	}
	for name, c := range tests {
		stage, did0 := plan.StageReady, "start 1"
		if c.runs {
			stage, did0 = plan.StageRunning, ""
		}
		s := given(stages(stage), func(s *situation) {
			s.rules.When.Power = c.power
			s.machine.Senses = plan.Senses{Grid: c.power.Look(&c.curve, "Its source sleeps.", noon), Sun: c.sun}
			s.queue.Contact.NotAfter = in(48 * time.Hour)
		})
		s.queue.Attempts[0].Deadline = in(72 * time.Hour)
		if err := s.rules.Validate(); err != nil {
			t.Fatal(err)
		}
		d := plan.Decide(noon, s.rules, s.machine, s.queue)
		if computes := c.code == plan.CodeComputing; !computes && (d.Reason.Code != c.code || !strings.Contains(d.Reason.Text, c.says)) || computes && did(d) != did0 {
			t.Errorf("%s: it does %q; %s: %s", name, did(d), d.Reason.Code, d.Reason.Text)
		}
		if c.code != plan.CodeComputing && c.runs && did(d) != "hold 1" {
			t.Errorf("%s: it does %q", name, did(d))
		}
		if c.wake > 0 && !d.Wake.Equal(in(c.wake)) {
			t.Errorf("%s: it looks again at %v, want %v", name, d.Wake, in(c.wake))
		}
	}
}

// TestPowerSettings: presets leave power alone, and mistakes are named.
func TestPowerSettings(t *testing.T) {
	r := plan.Rules{Cores: 1}
	for _, s := range [][2]string{{"power_region", "GB-13"}, {"power_source", "gb"}, {"power_below", "200"}, {"power_hours", "6"}, {"solar_meter", "http://10.0.0.2/x  -a.b"}, {"solar_watts", "50"}} {
		if err := settings.Set(&r, s[0], s[1]); err != nil {
			t.Error(err)
		}
	}
	before := r.When.Power
	if _, err := settings.Preset(&r, "max", &plan.Machine{Cores: 4}); err != nil || r.When.Power != before || before.Meter != "http://10.0.0.2/x -a.b" {
		t.Errorf("%+v became %+v, %v", before, r.When.Power, err)
	}
	for name, value := range map[string]string{"power_region": "next door", "power_source": "wind", "power_below": "-1", "power_hours": "25", "solar_meter": "[a]", "solar_watts": "much"} {
		if err := settings.Set(&r, name, value); err == nil || r.When.Power != before {
			t.Errorf("%s=%s is taken: %+v", name, value, r.When.Power)
		}
	}
}
