package sandbox

import (
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// core is the one that an image's programs are pinned to. However many they are, and whether or not their time can be
// counted, they cannot take more of the machine; and they see one processor everywhere. The kernel no longer moves them
// to a core that is idle, so their keeper does.
type core struct {
	number  int
	allowed unix.CPUSet
	times   *os.File // the machine's /proc/stat

	last   time.Time
	worked time.Duration
	idle   map[int]time.Duration // of each core, at the last look; nil: the programs were not short of time then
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

// newCore needs the machine's /proc. Where that says nothing of cores, programs stay on their first.
func newCore(proc *os.Root) *core {
	c := &core{last: time.Now()}
	c.times, _ = proc.Open("stat")
	_ = unix.SchedGetaffinity(0, &c.allowed)
	c.idle = c.idleTimes()
	return c
}

// better takes how much the programs have worked by now, and names a core that would give them more.
func (c *core) better(now time.Time, worked time.Duration, wanting bool) (int, bool) {
	passed, before := now.Sub(c.last), c.idle
	short := wanting && worked-c.worked < passed*3/4
	c.last, c.worked, c.idle = now, worked, nil
	if !short {
		return 0, false
	}
	c.idle = c.idleTimes()
	// Two tasks on one core see the same: by a coin, they do not both leave.
	if to, ok := idleCore(before, c.idle, c.number, passed); ok && rand.IntN(2) == 0 {
		c.number, c.idle = to, nil
		return to, true
	}
	return 0, false
}

// idleCore is any core that was idle for over half of some time more than the own one.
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
			idle[core] = time.Duration(ticks) * tick
		}
	}
	return idle
}
