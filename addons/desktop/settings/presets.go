package settings

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
)

// Presets are the names of ready-made limits and conditions, the most careful first.
var Presets = []string{"quiet", "standard", "max"}

// Usual are the rules of a machine whose owner has said nothing yet: the standard preset, and no project.
func Usual(m *plan.Machine) plan.Rules {
	r := plan.Rules{Memory: m.UsualOffer()}
	_, _ = Preset(&r, "standard", m) // there is one of that name
	return r
}

// Preset sets ready-made limits and conditions, but for those that the machine lacks senses for, which it returns.
func Preset(r *plan.Rules, name string, m *plan.Machine) (without plan.Sense, err error) {
	var when plan.Conditions
	cores := max(1, m.Cores/2)
	switch name {
	case "quiet": // nobody notices it
		cores = max(1, m.Cores/4)
		when = plan.Conditions{HeedUser: true, Battery: plan.OnlyMains, Load: 25, Heat: 75}
	case "standard":
		when = plan.Conditions{HeedUser: cores > 1, CoresInUse: cores / 2, Battery: plan.OnlyMains, Load: plan.AllLoad, Heat: 90}
	case "max": // a machine that is there to compute
		cores = max(1, m.Cores)
		when = plan.Conditions{Battery: plan.OnlyMains}
	default:
		return 0, fmt.Errorf("unknown preset %.40q; the presets are %s", name, strings.Join(Presets, ", "))
	}
	when.Grace, when.Unmetered = plan.UsualGrace, true
	without = when.Needs() &^ m.Senses.Known
	for sense, off := range map[plan.Sense]func(){
		plan.SenseUser:    func() { when.HeedUser, when.CoresInUse = false, 0 },
		plan.SensePower:   func() { when.Battery = 0 },
		plan.SenseLoad:    func() { when.Load = 0 },
		plan.SenseHeat:    func() { when.Heat = 0 },
		plan.SenseNetwork: func() { when.Unmetered = false },
	} {
		if without&sense != 0 {
			off()
		}
	}
	// A preset says nothing of these.
	when.Programs, when.Hours, when.Volume, when.Power = r.When.Programs, r.When.Hours, r.When.Volume, r.When.Power
	when.Card = r.When.Card
	r.Cores, r.When = cores, when
	return without, nil
}
