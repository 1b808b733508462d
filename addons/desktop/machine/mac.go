package machine

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// mac asks the programs that come with a Mac, and keeps their answers for a while, since each takes milliseconds. They
// do not tell how hot it is.
type mac struct {
	nothing
	run     func(program string, args ...string) (text string, err error)
	census  *census
	answers map[string]answer // by the program and its arguments
}

type answer struct {
	at   time.Time
	text string // nothing: it failed
}

// How long the answers of programs count.
const (
	macLoad  = 5 * time.Second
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

// drawing reads what pmset says of batteries. A UPS counts only while the machine runs on it.
func drawing(text string) (battery bool, charge int, known bool) {
	batteries, ups := 0, false
	for line := range strings.Lines(text) {
		if _, from, found := strings.Cut(line, "Now drawing from '"); found {
			ups = strings.HasPrefix(from, "UPS")
			battery, known = ups || strings.HasPrefix(from, "Battery"), true
		}
		counts := ups || strings.Contains(line, "-InternalBattery-")
		if !counts || !strings.Contains(line, "%") { // a dead battery has no percentage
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

func macCensus(run func(program string, args ...string) (string, error), self, cpus int) *census {
	return &census{every: macLoad, self: self, cpus: cpus, list: func() []process {
		text, err := run("/bin/ps", "-Aco", "pid=,ppid=,nice=,pcpu=,comm=")
		if err != nil {
			return nil
		}
		return listed(text)
	}}
}

// listed parses the output of ps. Its percentages are of one CPU, and cover about the last second.
func listed(text string) (all []process) {
	for line := range strings.Lines(text) {
		var p process
		var nice int
		var percent float64
		_, err := fmt.Sscanf(line, "%d %d %d %f", &p.id, &p.parent, &nice, &percent)
		words := strings.Fields(line)
		if err == nil && len(words) > 4 && percent >= 0 {
			p.name, p.low, p.cpus = strings.Join(words[4:], " "), nice > 0, percent/100
			all = append(all, p)
		}
	}
	return all
}

func (m *mac) others(now time.Time) (percent int, known bool) { return m.census.percent(now) }

const macName = 16 // how much of a program's name the kernel keeps, in bytes; some names are shown whole

func (m *mac) running(now time.Time, names []string) (found []string, known bool) {
	shown := map[string]bool{}
	for _, p := range m.census.processes(now) {
		shown[p.name] = true
	}
	return among(names, func(name string) bool { return shown[name] || shown[name[:min(len(name), macName)]] }), len(shown) > 0
}

var (
	routeInterface = regexp.MustCompile(`(?m)^\s*interface: ([a-z]+[0-9]+)$`)

	// macOS calls a phone's hotspot expensive, and a network in Low Data Mode constrained.
	costlyInterface = regexp.MustCompile(`flags=.*(\bEXPENSIVE\b|\bCONSTRAINED\b| constrained\b)`)
)

// metered looks at the interface of the default route. Without such a route, only the local network is reachable.
func (m *mac) metered(now time.Time) (costs, known bool) {
	for _, family := range []string{"-inet", "-inet6"} {
		match := routeInterface.FindStringSubmatch(m.ask(now, macOther, "/sbin/route", "-n", "get", family, "default").text)
		if match != nil {
			text := m.ask(now, macOther, "/sbin/ifconfig", "-v", match[1]).text
			return costlyInterface.MatchString(text), text != ""
		}
	}
	return false, true
}
