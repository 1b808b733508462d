package machine

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

// linux reads /proc and /sys, and asks the desktop, logind and NetworkManager over D-Bus.
type linux struct {
	sys     fs.FS // its root; tests give one that was recorded
	desktop *desktop
	nvidia  nvidia

	times   usage.Machine // of the processors at timesAt
	timesAt time.Time

	display   bool // a display server ran at displayAt
	displayAt time.Time
}

// others leaves tasks out by their low priority, which the kernel counts apart.
func (l *linux) others(now time.Time) (percent int, known bool) {
	if age := now.Sub(l.timesAt); age >= 0 && age < shortest {
		return -1, true
	}
	next, err := usage.ParseMachine(text(l.sys, "proc/stat"))
	if err != nil {
		return 0, false
	}
	next.Own = usage.ParseOwn(text(l.sys, "proc/self/stat"))
	before, first := l.times, l.timesAt.IsZero()
	l.times, l.timesAt = next, now
	if first || next.Total <= before.Total {
		return -1, true
	}
	return int(usage.OthersPercent(before, next)), true
}

func (l *linux) power(time.Time) (battery bool, charge int, known bool) { return power(l.sys) }
func (l *linux) heat() (degrees int, known bool)                        { return hottest(l.sys) }
func (l *linux) metered(now time.Time) (costs, known bool)              { return l.desktop.metered(now) }
func (l *linux) close()                                                 { l.desktop.close() }

// processDirs matches every process. With a file name at its end, fs.Glob would list each of these directories.
const processDirs = "proc/[0-9]*"

const shownName = 15 // how much of a program's name the kernel shows, in bytes

func (l *linux) running(_ time.Time, names []string) (found []string, known bool) {
	shown := map[string]bool{}
	for _, dir := range glob(l.sys, processDirs) {
		shown[text(l.sys, dir+"/comm")] = true
	}
	return among(names, func(name string) bool { return shown[name[:min(len(name), shownName)]] }), true
}

func among(names []string, runs func(name string) bool) (found []string) {
	for _, name := range names {
		if runs(name) && !slices.Contains(found, name) {
			found = append(found, name)
		}
	}
	return found
}

func glob(sys fs.FS, pattern string) []string {
	paths, _ := fs.Glob(sys, pattern) // all patterns are well formed
	return paths
}

func text(sys fs.FS, path string) string {
	b, err := fs.ReadFile(sys, path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// usedAt is when somebody last used the machine, by the desktop, logind or the terminals. Where a desktop does not
// tell, it is not known.
func (l *linux) usedAt(now time.Time) (at time.Time, known bool) {
	at, known = l.desktop.usedAt(now)
	if !known && l.graphical(now) {
		return at, false
	}
	typed := terminals(l.sys, now)
	if typed.After(at) {
		at = typed
	}
	return at, true
}

// graphical reports whether a display server ran lately. The kernel lists its sockets even where a service sees none.
func (l *linux) graphical(now time.Time) bool {
	if now.Sub(l.displayAt).Abs() >= lookEvery {
		sockets := text(l.sys, "proc/net/unix")
		l.display = strings.Contains(sockets, "/tmp/.X11-unix/X") || strings.Contains(sockets, "/wayland-")
		l.displayAt = now
	}
	return l.display
}

// terminals is when somebody typed into one last. The kernel tells it to some eight seconds.
func terminals(sys fs.FS, now time.Time) (at time.Time) {
	for _, path := range append(glob(sys, "dev/pts/[0-9]*"), "dev/tty1", "dev/tty2", "dev/tty3", "dev/tty4", "dev/tty5", "dev/tty6") {
		if info, err := fs.Stat(sys, path); err == nil {
			// One that was read in times to come was so before the clock was set back.
			if t := readAt(info); t.After(at) && t.Before(now.Add(time.Minute)) {
				at = t
			}
		}
	}
	return at
}

// power reads whether a machine runs on its own battery, and how full that is in percent. Without one, it is on mains.
func power(sys fs.FS) (battery bool, charge int, known bool) {
	const dir = "sys/class/power_supply"
	supplies, err := fs.ReadDir(sys, dir)
	if err != nil {
		return false, 0, false
	}
	batteries, plugs, plugged := 0, 0, false
	for _, s := range supplies {
		read := func(name string) string { return text(sys, dir+"/"+s.Name()+"/"+name) }
		switch kind := read("type"); {
		case kind == "Battery" && read("scope") != "Device":
			percent, err := strconv.Atoi(read("capacity"))
			if err != nil {
				return false, 0, false
			}
			charge += percent
			batteries++
			battery = battery || read("status") == "Discharging"
		case kind == "Mains" || kind == "USB":
			plugs++
			online := read("online") // 2: and its voltage can be chosen, as with USB's programmable chargers
			plugged = plugged || online == "1" || online == "2"
		}
	}
	if batteries == 0 {
		return false, 0, true
	}
	// A plug that gives less than the machine takes empties the battery, too.
	return battery || plugs > 0 && !plugged, charge / batteries, true
}

// Sensors that feel processors: drivers of hwmon, and parts of the names of thermal zones.
var (
	chips = []string{"coretemp", "k10temp", "zenpower", "cpu_thermal", "soc_thermal", "scpi_sensors"}
	zones = []string{"x86_pkg_temp", "cpu", "soc"}
)

// monitors returns the directories of the hardware monitors that have one of these drivers.
func monitors(sys fs.FS, drivers []string) []string {
	return slices.DeleteFunc(glob(sys, "sys/class/hwmon/*"), func(dir string) bool { return !slices.Contains(drivers, text(sys, dir+"/name")) })
}

// hottest is the temperature of the hottest processor, in degrees Celsius. AMD's Tctl steers fans: on many chips it
// lies 10 to 27 degrees above Tdie, which is then given beside it.
func hottest(sys fs.FS) (degrees int, known bool) {
	read := func(file string) {
		if thousandths, err := strconv.Atoi(text(sys, file)); err == nil && thousandths > 0 {
			degrees, known = max(degrees, (thousandths+500)/1000), true
		}
	}
	for _, dir := range monitors(sys, chips) {
		inputs := glob(sys, dir+"/temp*_input")
		label := func(input string) string { return text(sys, strings.TrimSuffix(input, "input")+"label") }
		measured := slices.ContainsFunc(inputs, func(input string) bool { return label(input) == "Tdie" })
		for _, input := range inputs {
			if !measured || label(input) != "Tctl" {
				read(input)
			}
		}
	}
	if known {
		return degrees, true
	}
	for _, kind := range glob(sys, "sys/class/thermal/thermal_zone*/type") {
		what := strings.ToLower(text(sys, kind))
		if slices.ContainsFunc(zones, func(z string) bool { return strings.Contains(what, z) }) {
			read(path.Dir(kind) + "/temp")
		}
	}
	return degrees, known
}
