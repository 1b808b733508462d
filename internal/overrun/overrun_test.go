package overrun_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/task"
)

func TestAdvice(t *testing.T) {
	const module, native = 1, task.MeterLinuxAMD64
	limits := task.Limits{Work: 20e9, Memory: 256 << 20, Output: 1e6, Wall: 90_000}
	for _, c := range []struct {
		meter   uint16
		exit    task.Exit
		message string
		want    string
	}{
		{module, task.ExitWorkLimit, "", "20G instructions. Raise it with --work, or with limits.work"},
		{native, task.ExitWorkLimit, "out of memory", "20 s of CPU time. Raise it with --work"},
		{module, task.ExitOutputLimit, "", "1,000,000 bytes of output, in at most 1,024 files and as many directories. Raise the size (up to 1GiB) with --output"},
		{native, 1, "OSError: [Errno 28] No space left on device", "(limits.scratch adds room for files that are not results, and files in /tmp count as memory instead). Raise the size (up to 1GiB) with --output"},
		{native, 1, "OSError: Not enough free space to write 23040000 bytes after offset 128", "--output"},
		{native, 1, "sqlite3.OperationalError: database or disk is full", "--output"},
		{module, task.ExitStackOverflow, "", "a call stack of 2 MiB, which cannot be raised"},
		{module, task.ExitFailed, "sandbox: the task exceeded its wall-clock time limit", "1 min 30 s of wall-clock time. Raise it with --wall"},
		{module, 1, "MemoryError", "256 MiB of memory. Raise it (up to 4GiB in WebAssembly) with --memory, or with limits.memory"},
		{native, 1, "Error: cannot allocate vector of size 7.5 Gb", "limits.memory"},
		{native, 1, "DefaultCPUAllocator: can't allocate memory", "--memory"},
		{native, task.ExitFailed, "the task used 300 MiB of memory for its processes", "--memory"},
		{module, 1, "wall-clock time: 3 s", ""},
		{module, task.ExitUnreachable, "assertion failed", ""},
	} {
		got := overrun.Find(limits, c.meter, c.exit, c.message).Advice(false)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s, %q: got %q, want %q", c.exit, c.message, got, c.want)
		}
	}
	const want = "A task is limited to 20G instructions. Raise it with reduce.limits.work in the job file."
	if got := overrun.Find(limits, module, task.ExitWorkLimit, "").Advice(true); got != want {
		t.Errorf("a reduction: got %q, want %q", got, want)
	}
	limits.Memory, limits.Output = task.MaxMemory, task.MaxOutput
	for _, exit := range []task.Exit{1, task.ExitOutputLimit} {
		if got := overrun.Find(limits, module, exit, "MemoryError").Advice(false); !strings.HasSuffix(got, "cannot be raised.") {
			t.Errorf("%s at the highest limits: got %q", exit, got)
		}
	}
}
