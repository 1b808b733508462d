package software

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

// Local returns the local path of a file that is named by a job file in dir.
func Local(dir, name string) string {
	name = filepath.FromSlash(name)
	if !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	return fsutil.Find(name)
}

// Local returns the local path of a file that the job names.
func (j *Job) Local(name string) string { return Local(j.Dir, name) }

// Provides reports whether a path is an input, or a directory with inputs.
func (j *Job) Provides(name string) bool {
	return slices.ContainsFunc(j.Main.Inputs, func(in Input) bool { return strings.HasPrefix(in.Path+"/", name+"/") })
}

// InputRemedy says how to make a local file an input. It returns "" if there is no such file.
func (j *Job) InputRemedy(name string) string {
	dirs := []string{".", filepath.Dir(j.Main.Name)}
	if j.IsNative() {
		dirs = append(dirs, "..", filepath.Join(dirs[1], ".."))
	}
	i := slices.IndexFunc(dirs, func(dir string) bool { return fsutil.Exists(j.Local(filepath.Join(dir, name))) })
	if i < 0 {
		return ""
	}
	flag, entry := name, yamlfile.Quote(name)
	if i > 0 {
		top, _, _ := strings.Cut(name, "/") // an absolute --input is known to tasks by its last element
		flag = j.Local(filepath.Join(dirs[i], top))
		entry = fmt.Sprintf("{path: %s, file: %s}", entry, yamlfile.Quote(filepath.ToSlash(filepath.Join(dirs[i], name))))
	}
	switch j.Path {
	case "":
		return "add it as an input"
	case CommandLine:
		return "add --input " + terminal.ShellWord(flag)
	}
	return fmt.Sprintf("add it to %s, as in inputs: [%s]", j.Path, entry)
}

// OutsideAdvice explains why tasks cannot use a path that starts with "../".
func OutsideAdvice(name string) string {
	name = terminal.Printable(name)
	return fmt.Sprintf("%s is outside the working directory, so tasks cannot reach it, even as an input; change the path to %s, and run sheaf from the directory that contains it",
		name, strings.ReplaceAll(name, "../", ""))
}
