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

// core is the CPU core that an image's programs are pinned to. Pinning bounds their CPU use even when it cannot be
// counted, and makes them see one CPU on every host. The kernel can no longer move them to an idle core, so the
// supervisor does.
type core struct {
	number  int
	allowed unix.CPUSet
	times   *os.File // the machine's /proc/stat

	last   time.Time
	worked time.Duration
	idle   map[int]time.Duration // by core, at the last poll; nil if the programs had enough CPU time then
}

func ownCore() (int, error) {
	var core uint32
	if _, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&core)), 0, 0); errno != 0 {
		return 0, errno
	}
	return int(core), nil
}

func pin(thread, core int) error {
	var only unix.CPUSet
	only.Set(core)
	return unix.SchedSetaffinity(thread, &only)
}

// newCore takes the host's /proc. If that has no statistics for cores, the programs stay on their first core.
func newCore(proc *os.Root) *core {
	c := &core{last: time.Now()}
	c.times, _ = proc.Open("stat")
	_ = unix.SchedGetaffinity(0, &c.allowed)
	c.idle = c.idleTimes()
	return c
}

// better returns a core that would give the programs more CPU time, if there is one. worked is their CPU time so far.
func (c *core) better(now time.Time, worked time.Duration, wanting bool) (int, bool) {
	passed, before := now.Sub(c.last), c.idle
	short := wanting && worked-c.worked < passed*3/4
	c.last, c.worked, c.idle = now, worked, nil
	if !short {
		return 0, false
	}
	c.idle = c.idleTimes()
	// Two tasks on one core see the same statistics. A coin toss keeps them from always moving together.
	if to, ok := idleCore(before, c.idle, c.number, passed); ok && rand.IntN(2) == 0 {
		c.number, c.idle = to, nil
		return to, true
	}
	return 0, false
}

// idleCore returns any core whose idle time grew by over half of passed more than that of the programs' own core.
func idleCore(before, after map[int]time.Duration, own int, passed time.Duration) (int, bool) {
	for core, idle := range before {
		if after[core]-idle > after[own]-before[own]+passed/2 {
			return core, true
		}
	}
	return 0, false
}

func (c *core) idleTimes() map[int]time.Duration {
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
