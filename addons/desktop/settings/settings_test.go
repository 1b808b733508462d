package settings_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// Settings are what files, the command line and the page have in common: each takes what has one
// meaning, however it is typed, and says it in one way.
func TestSettingsAsPeopleTypeThem(t *testing.T) {
	for _, c := range []struct{ name, typed, want string }{
		{"cores", " 2 ", "2"},
		{"cpu_percent", "50 %", "50"},
		{"memory_mib", "2 GiB", "2048"},
		{"memory_mib", "2gb", "1907"},
		{"disk_mib", "20480", "20480"},
		{"network_mib_per_day", "1 000", "1000"},
		{"network_mib_per_day", "Any", "any"},
		{"in_use_for", "3 min", "3m"},
		{"in_use_for", "1h 30m", "1h30m"},
		{"in_use_for", "0", "0s"},
		{"on_battery", "No", "no"},
		{"on_battery", "50%", "50"},
		{"on_battery", "on", "yes"},
		{"metered", "NO", "no"},
		{"celsius", "80 °C", "80"},
		{"gpu", "On", "yes"},
		{"gpu", "Always", "always"},
		{"gpu_celsius", "80 °C", "80"},
		{"gpu_celsius", "ANY", "any"},
		{"region", "de-by", "DE-BY"},
		{"unless_running", "Übersetzer, gnome-maps", "Übersetzer, gnome-maps"},
		{"hours", "Monday - Friday 19:00\u20137:00", "mon-fri 19-7"},
		{"hours", "22:30-06:05, sat 0:01-24:00", "22:30-6:05, sat 0:01-24"},
	} {
		r := plan.Rules{Cores: 1, Memory: 1 << 30}
		if err := settings.Set(&r, c.name, c.typed); err != nil {
			t.Errorf("%s: %q is refused: %v", c.name, c.typed, err)
			continue
		}
		for _, s := range settings.Of(&r) {
			if s.Name == c.name && s.Value != c.want {
				t.Errorf("%s: %q is read as %q, want %q", c.name, c.typed, s.Value, c.want)
			}
		}
	}
	for _, c := range []struct{ name, typed, want string }{
		{"memory_mib", "2G", "write 2GiB (powers of 1024) or 2GB"},
		{"memory_mib", "1.024", "could be 1.0240 or 1024"},
		{"in_use_for", "1:30", "could be hours or minutes"},
		{"in_use_for", "soon", "expected a duration such as 3m"},
		{"celsius", "80 F", "expected a whole number, or any"},
		{"gpu", "any", "expected yes, no or always"},
		{"gpu_celsius", "0", "30 to 120"},
		{"gpu_celsius", "-1", "30 to 120"},
		{"gpu_celsius", "500", "30 to 120"},
		{"metered", "perhaps", "expected yes or no"},
		{"hours", "19:60-7", "expected something like"},
		{"unless_running", "a/b", "invalid program name"},
	} {
		r := plan.Rules{Cores: 1, Memory: 1 << 30}
		if err := settings.Set(&r, c.name, c.typed); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %q: got %v, want %q", c.name, c.typed, err, c.want)
		}
	}
}

// TestPresets: a machine gets only the conditions that it has a sense for.
func TestPresets(t *testing.T) {
	for _, name := range settings.Presets {
		m := plan.Machine{Cores: 4, Senses: plan.Senses{Known: plan.AllSenses}}
		r := plan.Rules{}
		if without, err := settings.Preset(&r, name, &m); err != nil || without != 0 || !r.When.Unmetered || r.When.Battery != plan.OnlyMains {
			t.Errorf("%s: %+v, without %s, %v", name, r.When, without, err)
		}
		m.Senses.Known = 0
		if without, err := settings.Preset(&r, name, &m); err != nil || without == 0 || r.When.Needs() != 0 {
			t.Errorf("%s, for a machine that feels nothing: %+v, without %s, %v", name, r.When, without, err)
		}
	}
}

func TestUsualMemoryFollowsTheMachine(t *testing.T) {
	for machine, want := range map[uint64]uint64{0: 1024, 2000: 1024, 3900: 1280, 7800: 2560, 64000: 4096} {
		if got := settings.Usual(&plan.Machine{Cores: 4, Memory: machine << 20 / 4 * 3}).Memory >> 20; got != want {
			t.Errorf("a machine with %d MiB offers %d, want %d", machine, got, want)
		}
	}
}
