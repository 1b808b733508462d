package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// option is the value of an #SBATCH option.
type option struct {
	value string
	line  uint
}

var (
	shortOptions = map[string]string{
		"-a": "--array", "-J": "--job-name", "-t": "--time", "-c": "--cpus-per-task", "-n": "--ntasks", "-N": "--nodes",
		"-D": "--chdir", "-o": "--output", "-e": "--error", "-i": "--input", "-d": "--dependency", "-G": "--gpus",
		"-p": "--partition", "-A": "--account", "-q": "--qos", "-C": "--constraint", "-w": "--nodelist", "-x": "--exclude",
	}
	schedulingOption = lazyregexp.New(`^--(partition|account|qos|constraint|nodelist|exclude|exclusive|mail-type|mail-user|(no-)?requeue|nice|reservation)$`)
	directiveWord    = lazyregexp.New(`#.*|(?:"[^"]*"|'[^']*'|[^\s#])+`)
	quotedText       = lazyregexp.New(`"([^"]*)"|'([^']*)'`)
	bashShebang      = lazyregexp.New(`[/ ](ba)?sh\b`)
	arrayRange       = lazyregexp.New(`^(\d{1,9})(?:-(\d{1,9})(?::([1-9]\d{0,8}))?)?$`)
	arrayLimit       = lazyregexp.New(`%\d+$`)
	memorySize       = lazyregexp.New(`^(\d{1,9})(?:([KMGT])B?)?$`)
	timeLimit        = lazyregexp.New(`^(?:(\d{1,4})-)?(\d{1,6})(?::(\d{1,6}))?(?::(\d{1,6}))?$`)
)

const outputNote = "printed output does not go to this file; each task has its own stdout and stderr, which --out saves"

// readDirectives reads the #SBATCH lines. Like sbatch, it ignores those after the first command.
func (t *translator) readDirectives(text string) {
	line, header, forSlurm := uint(0), true, strings.Contains(text, "#SBATCH") || strings.Contains(text, "SLURM_")
	for s := range strings.Lines(text) {
		line++
		switch trimmed := strings.TrimSpace(s); {
		case line == 1 && strings.HasPrefix(s, "#!") && !bashShebang.MatchString(s):
			t.obstacles.addf(line, "only sh and Bash scripts can be imported; if this one also works in Bash, start it with #!/bin/bash")
		case header && strings.HasPrefix(s, "#SBATCH"):
			t.directive(line, strings.TrimPrefix(trimmed, "#SBATCH"))
		case strings.HasPrefix(trimmed, "#SBATCH"):
			t.notes.addf(line, "ignored, because sbatch ignores directives that are indented or follow a command")
		case strings.HasPrefix(s, "#PBS") && !forSlurm:
			t.obstacles.addf(line, "this is a PBS script, and only Slurm scripts can be imported; replace the #PBS lines with #SBATCH --array=IDS, and use $SLURM_ARRAY_TASK_ID and $SLURM_SUBMIT_DIR")
		case strings.HasPrefix(s, "#PBS"):
			t.notes.addf(line, "PBS directives are ignored")
		case trimmed != "" && trimmed[0] != '#':
			header = false
		}
	}
}

func (t *translator) directive(line uint, text string) {
	words := slices.DeleteFunc(directiveWord.FindAllString(text, -1), func(w string) bool { return w[0] == '#' })
	for len(words) > 0 {
		var name, value string
		name, value, words = cutOption(words)
		if value == "" && len(words) > 0 && words[0][0] != '-' {
			value, words = words[0], words[1:]
		}
		t.option(name, option{quotedText.ReplaceAllString(value, "$1$2"), line})
	}
}

// cutOption returns the long name of the first option, the value attached to it, and the remaining words.
func cutOption(words []string) (name, value string, rest []string) {
	name, value, _ = strings.Cut(words[0], "=")
	if w := words[0]; len(w) >= 2 && w[0] == '-' && w[1] != '-' {
		name, value = cmp.Or(shortOptions[w[:2]], w[:2]), w[2:]
	}
	return name, value, words[1:]
}

