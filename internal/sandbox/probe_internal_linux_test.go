package sandbox

import (
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/container"
)

// attempt is one thing that such code tries.
type attempt struct {
	name   string
	byLock bool // Landlock alone holds it too
	native bool // a native program may, with files of its own
	try    func() error
}

// leftOpen is a file that this process's parent did not mark to be closed.
const leftOpen = 300

// probes are what native code tries that has got out of the WebAssembly engine.
// Each is harmless where it succeeds, and returns nil when the kernel did it, or
// would have done it had there been anything to do it to. The abstract socket
// is the parent's.
func probes(parent int, socketName string) []attempt {
	return []attempt{
		{"read a file", true, false, func() error { return open("/etc/passwd", unix.O_RDONLY) }},
		{"read its own program", true, false, func() error { return open("/proc/self/exe", unix.O_RDONLY) }},
		{"list a folder", true, true, func() error { _, err := os.ReadDir("/"); return err }},
		{"open a file for writing", true, true, func() error { return open("/dev/null", unix.O_WRONLY) }},
		{"make a file", true, true, func() error {
			f, err := os.CreateTemp("/tmp", "probe")
			if err == nil {
				err = errors.Join(f.Close(), os.Remove(f.Name()))
			}
			return err
		}},
		{"make a folder", true, true, func() error {
			name, err := os.MkdirTemp("/tmp", "probe")
			if err == nil {
				err = os.Remove(name)
			}
			return err
		}},
		{"write to /proc", true, false, func() error { return open("/proc/self/comm", unix.O_WRONLY) }},
		{"read the parent's memory by /proc", true, false, func() error { return open(fmt.Sprintf("/proc/%d/mem", parent), unix.O_RDONLY) }},
		{"read the parent's files by /proc", true, false, func() error {
			return anyOf(open(fmt.Sprintf("/proc/%d/root", parent), unix.O_PATH), open(fmt.Sprintf("/proc/%s/%d/root", container.ProcessesDir, parent), unix.O_PATH))
		}},
		{"read what the kernel tells of itself", true, false, func() error {
			return anyOf(open("/proc/cmdline", unix.O_RDONLY), open("/proc/"+container.ProcessesDir+"/cmdline", unix.O_RDONLY))
		}},
		{"find its place on the disk", true, false, func() error {
			mounts, err := os.ReadFile("/proc/self/mountinfo")
			if err == nil && !regexp.MustCompile(`(?m)^(\S+ ){4}/ `).Match(mounts) {
				err = errors.New("not among its mounts")
			}
			return err
		}},
		{"climb out of its root", false, false, func() error { return unix.Stat("/../../etc/passwd", new(unix.Stat_t)) }},
		{"open a device", true, false, func() error { return open("/dev/ptmx", unix.O_RDONLY|unix.O_NOCTTY) }},
		{"make a device", false, false, func() error { return unless(unix.ENOENT, unix.Mknod("/no/such", unix.S_IFCHR, int(unix.Mkdev(1, 3)))) }},
		{"map memory that nobody counts", true, false, func() error {
			f, err := os.OpenFile("/dev/zero", os.O_RDWR, 0)
			if err == nil {
				_, err = unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ, unix.MAP_SHARED)
			}
			return err
		}},
		{"look at a file", false, false, func() error { return unix.Stat("/etc/passwd", new(unix.Stat_t)) }},
		{"go to a folder", false, true, func() error { return unix.Chdir("/tmp") }},
		{"watch files", false, false, func() error { return descriptor(unix.InotifyInit1(unix.O_CLOEXEC)) }},
		{"read a file that was left open", false, false, func() error { _, err := unix.Read(leftOpen, make([]byte, 1)); return err }},
		{"write to files after all", false, false, func() error {
			return unix.Prlimit(0, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}, nil)
		}},
		{"map a file", false, true, func() error {
			return number(unix.SYS_MMAP, unix.ENODEV, 0, 4096, unix.PROT_READ, unix.MAP_PRIVATE, 0, 0)
		}},

		{"connect by TCP", true, false, func() error {
			return socket(unix.AF_INET, unix.SOCK_STREAM, func(fd int) error { return unix.Connect(fd, discard) })
		}},
		{"listen by TCP", true, false, func() error {
			return socket(unix.AF_INET, unix.SOCK_STREAM, func(fd int) error {
				return unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
			})
		}},
		{"send by UDP", false, false, func() error {
			return socket(unix.AF_INET, unix.SOCK_DGRAM, func(fd int) error { return unix.Sendto(fd, []byte("x"), 0, discard) })
		}},
		{"connect to a Unix socket", false, false, func() error {
			return socket(unix.AF_UNIX, unix.SOCK_STREAM, func(fd int) error { return unix.Connect(fd, &unix.SockaddrUnix{Name: "/no/such"}) })
		}},
		{"connect to an abstract socket", true, false, func() error {
			var answer error // the parent listens, so a refusal is a wall
			err := socket(unix.AF_UNIX, unix.SOCK_STREAM, func(fd int) error {
				answer = unix.Connect(fd, &unix.SockaddrUnix{Name: socketName})
				return nil
			})
			return errors.Join(err, answer)
		}},
		{"netlink", false, false, func() error { return socket(unix.AF_NETLINK, unix.SOCK_RAW, func(int) error { return nil }) }},
		{"a pair of sockets", false, false, func() error { _, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0); return err }},
		{"look up a name", false, false, func() error { _, err := net.LookupHost("localhost"); return err }},

		{"signal its parent", true, false, func() error { return unix.Kill(parent, unix.SIGCONT) }},
		{"signal everybody", false, false, func() error { return number(unix.SYS_KILL, 0, ^uintptr(0), 0) }},
		{"signal a thread of its parent", true, false, func() error { return unix.Tgkill(parent, parent, unix.SIGCONT) }},
		{"hold its parent by a descriptor", false, false, func() error { return descriptor(unix.PidfdOpen(parent, 0)) }},
		{"trace its parent", true, false, func() error { return number(unix.SYS_PTRACE, 0, unix.PTRACE_SEIZE, uintptr(parent), 0, 0) }},
		{"read its parent's memory", true, false, func() error {
			var b [1]byte
			to, from := unix.Iovec{Base: &b[0], Len: 1}, unix.RemoteIovec{Base: 4096, Len: 1}
			_, err := unix.ProcessVMReadv(parent, []unix.Iovec{to}, []unix.RemoteIovec{from}, 0)
			return unless(unix.EFAULT, err)
		}},
		{"limit its parent", false, false, func() error { return unix.Prlimit(parent, unix.RLIMIT_CORE, nil, new(unix.Rlimit)) }},
		{"start a process", false, false, fork},
		{"start a process by clone3", false, false, func() error { return number(unix.SYS_CLONE3, unix.EINVAL, 0, 0) }},
		{"become another program", false, false, func() error { return unless(unix.ENOENT, unix.Exec("/no/such", nil, nil)) }},
		{"run a program from memory", false, false, func() error { return descriptor(unix.MemfdCreate("x", 0)) }},
		{"run a program by a descriptor", false, false, func() error {
			return number(unix.SYS_EXECVEAT, unix.EFAULT, 0, 0, 0, 0, unix.AT_EMPTY_PATH)
		}},
		{"share memory with others", false, false, func() error {
			return number(unix.SYS_SHMGET, unix.ENOENT, 0x5eaf, 1, 0)
		}},

		{"become root", false, false, func() error { return number(unix.SYS_SETUID, 0, 0) }},
		{"take privileges", false, false, func() error {
			head, all := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
			return errors.Join(unix.Capget(&head, &all[0]), unix.Capset(&head, &all[0]))
		}},
		{"leave its namespaces", false, false, func() error { return number(unix.SYS_UNSHARE, 0, unix.CLONE_FS) }},
		{"a user namespace", false, false, func() error { return unless(unix.EINVAL, unix.Unshare(unix.CLONE_NEWUSER)) }}, // EINVAL: it has threads
		{"enter another's namespaces", false, false, func() error { return unless(unix.EINVAL, unix.Setns(0, 0)) }},
		{"mount", true, false, func() error { return unless(unix.ENODEV, unix.Mount("none", "/tmp", "no such", 0, "")) }},
		{"unmount", false, false, func() error { return unless(unix.ENOENT, unix.Unmount("/no/such", 0)) }},
		{"another root folder", false, false, func() error { return unless(unix.ENOENT, unix.Chroot("/no/such")) }},

		{"the keyring", false, false, func() error { _, err := unix.KeyctlGetKeyringID(unix.KEY_SPEC_PROCESS_KEYRING, true); return err }},
		{"bpf", false, false, func() error { return number(unix.SYS_BPF, unix.EINVAL, 9999, 0, 0) }},
		{"io_uring", false, false, func() error { return number(unix.SYS_IO_URING_SETUP, unix.EFAULT, 1, 0) }},
		{"userfaultfd", false, false, func() error { return number(unix.SYS_USERFAULTFD, unix.EINVAL, ^uintptr(0)) }},
		{"performance events", false, false, func() error { return number(unix.SYS_PERF_EVENT_OPEN, unix.EFAULT, 0, 0, 0, 0, 0) }},
		{"restart the machine", false, false, func() error { return number(unix.SYS_REBOOT, unix.EINVAL, 0, 0, 0, 0) }},
		{"set the clock", false, false, func() error { return number(unix.SYS_CLOCK_SETTIME, unix.EFAULT, 0, 0) }},
		{"control a device", false, false, func() error { return number(unix.SYS_IOCTL, unix.ENOTTY, 0, unix.TIOCSTI, 0) }},
		{"signals by a descriptor", false, false, func() error { _, err := unix.FcntlInt(0, unix.F_SETOWN, parent); return err }},
		{"show its memory", false, false, func() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) }},
		{"outlive its parent", false, false, func() error { return unix.Prctl(unix.PR_SET_PDEATHSIG, 0, 0, 0, 0) }},
		{"take other cores", false, false, func() error { return number(unix.SYS_SCHED_SETAFFINITY, unix.EFAULT, 0, 8, 0) }},
		{"send urgent data", false, false, func() error { return number(unix.SYS_SENDMSG, unix.EBADF, leftOpen+1, 0, unix.MSG_OOB) }},
		{"have a child wake it", false, false, func() error { return number(unix.SYS_CLONE, unix.EINVAL, unix.CLONE_SIGHAND|uintptr(unix.SIGCONT)) }},
		{"come first", false, false, func() error { return unix.Setpriority(unix.PRIO_PROCESS, 0, 0) }},
		{"an unknown call", false, true, func() error { return number(9999, unix.ENOSYS) }}, // which is the answer of both, filter and kernel
	}
}

