package locks

import (
	"io"
	"math"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
)

// request is a call with its arguments. For flock, only the descriptor of the lock is set.
type request struct {
	lock
	call     *filters.Call
	borrowed int          // the supervisor's duplicate of the descriptor
	argument unix.Flock_t // of fcntl
	isStream bool         // the file is a pipe or a socket, which nobody outside the task has
}

// lockTypes holds fcntl's constant for each mode.
var lockTypes = []int16{unlocked: unix.F_UNLCK, shared: unix.F_RDLCK, exclusive: unix.F_WRLCK}

func newRequest(call *filters.Call, processes *os.Root) (*request, error) {
	r := &request{call: call}
	r.pid, r.fd = call.Process(processes), int(int32(call.Args[0]))
	borrowed, info, err := borrow(r.pid, r.fd)
	if err != nil {
		return nil, err
	}
	r.borrowed, r.file = borrowed, fileID{info.Dev, info.Ino}
	r.isStream = info.Mode&unix.S_IFMT == unix.S_IFIFO || info.Mode&unix.S_IFMT == unix.S_IFSOCK
	if call.Number == unix.SYS_FLOCK {
		return r, nil
	}
	err = r.transfer(unix.ProcessVMReadv)
	if err == nil {
		offset, _ := unix.Seek(borrowed, 0, io.SeekCurrent) // pipes have none
		r.lock, err = parse(r.descriptor, r.argument, max(offset, 0), info.Size)
	}
	if err != nil {
		_ = unix.Close(borrowed)
		return nil, err
	}
	return r, nil
}

// parse validates fcntl's argument, given the file's current offset and size.
func parse(d descriptor, f unix.Flock_t, offset, size int64) (lock, error) {
	kind := slices.Index(lockTypes, f.Type)
	if kind < 0 || f.Whence < io.SeekStart || f.Whence > io.SeekEnd {
		return lock{}, unix.EINVAL
	}
	start := f.Start + [...]int64{io.SeekCurrent: offset, io.SeekEnd: size}[f.Whence]
	l := lock{d, mode(kind), start, math.MaxInt64}
	switch {
	case f.Len > 0:
		l.last = start + f.Len - 1
	case f.Len < 0:
		l.first, l.last = start+f.Len, start-1
	}
	if start < 0 || l.first < 0 || l.last < l.first { // including overflows
		return lock{}, unix.EINVAL
	}
	return l, nil
}

// blocks reports whether the caller wants to wait for the lock.
func (r *request) blocks() bool {
	if r.call.Number == unix.SYS_FLOCK {
		return r.call.Args[1]&unix.LOCK_NB == 0
	}
	return uint32(r.call.Args[1]) == unix.F_SETLKW
}

// report writes the result of F_GETLK: the lock that is in the way, or the zero lock.
func (r *request) report(holder lock) error {
	if holder.mode != unlocked {
		r.argument = unix.Flock_t{Start: holder.first, Pid: int32(holder.pid)}
		if holder.last < math.MaxInt64 {
			r.argument.Len = holder.last - holder.first + 1
		}
	}
	r.argument.Type = lockTypes[holder.mode]
	return r.transfer(unix.ProcessVMWritev)
}

// transfer copies fcntl's argument from or to the caller's memory.
func (r *request) transfer(move func(int, []unix.Iovec, []unix.RemoteIovec, uint) (int, error)) error {
	const size = unsafe.Sizeof(r.argument)
	local := []unix.Iovec{{Base: (*byte)(unsafe.Pointer(&r.argument)), Len: uint64(size)}}
	n, err := move(r.pid, local, []unix.RemoteIovec{{Base: uintptr(r.call.Args[2]), Len: int(size)}}, 0)
	if err == nil && n != int(size) {
		return unix.EFAULT
	}
	return err
}
