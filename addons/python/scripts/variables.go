package scripts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// SetupWarnings implements software.Scripts.
func (j *Job) SetupWarnings(ctx context.Context, spec *task.JobSpec) (warnings []string) {
	if !j.InheritsInputs && !j.Calls { // the Python package reports on its own calls
		warnings = j.unsetWarnings(j.code(ctx), spec.Parameters())
	}
	return append(warnings, j.layoutWarnings(ctx, spec.Setup.OrZero().Env)...)
}

var (
	// variableRead captures the name of a variable that a script looks up, and the = of an assignment to it.
	variableRead = lazyregexp.New(`(?:environ\[|environ\.get\(|getenv\()\s*"(\w+)"(\] *=[^=])?`)
	arrayIndex   = lazyregexp.New(`^(SLURM_ARRAY_TASK_ID|PBS_ARRAYID|PBS_ARRAY_INDEX|SGE_TASK_ID|LSB_JOBINDEX)$`)
	// argumentDefault matches a line on which a variable only stands in for a missing argument.
	argumentDefault = lazyregexp.New(`add_argument\(|argv\[.* else |args\.\w+ (?:or|if) `)
)

// unsetWarnings name the variables that a script reads and the job does not set, if they are a scheduler's task number or
// are named like a parameter.
func (j *Job) unsetWarnings(code string, parameters []string) (warnings []string) {
	known, hasIndex := map[string]bool{}, false
	for _, variable := range j.Env {
		name, _, _ := strings.Cut(variable, "=")
		known[name] = true
		hasIndex = hasIndex || arrayIndex.MatchString(name)
	}
	counter := "index"
	for _, axis := range j.Grid {
		if len(axis.Values) == 0 || axis.Values[0] == "0" || axis.Values[0] == "1" {
			counter = axis.Name
		}
	}
	for line := range strings.Lines(code) {
		for _, m := range variableRead.FindAllStringSubmatch(line, -1) {
			name, parameter := m[1], counter
			skip := known[name] || m[2] != "" || len(j.Main.Args) > 0 && argumentDefault.MatchString(line)
			known[name] = true
			switch i := slices.IndexFunc(parameters, func(p string) bool { return strings.EqualFold(p, name) }); {
			case skip || i < 0 && (hasIndex || !arrayIndex.MatchString(name)):
				continue
			case i >= 0:
				parameter = parameters[i]
			}
			hasIndex = hasIndex || arrayIndex.MatchString(name)
			warnings = append(warnings, fmt.Sprintf("%s reads the variable %s, which tasks do not have; set it with a flag such as --env '%[2]s={%s}'", j.Main.Name, name, parameter))
		}
	}
	return warnings
}
