package sandbox

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"unsafe"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// confineNative puts up a native program's walls, for good: a root with only its files, no powers, Landlock, and a
// filter of system calls.
func confineNative(start *nativeStart) (told *ready, err error) {
	told = &ready{}
	self, err := os.Readlink("/proc/self")
	if err != nil {
		return told, err
	}
	if told.PID, err = strconv.ParseUint(self, 10, 64); err != nil {
		return told, err
	}
	if err := os.WriteFile("/proc/self/comm", []byte(ownName), 0); err != nil {
		return told, err
	}
	if err := leaveFiles(); err != nil {
		return told, fmt.Errorf("leaving the machine's files: %w", err)
	}
	files, rules := programFiles, nativeRules(os.Getpid(), start)
	if start.folder != "" {
		files, rules = imageFiles, imageRules()
		if told.Core, err = start.enterImage(); err != nil {
			return told, err
		}
	}
	if err := limitProgram(start.fileSize); err != nil {
		return told, err
	}
	if err := dropPowers(); err != nil {
		return told, fmt.Errorf("giving up its powers: %w", err)
	}
	if told.Landlock, err = keepToFiles(files); err != nil {
		return told, err
	}
	if err := takeStderr(); err != nil {
		return told, fmt.Errorf("taking its standard error: %w", err)
	}
	err = filterCalls(assemble(rules, callUnknown))
	var u unix.Rusage
	err = errors.Join(err, unix.Getrusage(unix.RUSAGE_SELF, &u))
	told.Spent, told.Held = uint64(u.Utime.Nano()+u.Stime.Nano()), uint64(u.Maxrss)<<10
	return told, err
}

// leaveFiles makes what was laid out the root of all processes here, and forgets the machine's files.
func leaveFiles() error {
	return errors.Join(unix.Chdir(buildDir), unix.PivotRoot(".", "."), unix.Unmount(".", unix.MNT_DETACH), unix.Chdir("/"))
}

// addressRoom is how many addresses a program may reserve beside its memory, as some runtimes do. Reading them takes a
// little of the kernel's memory, which nobody counts.
const addressRoom = 64 << 30

// stackLimit is what a program's stack may take beside its memory.
const stackLimit = 8 << 20

// limitProgram lowers the limits of the process to what a program needs.
func limitProgram(fileSize uint64) error {
	limits := []limit{
		{unix.RLIMIT_CORE, 0},
		{unix.RLIMIT_FSIZE, fileSize}, // a longer file ends the program
		{unix.RLIMIT_NOFILE, 1024},
		{unix.RLIMIT_STACK, stackLimit},
		{unix.RLIMIT_MEMLOCK, 0},
		{unix.RLIMIT_SIGPENDING, 4 * maxThreads}, // waiting signals are counted by user, and others need some (checkSignals)
		{unix.RLIMIT_AS, task.MaxMemory + addressRoom},
	}
	if countsApart() {
		limits = append(limits, limit{unix.RLIMIT_NPROC, maxThreads})
	}
	if err := setLimits(limits...); err != nil {
		return err
	}
	unix.Umask(0o022)
	// Memory lies in the same places each time: programs that sort by addresses give the same results.
	const noRandomPlaces = 0x0040000
	_, _, errno := unix.Syscall(unix.SYS_PERSONALITY, noRandomPlaces, 0, 0)
	if errno != 0 {
		return fmt.Errorf("personality: %w", errno)
	}
	return nil
}

// countsApart reports whether the kernel counts a user namespace's processes apart (Linux 5.14), not all of the user's.
func countsApart() bool {
	var u unix.Utsname
	var major, minor int
	if unix.Uname(&u) != nil {
		return false
	}
	_, _ = fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	return major > 5 || major == 5 && minor >= 14
}

