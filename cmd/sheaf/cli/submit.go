package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// LimitFlags override the limits of a job's tasks.
type LimitFlags struct {
	Work    string `help:"Limit on a task's instructions, such as 50T." placeholder:"N" group:"Limits:"`
	Memory  string `help:"Limit on a task's memory, such as 1GiB." placeholder:"SIZE" group:"Limits:"`
	Output  string `help:"Limit on a task's outputs, such as 100MiB." placeholder:"SIZE" group:"Limits:" rare:""`
	Tensors string `help:"Limit on a task's tensors, such as 10GiB. For a language model, Sheaf chooses it." placeholder:"SIZE" group:"Limits:" rare:""`
	Wall    string `help:"Limit on a task's wall-clock time, such as 4h." placeholder:"TIME" group:"Limits:"`
}

// ChangeLimits applies the flags that are set.
func (f *LimitFlags) ChangeLimits(l *task.Limits) error {
	err := cmp.Or(
		setLimit(&l.Work, "--work", f.Work, quantity.Work),
		setLimit(&l.Memory, "--memory", f.Memory, publisher.ParseMemory),
		setLimit(&l.Output, "--output", f.Output, quantity.Bytes),
		setLimit(&l.Tensors, "--tensors", f.Tensors, quantity.Bytes),
		setLimit(&l.Wall, "--wall", f.Wall, publisher.ParseDuration),
	)
	if f.Wall != "" {
		l.Deadline = max(l.Deadline, min(2*l.Wall, task.MaxDeadline))
	}
	return err
}

func setLimit[T any](limit *T, flag, text string, parse func(string) (T, error)) (err error) {
	if text == "" {
		return nil
	}
	if *limit, err = parse(text); err != nil {
		return terminal.Usagef("%s %s: %v", flag, text, err)
	}
	return nil
}

// YesFlag skips the question about a very large job.
type YesFlag struct {
	Yes bool `short:"y" help:"Do not ask for confirmation when the job has a million tasks or more, and accept a model that fits no machine." rare:""`
}

// manyTasks is a number of tasks that suggests a typing error.
const manyTasks = 1_000_000

// ConfirmSize asks a user at a terminal whether a very large job is intended. Scripts are never asked.
func (f YesFlag) ConfirmSize(a *terminal.Terminal, tasks uint64) error {
	if f.Yes || tasks < manyTasks || !a.CanAsk() {
		return nil
	}
	return a.Ask(fmt.Sprintf("This job has %s tasks. Continue?", quantity.Grouped(tasks)), errors.New("nothing was started"))
}

// Submission is what the commands that start a job print with --json.
type Submission struct {
	Calls     uint64     `json:"calls,omitempty"` // of a packed job
	Continues task.JobID `json:"continues,omitzero"`
	Job       task.JobID `json:"job,omitzero"` // missing, with name and project, if there was nothing to submit
	Name      *string    `json:"name,omitempty"`
	Project   string     `json:"project,omitempty"`
	Runtime   string     `json:"runtime,omitempty"` // of a new, ordinary job that is native or has --reach
	Steps     int        `json:"steps,omitempty"`   // of a chain
	Tasks     uint64     `json:"tasks"`

	Warnings []string `json:"warnings,omitempty"` // about a sweep that is continued

	Reach *account.Reach `json:"reach,omitempty"` // for a native job or with --reach, if the cluster counted its machines
}
