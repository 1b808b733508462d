package software

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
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
	within := func(path string) bool { return strings.HasPrefix(path+"/", name+"/") }
	return slices.ContainsFunc(j.SplitInputs, within) || slices.ContainsFunc(j.Main.Inputs, func(in Input) bool { return within(in.Path) })
}

// InputRemedy completes a sentence such as "if tasks need ...". It names a local file, and says how to make it an input,
// and how to add the whole directory that holds it. It returns "" if there is no such file.
func (j *Job) InputRemedy(name string) string {
	dirs := []string{".", j.Main.Root()}
	if j.IsNative() {
		dirs = append(dirs, "..", filepath.Join(dirs[1], ".."))
	}
	i := slices.IndexFunc(dirs, func(dir string) bool { return fsutil.Exists(j.Local(filepath.Join(dir, name))) })
	if i < 0 {
		return ""
	}
	if i > 0 && j.OnCommandLine() {
		name, _, _ = strings.Cut(name, "/") // an absolute --input is known to tasks by its last element
	}
	describe := func(name string) string {
		file := filepath.Join(dirs[i], name)
		flag, entry := name, yamlfile.Quote(name)
		if i > 0 {
			flag = j.Local(file)
			entry = fmt.Sprintf("{path: %s, file: %s}", entry, yamlfile.Quote(filepath.ToSlash(file)))
		}
		subject := terminal.Printable(name) + contents(j.Local(file))
		switch j.Path {
		case "":
			return subject + ", add it as an input"
		case CommandLine:
			return subject + ", add --input " + terminal.ShellWord(flag)
		}
		return fmt.Sprintf("%s, add it to %s, as in inputs: [%s]", subject, j.Path, entry)
	}
	if dir := path.Dir(name); dir != "." && !fsutil.IsDir(j.Local(filepath.Join(dirs[i], name))) {
		return describe(name) + "; for all of " + describe(dir)
	}
	return describe(name)
}

// contents says in parentheses how much a directory would add to the inputs. For a file it returns "".
func contents(dir string) string {
	var files, size int64
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case files == task.MaxArchiveFiles:
			return fs.SkipAll
		case e.IsDir() && (e.Name()[0] == '.' || e.Name() == "__pycache__"):
			return fs.SkipDir
		}
		if info, err := e.Info(); err == nil && !e.IsDir() && e.Name()[0] != '.' {
			files, size = files+1, size+info.Size()
		}
		return nil
	})
	if err != nil {
		return ""
	}
	amount := terminal.Plural(files, "file") + ", " + quantity.BytesText(size)
	if files == task.MaxArchiveFiles {
		amount = "at least " + amount
	}
	return " (" + amount + ")"
}

// OutsideAdvice explains why tasks cannot use a path that starts with "../".
func OutsideAdvice(name string) string {
	name = terminal.Printable(name)
	return fmt.Sprintf("%s is outside the working directory, so tasks cannot reach it, even as an input; change the path to %s, and run sheaf from the directory that contains it",
		name, strings.ReplaceAll(name, "../", ""))
}
