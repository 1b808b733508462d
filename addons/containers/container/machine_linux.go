package container

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/klauspost/cpuid/v2"

	"github.com/sheafgrid/sheaf/task"
)

// cores returns how many cores the program may use.
func (c *Container) cores() int { return max(1, int(c.space.Cores)) }

// describeMachine fills /proc and /sys with a machine that has the task's CPUs and memory, so that programs divide their
// work the same way on every host.
func (c *Container) describeMachine() error {
	const processors = "sys/devices/system/cpu/"
	online, times := "0\n", "cpu  0 0 0 0 0 0 0 0 0 0\n"
	if c.cores() > 1 {
		online = fmt.Sprintf("0-%d\n", c.cores()-1)
	}
	for n := range c.cores() {
		times += fmt.Sprintf("cpu%d 0 0 0 0 0 0 0 0 0 0\n", n)
	}
	possible, err := os.ReadFile("/" + processors + "possible") // allocators size their per-CPU tables by it
	if err != nil || c.image == nil {                           // an executable has no other way to count CPUs
		possible = []byte(online)
	}
	moreMemory := ""
	if c.image.IsVersion2() {
		moreMemory = "Active: 0 kB\nInactive: 0 kB\nShmem: 0 kB\n" // psutil warns if these are missing
	}
	for name, text := range map[string]string{
		processors + "possible": string(possible), processors + "present": online, processors + "online": online, processors + "kernel_max": "8191\n",
		"proc/cpuinfo": c.cpuInfo(),
		"proc/uptime":  "0.00 0.00\n", "proc/loadavg": "0.00 0.00 0.00 1/1 1\n",
		"proc/stat":    times + "btime 0\n",
		"proc/meminfo": fmt.Sprintf("MemTotal: %[1]d kB\nMemFree: %[1]d kB\nMemAvailable: %[1]d kB\nBuffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n", c.Limits.Memory>>10) + moreMemory,
	} {
		if err := c.writeFile(name, 0o444, strings.NewReader(text).WriteTo); err != nil {
			return err
		}
	}
	return nil
}

func (c *Container) cpuInfo() string {
	switch {
	case c.Workspace == nil && !c.image.IsVersion3(): // released clients run these tasks too, and list no features
		return task.CPUInfo(1, "", 0)
	case c.Meter == task.MeterPinnedAMD64:
		return task.CPUInfo(c.cores(), "amd64", 3)
	}
	return task.CPUInfo(c.cores(), runtime.GOARCH, cpuid.CPU.X64Level())
}

// variables returns the program's environment. Later entries take precedence, and the job's own come last.
func (c *Container) variables() []string {
	own := append([]string{fmt.Sprint(seedVariable, "=", c.Seed)}, c.Env...)
	switch {
	case c.image != nil:
		return c.image.Variables(append(c.image.WorkspaceVariables(c.Workspace), own...)...)
	case c.Workspace == nil:
		return own
	}
	for _, name := range []string{"SHEAF_CORES", "OMP_NUM_THREADS", "GOMAXPROCS", "RAYON_NUM_THREADS"} {
		if !(&task.Setup{Env: c.Env}).Sets(name) {
			own = append(own, fmt.Sprint(name, "=", c.cores()))
		}
	}
	return own
}
