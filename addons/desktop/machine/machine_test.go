package machine

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

var noon = time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)

// tree is what a system shows, a line for each file: its path, and what it says.
func tree(lines string) fs.FS {
	m := fstest.MapFS{"sys/class/power_supply": {Mode: fs.ModeDir}}
	for line := range strings.Lines(lines) {
		if path, text, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			m[path] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, `\n`, "\n") + "\n")}
		}
	}
	return m
}

// TestPower: what machines of several makers show, and what it means.
func TestPower(t *testing.T) {
	const p = "sys/class/power_supply/"
	tests := map[string]struct {
		shows   string
		battery bool
		charge  int
	}{
		"a server": {"", false, 0},
		"a laptop that is plugged in": {p + "AC/type Mains\n" + p + "AC/online 1\n" +
			p + "BAT0/type Battery\n" + p + "BAT0/status Charging\n" + p + "BAT0/capacity 81", false, 81},
		"kept at a threshold": {p + "AC/type Mains\n" + p + "AC/online 1\n" +
			p + "BAT0/type Battery\n" + p + "BAT0/status Not charging\n" + p + "BAT0/capacity 80", false, 80},
		"unplugged, two batteries": {p + "AC/type Mains\n" + p + "AC/online 0\n" +
			p + "BAT0/type Battery\n" + p + "BAT0/status Unknown\n" + p + "BAT0/capacity 90\n" +
			p + "BAT1/type Battery\n" + p + "BAT1/status Discharging\n" + p + "BAT1/capacity 20", true, 55},
		"a plug that is too weak": {p + "ucsi/type USB\n" + p + "ucsi/online 1\n" +
			p + "BAT0/type Battery\n" + p + "BAT0/status Discharging\n" + p + "BAT0/capacity 40", true, 40},
		"a charger with a voltage of choice": {p + "tcpm/type USB\n" + p + "tcpm/online 2\n" +
			p + "BAT0/type Battery\n" + p + "BAT0/status Charging\n" + p + "BAT0/capacity 55", false, 55},
		"a desktop with a mouse": {p + "hid/type Battery\n" + p + "hid/scope Device\n" + p + "hid/status Discharging\n" + p + "hid/capacity 12", false, 0},
	}
	for name, c := range tests {
		if battery, charge, known := power(tree(c.shows)); battery != c.battery || charge != c.charge || !known {
			t.Errorf("%s: on battery %v, %d %%, known %v", name, battery, charge, known)
		}
	}
	if _, _, known := power(fstest.MapFS{}); known {
		t.Error("a system that shows nothing was understood")
	}
}

// TestHeat: the sensors of processors count, those of disks do not, nor what only steers fans.
func TestHeat(t *testing.T) {
	disk := "sys/class/hwmon/hwmon0/name nvme\nsys/class/hwmon/hwmon0/temp1_input 88000\n"
	amd := func(inputs ...string) string { // a label and what it shows, each
		text := "sys/class/hwmon/hwmon2/name k10temp\n"
		for i, input := range inputs {
			label, shows, _ := strings.Cut(input, " ")
			text += fmt.Sprintf("sys/class/hwmon/hwmon2/temp%[1]d_label %[2]s\nsys/class/hwmon/hwmon2/temp%[1]d_input %[3]s\n", i+1, label, shows)
		}
		return text
	}
	tests := map[string]struct {
		shows   string
		degrees int
		known   bool
	}{
		"none":                                  {disk, 0, false},
		"hwmon":                                 {disk + "sys/class/hwmon/hwmon1/name coretemp\nsys/class/hwmon/hwmon1/temp1_input 61000\nsys/class/hwmon/hwmon1/temp2_input 63500", 64, true},
		"Threadripper 2990WX":                   {amd("Tctl 90000", "Tdie 63000", "Tccd1 61500"), 63, true},
		"Ryzen 1800X":                           {amd("Tctl 78250", "Tdie 58250"), 58, true},
		"Ryzen 2700X, as older kernels list it": {amd("Tdie 60000", "Tctl 70000"), 60, true},
		"Ryzen 5950X, which has no Tdie":        {amd("Tctl 71000", "Tccd1 66000", "Tccd2 74500"), 75, true},
		"a small board":                         {disk + "sys/class/thermal/thermal_zone0/type cpu-thermal\nsys/class/thermal/thermal_zone0/temp 47200", 47, true},
	}
	for name, c := range tests {
		if degrees, known := hottest(tree(c.shows)); degrees != c.degrees || known != c.known {
			t.Errorf("%s: %d °C, known %v", name, degrees, known)
		}
	}
}