// dropPowers takes from this thread what root of a namespace may do there, and from the program that it becomes.
func dropPowers() error {
	const noRoot = 0x2f // root is nobody special, keeps nothing, and both are locked
	err := unix.Prctl(unix.PR_SET_SECUREBITS, noRoot, 0, 0, 0)
	for c := 0; err == nil; c++ {
		if unix.Prctl(unix.PR_CAPBSET_DROP, uintptr(c), 0, 0, 0) != nil {
			break // there are no more
		}
	}
	head, none := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	return errors.Join(err, unix.Capset(&head, &none[0]), unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
}

// keepToFiles holds this thread, by Landlock, to the program's files and away from sockets and processes.
func keepToFiles(files func(write landlock.AccessFSSet) []landlock.Rule) (version uint64, err error) {
	v, err := ll.LandlockGetABIVersion()
	if err != nil {
		return 0, nil
	}
	write := landlock.AccessFSSet(ll.AccessFSWriteFile | ll.AccessFSReadFile | ll.AccessFSReadDir | ll.AccessFSRemoveDir |
		ll.AccessFSRemoveFile | ll.AccessFSMakeDir | ll.AccessFSMakeReg | ll.AccessFSTruncate)
	if v >= 2 {
		write |= ll.AccessFSRefer
	}
	rules, flags, err := landlock.V10.BestEffort().NewRulesetFD(files(write)...)
	if err == nil && rules >= 0 {
		err = errors.Join(ll.LandlockRestrictSelf(rules, flags), unix.Close(rules))
	}
	if err != nil {
		return 0, fmt.Errorf("landlock: %w", err)
	}
	return uint64(v), nil
}

// programFiles is what Landlock leaves to a native program, given the rights that it has where it may write.
func programFiles(write landlock.AccessFSSet) []landlock.Rule {
	return []landlock.Rule{
		landlock.PathAccess(ll.AccessFSExecute, programPath),
		landlock.PathAccess(ll.AccessFSReadFile|ll.AccessFSReadDir, "/"),
		landlock.PathAccess(write, "/out", "/tmp"),
		landlock.PathAccess(ll.AccessFSWriteFile|ll.AccessFSReadFile, "/dev/null"),
	}
}

// nativeRules are the system calls that a native program may make, given its number.
func nativeRules(pid int, start *nativeStart) []rule {
	return append([]rule{
		// To become the program, and later at most the same again: no other file can be executed.
		{unix.SYS_EXECVE, callAllowed, []argument{{0, allBits, uint32(uintptr(unsafe.Pointer(start.path)))}}},
	}, filesRules(pid)...)
}

// keeperRules are for the process that looks after a program: it has powers there, and needs them no more.
func keeperRules(program int) []rule {
	return append([]rule{
		{unix.SYS_WAITID, callAllowed, nil},
		{unix.SYS_WAIT4, callAllowed, nil},
		{unix.SYS_PIDFD_SEND_SIGNAL, callAllowed, nil}, // it holds no other process
		{unix.SYS_KILL, callAllowed, []argument{{0, allBits, uint32(program)}}},
	}, filesRules(os.Getpid())...)
}

// filesRules are the system calls to compute, use the files of the program's root, and start threads. What C libraries
// can do without is refused; what is not here does not exist.
func filesRules(pid int) []rule {
	file := func(command, then uint32) rule { return rule{unix.SYS_FCNTL, then, []argument{{1, allBits, command}}} }
	var list []rule
	for _, calls := range [][]uintptr{frequentCalls, fileCalls, timeCalls, selfCalls, olderCalls} {
		for _, call := range calls {
			list = append(list, rule{call: call, then: callAllowed})
		}
	}
	list = append(list, ownSignals(pid, unix.SYS_TGKILL, unix.SYS_TKILL, unix.SYS_KILL)...)
	return append(list,
		// Memory of its own, and files. Two kinds would not count as its own: what is shared with others, and is no
		// file, and what grows as stacks do. Huge pages are those that the machine's owner put by for something else.
		rule{unix.SYS_MMAP, callAllowed, []argument{{3, unix.MAP_TYPE | unix.MAP_GROWSDOWN | unix.MAP_HUGETLB, unix.MAP_PRIVATE}}},
		rule{unix.SYS_MMAP, callAllowed, []argument{{3, unix.MAP_TYPE | unix.MAP_ANONYMOUS, unix.MAP_SHARED}}},
		// A stack that was moved would go on to grow as one. It lies within 128 MiB of the end of all addresses, where
		// mmap puts nothing by itself; and what moves to a given place may move together with its neighbours. C
		// libraries copy where they are refused.
		rule{unix.SYS_MREMAP, callRefused, []argument{{0, stackBits, stackBits}}},
		rule{unix.SYS_MREMAP, callAllowed, []argument{{3, unix.MREMAP_FIXED | unix.MREMAP_DONTUNMAP, 0}}},
		rule{unix.SYS_MREMAP, callRefused, nil},
		// Threads, not processes (rules).
		rule{unix.SYS_CLONE, callAllowed, []argument{{0, unix.CLONE_THREAD | namespaces, unix.CLONE_THREAD}}},
		rule{unix.SYS_CLONE, callRefused, nil},
		rule{unix.SYS_CLONE3, callUnknown, nil},
		rule{unix.SYS_PRLIMIT64, callAllowed, []argument{{0, allBits, 0}}},
		rule{unix.SYS_PRCTL, callAllowed, []argument{{0, allBits, unix.PR_SET_VMA}}},
		rule{unix.SYS_PRCTL, callAllowed, []argument{{0, allBits, unix.PR_SET_NAME}}},
		rule{unix.SYS_PRCTL, callAllowed, []argument{{0, allBits, unix.PR_GET_NAME}}},
		// Nothing here is a terminal.
		rule{unix.SYS_IOCTL, callRefused, nil},
		rule{unix.SYS_EXECVE, callRefused, nil},
		file(unix.F_SETOWN, callRefused), file(unix.F_SETOWN_EX, callRefused), file(unix.F_SETSIG, callRefused), file(unix.F_NOTIFY, callRefused),
		// The kernel's memory for locks would count as nobody's.
		file(unix.F_SETLK, callDone), file(unix.F_SETLKW, callDone), file(unix.F_OFD_SETLK, callDone), file(unix.F_OFD_SETLKW, callDone),
		// A lock of /dev/null, which is the machine's, would bind everybody there.
		rule{unix.SYS_FLOCK, callDone, nil},
		file(unix.F_SETPIPE_SZ, callRefused), // what lies in pipes is nobody's memory, too
		rule{unix.SYS_FCNTL, callAllowed, nil},
	)
}

// stackBits are set in the lower halves of all addresses of a program's stack.
const stackBits = 0xf8000000

// callDone does nothing, and says that it was done.
const callDone = unix.SECCOMP_RET_ERRNO

// The calls that a native program may make with any arguments. How many processors there are is not among them:
// programs would start as many threads, and add up in another order on each machine. The C libraries and Go take one or
// two then. Nor are the timers of timer_create: they send any signal, that by which a program goes on while it is held,
// too. Those of setitimer do not.
var (
	frequentCalls = []uintptr{
		unix.SYS_READ, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_CLOCK_GETTIME, unix.SYS_LSEEK, unix.SYS_PREAD64, unix.SYS_PWRITE64,
		unix.SYS_READV, unix.SYS_WRITEV, unix.SYS_PREADV, unix.SYS_PWRITEV, unix.SYS_OPENAT, unix.SYS_CLOSE, unix.SYS_FSTAT,
		unix.SYS_MUNMAP, unix.SYS_MPROTECT, unix.SYS_MADVISE, unix.SYS_BRK, unix.SYS_MINCORE, unix.SYS_MSYNC,
	}
	fileCalls = []uintptr{
		unix.SYS_STATX, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2, unix.SYS_READLINKAT, unix.SYS_GETDENTS64, unix.SYS_GETCWD,
		unix.SYS_CHDIR, unix.SYS_FCHDIR, unix.SYS_MKDIRAT, unix.SYS_UNLINKAT, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2,
		unix.SYS_TRUNCATE, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_FADVISE64, unix.SYS_FCHMOD, unix.SYS_FCHMODAT, unix.SYS_UTIMENSAT,
		unix.SYS_UMASK, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_FSTATFS, unix.SYS_STATFS, unix.SYS_DUP, unix.SYS_DUP3,
		unix.SYS_PIPE2, unix.SYS_PPOLL, unix.SYS_PSELECT6, unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_EPOLL_PWAIT,
		unix.SYS_EVENTFD2, unix.SYS_CLOSE_RANGE, unix.SYS_SENDFILE, unix.SYS_COPY_FILE_RANGE,
	}
	timeCalls = []uintptr{
		unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_RESTART_SYSCALL, unix.SYS_GETTIMEOFDAY, unix.SYS_CLOCK_GETRES,
		unix.SYS_TIMES, unix.SYS_SETITIMER, unix.SYS_GETITIMER,
	}
	selfCalls = []uintptr{
		unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_RT_SIGPENDING, unix.SYS_RT_SIGSUSPEND,
		unix.SYS_RT_SIGTIMEDWAIT, unix.SYS_SIGALTSTACK, unix.SYS_SCHED_YIELD, unix.SYS_SET_ROBUST_LIST, unix.SYS_SET_TID_ADDRESS,
		unix.SYS_RSEQ, unix.SYS_MEMBARRIER, unix.SYS_GETRANDOM, unix.SYS_UNAME, unix.SYS_SYSINFO, unix.SYS_GETRUSAGE, unix.SYS_GETCPU,
		unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_GETPPID, unix.SYS_GETPGID, unix.SYS_GETSID, unix.SYS_GETUID, unix.SYS_GETEUID,
		unix.SYS_GETGID, unix.SYS_GETEGID, unix.SYS_GETRESUID, unix.SYS_GETRESGID, unix.SYS_GETGROUPS,
		unix.SYS_EXIT, unix.SYS_EXIT_GROUP,
	}
)
