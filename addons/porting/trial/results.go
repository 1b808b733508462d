package trial

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

// suggestResults returns advice for two runs of a native program that differ in only some outputs, and otherwise "".
func suggestResults(a, b task.OutputList) string {
	const most = 12
	var same, different []string
	for _, f := range slices.Concat(a, b) {
		name := strings.TrimPrefix(f.Name, task.OutputDir)
		switch {
		case slices.Contains(same, name), slices.Contains(different, name):
		case slices.Contains(a, f) && slices.Contains(b, f):
			same = append(same, name)
		default:
			different = append(different, name)
		}
	}
	if len(same) == 0 {
		return ""
	}
	list := func(names []string) string {
		if len(names) > most {
			names = append(names[:most], "…")
		}
		return terminal.Printable(strings.Join(names, ", "))
	}
	for i, name := range same {
		same[i] = yamlfile.Quote(name)
	}
	return fmt.Sprintf("If what differs (%s) is only a log, name the outputs that count in the job file, as in results: [%s]. ", list(different), list(same))
}

// unmatchedResults returns a problem for each pattern of results that names no output of any successful sample.
func unmatchedResults(w task.Workspace, samples []*Sample) (list Remarks) {
	var outputs task.OutputList
	finished := false
	for _, s := range samples {
		if r := s.First(); r != nil {
			outputs, finished = append(outputs, r.Outputs...), finished || r.Exit == 0
		}
	}
	for _, pattern := range w.Unmatched(outputs) {
		if finished {
			list.addf("results: %q matches nothing that the sampled tasks wrote. Correct it or remove it; "+
				"to see all their files, remove the key and use sheaf job run.", pattern)
		}
	}
	return list
}

// adviseOnWorkspace points out a native program that reports no progress, or that seems to ignore its saved files. It was
// interrupted about halfway.
func (f *Report) adviseOnWorkspace(w task.Workspace) {
	const measurable = 2e9 // nanoseconds
	for _, s := range f.Samples {
		first, last := s.First(), &s.Runs[len(s.Runs)-1]
		if w.Progress != "" && first != nil && first.took > measurable && !first.progressed {
			f.Advice.add(fmt.Sprintf("progress: the file %q never ended with a number above 0 and up to 1, such as 0.25, so volunteers will see no progress.", w.Progress))
		}
		if last.Native && last.Restarted && last.Err == nil && first.Work > measurable && last.Work > first.Work+first.Work*2/5 {
			f.Advice.add("After an interruption, the program repeated most of its work. Make sure that it writes checkpoints " +
				"well within a task's length, and that the same command continues from them.")
		}
	}
}
