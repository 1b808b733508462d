package slurm

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

const maxTasks = 1_000_000

var (
	// header matches the lines before the first command. sbatch ignores any later directives.
	header    = lazyregexp.New(`^(?:[ \t]*(?:#.*)?\n)*`)
	directive = lazyregexp.New(`(?m)^#SBATCH((?:"[^"\n]*"|'[^'\n]*'|[^#\n])*)`)
	word      = lazyregexp.New(`(?:"[^"]*"|'[^']*'|\S)+`)

	arrayRange = lazyregexp.New(`^(\d{1,9})(?:-(\d{1,9})(?::([1-9]\d{0,8}))?)?$`)
	memorySize = lazyregexp.New(`^(\d{1,9})([KMGT]?)B?$`)
	timeLimit  = lazyregexp.New(`^(?:(\d{1,4})-)?(\d{1,6})(?::(\d{1,6}))?(?::(\d{1,6}))?$|^(?i:unlimited|infinite)$`)

	longNames = map[string]string{
		"a": "array", "c": "cpus-per-task", "d": "dependency", "D": "chdir", "e": "error", "G": "gpus", "i": "input", "J": "job-name",
		"n": "ntasks", "N": "nodes", "o": "output", "t": "time", "workdir": "chdir", "tasks-per-node": "ntasks-per-node",
	}
)

// readDirectives reads the #SBATCH lines.
func (m *importer) readDirectives() {
	for _, line := range captures(directive, header.FindString(m.script)) {
		name := ""
		for _, w := range word.FindAllString(line, -1) {
			value := w
			if long, ok := strings.CutPrefix(w, "--"); ok {
				name, value, _ = strings.Cut(long, "=")
			} else if len(w) > 1 && w[0] == '-' {
				name = w[1:2]
				value = w[2:]
			} else if name == "" || m.options[name] != "" {
				m.refuse("#SBATCH%s: expected an option, but found %s; remove it, or the space before it.", line, w)
			}
			name = cmp.Or(longNames[name], name)
			m.options[name] = strings.NewReplacer(`"`, "", "'", "").Replace(value)
		}
	}
	if m.options["dependency"] != "" {
		m.note("The job does not wait for other jobs; see after: in docs/use/chains.md.")
	}
}

// setTasks gives the job a task for each of the array's IDs.
func (m *importer) setTasks() {
	array := cmp.Or(m.flags.Array, m.options["array"])
	ranges, _, throttled := strings.Cut(array, "%")
	ids, step := parseArray(ranges)
	if ids == nil {
		m.refuse("Expected an #SBATCH --array line before the first command, with up to a million task IDs such as 1-100, 0-15:4 or 1,3,7, but found %q; give them with --array.", array)
		return
	}
	if throttled {
		m.note("The limit on simultaneous tasks is ignored.")
	}
	m.Tasks = len(ids)
	m.generated[tableName] = "task\n" + strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", "\n") + "\n"
	for name, n := range map[string]int{"COUNT": m.Tasks, "MIN": ids[0], "MAX": slices.Max(ids), "STEP": step} {
		m.env["SLURM_ARRAY_TASK_"+name] = strconv.Itoa(n)
	}
}

// parseArray returns the IDs in ascending order, or nil if the text is invalid. Like Slurm, it takes the first step for
// that of the array.
func parseArray(text string) (ids []int, step int) {
	for part := range strings.SplitSeq(strings.Trim(text, "[]"), ",") {
		r := arrayRange.FindStringSubmatch(part)
		if r == nil || r[2] != "" && number(r[2]) < number(r[1]) {
			return nil, 0
		}
		step = cmp.Or(step, number(r[3]))
		for id := number(r[1]); id <= number(cmp.Or(r[2], r[1])); id += max(number(r[3]), 1) {
			if len(ids) == maxTasks {
				return nil, 0
			}
			ids = append(ids, id)
		}
	}
	return unique(ids), max(step, 1)
}

// ranks returns the number of copies that srun starts by default.
func (m *importer) ranks() int {
	return max(number(cmp.Or(m.options["ntasks"], m.options["ntasks-per-node"])), 1)
}

// setLimits asks for one core, which suits the most volunteers and keeps parallel programs repeatable.
func (m *importer) setLimits() {
	cpus := m.ranks() * max(number(m.options["cpus-per-task"]), 1)
	if cpus > 1 {
		m.note("A task gets one core instead of %d, and more time in return. For more, set limits.cores (docs/use/long-tasks.md).", cpus)
	}
	const slowdown, longest = 2, int(task.MaxDeadline/3_600_000) / 2 // the deadline is twice the timeout
	hours := min(cmp.Or((m.minutes()*cpus*slowdown+59)/60, longest), longest)
	m.limits = fmt.Sprintf("{memory: %dMiB, output: 256MiB, wall: %dh, deadline: %dh}", m.mebibytes(cpus), hours, 2*hours)
}

// mebibytes returns a task's memory, within what volunteers usually offer.
func (m *importer) mebibytes(cpus int) int {
	const least, most = 1024, 4096
	text := cmp.Or(m.options["mem"], m.options["mem-per-cpu"], "1")
	parts := memorySize.FindStringSubmatch(strings.ToUpper(text))
	if parts == nil {
		m.refuse("%q is not a memory size; expected a size such as 500M or 2G.", text)
		return 0
	}
	size := math.Ldexp(float64(number(parts[1])), 10*strings.Index("KMGT", cmp.Or(parts[2], "M"))-10)
	if m.options["mem"] == "" {
		size *= float64(cpus)
	}
	if size == 0 || size > most { // 0 asks for all of a node's memory
		m.note("Memory is reduced to 4 GiB, since few volunteers offer more. If tasks need more, raise limits.memory.")
		return most
	}
	return max(int(size), least)
}

// minutes returns Slurm's time limit, or 0 if it is unlimited.
func (m *importer) minutes() int {
	text := cmp.Or(m.options["time"], "12:00:00")
	t := timeLimit.FindStringSubmatch(text)
	switch {
	case t == nil:
		m.refuse("%q is not a time limit; expected a time such as 30, 2:00:00 or 1-12.", text)
		return 0
	case t[1] != "" || t[4] != "":
		return (number(t[1])*24+number(t[2]))*60 + number(t[3]) + min(number(t[4]), 1)
	}
	return number(t[2]) + min(number(t[3]), 1)
}

// number returns 0 for anything but digits, and at most 2³⁰.
func number(text string) int {
	n, _ := strconv.ParseUint(text, 10, 30)
	return int(n)
}

// captures returns what a pattern's groups match in a text, as one string for each match.
func captures(pattern *lazyregexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		found = append(found, strings.Join(match[1:], ""))
	}
	return found
}

func unique[T cmp.Ordered](list []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}
