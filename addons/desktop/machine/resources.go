package machine

import (
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

// ForTasks describes the share of this machine that tasks may use, given the conditions that can be measured. A quarter
// of the memory is reserved for other programs.
func ForTasks(known plan.Sense) *plan.Machine {
	l := OwnLimits()
	return &plan.Machine{Cores: l.Cores, Memory: l.Memory / 4 * 3, Senses: plan.Senses{Known: known}}
}

// Here is like ForTasks, but finds out which conditions this machine can measure.
func Here() *plan.Machine {
	m := Open()
	defer m.Close()
	return ForTasks(m.Known(time.Now()))
}