func (t *translator) option(name string, o option) {
	if name == "--workdir" { // the option's name in older versions of Slurm
		name = "--chdir"
	}
	t.options[name] = o
	switch name {
	case "--array", "--job-name", "--time", "--mem", "--mem-per-cpu", "--chdir", "--export":
	case "--cpus-per-task", "--ntasks", "--ntasks-per-node", "--tasks-per-node", "--nodes":
		if o.value != "1" {
			t.notes.addf(o.line, "each task gets one core on one machine")
		}
	case "--output", "--error":
		t.notes.addf(o.line, outputNote)
	case "--gres", "--gpus", "--gpus-per-node", "--gpus-per-task":
		t.notes.addf(o.line, "tasks cannot use CUDA or other special resources")
	case "--dependency":
		t.notes.addf(o.line, "the job does not wait for other jobs; see after: in docs/use/chains.md")
	case "--input", "--wrap", "--export-file":
		t.obstacles.addf(o.line, "cannot translate %s; use a command in the script instead", name)
	default:
		switch {
		case !strings.HasPrefix(name, "-"):
			t.obstacles.addf(o.line, "expected an option, but found %q; remove it, or the space before it", show(name))
		case schedulingOption.MatchString(name):
			t.notes.addf(o.line, "scheduling, accounting and mail options are ignored")
		default:
			t.notes[topic{o.line, name}] = show(name) + " is ignored"
		}
	}
}

// name returns the job's name.
func (t *translator) name() string {
	base := filepath.Base(t.File)
	name := cmp.Or(strings.TrimSpace(t.options["--job-name"].value), strings.TrimSuffix(base, filepath.Ext(base)), base)
	return quantity.Clip(quantity.Printable(name), 48)
}

// taskIDs returns the array's IDs. After an obstacle it returns one ID, so that the rest of the script is still checked.
func (t *translator) taskIDs() []int {
	o := t.options["--array"]
	if t.Array != "" {
		o = option{value: t.Array}
	}
	if o.value == "" {
		t.obstacles.addf(0, "There is no #SBATCH --array line before the first command; give the task IDs with a flag such as --array 1-100.")
		return []int{1}
	}
	if arrayLimit.MatchString(o.value) {
		t.notes.addf(o.line, "the limit on simultaneous tasks is ignored")
	}
	ids, err := parseArray(arrayLimit.ReplaceAllString(o.value, ""))
	if err != nil {
		t.obstacles.addf(o.line, "--array %s: %v", show(o.value), err)
		return []int{1}
	}
	return ids
}

