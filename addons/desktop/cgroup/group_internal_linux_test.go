package cgroup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// Whose a group is, as newer and older versions of systemd tell it.
func TestDelegated(t *testing.T) {
	user, root := os.Getuid(), os.Getuid() == 0
	if root {
		user = 65534
	}
	for _, c := range []struct {
		name, mark, value string
		service           bool
		user              int
		want              bool
	}{
		{"marked for all", "user.delegate", "1", false, user, true},
		{"marked for root", "trusted.delegate", "1", false, 0, true},
		{"marked as kept", "user.delegate", "0", true, user, false},
		{"a service's, and its user's", "", "", true, user, true},
		{"a service's, and another user's", "", "", true, user + 1, false},
		{"of a session, where all groups are the user's", "", "", false, user, false},
		{"of root, who owns all", "", "", true, 0, false},
	} {
		dir := t.TempDir()
		if c.mark != "" {
			if err := unix.Setxattr(dir, c.mark, []byte(c.value), 0); err != nil {
				t.Logf("%s: not tried: %v", c.name, err)
				continue
			}
		}
		if root {
			if err := os.Chown(dir, user, user); err != nil {
				t.Fatal(err)
			}
		}
		if got := delegated(dir, c.service, c.user); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

// What is written to a group that was left to the client, as its files take it.
func TestAGroupIsDivided(t *testing.T) {
	dir := t.TempDir()
	write := func(file, text string) {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("cgroup.controllers", "cpuset cpu io\n")
	if g, err := divide(dir); g != nil || err != nil {
		t.Errorf("got %v, %v without memory and pids", g, err)
	}
	write("cgroup.controllers", "cpuset cpu io memory pids\n")
	write("cgroup.procs", "17\n")
	g, err := divide(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, leave, err := g.Add(1<<30, child.MaxThreads)
	if err != nil {
		t.Fatal(err)
	}
	defer leave()
	for file, want := range map[string]string{
		"client/cgroup.procs": "17", "cgroup.subtree_control": "+pids", "task-*/memory.max": "1073741824", "task-*/pids.max": "100",
		"task-*/cpu.idle": "1", "task-*/memory.oom.group": "1",
	} {
		paths, _ := filepath.Glob(filepath.Join(dir, file))
		if len(paths) != 1 {
			t.Errorf("%s: %d files", file, len(paths))
			continue
		}
		if got, err := os.ReadFile(paths[0]); string(got) != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", file, got, err, want)
		}
	}
}

// A kernel that does not take cpu.idle takes the least weight, and one that knows neither ends no task.
func TestOlderKernelsGoLast(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "cpu.idle"), 0o700); err != nil { // it cannot be written
		t.Fatal(err)
	}
	yieldCPU(dir)
	if got, err := os.ReadFile(filepath.Join(dir, "cpu.weight")); string(got) != "1" {
		t.Errorf("the weight is %q, %v", got, err)
	}
	yieldCPU(filepath.Join(dir, "none"))
}

// The kernel's own groups, without controllers: a child is born in its part,
// and the part goes with it.
func TestAChildIsBornInItsGroup(t *testing.T) {
	dir := ""
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var fs unix.Statfs_t
		if unix.Statfs(mount, &fs) == nil && fs.Type == unix.CGROUP2_SUPER_MAGIC {
			dir = mount
		}
	}
	if dir == "" || unix.Access(dir, unix.W_OK) != nil {
		t.Skip("no control groups that this user may divide")
	}
	t.Run("WebAssembly", func(t *testing.T) { testBirth(t, dir) })
	t.Run("native", func(t *testing.T) {
		if err := exec.Command("unshare", "--user", "--map-root-user", "--mount", "true").Run(); err != nil {
			t.Skip("this system has no user namespaces:", err)
		}
		testBirth(t, dir, func(cmd *exec.Cmd) { container.Runtime{}.Prepare(cmd, "") })
	})
}

func testBirth(t *testing.T, dir string, how ...func(*exec.Cmd)) {
	enter, leave, err := (&Group{dir: dir, cpu: true}).subgroup(nil) // without controllers, as on a kernel that lacks cpu.idle
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sleep", "3600")
	child.Prepare(cmd)
	for _, configure := range append(how, enter) {
		configure(cmd)
	}
	if err := cmd.Start(); err != nil {
		leave()
		t.Fatal(err)
	}
	text, err := os.ReadFile("/proc/" + strconv.Itoa(cmd.Process.Pid) + "/cgroup")
	_, name, found := strings.Cut(string(text), "0::/task-")
	child.Kill(cmd.Process)
	_ = cmd.Wait()
	leave()
	if err != nil || !found {
		t.Errorf("it was born in %s, %v", text, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "task-"+strings.TrimSpace(name))); !os.IsNotExist(err) {
		t.Errorf("its group is left behind: %v", err)
	}
}
