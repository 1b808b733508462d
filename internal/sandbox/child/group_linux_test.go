package child_test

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
	enter, leave, err := child.UnlimitedSubgroup(dir)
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
