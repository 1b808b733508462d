// Package machine finds out what a machine does besides computing: who uses it, its power, heat, other programs,
// network and sleep. What each system can be asked is in a file of its own.
package machine

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // 0.4 MB, for containers that have none: hours are by the owner's clock

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

const (
	lookEvery = 5 * time.Second // how often power, heat, processes and the network are looked for
	half      = 30 * time.Second
	shortest  = 400 * time.Millisecond // how long a measurement takes at least
)

// Machine is the one that this process runs on. One goroutine may use it.
type Machine struct {
	system system
	load   peak
	heat   peak
	card   peak // its heat

	used      time.Time // somebody was there last then, as was found at userAt
	userAt    time.Time
	userKnown bool

	slow       plan.Senses // what was found at lookedAt, of what was needed and asked for
	lookedAt   time.Time
	needed     plan.Sense
	cardNeeded bool
	asked      []string // programs
}

// system is what one operating system can be asked. usedAt and others are called twice a second, so that an answer must
// cost microseconds, or be kept for a while.
type system interface {
	// usedAt is when somebody used the machine last; the zero time: nobody did.
	usedAt(now time.Time) (at time.Time, known bool)
	// others is what other programs used of all processors since the last call, in percent; below 0: not yet known.
	others(now time.Time) (percent int, known bool)
	// power is whether it runs on battery, and how full that is, in percent.
	power(now time.Time) (battery bool, charge int, known bool)
	// heat is that of the hottest processor, in degrees Celsius.
	heat() (degrees int, known bool)
	// cardHeat is that of the hottest graphics card.
	cardHeat() (degrees int, known bool)
	// running are those of some programs that run.
	running(now time.Time, names []string) (found []string, known bool)
	// metered is whether the network costs by volume.
	metered(now time.Time) (costs, known bool)
	close()
}

// Open is this machine.
func Open() *Machine { return &Machine{system: thisSystem()} }

// Close ends its conversations with the system.
func (m *Machine) Close() { m.system.close() }

// Known are the senses that tell something on this machine.
func (m *Machine) Known(now time.Time) plan.Sense {
	every := plan.Conditions{HeedUser: true, Battery: 1, Load: 1, Heat: 1, Programs: []string{"-"}, Unmetered: true, Hours: []plan.Hours{{}}}
	s := m.Feel(now, &every) // what it says does not matter, only whether it does
	if _, known := m.system.others(now); known {
		s.Known |= plan.SenseLoad // it is measured from the second look on
	}
	return s.Known
}

// Feel looks for what conditions depend on: users and other programs each time, the rest each few seconds.
func (m *Machine) Feel(now time.Time, c *plan.Conditions) plan.Senses {
	now = now.Round(0) // by the wall clock: while the machine slept, everything may have changed
	needs, card := c.Needs()|c.Card.Needs(), c.Card.NeedsHeat()
	if now.Sub(m.lookedAt).Abs() >= lookEvery || m.needed != needs || m.cardNeeded != card || !slices.Equal(m.asked, c.Programs) {
		m.lookedAt, m.needed, m.cardNeeded, m.asked = now, needs, card, c.Programs
		m.slow = m.look(now, needs)
	}
	s := m.slow
	if needs&plan.SenseUser != 0 {
		// Nobody needs to be asked while it counts as used anyway, nor several times at once.
		counts := !m.used.IsZero() && !now.Before(m.used) && now.Before(m.used.Add(c.Grace))
		if !counts && now.Sub(m.userAt).Abs() >= shortest {
			m.used, m.userKnown = m.system.usedAt(now)
			m.userAt = now
		}
		if s.UsedAt = m.used; m.userKnown {
			s.Known |= plan.SenseUser
		}
	}
	if needs&plan.SenseLoad != 0 {
		if percent, known := m.system.others(now); known && percent >= 0 {
			m.load.note(now, percent)
		}
		if s.Load = m.load.most(); m.load.full {
			s.Known |= plan.SenseLoad
		}
	}
	return s
}

