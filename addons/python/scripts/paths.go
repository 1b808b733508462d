package scripts

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/python/pysource"
	"github.com/sheafgrid/sheaf/addons/python/scriptdirs"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Literals implements software.Scripts.
func (j *Job) Literals(ctx context.Context) []string {
	return pysource.Literal.FindAllString(j.code(ctx), -1)
}

// OutputDirs returns the directories of j.Mkdir, and the local directories that the script writes to.
func (j *Job) OutputDirs(ctx context.Context, inputs []string, skip func(dir string) bool) (dirs, warnings []string) {
	code := j.code(ctx)
	if code == "" || j.NoDirs {
		return j.Mkdir, nil
	}
	found := scriptdirs.Read(code, j.Values).Find(scriptdirs.Search{
		Roots: j.roots(), Parents: j.IsNative(), Inputs: inputs, Named: task.NewSetup(nil, j.Mkdir, "").OrZero().Dirs,
		Skip: func(dir string) bool { return skip(dir) || fsutil.Exists(filepath.Join(dir, "__init__.py")) },
	})
	if len(found.Unsent) > 0 && !j.InheritsInputs {
		warnings = append(warnings, fmt.Sprintf("%s seems to read %s, which tasks do not get; if they need %s, %s",
			j.Main.Name, software.Clip(strings.Join(found.Unsent, ", ")), found.Unsent[0], j.InputRemedy(found.Unsent[0])))
	}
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
	return found.Dirs, warnings
}

// Outputs implements software.Scripts. It returns the zero value unless the script is in a subdirectory of j.Dir.
func (j *Job) Outputs(ctx context.Context) (out software.Outputs) {
	dir, err := filepath.Rel(j.Dir, filepath.Dir(j.Local(j.Main.Name)))
	if err != nil || dir == "." || !filepath.IsLocal(dir) {
		return out
	}
	script := scriptdirs.Read(j.code(ctx), j.Values)
	if beside, current := script.Destinations(); beside {
		out.Beside, out.Only = dir, !current
	}
	if script.MayMisplace() {
		out.Warning = fmt.Sprintf("%s writes files beside itself under names that are known only at run time, so they may be gathered outside %s; move them there afterwards", j.Main.Name, dir)
	}
	out.Place = func(name string) string {
		if script.BesideScript(name) {
			return path.Join(filepath.ToSlash(dir), name)
		}
		return name
	}
	return out
}
