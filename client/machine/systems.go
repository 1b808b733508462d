package machine

import (
	"io/fs"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/usage"
)

// linux reads /proc and /sys, and asks the desktop, logind and NetworkManager over D-Bus.
type linux struct {
	sys     fs.FS // its root; tests give one that was recorded
	desktop *desktop
	load    meter
	nvidia  nvidia

	display   bool // a display server ran at displayAt
	displayAt time.Time
}

func (l *linux) others(now time.Time) (percent int, known bool) {
	return l.load.others(now, func() (usage.Machine, error) {
		m, err := usage.ParseMachine(text(l.sys, "proc/stat"))
		m.Own = usage.ParseOwn(text(l.sys, "proc/self/stat"))
		return m, err
	})
}

func (l *linux) power(time.Time) (battery bool, charge int, known bool) { return power(l.sys) }
func (l *linux) heat() (degrees int, known bool)                        { return hottest(l.sys) }
func (l *linux) metered(now time.Time) (costs, known bool)              { return l.desktop.metered(now) }
func (l *linux) close()                                                 { l.desktop.close() }

const shownName = 15 // how much of a program's name the kernel shows, in bytes

func (l *linux) running(_ time.Time, names []string) (found []string, known bool) {
	shown := map[string]bool{}
	for _, p := range glob(l.sys, "proc/[0-9]*/comm") {
		shown[text(l.sys, p)] = true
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

// mac asks the programs that come with a Mac, and keeps their answers for a while, since each takes milliseconds. They
// do not tell how hot it is or what the network costs.
type mac struct {
	nothing
	run     func(program string, args ...string) (text string, err error)
	answers map[string]answer // by the program and its arguments
}

type answer struct {
	at   time.Time
	text string // nothing: it failed
}

// How long the answers of programs count.
const (
	macUser  = 15 * time.Second
	macOther = 30 * time.Second
)

func (m *mac) ask(now time.Time, lately time.Duration, program string, args ...string) answer {
	key := strings.Join(args, " ") + program
	if a, ok := m.answers[key]; ok && now.Sub(a.at).Abs() < lately {
		return a
	}
	text, err := m.run(program, args...)
	if err != nil {
		text = ""
	}
	if m.answers == nil {
		m.answers = map[string]answer{}
	}
	m.answers[key] = answer{now, text}
	return m.answers[key]
}

func (m *mac) usedAt(now time.Time) (at time.Time, known bool) {
	input := m.ask(now, macUser, "/usr/sbin/ioreg", "-c", "IOHIDSystem", "-r", "-d", "1")
	idle, known := untouched(input.text)
	if !known {
		return at, false
	}
	if held := m.ask(now, macUser, "/usr/bin/pmset", "-g", "assertions"); screenHeld(held.text) {
		return held.at, true
	}
	return input.at.Add(-idle), true
}

// untouched reads in ioreg's list of input devices since when none was touched.
func untouched(text string) (idle time.Duration, known bool) {
	for line := range strings.Lines(text) {
		_, value, found := strings.Cut(line, `"HIDIdleTime" = `)
		if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); found && err == nil && n >= 0 && (!known || time.Duration(n) < idle) {
			idle, known = time.Duration(n), true
		}
	}
	return idle, known
}

func screenHeld(text string) bool {
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) == 2 && words[0] == "PreventUserIdleDisplaySleep" {
			return words[1] != "0"
		}
	}
	return false
}

func (m *mac) power(now time.Time) (battery bool, charge int, known bool) {
	return drawing(m.ask(now, macOther, "/usr/bin/pmset", "-g", "batt").text)
}

// drawing reads what pmset says of batteries. One that is no part of the machine does not count.
func drawing(text string) (battery bool, charge int, known bool) {
	batteries := 0
	for line := range strings.Lines(text) {
		if _, from, found := strings.Cut(line, "Now drawing from '"); found {
			battery, known = strings.HasPrefix(from, "Battery"), true
		}
		if !strings.Contains(line, "-InternalBattery-") {
			continue
		}
		before, _, _ := strings.Cut(line, "%")
		percent, err := strconv.Atoi(before[strings.LastIndexAny(before, " \t")+1:])
		if err != nil {
			return false, 0, false
		}
		charge += percent
		batteries++
	}
	return battery, charge / max(batteries, 1), known
}

type process struct {
	nice    int
	percent float64 // of one processor, over the last minute
	name    string
}

func (m *mac) processes(now time.Time) []process {
	return listed(m.ask(now, macOther, "/bin/ps", "-Aceo", "nice=,pcpu=,comm=").text)
}

func listed(text string) (all []process) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 3 {
			continue
		}
		nice, err := strconv.Atoi(words[0])
		percent, wrong := strconv.ParseFloat(words[1], 64)
		if err == nil && wrong == nil {
			all = append(all, process{nice, percent, strings.Join(words[2:], " ")})
		}
	}
	return all
}

// others leaves out what runs at a low priority, as tasks do.
func (m *mac) others(now time.Time) (percent int, known bool) {
	sum := 0.0
	for _, p := range m.processes(now) {
		known = true
		if p.nice <= 0 {
			sum += p.percent
		}
	}
	return int(min(sum/float64(runtime.NumCPU()), 100)), known
}

const macName = 16 // how much of a program's name the kernel keeps, in bytes; some names are shown whole

func (m *mac) running(now time.Time, names []string) (found []string, known bool) {
	shown := map[string]bool{}
	for _, p := range m.processes(now) {
		shown[p.name] = true
	}
	return among(names, func(name string) bool { return shown[name] || shown[name[:min(len(name), macName)]] }), len(shown) > 0
}

// What Windows' answers mean; system_windows.go asks for them.

// sinceTick is the time between two readings of the clock in milliseconds that starts over after 49 days.
func sinceTick(now, then uint32) time.Duration { return time.Duration(now-then) * time.Millisecond }

type powerStatus struct {
	Line, Battery, Percent, Saver byte
	Left, Full                    uint32 // seconds
}

func (s powerStatus) read() (battery bool, charge int, known bool) {
	const unknown, none = 255, 128
	switch {
	case s.Battery != unknown && s.Battery&none != 0:
		return false, 0, true
	case s.Line > 1 || s.Percent > 100:
		return false, 0, false
	}
	return s.Line == 0, int(s.Percent), true
}

// filled reports whether a program fills the screen, such as a video or a game (QUERY_USER_NOTIFICATION_STATE).
func filled(state int32) bool { return state >= 2 && state <= 4 }

// spent is how processors spent their time, in units of 100 ns. kernel includes idle; own is that of the tasks.
func spent(idle, kernel, programs, own uint64) usage.Machine {
	return usage.Machine{Idle: idle, Low: own, Total: kernel + programs}
}

func plainName(name string) string { return strings.TrimSuffix(strings.ToLower(name), ".exe") }
