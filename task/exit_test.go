package task_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

// Who reads how a program ended is its author: each trap has a text, and those
// that have a usual cause name it.
func TestExitSaysWhatHappened(t *testing.T) {
	for exit, want := range map[task.Exit]string{
		0: "done", 63: "exit 63", 64: "unknown exit 64", task.ExitFailed: "failed",
		task.ExitUnreachable:     "trap: gave up (abort",
		task.ExitMemoryBounds:    "a stack that is too small",
		task.ExitWorkLimit:       "trap: work limit reached",
		task.ExitBadCode:         "1 to 63 are for errors",
		task.ExitBadOutput:       "a name that not every system can hold",
		task.ExitBadTensors:      "invalid operation on tensors",
		task.ExitTensorLimit:     "tensor memory limit",
		task.ExitTensorLimit + 1: "unknown exit 141",
	} {
		if got := exit.String(); !strings.Contains(got, want) {
			t.Errorf("%d: got %q, want %q", uint16(exit), got, want)
		}
	}
}
