package table

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

const maxNamed = 5 // jobs or changes in one warning

// Warnings say whether the table of a sweep lacks deleted results, or mixes results that were computed differently.
func (t Table) Warnings() (warnings []string) {
	if t.Caveat != "" {
		warnings = append(warnings, t.Caveat)
	}
	if len(t.Forgotten) > 0 {
		warnings = append(warnings, fmt.Sprintf("The table lacks the results of %s of this sweep, which were forgotten (deleted). "+
			"Use a directory that you fetched earlier, or submit the whole sweep again.", JobsText(t.Forgotten)))
	}
	specs := t.specs(Accepted, Final)
	if len(specs) < 2 {
		return warnings
	}
	if changed := changes(specs[1:], specs[0]); changed != "" {
		warnings = append(warnings, fmt.Sprintf("The table mixes results of jobs that differ in %s. "+
			"The column job shows where each row came from. For uniform results, submit the whole sweep again.", changed))
	}
	return warnings
}

// Changes describes how a new job differs from the jobs behind the rows that have not failed, as in "the arguments and
// the input rates.txt". It returns "" if they compute the same function of their parameters.
func (t Table) Changes(next *task.JobSpec) string {
	return changes(t.specs(Waiting, Accepted, Final), next)
}

// specs returns the specifications of the jobs that have a row in one of the states.
func (t Table) specs(states ...State) (specs []*task.JobSpec) {
	seen := map[task.JobID]bool{}
	for i := range t.Rows {
		if r := &t.Rows[i]; r.Spec != nil && slices.Contains(states, r.State) && !seen[r.Job] {
			seen[r.Job], specs = true, append(specs, r.Spec)
		}
	}
	return specs
}

func changes(others []*task.JobSpec, spec *task.JobSpec) string {
	var names []string
	add := func(name string, differs func(*task.JobSpec) bool) {
		if slices.ContainsFunc(others, differs) {
			names = append(names, name)
		}
	}
	program := "the program"
	if spec.Lock() != nil {
		program = "the installed packages"
	}
	add(program, func(s *task.JobSpec) bool { return s.Program != spec.Program })
	add("the arguments", func(s *task.JobSpec) bool { return !slices.Equal(s.Args, spec.Args) })
	add("the standard input", func(s *task.JobSpec) bool { return s.Stdin != spec.Stdin })
	add("the environment variables", func(s *task.JobSpec) bool { return !slices.Equal(s.Setup.OrZero().Env, spec.Setup.OrZero().Env) })
	paths := map[string]bool{}
	for _, s := range others {
		markChanged(paths, s.Inputs, spec.Inputs)
		markChanged(paths, spec.Inputs, s.Inputs)
	}
	delete(paths, task.LockInput) // it changes with the program
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if path == spec.Setup.OrZero().Archive {
			path = "directories"
		}
		names = append(names, "the input "+quantity.Printable(path))
	}
	return listText(names)
}

// markChanged adds the paths of the inputs that others lacks, or has with different contents.
func markChanged(paths map[string]bool, inputs, others []task.Input) {
	for _, in := range inputs {
		if !slices.ContainsFunc(others, func(o task.Input) bool { return o.Path == in.Path && o.Blob == in.Blob }) {
			paths[in.Path] = true
		}
	}
}

// JobsText names jobs in a sentence, as in "jobs A, B and C". A long list is shortened.
func JobsText(jobs []task.JobID) string {
	if len(jobs) == 1 {
		return "job " + jobs[0].String()
	}
	names := make([]string, len(jobs))
	for i, id := range jobs {
		names[i] = id.String()
	}
	return "jobs " + listText(names)
}

func listText(names []string) string {
	switch n := len(names); {
	case n > maxNamed:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), n-maxNamed)
	case n > 1:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
	return strings.Join(names, "")
}
