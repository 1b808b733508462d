package machine

import "testing"

// TestLimits: a machine, and what containers on it may take, by both versions of control groups.
func TestLimits(t *testing.T) {
	const v1, gib = "sys/fs/cgroup/memory/", 1 << 30
	small := "proc/meminfo MemTotal:         1048576 kB\\nMemFree:  9 kB\n"
	large := "proc/meminfo MemTotal:        67108864 kB\\nMemFree:  9 kB\n"
	for name, c := range map[string]struct {
		shows string
		want  Limits
	}{
		"a small board":   {small + "proc/self/cgroup 0::/user.slice\nsys/fs/cgroup/user.slice/memory.max max\nsys/fs/cgroup/user.slice/cpu.max max 100000", Limits{16, gib}},
		"a container":     {large + "proc/self/cgroup 0::/\nsys/fs/cgroup/memory.max 2147483648\nsys/fs/cgroup/cpu.max 150000 100000", Limits{2, 2 * gib}},
		"a tight service": {large + "proc/self/cgroup 0::/a/b\nsys/fs/cgroup/a/memory.high 3221225472\nsys/fs/cgroup/a/b/memory.max 4294967296\nsys/fs/cgroup/a/cpu.max 10000 100000", Limits{1, 3 * gib}},
		"an older container": {large + "proc/self/cgroup 9:cpu,cpuacct:/docker/1f\\n4:memory:/docker/1f\\n0::/\n" +
			v1 + "memory.limit_in_bytes 1073741824\nsys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us 400000\nsys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us 100000", Limits{4, gib}},
		"no limit, in version 1": {large + "proc/self/cgroup 4:memory:/\\n1:cpu:/\n" + v1 + "memory.limit_in_bytes 9223372036854771712\n" +
			"sys/fs/cgroup/cpu/cpu.cfs_quota_us -1\nsys/fs/cgroup/cpu/cpu.cfs_period_us 100000", Limits{16, 64 * gib}},
		"another system": {"", Limits{16, 0}},
	} {
		if got := limits(tree(c.shows), 16); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestTasksGetThreeQuartersOfThisMachinesMemory(t *testing.T) {
	all, tasks := OwnLimits().Memory, ForTasks(0).Memory
	if all < 64<<20 || all > 1<<46 || tasks != all/4*3 {
		t.Errorf("tasks get %d of %d bytes", tasks, all)
	}
}
