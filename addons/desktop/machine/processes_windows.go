package machine

import (
	"errors"
	"os"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
)

// thisCensus is shared, so that the process list is read only once for all who need it.
var thisCensus = sync.OnceValue(func() *census {
	cpus := windows.GetActiveProcessorCount(windows.ALL_PROCESSOR_GROUPS)
	return &census{list: new(processTable).list, every: time.Second, self: os.Getpid(), cpus: max(int(cpus), 1)}
})

// Processors returns counters that show how much CPU time other programs leave for tasks.
func Processors() (usage.Machine, error) { return thisCensus().times(time.Now()) }

// Busiest returns the names of up to three programs that use the most CPU time. It measures for a second.
func Busiest() []string {
	c := thisCensus()
	c.processes(time.Now()) // CPU use is the difference between two lists
	time.Sleep(c.every)
	return c.busiest(time.Now())
}

// processTable reads the kernel's process list, which includes the processes that this user may not open.
type processTable struct {
	buffer []uint64 // not bytes, because the entries must be aligned
	readAt time.Time
	used   map[processKey]time.Duration // CPU time until readAt
}

// processKey identifies a process even after Windows has reused its ID.
type processKey struct {
	id      uintptr
	created int64
}

// list returns all processes, with their CPU use since the previous call.
func (t *processTable) list() []process { return t.update(t.read(), time.Now()) }

func (t *processTable) update(entries []*windows.SYSTEM_PROCESS_INFORMATION, now time.Time) (all []process) {
	if entries == nil {
		return nil
	}
	normal := int32(8) // the base priority of NORMAL_PRIORITY_CLASS; Wine has a scale of its own
	created := make(map[uintptr]int64, len(entries))
	for _, e := range entries {
		created[e.UniqueProcessID] = e.CreateTime
		if int(e.UniqueProcessID) == os.Getpid() {
			normal = min(normal, e.BasePriority)
		}
	}
	used, passed := make(map[processKey]time.Duration, len(entries)), now.Sub(t.readAt)
	for _, e := range entries {
		if e.UniqueProcessID == 0 {
			continue // this entry holds the idle time
		}
		key := processKey{e.UniqueProcessID, e.CreateTime}
		used[key] = time.Duration(e.UserTime+e.KernelTime) * 100
		p := process{id: int(key.id), parent: int(e.InheritedFromUniqueProcessID), name: e.ImageName.String(), low: e.BasePriority < normal}
		if created[e.InheritedFromUniqueProcessID] > e.CreateTime {
			p.parent = 0 // the parent has exited, and Windows has reused its ID
		}
		if t.used != nil && passed > 0 {
			p.cpus = max(used[key]-t.used[key], 0).Seconds() / passed.Seconds()
		}
		all = append(all, p)
	}
	t.used, t.readAt = used, now
	return all
}

// read returns entries that are valid until the next call, or nil on failure.
func (t *processTable) read() (entries []*windows.SYSTEM_PROCESS_INFORMATION) {
	if !t.fill() {
		return nil
	}
	for at := unsafe.Pointer(&t.buffer[0]); ; {
		e := (*windows.SYSTEM_PROCESS_INFORMATION)(at)
		entries = append(entries, e)
		if e.NextEntryOffset == 0 {
			return entries
		}
		at = unsafe.Add(at, e.NextEntryOffset)
	}
}

// fill has Windows write the list into the buffer, which grows as needed, and reports whether that worked.
func (t *processTable) fill() bool {
	const word, firstSize, maxSize = 8, 4 << 10, 64 << 20
	for size := max(len(t.buffer)*word, firstSize); size <= maxSize; {
		if size > len(t.buffer)*word {
			t.buffer = make([]uint64, size/word)
		}
		var needed uint32
		err := windows.NtQuerySystemInformation(windows.SystemProcessInformation, unsafe.Pointer(&t.buffer[0]), uint32(len(t.buffer)*word), &needed)
		if !errors.Is(err, windows.STATUS_INFO_LENGTH_MISMATCH) {
			return err == nil
		}
		size = 2 * max(size, int(needed))
	}
	return false
}
