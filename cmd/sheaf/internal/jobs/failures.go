package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxTracebackLines = 100
	maxLogLines       = 20 // of each stream
)

// showTaskErrors prints how many tasks failed in each way, and how to reproduce the first of them.
func showTaskErrors(a *app, j protocol.JobView, kinds []cluster.Failure, servers string) {
	if len(kinds) == 0 {
		return
	}
	a.Say("")
	a.Say("Tasks that exited with an error, by kind:")
	var found, all uint64
	for _, l := range j.Levels {
		all += l.Errors + l.Failed
	}
	var left *cluster.Failure // the first failure of level 0 whose outputs can be fetched
	again, whole := "", true
	for i, e := range kinds {
		found += e.Tasks
		showFailure(a, e, whole)
		whole, again = whole && e.Stderr == "", cmp.Or(e.Again, again)
		if left == nil && e.Level == 0 && e.Exit <= 63 && !e.Provisional {
			left = &kinds[i]
		}
	}
	if all > found {
		a.Say("  and %s more, which are not counted here", terminal.Plural(all-found, "task"))
	}
	showPlaceholders(a, again)
	if left != nil {
		a.Say("Sample output:  sheaf job fetch %s --out DIR --server %s, then look in DIR/tasks/%010d", j.Job, servers, left.First)
	}
}

// showOverruns prints the limits that stop the attempts of a running job.
func showOverruns(a *app, kinds []cluster.Failure) {
	for _, e := range kinds {
		a.Say("\nVolunteers report that attempts are ending without a result, in at least:")
		showFailure(a, e, false)
		showPlaceholders(a, e.Again)
	}
}

// showFailure prints one kind of failure. For whole, see showStderr.
func showFailure(a *app, e cluster.Failure, whole bool) {
	where := ""
	if e.Level > 0 {
		where = " of " + terminal.LevelName(e.Level)
	}
	a.Say("  %-12s %s; first task %d%s", terminal.Plural(e.Tasks, "task")+":", e.Ended, e.First, where)
	if len(e.Parameters) > 0 {
		a.Say("               parameters:%s", tables.PairsText(e.Parameters))
	}
	if e.Stderr != "" {
		showStderr(a, e, whole)
	}
	if e.Log != nil {
		a.Say("               unchecked log from one volunteer:%s", logText("                 ", &e.Log.Log))
	} else if e.NoLog != "" {
		a.Say("               no log: %s", e.NoLog)
	}
	for line := range strings.Lines(e.Advice) {
		a.Say("               %s", strings.TrimSpace(line))
	}
	if e.Again != "" {
		a.Say("               run it here: %s", e.Again)
	}
}

// showStderr prints a task's standard error, either whole or as a one-line summary.
func showStderr(a *app, e cluster.Failure, whole bool) {
	lines := strings.Split(strings.TrimSpace(e.Traceback), "\n")
	if !whole || len(lines) == 1 {
		a.Say("               stderr: %s", e.Stderr)
		return
	}
	if over := len(lines) - maxTracebackLines; over > 1 {
		lines = slices.Replace(lines, maxTracebackLines/4, maxTracebackLines/4+over, fmt.Sprintf("… %d more lines …", over))
	}
	a.Say("               stderr:%s", indented("                 ", lines))
}

// logText returns the last lines of each stream of a log, which may be nil. They start on a new line.
func logText(indent string, log *task.Log) (text string) {
	if log == nil {
		return ""
	}
	for _, stream := range [][2]string{{task.OutputStdout, log.Stdout}, {task.OutputStderr, log.Stderr}} {
		if lines := slices.Collect(strings.Lines(stream[1])); len(lines) > 0 {
			text += "\n" + indent + "end of " + stream[0] + ":" + indented(indent+"  ", lines[max(0, len(lines)-maxLogLines):])
		}
	}
	return cmp.Or(text, "\n"+indent+"The log is empty.") + "\n" + indent + publisher.UnflushedNote
}

// showPlaceholders explains the placeholders in a command that reruns a task.
func showPlaceholders(a *app, command string) {
	var all []string
	command, _, _ = strings.Cut(command, " -- ")
	for _, text := range []string{"PROGRAM.wasm with your file", "IMAGE.tar with your image", "LOCK with the sheaf.lock that sheaf job fetch saves", "PACKAGE with the job's package (repeat the flag for several)", "DIR with a directory containing the job's inputs"} {
		if slices.Contains(strings.Fields(command), strings.Fields(text)[0]) {
			all = append(all, text)
		}
	}
	if len(all) > 0 {
		a.Say("Replace %s.", strings.Join(all, ", and "))
	}
}