func (m *Machine) look(now time.Time, needs plan.Sense) (s plan.Senses) {
	feels := func(sense plan.Sense, ask func() (known bool)) {
		if needs&sense != 0 && ask() {
			s.Known |= sense
		}
	}
	feels(plan.SensePower, func() (known bool) { s.Battery, s.Charge, known = m.system.power(now); return known })
	feels(plan.SenseHeat, func() bool {
		degrees, known := m.system.heat()
		if known {
			m.heat.note(now, degrees)
			s.Heat = m.heat.most()
		}
		return known
	})
	if m.cardNeeded {
		if degrees, known := m.system.cardHeat(); known {
			m.card.note(now, degrees)
			s.CardHeat = m.card.most()
		}
	}
	feels(plan.SensePrograms, func() (known bool) { s.Programs, known = m.system.running(now, m.asked); return known })
	feels(plan.SenseNetwork, func() (known bool) { s.Metered, known = m.system.metered(now); return known })
	feels(plan.SenseClock, func() bool { // Windows has the zone in its registry
		return runtime.GOOS == "windows" || knowsTime(os.Getenv("TZ"), time.Local.String())
	})
	return s
}

type nothing struct{}

func (nothing) usedAt(time.Time) (at time.Time, known bool)              { return at, false }
func (nothing) others(time.Time) (percent int, known bool)               { return 0, false }
func (nothing) power(time.Time) (battery bool, charge int, known bool)   { return false, 0, false }
func (nothing) heat() (degrees int, known bool)                          { return 0, false }
func (nothing) cardHeat() (degrees int, known bool)                      { return 0, false }
func (nothing) running(time.Time, []string) (found []string, known bool) { return nil, false }
func (nothing) metered(time.Time) (costs, known bool)                    { return false, false }
func (nothing) close()                                                   {}

// peak is the highest value of the last 30 to 60 seconds, so that tasks do not stop and go on all the time.
type peak struct {
	since       time.Time
	now, before int
	full        bool // something was noted
}

func (p *peak) note(now time.Time, value int) {
	switch age := now.Sub(p.since); {
	case !p.full || age < 0 || age >= 2*half:
		*p = peak{since: now, now: value, before: value, full: true}
	case age >= half:
		p.since, p.before, p.now = now, p.now, value
	default:
		p.now = max(p.now, value)
	}
}

func (p *peak) most() int { return max(p.now, p.before) }

// knowsTime reports whether the time zone is known. Where TZ names none, Go silently takes UTC.
func knowsTime(tz, local string) bool {
	tz = strings.TrimPrefix(tz, ":")
	return tz == "" || tz == "UTC" || local != "UTC"
}

// Limits is what this process may take of a machine: less than there is, in many containers.
type Limits struct {
	Cores  int
	Memory uint64 // bytes; 0: not known
}

func limits(sys fs.FS, processors int) Limits {
	l := Limits{Cores: processors}
	memory := uint64(math.MaxUint64)
	if total, known := strings.CutPrefix(text(sys, "proc/meminfo"), "MemTotal:"); known {
		memory = min(memory, number(total)<<10)
	}
	for _, group := range groups(sys) {
		for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			memory = min(memory, number(text(sys, group+"/"+name)))
		}
		quota, period, _ := strings.Cut(text(sys, group+"/cpu.max"), " ")
		if period == "" { // version 1 has a file for each
			quota, period = text(sys, group+"/cpu.cfs_quota_us"), text(sys, group+"/cpu.cfs_period_us")
		}
		if q, p := number(quota), number(period); q < math.MaxInt64 && p > 0 {
			l.Cores = min(l.Cores, max(int((q+p/2)/p), 1))
		}
	}
	if memory < math.MaxInt64 { // version 1 says about as much where there is no limit
		l.Memory = memory
	}
	return l
}

// groups are the control groups of this process, in both versions. A container sees its own as the root.
func groups(sys fs.FS) (folders []string) {
	const root = "sys/fs/cgroup"
	for line := range strings.Lines(text(sys, "proc/self/cgroup")) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(line, ":")
		for dir := path.Join("/", group); ; dir = path.Dir(dir) {
			folders = append(folders, path.Join(root, controllers, dir))
			if dir == "/" {
				break
			}
		}
	}
	return folders
}

