package locks

import "golang.org/x/sys/unix"

// borrow duplicates another process's file descriptor. The caller must close the duplicate.
func borrow(pid, fd int) (borrowed int, info unix.Stat_t, err error) {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return 0, info, err
	}
	defer unix.Close(process)
	borrowed, err = unix.PidfdGetfd(process, fd, 0)
	if err != nil {
		return 0, info, err
	}
	if err := unix.Fstat(borrowed, &info); err != nil {
		_ = unix.Close(borrowed)
		return 0, info, err
	}
	return borrowed, info, nil
}

// mark tags an open file, to tell it from a later one with the same number and inode. The tag is the signal for
// asynchronous I/O, which tasks can neither set nor receive.
func mark(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETSIG, int(unix.SIGIO))
	return err
}

func isMarked(fd int) bool {
	signal, _ := unix.FcntlInt(uintptr(fd), unix.F_GETSIG, 0)
	return signal == int(unix.SIGIO)
}

// isOpen reports whether a descriptor still refers to the open file through which a lock was taken.
func isOpen(d descriptor) bool {
	fd, info, err := borrow(d.pid, d.fd)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return d.file == fileID{info.Dev, info.Ino} && isMarked(fd)
}
