package locks

import "slices"

// maxRanges is the number of byte ranges that a task can have locked at one time.
const maxRanges = 1024

type mode uint8

const (
	unlocked mode = iota
	shared
	exclusive
)

type fileID struct{ device, inode uint64 }

// descriptor is an open file in one of the task's processes.
type descriptor struct {
	pid, fd int
	file    fileID
}

// lock is a POSIX lock on the bytes from first to last, inclusive. It belongs to the process.
type lock struct {
	descriptor
	mode        mode
	first, last int64
}

func (l lock) overlaps(other lock) bool {
	return l.file == other.file && l.first <= other.last && other.first <= l.last
}

// table holds a task's byte-range locks. Nothing tells it when a file is closed, so it calls isOpen whenever a lock is
// in the way.
type table struct {
	held   []lock
	isOpen func(descriptor) bool
}

// conflict returns another process's lock that prevents want.
func (t *table) conflict(want lock) (lock, bool) {
	for want.mode != unlocked {
		i := slices.IndexFunc(t.held, func(l lock) bool {
			return l.pid != want.pid && l.overlaps(want) && (l.mode == exclusive || want.mode == exclusive)
		})
		if i < 0 {
			break
		}
		if t.isOpen(t.held[i].descriptor) {
			return t.held[i], true
		}
		t.releaseClosed()
	}
	return lock{}, false
}

// releaseClosed removes the locks whose descriptors have been closed.
func (t *table) releaseClosed() {
	t.held = slices.DeleteFunc(t.held, func(l lock) bool { return !t.isOpen(l.descriptor) })
}

// set replaces whatever the process holds in a range. If the table is full, it changes nothing and returns false.
func (t *table) set(want lock) bool {
	next := t.with(want)
	if len(next) > maxRanges {
		t.releaseClosed()
		next = t.with(want)
	}
	if len(next) > maxRanges {
		return false
	}
	t.held = next
	return true
}

func (t *table) with(want lock) []lock {
	next := make([]lock, 0, len(t.held)+2)
	for _, l := range t.held {
		if l.pid != want.pid || !l.overlaps(want) {
			next = append(next, l)
			continue
		}
		if l.first < want.first {
			next = append(next, lock{l.descriptor, l.mode, l.first, want.first - 1})
		}
		if l.last > want.last {
			next = append(next, lock{l.descriptor, l.mode, want.last + 1, l.last})
		}
	}
	if want.mode != unlocked {
		next = append(next, want)
	}
	return next
}
