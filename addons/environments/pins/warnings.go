package pins

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// A task cannot report that a pin has changed its answer: it may never finish, and what it writes must not depend on real
// time. So scripts are searched beforehand for the usual ways of relying on what the pins simulate.

const (
	realClock       = "SHEAF_CLOCK_STEP=real"
	concurrentPools = "SHEAF_POOLS=concurrent"
)

var hazards = []struct {
	kind    string // in cpython.Facts.Hazards
	setting string // the start of a variable that makes the warning unnecessary
	text    string
}{
	{
		"elapsed", "SHEAF_CLOCK_STEP=",
		"seems to depend on elapsed time. A task's clock is simulated, so a time limit may expire much too early or too late. " +
			"Count iterations instead, or set " + realClock + ", with which results will not repeat.",
	},
	{
		"seed", realClock,
		"seems to take a seed from the clock, which hardly moves within a task. If the line runs again, the random numbers may repeat. " +
			"Leave out the seed's value.",
	},
	{
		"file time", realClock,
		"reads a file's time, but all files in a task have the same time. To find the newest file, number their names.",
	},
	{
		"worker", concurrentPools,
		"seems to identify a pool's worker. In a task one worker takes all items, so seeds or file names made this way will repeat. " +
			"Make them from the item instead.",
	},
	{
		"race", concurrentPools,
		"seems to expect a pool's items to run at once. In a task they run in turn, so a slow item holds up the rest. " +
			"If that matters, set " + concurrentPools + ", with which results may not repeat.",
	},
	{
		"own workers", concurrentPools,
		"starts its own processes or threads, which run in no fixed order. If that order affects the output, volunteers will disagree. " +
			"A pool from multiprocessing or concurrent.futures is repeatable.",
	},
}

// Warnings names the first place where a script seems to rely on each thing that the pins change. env holds the job's
// variables.
func Warnings(script *cpython.Script, env []string) (warnings []string) {
	places := script.Hazards
	if !software.IsScript(script.Name) {
		places = clockUses(script.Name, string(script.Files[script.Name]))
	}
	for _, h := range hazards {
		settled := slices.ContainsFunc(env, func(variable string) bool { return strings.HasPrefix(variable, h.setting) })
		if at, found := places[h.kind]; found && !settled {
			warnings = append(warnings, fmt.Sprintf("Line %d of %s %s", at.Line, at.File, h.text))
		}
	}
	return warnings
}

// token matches the comments, strings, words and operators of R and the shell.
var token = lazyregexp.New(`#.*|"(\\.|[^"\\])*"|'(\\.|[^'\\])*'|date \+%s|\$SECONDS\b|[\w.]+|<<?-|->|%[^% ]*%|\|>|-[lg][te]\b|[<>=]=?`)

// clockUses finds the hazards of a script in R or the shell, line by line.
func clockUses(name, source string) map[string]cpython.Place {
	places, lines := map[string]cpython.Place{}, strings.Split(source, "\n")
	times := map[string]bool{"Sys.time": true, "proc.time": true, "now": true, "$SECONDS": true, "date +%s": true}
	for range 2 { // a loop's condition comes before the assignments in its body
		for i, line := range lines {
			words := token.FindAllString(line, -1)
			has := func(wanted ...string) bool {
				return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(wanted, word) })
			}
			assigns := len(words) > 1 && slices.Contains([]string{"=", "<-", "<<-"}, words[1])
			if assigns {
				times[words[0]] = slices.ContainsFunc(words[2:], func(word string) bool { return times[word] })
			}
			timed := slices.ContainsFunc(words, func(word string) bool { return times[word] })
			compares := has("while", "until", "if", "elif", "return") && has("<", "<=", ">", ">=", "-lt", "-le", "-gt", "-ge")
			for kind, found := range map[string]bool{
				"elapsed":   timed && compares || has("maxtime", "maxTime", "time_limit", "timeLimit", "TimeLimit", "setTimeLimit") && has("=") && strings.Contains(line, "("),
				"seed":      timed && has("set.seed") && strings.TrimLeft(line, " \t") != line,
				"file time": has("file.mtime"),
			} {
				if _, known := places[kind]; found && !known {
					places[kind] = cpython.Place{File: name, Line: i + 1}
				}
			}
		}
	}
	return places
}
