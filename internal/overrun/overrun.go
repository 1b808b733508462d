// Package overrun explains which of its limits ended a task, and how to raise that limit.
package overrun

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Limit is a limit that a task has reached. The zero value means none.
type Limit struct {
	Setting string `json:"setting,omitempty"` // its key under limits, which is also its flag; "" if the limit is fixed
	Value   string `json:"value"`             // completes "A task is limited to"
}

// outOfMemory matches how programs, and the sandbox that watches them, report a lack of memory.
var outOfMemory = lazyregexp.New(`(?i)can(not|'t) allocate|out of memory|memoryerror|MiB of memory|bad_alloc|memory allocation|failed to map segment|cannot map zero-fill`)

// outOfSpace matches how programs report a full disk.
var outOfSpace = lazyregexp.New(`(?i)no space left|not enough (free )?space|disk (is )?full`)

// Find returns the limit that a failed task has reached. message is the task's standard error, or the reason why it has
// no result. Only the message can reveal a lack of memory or space, because those make a call fail without stopping the task.
func Find(l task.Limits, meter uint16, exit task.Exit, message string) Limit {
	native := task.PlatformOf(meter).Native()
	output := quantity.ExactBytesText(l.Output) + " of output, in at most " + quantity.Grouped(task.MaxOutputFiles) + " files and as many directories"
	switch {
	case exit == task.ExitWorkLimit:
		return Limit{"work", WorkText(l.Work, native)}
	case exit == task.ExitTensorLimit:
		return upTo(l.Tensors, task.MaxTensors, Limit{"tensors", quantity.ExactBytesText(l.Tensors) + " of tensors"})
	case exit == task.ExitOutputLimit:
		return upTo(l.Output, task.MaxOutput, Limit{"output", output})
	case native && outOfSpace.MatchString(message):
		return upTo(l.Output, task.MaxOutput, Limit{"output", output + " (limits.scratch adds room for files that are not results, and files in /tmp count as memory instead)"})
	case exit == task.ExitStackOverflow && !native:
		return Limit{Value: "a call stack of 2 MiB"}
	case exit == task.ExitFailed && strings.Contains(message, "wall-clock time limit"):
		return Limit{"wall", quantity.DurationText(time.Duration(l.Wall)*time.Millisecond) + " of wall-clock time"}
	case outOfMemory.MatchString(message) && native:
		return Limit{"memory", quantity.ExactBytesText(l.Memory) + " of memory"}
	case outOfMemory.MatchString(message):
		return upTo(l.Memory, task.MaxMemory, Limit{"memory", quantity.ExactBytesText(l.Memory) + " of memory"})
	}
	return Limit{}
}

// upTo returns a limit without its setting if its value is already the highest.
func upTo(value, highest uint64, l Limit) Limit {
	if value >= highest {
		l.Setting = ""
	}
	return l
}

// Advice names the limit and its setting, or returns "" for the zero Limit. Flags do not apply to a reduction.
func (l Limit) Advice(reduction bool) string {
	what := cmp.Or(map[string]string{"memory": "it (up to 4GiB in WebAssembly)", "output": "the size (up to 1GiB)"}[l.Setting], "it")
	switch {
	case l.Value == "":
		return ""
	case l.Setting == "":
		return fmt.Sprintf("A task is limited to %s, which cannot be raised.", l.Value)
	case reduction:
		return fmt.Sprintf("A task is limited to %s. Raise %s with reduce.limits.%s in the job file.", l.Value, what, l.Setting)
	}
	return fmt.Sprintf("A task is limited to %s. Raise %s with --%s, or with limits.%[3]s in a job file.", l.Value, what, l.Setting)
}

// WorkText formats an amount of work, which is CPU time for a native program.
func WorkText(work uint64, native bool) string {
	if native {
		return quantity.DurationText(time.Duration(min(work, 1<<62))) + " of CPU time"
	}
	return quantity.WorkText(work) + " instructions"
}
