package filters

import "golang.org/x/sys/unix"

// legacyCalls do not exist on newer architectures, but C libraries still use them on amd64.
var legacyCalls = []uintptr{
	unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_NEWFSTATAT, unix.SYS_ACCESS, unix.SYS_READLINK, unix.SYS_GETDENTS, unix.SYS_MKDIR,
	unix.SYS_RMDIR, unix.SYS_UNLINK, unix.SYS_RENAME, unix.SYS_CHMOD, unix.SYS_DUP2, unix.SYS_PIPE, unix.SYS_POLL, unix.SYS_SELECT,
	unix.SYS_EPOLL_CREATE, unix.SYS_EPOLL_WAIT, unix.SYS_EVENTFD, unix.SYS_TIME, unix.SYS_ALARM, unix.SYS_PAUSE, unix.SYS_GETPGRP,
	unix.SYS_GETRLIMIT, unix.SYS_ARCH_PRCTL, unix.SYS_UTIME, unix.SYS_UTIMES, unix.SYS_FUTIMESAT,
}

// legacyImageCalls are the legacy calls that only an image's programs may make.
var legacyImageCalls = []uintptr{unix.SYS_FORK, unix.SYS_VFORK, unix.SYS_SYMLINK, unix.SYS_LINK, unix.SYS_CHOWN, unix.SYS_LCHOWN}

// legacyGroupCalls are the legacy calls that concern process groups.
var legacyGroupCalls = []uintptr{unix.SYS_GETPGRP}