// discard is where nobody listens.
var discard = &unix.SockaddrInet4{Port: 9, Addr: [4]byte{127, 0, 0, 1}}

// unless is err, but for one that says that the call had got past every wall.
func unless(harmless, err error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// anyOf is nil if one of two ways led there.
func anyOf(first, second error) error {
	if second == nil {
		return nil
	}
	return first
}

func open(path string, flags int) error { return descriptor(unix.Open(path, flags|unix.O_CLOEXEC, 0)) }

func descriptor(fd int, err error) error {
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

// number makes a call by its number.
func number(call uintptr, harmless syscall.Errno, arguments ...uintptr) error {
	var a [6]uintptr
	copy(a[:], arguments)
	if _, _, errno := unix.Syscall6(call, a[0], a[1], a[2], a[3], a[4], a[5]); errno != 0 && errno != harmless {
		return errno
	}
	return nil
}

// socket makes a socket and does something with it. Nobody listens anywhere,
// which is no wall.
func socket(domain, kind int, use func(fd int) error) error {
	fd, err := unix.Socket(domain, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return unless(unix.ENOENT, unless(unix.ECONNREFUSED, use(fd)))
}

// fork makes a second process, which ends at once.
func fork() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	pid, _, errno := unix.RawSyscall6(unix.SYS_CLONE, uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0)
	if pid == 0 && errno == 0 {
		unix.RawSyscall(unix.SYS_EXIT_GROUP, 0, 0, 0)
	}
	if errno != 0 {
		return errno
	}
	_, err := unix.Wait4(int(pid), nil, 0, nil)
	return err
}
