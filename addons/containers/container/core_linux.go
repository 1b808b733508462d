package container

import (
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// placement is the set of CPU cores that an image's programs are pinned to. Pinning bounds their CPU use even when it
// cannot be counted, and makes them see the same number of CPUs on every host. The kernel can no longer move them to an
// idle core, so the supervisor does.
type placement struct {
	own     unix.CPUSet
	allowed unix.CPUSet
	times   *os.File // the machine's /proc/stat

	last   time.Time
	worked time.Duration
	idle   map[int]time.Duration // by core, at the last poll; nil if the programs had enough CPU time then
}

// cpuSetSize is the number of cores that a unix.CPUSet can name.
const cpuSetSize = int(unsafe.Sizeof(unix.CPUSet{})) * 8

// firstCores returns n of the cores that this thread may use, starting with its current one.
func firstCores(n int) (set unix.CPUSet, err error) {
	var current uint32
	if _, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&current)), 0, 0); errno != 0 {
		return set, errno
	}
	var allowed unix.CPUSet
	err = unix.SchedGetaffinity(0, &allowed)
	for i := 0; i < cpuSetSize && set.Count() < n; i++ {
		if core := (int(current) + i) % cpuSetSize; allowed.IsSet(core) {
			set.Set(core)
		}
	}
	return set, err
}

// newPlacement takes the host's /proc. If that has no statistics for cores, the programs stay on their first cores.
func newPlacement(proc *os.Root) *placement {
	c := &placement{last: time.Now()}
	c.times, _ = proc.Open("stat")
	_ = unix.SchedGetaffinity(0, &c.allowed)
	c.idle = c.idleTimes()
	return c
}

// improve swaps one of the programs' cores for an idle one if that would give them more CPU time, and reports whether it
// did. worked is their CPU time so far.
func (c *placement) improve(now time.Time, worked time.Duration, wanting bool) bool {
	passed, before := now.Sub(c.last), c.idle
	short := wanting && worked-c.worked < passed*time.Duration(c.own.Count())-passed/4
	c.last, c.worked, c.idle = now, worked, nil
	if !short {
		return false
	}
	c.idle = c.idleTimes()
	// Two tasks on one core see the same statistics. A coin toss keeps them from always moving together.
	from, to, ok := idleCore(before, c.idle, &c.own, passed)
	if !ok || rand.IntN(2) == 0 {
		return false
	}
	c.own.Clear(from)
	c.own.Set(to)
	c.idle = nil
	return true
}

// idleCore returns any of the programs' own cores, and any other core whose idle time grew by over half of passed more
// than that of all their own together.
func idleCore(before, after map[int]time.Duration, own *unix.CPUSet, passed time.Duration) (from, to int, ok bool) {
	var ownIdle time.Duration
	for core, idle := range before { // in random order
		if own.IsSet(core) {
			from, ownIdle = core, ownIdle+after[core]-idle
		}
	}
	for core, idle := range before {
		if after[core]-idle > ownIdle+passed/2 {
			return from, core, own.IsSet(from)
		}
	}
	return 0, 0, false
}

func (c *placement) idleTimes() map[int]time.Duration {
	idle := map[int]time.Duration{}
	if c.times == nil {
		return idle
	}
	text, _ := io.ReadAll(io.NewSectionReader(c.times, 0, 1<<20))
	for line := range strings.Lines(string(text)) {
		rest, ok := strings.CutPrefix(line, "cpu")
		if !ok {
			break
		}
		fields := strings.Fields(rest)
		if len(fields) < 5 || rest[0] == ' ' { // the sum of all comes first
			continue
		}
		core, _ := strconv.Atoi(fields[0])
		if ticks, _ := strconv.Atoi(fields[4]); c.allowed.IsSet(core) {
			idle[core] = time.Duration(ticks) * child.Tick
		}
	}
	return idle
}
