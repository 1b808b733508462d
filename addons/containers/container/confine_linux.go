package container

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// confine permanently isolates the launcher: a root with only the program's files, resource limits, no capabilities,
// Landlock, and a seccomp filter. It fills in l.ready as it goes.
func (l *launcher) confine() error {
	self, err := os.Readlink("/proc/self")
	if err != nil {
		return err
	}
	if l.PID, err = strconv.ParseUint(self, 10, 64); err != nil {
		return err
	}
	if err := os.WriteFile("/proc/self/comm", []byte(launcherName), 0); err != nil {
		return err
	}
	if task.IsImage2(l.Meter) {
		catchSignals() // starts threads of its own
		reserveThreads(launcherThreads)
		choosePID(os.Getpid() + launcherPIDs)
	}
	if err := pivotRoot(); err != nil {
		return fmt.Errorf("switching the root file system: %w", err)
	}
	files, filter := programFiles, filters.Executable(l.path)
	if l.Dir != "" {
		files = imageFiles
		filter = filters.Image(l.Strict)
		if err := l.enterImage(); err != nil {
			return err
		}
	}
	if err := l.limitProgram(); err != nil {
		return err
	}
	if err := dropCapabilities(); err != nil {
		return fmt.Errorf("dropping capabilities: %w", err)
	}
	if l.Landlock, err = restrictFiles(files); err != nil {
		return err
	}
	if task.IsImage2(l.Meter) {
		err := divertLocks(l.Strict)
		if err != nil && os.Getenv(kernelLocksVariable) == "" {
			return fmt.Errorf("setting up file locks: %w", err)
		}
		filter = filters.Image2(l.Strict)
		l.Diverted = err == nil
	}
	if err := takeStderr(); err != nil {
		return fmt.Errorf("redirecting standard error: %w", err)
	}
	err = filter.Install()
	var u unix.Rusage
	err = errors.Join(err, unix.Getrusage(unix.RUSAGE_SELF, &u))
	l.Spent, l.Held = uint64(u.Utime.Nano()+u.Stime.Nano()), uint64(u.Maxrss)<<10
	return err
}

// pivotRoot makes buildDir the root of all processes in the namespace, and detaches the host's file systems.
func pivotRoot() error {
	return errors.Join(unix.Chdir(buildDir), unix.PivotRoot(".", "."), unix.Unmount(".", unix.MNT_DETACH), unix.Chdir("/"))
}

// spareAddresses is the address space that a program may reserve in addition to its memory, as some runtimes do. Reading
// it costs a little kernel memory, which counts towards no limit.
const spareAddresses = 64 << 30

// stackLimit is the size of a program's stack, in addition to its memory limit.
const stackLimit = 8 << 20

// limitProgram lowers the limits of the process to what a program needs.
func (l *launcher) limitProgram() error {
	limits := child.Limits{
		{unix.RLIMIT_CORE, 0},
		{unix.RLIMIT_FSIZE, l.FileSize}, // writing a longer file kills the program
		{unix.RLIMIT_NOFILE, 1024},
		{unix.RLIMIT_STACK, stackLimit},
		{unix.RLIMIT_MEMLOCK, 0},
		{unix.RLIMIT_SIGPENDING, 4 * child.MaxThreads}, // the quota is per user, and child.Confine needs some of it
		{unix.RLIMIT_AS, max(task.MaxMemory, l.Memory.Max) + spareAddresses},
	}
	if countsPerNamespace() {
		limits = append(limits, [2]uint64{unix.RLIMIT_NPROC, uint64(child.ThreadLimit(l.Meter, l.CoreCount))})
	}
	if err := limits.Set(); err != nil {
		return err
	}
	unix.Umask(0o022)
	// Without address randomization, programs that sort by address are deterministic.
	const noRandomize = 0x0040000
	_, _, errno := unix.Syscall(unix.SYS_PERSONALITY, noRandomize, 0, 0)
	if errno != 0 {
		return fmt.Errorf("personality: %w", errno)
	}
	return nil
}

