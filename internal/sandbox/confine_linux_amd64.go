package sandbox

import "golang.org/x/sys/unix"

// callsOf is the table of system calls that the filter's numbers stand in. (Calls of the x32 table come under the same
// name, with numbers that the filter does not know.)
const callsOf = unix.AUDIT_ARCH_X86_64

// olderCalls are those that later processors' tables do not have any more, and C libraries still make here.
var olderCalls = []uintptr{
	unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_NEWFSTATAT, unix.SYS_ACCESS, unix.SYS_READLINK, unix.SYS_GETDENTS, unix.SYS_MKDIR,
	unix.SYS_RMDIR, unix.SYS_UNLINK, unix.SYS_RENAME, unix.SYS_CHMOD, unix.SYS_DUP2, unix.SYS_PIPE, unix.SYS_POLL, unix.SYS_SELECT,
	unix.SYS_EPOLL_CREATE, unix.SYS_EPOLL_WAIT, unix.SYS_EVENTFD, unix.SYS_TIME, unix.SYS_ALARM, unix.SYS_PAUSE, unix.SYS_GETPGRP,
	unix.SYS_GETRLIMIT, unix.SYS_ARCH_PRCTL, unix.SYS_UTIME, unix.SYS_UTIMES, unix.SYS_FUTIMESAT,
}

// olderImageCalls are such calls that only an image's programs may make.
var olderImageCalls = []uintptr{unix.SYS_FORK, unix.SYS_VFORK, unix.SYS_SYMLINK, unix.SYS_LINK, unix.SYS_CHOWN, unix.SYS_LCHOWN}
