package table

import (
	"io"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func FuzzSplitCalls(f *testing.F) {
	f.Add("1\n# call 7: exit 0\n2\n# call 8: exit 3\n", uint16(1))
	f.Add("1\n# call 7: exit 0\n2\n# call 8: exit 3\n", uint16(0))
	f.Add("1\n# call 8: exit 0\n2\n# call 7: exit 0\n", uint16(0))
	f.Add("\n# call 7: exit 0\n\n# call 8: exit 0", uint16(135))
	spec := &task.JobSpec{Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 9, Step: 1}}}
	rows := []Row{{Spec: spec, Task: 7}, {Spec: spec, Task: 8}}
	f.Fuzz(func(t *testing.T, printed string, exit uint16) {
		calls, complete := splitCalls(Result{Exit: task.Exit(exit)}, []byte(printed), nil, rows)
		size := 0
		for _, call := range calls {
			if !complete && call.Exit == 0 || complete && (call.Exit.Trap() || exit == 0 && call.Exit != 0) {
				t.Fatalf("complete is %v, but a call ended with %s", complete, call.Exit)
			}
			if complete {
				own, _ := io.ReadAll(call.Stdout)
				size += len(own) + len("\n# call 7: exit 0\n")
			}
		}
		if size > len(printed) {
			t.Fatalf("the calls got %d of %d bytes", size, len(printed))
		}
	})
}
