package page

import (
	"maps"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
)

// field is how the page offers a setting: as a switch, as a list of choices, or else as text.
type field struct {
	Name, Label, Hint string
	Switch            bool
	Choices           []choice
	Examples          []string // of a text
	Empty             string   // what no text means
	Value             string
	Was               string // the setting when the form was shown

	unit string // follows a number that is none of the choices
}

type choice struct{ Value, Text string }

// group is a part of the form. One that few need is folded, unless it is in use.
type group struct {
	Title   string
	Unfolds []string // settings that put it to use; none: it is never folded
	Open    bool
	Fields  []field
}

func pick(name, label, hint, unit string, choices ...[]choice) field {
	return field{Name: name, Label: label, Hint: hint, Choices: slices.Concat(choices...), unit: unit}
}

func toggle(name, label, hint string) field {
	return field{Name: name, Label: label, Hint: hint, Switch: true}
}

func text(name, label, hint, empty string, examples ...string) field {
	return field{Name: name, Label: label, Hint: hint, Empty: empty, Examples: examples}
}

func one(value, text string) []choice { return []choice{{value, text}} }

func numbers(unit string, all ...int) (choices []choice) {
	for _, n := range all {
		c := choice{strconv.Itoa(n), strconv.Itoa(n) + unit}
		if unit == " MiB" && n%1024 == 0 {
			c.Text = strconv.Itoa(n/1024) + " GiB"
		}
		choices = append(choices, c)
	}
	return choices
}

// groups are all settings, for a machine with so many processors.
func groups(processors int) []group {
	var cores []choice
	for n := range processors {
		cores = append(cores, numbers("", n+1)...)
	}
	noLimit := one("any", "No limit")
	return []group{
		{Title: "How much", Fields: []field{
			pick("cores", "CPU cores", "Most tasks use one core, and some use several.", "", cores),
			pick("cpu_percent", "Tasks run", "Lower values keep fans quiet.", " % of the time", one("100", "All the time"), numbers(" % of the time", 75, 50, 25, 10)),
			pick("memory_mib", "Memory per task", "Tasks that need more go to other machines.", " MiB", numbers(" MiB", 256, 512, 1024, 2048, 4096, 8192, 16384)),
			pick("disk_mib", "Disk space", "For programs, inputs and results.", " MiB", numbers(" MiB", 1024, 2048, 5120, 10240, 20480, 51200, 102400)),
		}},
		{Title: "When", Fields: []field{
			pick("cores_in_use", "Tasks while you use the machine", "", "", one("any", "No extra limit"), one("0", "None"), cores),
			pick("in_use_for", "Treat the machine as idle after", "Time since the last keystroke, click or video playback.", "", []choice{{"1m", "1 minute"}, {"3m", "3 minutes"}, {"10m", "10 minutes"}, {"30m", "30 minutes"}, {"1h", "1 hour"}}),
			pick("on_battery", "On battery", "", " % charge or more", one("no", "Never"), numbers(" % charge or more", 80, 50, 20), one("yes", "Always")),
			toggle("keep_awake", "Keep the machine awake", "Only while computing and plugged in. The screen can still turn off."),
			pick("others_percent", "Stop when other programs use", "As a share of all CPU cores.", " %", numbers(" %", 10, 25, 50, 75), one("100", "All of them"), one("any", "Never stop")),
			pick("celsius", "Stop when the CPU reaches", "", " °C", numbers(" °C", 60, 70, 75, 80, 90), noLimit),
			text("hours", "Only at these hours", "For example: mon-fri 18:30-7, sat-sun", "At any time", "22-6", "mon-fri 19-7, sat-sun", "mon-fri 9-17", "sat-sun"),
			text("unless_running", "Pause while these programs run", "For example: blender, zoom", "None"),
		}},
		{Title: "Network and location", Fields: []field{
			toggle("metered", "Use metered networks", ""),
			pick("network_mib_per_day", "Daily transfer limit", "After that, new work waits until tomorrow.", " MiB", numbers(" MiB", 100, 500, 1024, 5120, 20480), noLimit),
			text("region", "Country", "Two letters, such as DE. Visible to the cluster.", "Not set"),
			text("cache", "Cache in your network", "Tried first for downloads. For example: http://cache.lan:7740", "None"),
		}},
		{Title: "Clean power and solar panels", Unfolds: []string{"power_below", "power_hours", "solar_watts"}, Fields: []field{
			pick("power_below", "Only with carbon intensity below", "CO₂e per kilowatt-hour. Requires a data source.", " g", noLimit, numbers(" g", 50, 100, 200, 300, 400)),
			pick("power_hours", "Only in the cleanest", "Requires a data source with a forecast.", " hours a day", noLimit, numbers(" hours a day", 4, 6, 8, 12, 18)),
			text("power_source", "Carbon intensity source", "Enter gb, electricitymaps, watttime, or sdk followed by a file name.", "Nobody", "gb", "electricitymaps", "watttime"),
			text("power_region", "Country or grid zone", "As named by the source. Not visible to the cluster.", "Not set"),
			pick("solar_watts", "Only with a solar surplus of", "Once started, tasks run as long as there is any surplus.", " W", noLimit, numbers(" W", 50, 100, 200, 500, 1000)),
			text("solar_meter", "Solar meter", "A file, or a URL on your network. For JSON, add a field name.", "None"),
		}},
		{Title: "Graphics card", Unfolds: []string{"gpu"}, Fields: []field{
			pick("gpu", "Tasks may use the GPU", "Used for language models. "+settings.CardTerms, "", []choice{{"no", "Never"}, {"yes", "Yes"}, {"always", "Even an emulated one"}}),
			toggle("gpu_in_use", "Also while you use the machine", ""),
			toggle("gpu_on_battery", "Also on battery", ""),
			pick("gpu_celsius", "Stop using the GPU at", "Tasks continue on the CPU, or wait.", " °C", numbers(" °C", 60, 70, 80, 90), noLimit),
		}},
	}
}