// countsPerNamespace reports whether RLIMIT_NPROC applies to each user namespace separately (Linux 5.14), rather than to
// all processes of the user.
func countsPerNamespace() bool {
	var u unix.Utsname
	var major, minor int
	if unix.Uname(&u) != nil {
		return false
	}
	_, _ = fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	return major > 5 || major == 5 && minor >= 14
}

// dropCapabilities removes all capabilities from this thread, and from the program that it will execute.
func dropCapabilities() error {
	const noRoot = 0x2f // UID 0 gains and keeps no capabilities, and these settings are locked
	err := unix.Prctl(unix.PR_SET_SECUREBITS, noRoot, 0, 0, 0)
	for c := 0; err == nil; c++ {
		if unix.Prctl(unix.PR_CAPBSET_DROP, uintptr(c), 0, 0, 0) != nil {
			break // there are no more
		}
	}
	head, none := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	return errors.Join(err, unix.Capset(&head, &none[0]), unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
}

// restrictFiles uses Landlock to restrict this thread to the program's files, and to block outside sockets and
// processes. It returns the Landlock version, or 0 without Landlock.
func restrictFiles(files func(write landlock.AccessFSSet) []landlock.Rule) (version uint64, err error) {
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

// programFiles returns the Landlock rules for an executable, given the rights for writable directories.
func programFiles(write landlock.AccessFSSet) []landlock.Rule {
	return []landlock.Rule{
		landlock.PathAccess(ll.AccessFSExecute, programPath),
		landlock.PathAccess(ll.AccessFSReadFile|ll.AccessFSReadDir, "/"),
		landlock.PathAccess(write, "/out", "/tmp"),
		landlock.PathAccess(ll.AccessFSWriteFile|ll.AccessFSReadFile, "/dev/null"),
	}
}

// imageFiles returns the Landlock rules for an image, given the rights for writable directories.
func imageFiles(write landlock.AccessFSSet) []landlock.Rule {
	return []landlock.Rule{
		landlock.PathAccess(ll.AccessFSExecute|ll.AccessFSReadFile|ll.AccessFSReadDir, "/"),
		landlock.PathAccess(write|ll.AccessFSMakeSym|ll.AccessFSMakeFifo|ll.AccessFSMakeSock|ll.AccessFSResolveUnix, "/out", "/tmp"),
		landlock.PathAccess(ll.AccessFSWriteFile, "/dev/null", "/dev/full"),
	}
}

// enterImage chroots into the image, pins this thread to its cores, and looks up the command.
func (l *launcher) enterImage() error {
	catchSignals() // ignored signals would stay ignored after exec, and pipelines need SIGPIPE
	enter := unix.Chroot
	if l.Workspace {
		enter = hideMounts
	}
	if err := errors.Join(enter(imageRoot), unix.Chdir(l.Dir)); err != nil {
		return fmt.Errorf("entering the image: %w", err)
	}
	cores, err := firstCores(l.CoreCount)
	if err == nil {
		l.Cores = cores
		err = unix.SchedSetaffinity(0, &cores)
	}
	if err != nil {
		return fmt.Errorf("pinning to the task's cores: %w", err)
	}
	return l.findCommand(os.Getenv(argumentVariable+"0"), listOf(environmentVariable))
}

// catchSignals catches and discards every signal that can be caught.
func catchSignals() { signal.Notify(make(chan os.Signal, 1)) }

// takeStderr gives the program's standard error to this thread only. Once memory is limited, Go's other threads may
// print errors until execve ends them, and that text must not become part of the result. It must be called after all
// files have been opened, because the threads have to share the descriptors of Go's poller.
func takeStderr() error {
	const given = 4 // follows the status pipe
	if err := unix.Unshare(unix.CLONE_FILES); err != nil {
		return err
	}
	return errors.Join(unix.Dup3(given, 2, 0), unix.Close(given))
}
