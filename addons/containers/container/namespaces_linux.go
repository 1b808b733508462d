package container

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// kernelLocksVariable lets a supervisor fall back to the kernel's file locks.
const kernelLocksVariable = "SHEAF_KERNEL_LOCKS"

// userVariable tells a supervisor that root has started which user of its namespace to switch to.
const userVariable = "SHEAF_USER"

// namespaces hide the network and all other processes from the program, and its mounts from the host.
const namespaces = unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC |
	unix.CLONE_NEWUTS | unix.CLONE_NEWCGROUP

// Prepare makes cmd start as a supervisor: in new namespaces, with the capabilities to mount file systems there. It must
// follow child.Prepare. image is the directory of an unpacked image, or empty for an executable.
//
// On the host, the supervisor runs as the current user, or as nobody instead of root. Inside the namespace it is root,
// or nobody for an image, because programs such as tar expect more of root than they would get.
func (r Runtime) Prepare(cmd *exec.Cmd, image string) {
	a, inside := cmd.SysProcAttr, 0
	a.Cloneflags |= namespaces
	if image != "" {
		cmd.Dir, inside = image, child.Nobody
	}
	// A process that is not root in the namespace would otherwise lose its capabilities on exec.
	a.AmbientCaps = []uintptr{
		unix.CAP_SETUID, unix.CAP_SETGID, unix.CAP_SYS_ADMIN, unix.CAP_SETPCAP, unix.CAP_DAC_OVERRIDE, unix.CAP_SYS_CHROOT, unix.CAP_SYS_PTRACE,
	}
	user, group := os.Geteuid(), os.Getegid()
	if user == 0 {
		user, group = child.Nobody, child.Nobody
		a.GidMappingsEnableSetgroups = true
		cmd.Env = append(cmd.Env, userVariable+"="+strconv.Itoa(inside))
	}
	a.UidMappings = []syscall.SysProcIDMap{{ContainerID: inside, HostID: user, Size: 1}}
	a.GidMappings = []syscall.SysProcIDMap{{ContainerID: inside, HostID: group, Size: 1}}
	cmd.Env = append(cmd.Env, child.StageVariable+"="+child.StageSupervisor)
	if r.KernelLocks {
		cmd.Env = append(cmd.Env, kernelLocksVariable+"=1")
	}
}

// noNamespaces says what to do if user namespaces are disabled, or grant no capabilities.
// It does not wrap the cause, which callers would take for an error about a file.
func noNamespaces(cause error) error {
	program, _ := os.Executable() // it was started from there
	file := terminal.POSIXWord("/etc/apparmor.d/sheaf" + strings.ReplaceAll(program, "/", "."))
	profile := terminal.POSIXWord(`abi <abi/4.0>, profile "` + program + `" flags=(unconfined) { userns, }`)
	return unsupported("the sandbox needs user namespaces, which this system does not allow (%s). On Ubuntu, allow them with:\n"+
		"  echo %s | sudo tee %s && sudo apparmor_parser -r %[3]s\ndocs/use/containers.md has the steps for each system", cause.Error(), profile, file)
}

// ExplainStart adds a remedy to an error from starting a supervisor, if missing namespaces are the likely cause.
func (Runtime) ExplainStart(err error) error {
	for _, e := range []error{unix.EPERM, unix.EACCES, unix.ENOSPC, unix.EUSERS, unix.EINVAL, unix.ENOSYS} {
		if errors.Is(err, e) {
			return noNamespaces(e)
		}
	}
	return err
}

// Init is the supervisor's first step, before it reads any untrusted data. It opens the inputs that stay on the disk,
// switches to the namespace's user, arranges to die with the parent, closes inherited files, and lowers its priority.
func (Runtime) Init() error {
	if err := openDiskInputs(); err != nil {
		return err
	}
	if id, err := strconv.Atoi(os.Getenv(userVariable)); err == nil {
		if err := child.SetUser(id); err != nil {
			return unsupported("switching to the user nobody: %w", err)
		}
	}
	if err := child.DieWithParent(); err != nil {
		return unsupported("%w", err)
	}
	if err := child.CloseInherited(); err != nil {
		return err
	}
	child.Yield()
	return nil
}

// unsupported returns an error that says why this machine cannot run the program.
func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w: %w", child.ErrNoNative, fmt.Errorf(format, args...))
}