// with is a field that shows a value. One from the terminal or the file becomes a choice, so that saving keeps it.
func (f field) with(value string) field {
	f.Value = value
	if f.Choices != nil && !slices.ContainsFunc(f.Choices, func(c choice) bool { return c.Value == value }) {
		f.Choices = append(f.Choices, choice{value, value + f.unit})
	}
	return f
}

type limitData struct {
	Saved  bool // just now
	Groups []group
}

// settings shows the form, with what was typed into it in place of what holds.
func (s *Page) settings(w http.ResponseWriter, wrong string, typed []control.Setting, saved bool) {
	values := settings.Values(s.Machine.Status().Rules.Settings)
	before := maps.Clone(values)
	for _, one := range typed {
		values[one.Name] = one.Value
	}
	d := limitData{saved, groups(runtime.NumCPU())}
	for i := range d.Groups {
		g := &d.Groups[i]
		for k, f := range g.Fields {
			f.Was = before[f.Name]
			g.Fields[k] = f.with(values[f.Name])
			g.Open = g.Open || slices.Contains(g.Unfolds, f.Name) && !slices.Contains([]string{"", "any", "no"}, values[f.Name]) ||
				slices.ContainsFunc(typed, func(t control.Setting) bool { return t.Name == f.Name })
		}
	}
	s.show(w, "limits", wrong, d)
}

// limits saves the fields that differ from what the form showed. The others may have been changed elsewhere since.
func (s *Page) limits(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		http.Error(w, "invalid form data", http.StatusBadRequest)
		return
	}
	edited := func(name string) (value string, ok bool) {
		sent := r.PostForm[name] // a switch that is off sends nothing, so a hidden "no" comes before each
		if len(sent) == 0 {
			return "", false
		}
		value = sent[len(sent)-1]
		return value, !slices.Contains(r.PostForm["was_"+name], value)
	}
	var c control.Change
	now := settings.Values(s.Machine.Status().Rules.Settings)
	for _, name := range settings.Names() {
		if value, ok := edited(name); ok && value != now[name] {
			c.Set = append(c.Set, control.Setting{Name: name, Value: value})
		}
	}
	if value, ok := edited("notices"); ok {
		c.Notices = new(value == "yes")
	}
	s.change(w, r, c, "/limits?saved", func(w http.ResponseWriter, _ *http.Request, wrong string) { s.settings(w, wrong, c.Set, false) })
}

func label(preset string) string { return strings.ToUpper(preset[:1]) + preset[1:] }
