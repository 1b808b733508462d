package driver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"unsafe"

	landlock "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/gpu"
)

// confinedVariable tells a process that it stands behind its walls.
const confinedVariable = "SHEAF_GPU_CONFINED"

// Confine puts up the walls that drivers tolerate. Call it first, on the main thread.
//
// Most walls hold one thread, and Go cannot reach all threads of a program that calls C. So it confines this thread and
// starts the program again in it. It returns nil only in that second life.
func Confine() error {
	if os.Getenv(confinedVariable) != "" {
		return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // a core file would hold a task's data
	}
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("setting no_new_privs: %w", err)
	}
	for _, wall := range []func() error{restrictFiles, dropCapabilities, filterCalls} {
		if err := wall(); err != nil {
			return fmt.Errorf("cannot sandbox this process: %w", err)
		}
	}
	return unix.Exec(self, os.Args, append(os.Environ(), confinedVariable+"=1"))
}

// TakeOutput returns standard output, and has drivers print to standard error instead.
func TakeOutput() (*os.File, error) {
	replies, err := unix.Dup(unix.Stdout)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(replies), "replies"), unix.Dup3(unix.Stderr, unix.Stdout, 0)
}

const self = "/proc/self/exe"

// What drivers read, and what they write to. NVIDIA's names its threads in /proc/self.
var (
	readable = []string{
		self, "/usr", "/lib*", "/opt", "/nix/store", "/run/opengl-driver", "/sys", "/proc", "/dev/*random",
		"/etc/ld.so.cache", "/etc/vulkan", "/etc/drirc", "/etc/glvnd", "/etc/nvidia",
	}
	writable = []string{"/dev/dri/renderD*", "/dev/nvidia*", "/dev/dxg", "/dev/null", "/dev/zero", "/proc/self"}
)

// namedByUser are the drivers and folders of libraries that the environment names.
func namedByUser() (paths []string) {
	for _, variable := range []string{"LD_LIBRARY_PATH", "VK_DRIVER_FILES", "VK_ICD_FILENAMES", "VK_LAYER_PATH"} {
		paths = append(paths, filepath.SplitList(os.Getenv(variable))...)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !filepath.IsAbs(path) })
}

// restrictFiles takes all other files by Landlock, and TCP and signals to other processes where the kernel can.
func restrictFiles() error {
	version, err := landlock.LandlockGetABIVersion()
	if err != nil {
		return nil // older than 5.13, or started without it
	}
	rights := [...]int{1: 13, 2: 14, 3: 15, 4: 15, 5: 16} // how many each version knows
	handled := landlock.RulesetAttr{HandledAccessFS: 1<<rights[min(version, len(rights)-1)] - 1}
	if version >= 4 {
		handled.HandledAccessNet = landlock.AccessNetBindTCP | landlock.AccessNetConnectTCP
	}
	if version >= 6 {
		handled.Scoped = landlock.ScopeAbstractUnixSocket | landlock.ScopeSignal
	}
	rules, err := landlock.LandlockCreateRuleset(&handled, 0)
	if err != nil {
		return fmt.Errorf("landlock: %w", err)
	}
	defer unix.Close(rules)
	const (
		read  = landlock.AccessFSReadFile | landlock.AccessFSReadDir | landlock.AccessFSExecute
		write = landlock.AccessFSReadFile | landlock.AccessFSWriteFile | landlock.AccessFSTruncate | landlock.AccessFSIoctlDev
		keep  = write | landlock.AccessFSReadDir | landlock.AccessFSMakeReg | landlock.AccessFSMakeDir | landlock.AccessFSRemoveFile
	)
	err = errors.Join(
		allow(rules, read, slices.Concat(readable, namedByUser())...),
		allow(rules, write&handled.HandledAccessFS, writable...),
		allow(rules, keep&handled.HandledAccessFS, os.Getenv(gpu.CacheVariable)),
		allow(rules, landlock.AccessFSReadDir, "/dev"))
	if err != nil {
		return fmt.Errorf("landlock: %w", err)
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, uintptr(rules), 0, 0); errno != 0 {
		return fmt.Errorf("landlock: %w", errno)
	}
	return nil
}

// allow grants rights to what lies at or under the paths that match.
func allow(rules int, rights uint64, patterns ...string) error {
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern) // a malformed one matches nothing
		for _, path := range paths {
			fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
			if err != nil {
				continue // it is out of reach anyway
			}
			rule := landlock.PathBeneathAttr{AllowedAccess: rights, ParentFd: fd}
			if info, err := os.Stat(path); err == nil && !info.IsDir() {
				rule.AllowedAccess &^= landlock.AccessFSReadDir
			}
			if err := errors.Join(landlock.LandlockAddPathBeneathRule(rules, &rule, 0), unix.Close(fd)); err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
	}
	return nil
}

// dropCapabilities takes root's powers. Without new privileges, starting a program does not bring them back.
func dropCapabilities() error {
	var none [2]unix.CapUserData
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
}

// filterCalls takes the network, and connections to the machine's services. NVIDIA's driver needs local sockets of its
// own. Drivers differ too much for a list of all calls that are allowed.
func filterCalls() error {
	const (
		call, table, firstArgument = 0, 4, 16 // offsets in struct seccomp_data
		otherABI                   = 1 << 30  // calls from here on are those of x32

		load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		equals  = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		atLeast = unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K
	)
	own := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	refuse := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EACCES)}
	program := []unix.SockFilter{
		{Code: load, K: table},
		{Code: equals, K: own, Jt: 1},
		refuse,
		{Code: load, K: call},
		{Code: atLeast, K: otherABI, Jf: 1},
		refuse,
		{Code: equals, K: unix.SYS_CONNECT, Jf: 1},
		refuse,
		{Code: equals, K: unix.SYS_IO_URING_SETUP, Jf: 1},
		refuse,
		{Code: equals, K: unix.SYS_SOCKET, Jf: 3},
		{Code: load, K: firstArgument},
		{Code: equals, K: unix.AF_UNIX, Jt: 1},
		refuse,
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&filter))); errno != 0 {
		return fmt.Errorf("seccomp filter: %w", errno)
	}
	return nil
}