// parseArray returns the IDs in ascending order, each once.
func parseArray(text string) (ids []int, err error) {
	for part := range strings.SplitSeq(strings.Trim(text, "[]"), ",") {
		m := arrayRange.FindStringSubmatch(part)
		if m == nil || m[2] != "" && number(m[2]) < number(m[1]) {
			return nil, errors.New("expected task IDs such as 1-100, 0-15:4 or 1,3,7")
		}
		for id, last := number(m[1]), number(cmp.Or(m[2], m[1])); id <= last; id += max(number(m[3]), 1) {
			if len(ids) == maxTasks {
				return nil, fmt.Errorf("at most %s tasks can be imported; import a part with --array", quantity.Grouped(maxTasks))
			}
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// stride returns the distance between consecutive IDs, or 0 if it varies.
func stride(ids []int) int {
	step := 1
	for i := 1; i < len(ids); i++ {
		if i > 1 && ids[i]-ids[i-1] != step {
			return 0
		}
		step = ids[i] - ids[i-1]
	}
	return step
}

// number returns the value of digits that a regular expression has matched, or 0 if there are none.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// variables returns the variables with which every task starts.
func (t *translator) variables(ids []int) map[string]variable {
	vars := map[string]variable{
		"SLURM_SUBMIT_DIR": scalar(submitDir), "PWD": scalar(submitDir),
		"SLURM_JOB_NAME": scalar(cmp.Or(t.options["--job-name"].value, filepath.Base(t.File))),
		"@":              {values: t.Args, array: true}, "#": scalar(strconv.Itoa(len(t.Args))),
	}
	for i, arg := range t.Args {
		vars[strconv.Itoa(i+1)] = scalar(arg)
	}
	env := map[string]string{
		"SLURM_ARRAY_TASK_COUNT": strconv.Itoa(len(ids)), "SLURM_ARRAY_TASK_MIN": strconv.Itoa(ids[0]), "SLURM_ARRAY_TASK_MAX": strconv.Itoa(ids[len(ids)-1]),
		"SLURM_CPUS_PER_TASK": t.options["--cpus-per-task"].value, "SLURM_NTASKS": t.options["--ntasks"].value,
	}
	if step := stride(ids); step > 0 {
		env["SLURM_ARRAY_TASK_STEP"] = strconv.Itoa(step)
	}
	maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
	export := t.options["--export"]
	for item := range strings.SplitSeq(export.value, ",") {
		switch name, value, ok := strings.Cut(item, "="); {
		case ok && syntax.ValidName(name):
			env[name] = value
		case !slices.Contains([]string{"", "ALL", "NONE", "NIL"}, strings.ToUpper(item)):
			t.obstacles.addf(export.line, "%s would come from your environment, which is never imported; write NAME=VALUE", show(item))
		}
	}
	for name, value := range env {
		vars[name] = variable{values: []string{value}, exported: true}
	}
	return vars
}

// limits are a task's limits. Zero stands for Sheaf's default.
type limits struct{ mebibytes, hours int }

// slowdown is how much longer than under Slurm a task may take.
const slowdown = 5

func (t *translator) limits() (l limits) {
	if o, ok := t.options["--mem"]; ok {
		l.mebibytes = t.memory(o, 1)
	} else if o, ok := t.options["--mem-per-cpu"]; ok {
		l.mebibytes = t.memory(o, max(number(t.options["--cpus-per-task"].value), 1))
	}
	if o, ok := t.options["--time"]; ok {
		l.hours = t.hours(o)
	}
	return l
}

func (t *translator) memory(o option, cpus int) int {
	const least, most = 256, float64(task.MaxMemory >> 20)
	m := memorySize.FindStringSubmatch(strings.ToUpper(o.value))
	if m == nil {
		t.obstacles.addf(o.line, "%q is not a memory size; expected a size such as 500M or 2G", show(o.value))
		return 0
	}
	mebibytes := math.Ldexp(float64(number(m[1]))*float64(cpus), 10*(strings.Index("KMGT", cmp.Or(m[2], "M"))-1))
	if mebibytes == 0 || mebibytes > most { // 0 asks for all of a node's memory
		t.notes.addf(o.line, "memory is reduced to 4 GiB, the most that a task can have")
		return int(most)
	}
	return max(int(math.Ceil(mebibytes)), least)
}

func (t *translator) hours(o option) int {
	const most = int(task.MaxDeadline/3_600_000) / 2 // the deadline is twice the timeout
	var minutes float64
	switch m := timeLimit.FindStringSubmatch(o.value); {
	case strings.EqualFold(o.value, "unlimited") || strings.EqualFold(o.value, "infinite"):
	case m == nil:
		t.obstacles.addf(o.line, "%q is not a time limit; expected a time such as 30, 2:00:00 or 1-12", show(o.value))
	case m[1] != "" || m[4] != "":
		minutes = float64((number(m[1])*24+number(m[2]))*60+number(m[3])) + float64(number(m[4]))/60
	default:
		minutes = float64(number(m[2])) + float64(number(m[3]))/60
	}
	hours := int(math.Ceil(minutes * slowdown / 60))
	if hours == 0 || hours > most {
		t.notes.addf(o.line, "the time limit becomes %d days", most/24)
		return most
	}
	t.notes.addf(o.line, "the time limit is raised to %d h, because Python is slower in the sandbox", hours)
	return hours
}