func number(text string) uint64 {
	var n uint64
	if _, err := fmt.Sscanf(text, "%d", &n); err != nil {
		return math.MaxUint64
	}
	return n
}

// Energy tells how much electricity tasks use: measured where this process may read the processors' counters (Linux:
// intel-rapl), else estimated by time. One goroutine may use it.
type Energy struct {
	sys      fs.FS
	counters []string // files, one for each chip
	last     []uint64 // microjoules
	busy     usage.Machine
}

// OpenEnergy begins to measure.
func OpenEnergy() *Energy { return openEnergy(os.DirFS("/")) }

func openEnergy(sys fs.FS) *Energy {
	e := &Energy{sys: sys}
	for _, chip := range glob(sys, "sys/class/powercap/intel-rapl:[0-9]*") {
		if part, _ := path.Match("intel-rapl:*:*", path.Base(chip)); part {
			continue // of a chip that is counted as a whole
		}
		if text(sys, chip+"/name") == "psys" {
			continue // the whole machine, its chips among it
		}
		e.counters = append(e.counters, chip)
	}
	e.since()
	return e
}

// since is what the chips drew since the last call, in joules, and how long programs used the processors.
func (e *Energy) since() (joules float64, busy time.Duration, known bool) {
	now, err := usage.ParseMachine(text(e.sys, "proc/stat"))
	known = err == nil && len(e.counters) > 0 && len(e.last) == len(e.counters)
	before, last := e.busy, e.last
	e.busy, e.last = now, nil
	for i, chip := range e.counters {
		n, err := strconv.ParseUint(text(e.sys, chip+"/energy_uj"), 10, 64)
		if err != nil {
			return 0, 0, false
		}
		e.last = append(e.last, n)
		if !known {
			continue
		}
		if n < last[i] { // the counter began anew
			whole, err := strconv.ParseUint(text(e.sys, chip+"/max_energy_range_uj"), 10, 64)
			if err != nil || whole < last[i] {
				return 0, 0, false
			}
			n += whole
		}
		joules += float64(n-last[i]) / 1e6
	}
	return joules, usage.Busy(before, now), known
}

// Of is the energy of tasks that used the processors for so long since the last call: their part of all energy.
func (e *Energy) Of(cpu time.Duration) (joules float64, measured bool) {
	drawn, busy, known := e.since()
	if !known || busy <= 0 {
		return cpu.Seconds() * carbon.WattsPerCore, false
	}
	return drawn * min(1, cpu.Seconds()/busy.Seconds()), true
}

func busiest(sys fs.FS, wait func()) []string {
	before, took := spenders(sys), map[string]int{}
	wait()
	for born, now := range spenders(sys) {
		took[now.name] += now.ticks - before[born].ticks // all, where it began meanwhile
	}
	return topThree(took)
}

// topThree returns the programs that took the most, without those that took little compared to the first.
func topThree(took map[string]int) []string {
	names := slices.SortedFunc(maps.Keys(took), func(a, b string) int {
		return cmp.Or(cmp.Compare(took[b], took[a]), cmp.Compare(a, b))
	})
	names = names[:min(len(names), 3)]
	return slices.DeleteFunc(names, func(name string) bool { return took[name] <= took[names[0]]/5 })
}

type birth struct{ pid, began string }

type spentBy struct {
	name  string
	ticks int
}

// spenders are all processes but those at a low priority, as tasks are, which make way themselves.
func spenders(sys fs.FS) map[birth]spentBy {
	all := map[birth]spentBy{}
	for _, dir := range glob(sys, processDirs) {
		pid, rest, _ := strings.Cut(text(sys, dir+"/stat"), " (")
		name := rest[:max(strings.LastIndex(rest, ") "), 0)] // it may hold anything
		fields := strings.Fields(rest[len(name):])           // the first one is number 2
		if len(fields) < 40 {
			continue // it has ended
		}
		nice, _ := strconv.Atoi(fields[17])
		if scheduling := fields[39]; nice > 0 || scheduling == "5" { // SCHED_IDLE
			continue
		}
		user, _ := strconv.Atoi(fields[12])
		system, _ := strconv.Atoi(fields[13])
		all[birth{pid, fields[20]}] = spentBy{name, user + system}
	}
	return all
}
