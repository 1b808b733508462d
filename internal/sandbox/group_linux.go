package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Group is a control group of Linux that was left to this process. Each child has a part of it, in which the kernel
// limits its memory and threads and lets everything outside go first. Without one (nil) only the parent watches.
type Group struct {
	dir string
	cpu bool // it shares out the processor, too
}

// OwnGroup takes the group that systemd delegated to this process (Delegate=yes), or returns nil. It moves this process
// into a part of it, as the kernel wants.
func OwnGroup() (*Group, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, nil
	}
	path, ok := strings.CutPrefix(strings.TrimSpace(string(text)), "0::") // one line: version 2, and nothing of version 1
	if !ok || strings.Contains(path, "\n") {
		return nil, nil
	}
	// A client that went on as a newer version is in its part of the group already.
	dir := filepath.Join("/sys/fs/cgroup", strings.TrimSuffix(path, "/"+clientPart))
	if !delegated(dir, strings.HasPrefix(path, "/system.slice/"), os.Getuid()) {
		return nil, nil
	}
	return divide(dir)
}

// delegated reports whether systemd gave a group away. Before version 251 only root can read the mark that says so; but
// of a system's services a user owns only what was delegated to him.
func delegated(dir string, service bool, user int) bool {
	mark := make([]byte, 1)
	for _, name := range []string{"user.delegate", "trusted.delegate"} {
		if n, err := unix.Getxattr(dir, name, mark); n == 1 && err == nil {
			return mark[0] == '1'
		}
	}
	var info unix.Stat_t
	return service && user != 0 && unix.Stat(dir, &info) == nil && int(info.Uid) == user
}

// clientPart is the part that this process lives in itself.
const clientPart = "client"

// divide makes a group one that has parts, and moves what runs in it into one.
func divide(dir string) (*Group, error) {
	text, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	if err != nil {
		return nil, fmt.Errorf("control group: %w", err)
	}
	has := strings.Fields(string(text))
	if !slices.Contains(has, "memory") || !slices.Contains(has, "pids") {
		return nil, nil
	}
	client := filepath.Join(dir, clientPart)
	if err := os.Mkdir(client, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("control group: %w", err)
	}
	inside, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	if err != nil {
		return nil, fmt.Errorf("control group: %w", err)
	}
	for _, pid := range strings.Fields(string(inside)) {
		if err := control(client, "cgroup.procs", pid); err != nil && !errors.Is(err, unix.ESRCH) { // it has ended
			return nil, err
		}
	}
	for _, c := range []string{"cpu", "memory", "pids"} {
		if slices.Contains(has, c) {
			if err := control(dir, "cgroup.subtree_control", "+"+c); err != nil {
				return nil, err
			}
		}
	}
	left, _ := filepath.Glob(filepath.Join(dir, "task-*")) // by a client that was killed
	for _, part := range left {
		_ = os.Remove(part)
	}
	return &Group{dir, slices.Contains(has, "cpu")}, nil
}

// control writes one of a group's files.
func control(dir, file, text string) error {
	if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
		return fmt.Errorf("control group: %w", err)
	}
	return nil
}

// part makes a part with limits. enter has a child born in it; leave removes it when the child is gone.
func (g *Group) part(limits map[string]string) (enter func(*exec.Cmd), leave func(), err error) {
	if g == nil {
		return func(*exec.Cmd) {}, func() {}, nil
	}
	dir, err := os.MkdirTemp(g.dir, "task-")
	if err != nil {
		return nil, nil, fmt.Errorf("control group: %w", err)
	}
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	for file, text := range limits {
		if err == nil {
			err = control(dir, file, text)
		}
	}
	if err == nil && g.cpu {
		goLast(dir)
	}
	leave = func() {
		_ = control(dir, "cgroup.kill", "1") // what the child may have started, whatever group it leads
		_ = unix.Close(fd)
		_ = os.Remove(dir) // or the next OwnGroup does
	}
	if err != nil {
		leave()
		return nil, nil, err
	}
	return func(cmd *exec.Cmd) {
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, fd
	}, leave, nil
}

// goLast lets all others have the processor first: a courtesy. Kernels before 5.15 have no cpu.idle.
func goLast(dir string) {
	if control(dir, "cpu.idle", "1") != nil {
		_ = control(dir, "cpu.weight", "1")
	}
}

// partLimits are those of a child that may take so much memory.
func (*Group) partLimits(memory uint64) map[string]string {
	return map[string]string{
		"memory.max": strconv.FormatUint(memory, 10), "memory.oom.group": "1", "pids.max": strconv.Itoa(maxThreads),
	}
}
