package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// taskError is one way in which tasks of a level ended that did not end with 0.
type taskError struct {
	Level  uint8     `json:"level"`
	Ended  string    `json:"ended"` // in words
	Exit   task.Exit `json:"exit"`
	Tasks  uint64    `json:"tasks"` // that ended so
	First  uint64    `json:"first"` // the first of them
	Stderr string    `json:"stderr,omitempty"`
	Again  string    `json:"again,omitempty"` // a command that runs the first one here

	Provisional bool         `json:"provisional,omitempty"` // the first one is not final
	Parameters  table.Fields `json:"parameters,omitempty"`
	Traceback   string       `json:"traceback,omitempty"` // the end of its standard error, of which Stderr is the gist
	Advice      string       `json:"advice,omitempty"`    // for a command that has met a wall around its image
}

// Bounds on how much of a large job is read to count its errors.
const (
	maxErrorPages = 8       // of protocol.MaxPage results, for each level
	maxErrorKinds = 10      // told one by one
	maxErrorText  = 200     // bytes of a standard error that are shown
	maxErrorRead  = 4 << 10 // bytes of it that are looked at

	maxTraceback      = 16 << 10 // bytes that are fetched of its end
	maxTracebackLines = 100
)

// taskErrors counts the errors of a job's tasks by their kind, the first to occur first. Its publisher learns of those
// that are not final, too.
func (s *session) taskErrors(ctx context.Context, j protocol.JobView) ([]taskError, error) {
	var all []taskError
	for _, l := range j.Levels {
		if j.Forgotten() || l.Errors+l.Failed == 0 && !s.seesProvisional(j, l) {
			continue
		}
		kinds, err := s.levelErrors(ctx, j, l)
		if err != nil {
			return nil, err
		}
		all = append(all, kinds...)
	}
	if len(all) > 0 {
		s.addAgain(ctx, j, all)
	}
	return all, nil
}

func (s *session) seesProvisional(j protocol.JobView, l protocol.LevelView) bool {
	return l.Released < l.Begun && s.published(j)
}

// levelErrors reads results of a level until all of its errors are found.
func (s *session) levelErrors(ctx context.Context, j protocol.JobView, l protocol.LevelView) (kinds []taskError, err error) {
	var found, from uint64
	if l.Errors+l.Failed == 0 { // then among the latest, which are not final
		from = l.Begun - min(l.Begun, maxErrorPages*protocol.MaxPage)
	}
	for range maxErrorPages {
		page, err := get[protocol.ResultPage](ctx, s, protocol.ResultsQuery{From: from, Limit: protocol.MaxPage, Accepted: true}.Path(j.Job, l.Level))
		if err != nil {
			return nil, err
		}
		for _, r := range page.Results {
			if r.Exit == 0 {
				continue
			}
			found++
			kinds = s.addError(ctx, j, l.Level, r, kinds)
		}
		if page.Done || found >= l.Errors+l.Failed && !s.seesProvisional(j, l) || page.Next <= from {
			break
		}
		from = page.Next
	}
	return kinds, nil
}

// addError counts one result, and keeps what the first of its kind said.
func (s *session) addError(ctx context.Context, j protocol.JobView, level uint8, r protocol.ResultView, kinds []taskError) []taskError {
	ended := terminal.Printable(r.Ended)
	if r.Why != "" {
		ended += ": " + terminal.Printable(r.Why)
	}
	if i := slices.IndexFunc(kinds, func(e taskError) bool { return e.Ended == ended }); i >= 0 {
		kinds[i].Tasks++
		return kinds
	}
	if len(kinds) == maxErrorKinds {
		return kinds // what is missing shows in the level's count
	}
	e := taskError{Level: level, Ended: ended, Exit: r.Exit, Tasks: 1, First: r.Index, Provisional: r.Provisional}
	for i, f := range r.Files {
		if f.Name == task.OutputStderr {
			e.Traceback = s.stderrEnd(ctx, protocol.AcceptedOutputPath(j.Job, level, r.Index, i), f.Size)
			e.Stderr = errorEnd(e.Traceback, true)
		}
	}
	return append(kinds, e)
}

// stderrEnd is the end of an output of so many bytes, or "". It is an extra: where it cannot be read, the rest is told
// without it.
func (s *session) stderrEnd(ctx context.Context, path string, size int64) string {
	r := s.blob(ctx, path, s.Key)
	if r.at = max(0, size-maxTraceback); r.open() != nil {
		return ""
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, maxTraceback))
	if err != nil {
		return ""
	}
	if size > maxTraceback {
		return "…" + string(b)
	}
	return string(b)
}

// addAgain adds the parameters of tasks of level 0, and how to run them here. Those that read a part of a file get no
// command.
func (s *session) addAgain(ctx context.Context, j protocol.JobView, kinds []taskError) {
	spec, err := s.spec(ctx, j.Job)
	if err != nil {
		return
	}
	for i := range kinds {
		e := &kinds[i]
		if spec.ImageDisk(e.Level) > 0 {
			e.Advice = image.Advice(e.Traceback)
		}
		if e.Level > 0 || spec.HasIndex(0) && spec.Split.Kind != task.SplitTable || e.First >= spec.Count(0) {
			continue
		}
		page, err := s.blobs(ctx).Page(spec, e.First)
		if err != nil {
			continue
		}
		if values, err := spec.Values(e.First, page); err == nil {
			e.Parameters = table.Named(spec.Parameters(), values)
		}
		if t, err := spec.Task(j.Job, 0, e.First, page); err == nil {
			e.Again = runAgain(&t)
		}
	}
}

