package cgroup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Group is a cgroup that was delegated to this process. Each child gets a subgroup, in which the kernel limits its
// memory and threads and gives it the lowest CPU priority. With a nil Group, only the parent enforces those limits.
type Group struct {
	dir string
	cpu bool // the CPU controller is available
}

// Own returns the cgroup that systemd delegated to this process (Delegate=yes), or nil. It moves this process into
// a subgroup, because the kernel allows processes only in leaf groups.
func Own() (*Group, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, nil
	}
	path, ok := strings.CutPrefix(strings.TrimSpace(string(text)), "0::") // a single line means cgroup v2 only
	if !ok || strings.Contains(path, "\n") {
		return nil, nil
	}
	// A client that restarted itself after an update is already in its subgroup.
	dir := filepath.Join("/sys/fs/cgroup", strings.TrimSuffix(path, "/"+clientGroup))
	if !delegated(dir, strings.HasPrefix(path, "/system.slice/"), os.Getuid()) {
		return nil, nil
	}
	return divide(dir)
}

// delegated reports whether systemd has delegated a cgroup. Before systemd 251 only root can read the attribute that
// says so, but an ordinary user owns the cgroup of a system service only if it was delegated.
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

// clientGroup is the subgroup for this process.
const clientGroup = "client"

// divide moves the processes of a cgroup into clientGroup, and enables the controllers for subgroups.
func divide(dir string) (*Group, error) {
	text, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	if err != nil {
		return nil, groupError(err)
	}
	has := strings.Fields(string(text))
	if !slices.Contains(has, "memory") || !slices.Contains(has, "pids") {
		return nil, nil
	}
	client := filepath.Join(dir, clientGroup)
	if err := os.Mkdir(client, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, groupError(err)
	}
	inside, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	if err != nil {
		return nil, groupError(err)
	}
	for _, pid := range strings.Fields(string(inside)) {
		if err := control(client, "cgroup.procs", pid); err != nil && !errors.Is(err, unix.ESRCH) { // the process has exited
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
	left, _ := filepath.Glob(filepath.Join(dir, "task-*")) // left by a client that was killed
	for _, subgroup := range left {
		_ = os.Remove(subgroup)
	}
	return &Group{dir, slices.Contains(has, "cpu")}, nil
}

// control writes one of a cgroup's control files.
func control(dir, file, text string) error {
	if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
		return groupError(err)
	}
	return nil
}

// subgroup implements Add. limits maps the names of control files to their values. A nil Group imposes no limits.
func (g *Group) subgroup(limits map[string]string) (enter func(*exec.Cmd), leave func(), err error) {
	if g == nil {
		return func(*exec.Cmd) {}, func() {}, nil
	}
	dir, err := os.MkdirTemp(g.dir, "task-")
	if err != nil {
		return nil, nil, groupError(err)
	}
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	for file, text := range limits {
		if err == nil {
			err = control(dir, file, text)
		}
	}
	if err == nil && g.cpu {
		yieldCPU(dir)
	}
	leave = func() {
		_ = control(dir, "cgroup.kill", "1") // the child's descendants, in any process group
		_ = unix.Close(fd)
		_ = os.Remove(dir) // if this fails, the next Own removes it
	}
	if err != nil {
		leave()
		return nil, nil, err
	}
	return func(cmd *exec.Cmd) {
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, fd
	}, leave, nil
}

// yieldCPU gives a cgroup the lowest CPU priority, as a courtesy. Kernels before 5.15 have no cpu.idle.
func yieldCPU(dir string) {
	if control(dir, "cpu.idle", "1") != nil {
		_ = control(dir, "cpu.weight", "1")
	}
}

// Add creates a subgroup for a child that is limited in memory and threads. enter makes a command start in the
// subgroup, and leave removes the subgroup after the child has exited.
func (g *Group) Add(memory uint64, threads int) (enter func(*exec.Cmd), leave func(), err error) {
	return g.subgroup(map[string]string{
		"memory.max": fmt.Sprint(memory), "memory.oom.group": "1", "pids.max": fmt.Sprint(threads),
	})
}

func groupError(err error) error { return fmt.Errorf("cgroup: %w", err) }
