package pins

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// A task cannot report that a pin has changed its answer: it may never finish, and what it writes must not depend on real
// time. So scripts are searched beforehand for the usual ways of relying on what the pins simulate.

const (
	realClock       = "SHEAF_CLOCK_STEP=real"
	concurrentPools = "SHEAF_POOLS=concurrent"
)

var (
	// prose matches the comments and strings of Python, R and the shell.
	prose      = lazyregexp.New(`#.*|(?s:""".*?"""|'''.*?''')|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'`)
	assignment = lazyregexp.New(`^\s*([\w.]+)\s*(?:\+?=|<<?-)([^=].*)`)
	identifier = lazyregexp.New(`[\w.]+`)
	clock      = lazyregexp.New(`\b((time|perf_counter|monotonic|process_time)(_ns)?|(default_)?timer|(utc)?now)\(\)|\$SECONDS\b|date \+%s`)
	comparison = lazyregexp.New(`\b(while|until|if|elif|return)\b.*(<[^-]|>| -[lg][te] )`)
	timeLimit  = lazyregexp.New(`(?i)[(,.]\s*(time_?(limit|budget)|max_?time_in_seconds|maxtime)(\.seconds)?\s*=[^=]|SetTimeLimit\(|\.optimize\(.*timeout`)
	innerSeed  = lazyregexp.New(`^\s.*(seed|default_rng|Random|RandomState)\(`)
	fileTime   = lazyregexp.New(`\b(get[mc]time|st_[mc]time(_ns)?|file\.mtime)\b`)
	pool       = lazyregexp.New(`\b((Thread|Process|Processing)?Pool(Executor)?|Parallel)\(`)
	worker     = lazyregexp.New(`\b(getpid|current_process|current_thread|get_ident)\(`)
	printing   = lazyregexp.New(`\b(print|info|debug|psutil\.Process)\(`)
	ownWorker  = lazyregexp.New(`\b(Process|Thread)\(\s*target\b`)
	race       = lazyregexp.New(`\b(get|next|result|wait|as_completed)\(.*\btimeout\b|\bFIRST_COMPLETED\b|\.is_set\(`)
)

// line is a line of a script, without its comments and strings.
type line struct {
	code    string
	timed   bool // it uses the clock, or a variable that was computed from it
	hasPool bool // the script starts a pool somewhere
}

var hazards = []struct {
	found   func(line) bool
	setting string // the start of a variable that makes the warning unnecessary
	text    string
}{
	{
		func(l line) bool { return l.timed && comparison.MatchString(l.code) || timeLimit.MatchString(l.code) }, "SHEAF_CLOCK_STEP=",
		"seems to depend on elapsed time. A task's clock is simulated, so a time limit may expire much too early or too late. " +
			"Count iterations instead, or set " + realClock + ", with which results will not repeat.",
	},
	{
		func(l line) bool { return l.timed && innerSeed.MatchString(l.code) }, realClock,
		"seems to take a seed from the clock, which hardly moves within a task. If the line runs again, the random numbers may repeat. " +
			"Leave out the seed's value.",
	},
	{
		func(l line) bool { return fileTime.MatchString(l.code) }, realClock,
		"reads a file's time, but all files in a task have the same time. To find the newest file, number their names.",
	},
	{
		func(l line) bool { return l.hasPool && worker.MatchString(l.code) && !printing.MatchString(l.code) }, concurrentPools,
		"seems to identify a pool's worker. In a task one worker takes all items, so seeds or file names made this way will repeat. " +
			"Make them from the item instead.",
	},
	{
		func(l line) bool { return l.hasPool && race.MatchString(l.code) }, concurrentPools,
		"seems to expect a pool's items to run at once. In a task they run in turn, so a slow item holds up the rest. " +
			"If that matters, set " + concurrentPools + ", with which results may not repeat.",
	},
	{
		func(l line) bool { return ownWorker.MatchString(l.code) }, concurrentPools,
		"starts its own processes or threads, which run in no fixed order. If that order affects the output, volunteers will disagree. " +
			"A pool from multiprocessing or concurrent.futures is repeatable.",
	},
}

// Warnings names the first place where a script's files seem to rely on each thing that the pins change. env holds the
// job's variables.
func Warnings(files map[string][]byte, env []string) (warnings []string) {
	hasPool := slices.ContainsFunc(slices.Collect(maps.Values(files)), pool.Match)
	settled := make([]bool, len(hazards))
	for i, h := range hazards {
		settled[i] = slices.ContainsFunc(env, func(variable string) bool { return strings.HasPrefix(variable, h.setting) })
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		lines := readLines(string(files[name]), hasPool)
		for i, h := range hazards {
			if at := slices.IndexFunc(lines, h.found); at >= 0 && !settled[i] {
				warnings = append(warnings, fmt.Sprintf("Line %d of %s %s", at+1, name, h.text))
				settled[i] = true
			}
		}
	}
	return warnings
}

func readLines(source string, hasPool bool) (lines []line) {
	source = prose.ReplaceAllStringFunc(source, func(text string) string { return strings.Repeat("\n", strings.Count(text, "\n")) })
	times := map[string]bool{}
	isTimed := func(code string) bool {
		return clock.MatchString(code) || slices.ContainsFunc(identifier.FindAllString(code, -1), func(name string) bool { return times[name] })
	}
	for code := range strings.Lines(source) {
		if m := assignment.FindStringSubmatch(code); m != nil {
			times[m[1]] = isTimed(m[2])
		}
		lines = append(lines, line{code: code, hasPool: hasPool, timed: isTimed(code)})
	}
	// A loop's condition comes before the assignments in its body.
	for i, l := range lines {
		lines[i].timed = l.timed || strings.Contains(l.code, "while") && isTimed(l.code)
	}
	return lines
}