// TestLoad: what others take is a part of what passed between two looks, and what was too much
// stays so for half a minute at least.
func TestLoad(t *testing.T) {
	l := &linux{}
	m := &Machine{system: l}
	at := func(seconds int, stat string) plan.Senses {
		l.sys = tree("proc/stat " + stat)
		return m.Feel(noon.Add(time.Duration(seconds)*time.Second), &plan.Conditions{Load: 50})
	}
	if s := at(0, "cpu 1000 0 0 1000 0 0 0 0 0 0"); s.Known != 0 {
		t.Errorf("known at the first look: %+v", s)
	}
	// Of 1000 ticks, tasks at a low priority took 500, others 300.
	if s := at(5, "cpu 1200 500 100 1200 0 0 0 0 0 0"); s.Known != plan.SenseLoad || s.Load != 30 {
		t.Errorf("%+v, want 30 %%", s)
	}
	if s := at(6, "cpu 1290 500 100 1210 0 0 0 0 0 0"); s.Load != 90 {
		t.Errorf("%+v, want 90 %%", s)
	}
	for i := 7; i < 120; i++ { // nothing goes on any more
		s := at(i, fmt.Sprintf("cpu 1290 500 100 %d 0 0 0 0 0 0", 1000*i))
		if i <= 35 && s.Load != 90 || i > 66 && s.Load != 0 {
			t.Fatalf("%d seconds later it feels %d %%", i-6, s.Load)
		}
	}
}

// TestPrograms: names are compared as far as the kernel shows them.
func TestPrograms(t *testing.T) {
	l := &linux{sys: tree("proc/1/comm init\nproc/20/comm blender\nproc/21/comm a-very-long-nam\nproc/self/comm top")}
	if got, _ := l.running(noon, []string{"top", "blender", "a-very-long-name", "quake"}); !slices.Equal(got, []string{"blender", "a-very-long-name"}) {
		t.Errorf("found %q", got)
	}
}

// TestThisMachine: a real one tells something, and says it twice.
func TestThisMachine(t *testing.T) {
	m := Open()
	defer m.Close()
	known := m.Known(time.Now())
	t.Logf("this machine can tell %s", known)
	if _, ok := m.system.(nothing); !ok && known&(plan.SenseLoad|plan.SensePrograms) == 0 {
		t.Error("neither load nor programs are known")
	}
}

// BenchmarkFeel is what a look costs with every condition set, twice a second.
func BenchmarkFeel(b *testing.B) {
	m := Open()
	defer m.Close()
	c := plan.Conditions{HeedUser: true, Battery: 1, Load: 1, Heat: 1}
	for now := time.Now(); b.Loop(); now = now.Add(time.Second / 2) {
		m.Feel(now, &c)
	}
}

// TestKnowsTime: what TZ says, and the zone that Go makes of it.
func TestKnowsTime(t *testing.T) {
	for _, c := range []struct {
		tz, local string
		knows     bool
	}{
		{"", "Local", true},
		{"", "UTC", true},
		{"UTC", "UTC", true},
		{":UTC", "UTC", true},
		{"Asia/Tokyo", "Asia/Tokyo", true},
		{"Asia/Tokio", "UTC", false},
		{"CET-1CEST", "UTC", false},
		{":/none", "UTC", false},
	} {
		if got := knowsTime(c.tz, c.local); got != c.knows {
			t.Errorf("TZ=%s, which is %s: %v", c.tz, c.local, got)
		}
	}
}
