package volunteers

import (
	"time"

	"github.com/sheafgrid/sheaf/lab/script"
)

// sunny is how clean power is in each hour of an ordinary day where much of it comes from the sun,
// in grams of CO2e per kWh. It is made up.
var sunny = [24]int{310, 300, 295, 295, 300, 320, 345, 350, 310, 250, 200, 170, 155, 150, 160, 190, 250, 330, 390, 410, 400, 380, 350, 330}

// gramsIn is how clean power is in an hour since a life began. Days differ by up to a third, as
// weather does, and are the same for everybody.
func gramsIn(hour int) int {
	d := dice(hour / 24)
	return sunny[hour%24] * (70 + d.below(60)) / 100
}

// withPower has a script say how clean power is in each hour.
func withPower(s *script.Script) {
	var out []script.Change
	for i, c := range s.Changes {
		end := s.Length
		if i+1 < len(s.Changes) {
			end = s.Changes[i+1].At
		}
		for at := c.At; at < end; at = at.Truncate(time.Hour) + time.Hour {
			is := c.State
			is.Grams = gramsIn(int(at / time.Hour))
			out = append(out, script.Change{At: at, State: is})
		}
	}
	s.Changes = out
}

// clean reports whether the owner lets tasks take the power that there is, found in another way than
// the plan finds it: by how many of the next hours are cleaner.
func (m *machine) clean(t time.Time) bool {
	if m.rules.When.Power.Hours == 0 {
		return true
	}
	now, cleaner := m.script.At(t).Grams, 0
	for i := range 24 {
		if m.script.At(t.Add(time.Duration(i)*time.Hour)).Grams < now {
			cleaner++
		}
	}
	return cleaner < m.rules.When.Power.Hours
}
