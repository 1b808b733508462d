package scripts

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/python/scriptdirs"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Literals implements software.Scripts.
func (j *Job) Literals(ctx context.Context) []string { return j.facts(ctx).Literals }

// OutputDirs returns the directories of j.Mkdir, and the local directories that the script writes to.
func (j *Job) OutputDirs(ctx context.Context, inputs []string, skip func(dir string) bool) (dirs, warnings []string, err error) {
	facts := j.facts(ctx)
	if facts.Reached == nil || j.NoDirs {
		return j.Mkdir, j.namedFileWarnings(ctx, facts, slices.Concat(inputs, j.Mkdir), nil), nil
	}
	parents := 0
	if j.IsNative() {
		parents = 1
	}
	found := scriptdirs.New(facts.Paths, j.Values).Find(scriptdirs.Search{
		Roots: j.roots(), Parents: parents, Inputs: inputs, Named: task.NewSetup(nil, j.Mkdir, "").OrZero().Dirs,
		Skip: func(dir string) bool {
			marker := filepath.Join(dir, "__init__.py")
			imported := func(name string) bool { return marker == filepath.Join(j.home(j.Main), name) } // it may hold data
			return skip(dir) || fsutil.Exists(marker) && !slices.ContainsFunc(facts.Reached, imported)
		},
	})
	if len(found.Unsent) > 0 && !j.InheritsInputs {
		warnings = append(warnings, fmt.Sprintf("%s seems to read %s, which tasks do not get; if they need %s",
			j.Main.Name, software.Clip(strings.Join(found.Unsent, ", ")), j.InputRemedy(found.Unsent[0])))
	}
	if len(found.Skipped) > 0 && !j.InheritsInputs {
		err = j.Fail("inputs", "%s looks for %s, and tasks would go on without it; if they need %s. If not, move it away, or name a subdirectory that holds it with mkdir",
			j.Main.Name, software.Clip(found.Skipped[0]), j.InputRemedy(found.Skipped[0]))
	}
	if len(found.Missed) > 0 && !j.InheritsInputs {
		err = j.Fail("inputs", "%s lists the files in %s, but tasks would find none; if they need %s. If they need none, name the directory with mkdir",
			j.Main.Name, software.Clip(found.Missed[0]), j.InputRemedy(found.Missed[0]))
	}
	harmless := slices.DeleteFunc(slices.Clone(found.Dirs), func(dir string) bool { return slices.Contains(found.Emptied, dir) })
	warnings = append(warnings, j.namedFileWarnings(ctx, facts, slices.Concat(inputs, j.Mkdir, harmless), slices.Concat(found.Unsent, found.Outside))...)
	if len(found.Outside) > 0 {
		warning := software.OutsideAdvice(found.Outside[0])
		if !strings.HasPrefix(found.Outside[0], "../../") {
			warning += ". To keep the path, " + j.nativeRemedy()
		}
		warnings = append(warnings, warning)
	}
	if found.Incomplete {
		warnings = append(warnings, fmt.Sprintf("tasks get only %d of the directories that %s may write to; create the others with os.makedirs", len(found.Dirs), j.Main.Name))
	}
	return found.Dirs, warnings, err
}

// Outputs implements software.Scripts. It returns the zero value unless the script is in a subdirectory of j.Dir, or else
// of j.Gather, as in a job that was imported into a directory of its own.
func (j *Job) Outputs(ctx context.Context) (out software.Outputs) {
	home := j.Local(j.Main.Root())
	dir, err := filepath.Rel(j.Dir, home)
	if (err != nil || !filepath.IsLocal(dir)) && j.Gather != "" {
		dir, err = fsutil.Relative(j.Gather, home), nil
	}
	if err != nil || dir == "." || !filepath.IsLocal(dir) {
		return out
	}
	paths := j.facts(ctx).Paths
	if paths.Beside {
		out.Beside, out.Only = dir, !paths.Current
	}
	if paths.Current && paths.UnnamedBeside {
		out.Warning = fmt.Sprintf("%s writes files beside itself under names that are known only at run time, so they may be gathered outside %s; move them there afterwards", j.Main.Name, dir)
	}
	isBeside := scriptdirs.BesideScript(paths)
	out.Place = func(name string) string {
		if isBeside(name) {
			return path.Join(filepath.ToSlash(dir), name)
		}
		return name
	}
	return out
}