// programWords begin the command that runs a task, and args end it. A script brings the modules beside it.
func programWords(t *task.Task) (words, args []string) {
	words, args = []string{"sheaf task run", "PROGRAM.wasm"}, t.Args
	inputs := slices.Clone(t.Inputs)
	if task.IsImage(t.Meter) {
		words[1] = "IMAGE.tar"
	} else if len(args) > 0 && strings.HasPrefix(args[0], "/in/") && strings.HasSuffix(args[0], ".py") {
		words[1], args = terminal.ShellWord(strings.TrimPrefix(args[0], "/in/")), args[1:]
		packages := func(in task.InputRange) bool { return in.Path == "packages.zip" }
		if slices.ContainsFunc(inputs, packages) {
			words = append(words, "--package PACKAGE")
		}
		inputs = slices.DeleteFunc(inputs, func(in task.InputRange) bool { return packages(in) || strings.HasSuffix(in.Path, ".py") })
	}
	if len(inputs) > 0 {
		words = append(words, "--in DIR")
	}
	if wasm.ContractOf(t.Meter) == wasm.W2 {
		words = append(words, "--contract w2")
	}
	if t.Stdin != "" {
		words = append(words, "--stdin "+terminal.ShellWord("DIR/"+t.Stdin))
	}
	return words, args
}

// runAgain is the command that does here what a volunteer did.
func runAgain(t *task.Task) string {
	words, args := programWords(t)
	words = append(words, fmt.Sprintf("--seed %d --work %d --memory %s", t.Seed, t.Limits.Work, sizeFlag(t.Limits.Memory)))
	if wall := time.Duration(t.Limits.Wall) * time.Millisecond; wall != time.Hour { // which it is without being said
		words = append(words, "--wall "+wall.String())
	}
	if len(args) > 0 {
		words = append(words, "--")
	}
	for _, arg := range args {
		words = append(words, terminal.ShellWord(arg))
	}
	return strings.Join(words, " ")
}

// showTaskErrors tells in how many tasks each error occurred, and how to look at one.
func showTaskErrors(a *app, j protocol.JobView, kinds []taskError, servers string) {
	if len(kinds) == 0 {
		return
	}
	a.Say("")
	a.Say("Tasks that ended with an error, by kind:")
	var found, all uint64
	for _, l := range j.Levels {
		all += l.Errors + l.Failed
	}
	var left *taskError // the first of level 0 after which there are outputs
	again, whole := "", true
	for i, e := range kinds {
		found += e.Tasks
		where := ""
		if e.Level > 0 {
			where = " of " + terminal.LevelName(e.Level)
		}
		a.Say("  %-12s %s; first task %d%s", terminal.Plural(e.Tasks, "task")+":", e.Ended, e.First, where)
		if len(e.Parameters) > 0 {
			a.Say("               parameters:%s", pairsText(e.Parameters))
		}
		if e.Stderr != "" {
			showStderr(a, e, whole)
			whole = false
		}
		if e.Advice != "" {
			a.Say("               %s", e.Advice)
		}
		if e.Again != "" {
			a.Say("               run it here: %s", e.Again)
			again = e.Again
		}
		if left == nil && e.Level == 0 && e.Exit <= 63 && !e.Provisional {
			left = &kinds[i]
		}
	}
	if all > found {
		a.Say("  and %s more, which are not counted here", terminal.Plural(all-found, "task"))
	}
	showPlaceholders(a, again)
	if left != nil {
		a.Say("What one left:  sheaf job fetch %s --out DIR --server %s, and then in DIR/tasks/%010d", j.Job, servers, left.First)
	}
}

// showStderr prints what a task wrote: whole, or in one line.
func showStderr(a *app, e taskError, whole bool) {
	lines := strings.Split(strings.TrimSpace(e.Traceback), "\n")
	if !whole || len(lines) == 1 {
		a.Say("               it wrote: %s", e.Stderr)
		return
	}
	a.Say("               it wrote:")
	if over := len(lines) - maxTracebackLines; over > 1 {
		lines = slices.Replace(lines, maxTracebackLines/4, maxTracebackLines/4+over, fmt.Sprintf("… %d lines more …", over))
	}
	for _, line := range lines {
		a.Say("                 %s", terminal.Printable(strings.TrimRight(line, "\r")))
	}
}

// showPlaceholders explains those that a command of runAgain has.
func showPlaceholders(a *app, command string) {
	var all []string
	command, _, _ = strings.Cut(command, " -- ")
	for _, text := range []string{"PROGRAM.wasm with your file", "IMAGE.tar with your image", "PACKAGE with the job's package (repeat the flag for several)", "DIR with a folder that has the job's inputs"} {
		if slices.Contains(strings.Fields(command), strings.Fields(text)[0]) {
			all = append(all, text)
		}
	}
	if len(all) > 0 {
		a.Say("Replace %s.", strings.Join(all, ", and "))
	}
}
