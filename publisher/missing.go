package publisher

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// missingFile matches the ways in which Python, numpy and C programs name a file that they cannot find.
var missingFile = lazyregexp.New(`(?m)No such file or directory: ['"](.+?)['"]|Error: (.+) not found\.$|([^\s:'"]+)['"]?: No such file or directory`)

// MissingPath returns the relative path that a failed task could not find according to its standard error, or "".
func MissingPath(stderr string) string {
	name := lastMissing(stderr)
	for _, dir := range []string{"/in/", image.WorkFolder + "/", "/out/"} {
		name = strings.TrimPrefix(name, dir)
	}
	if task.CheckPath(name) != nil {
		return ""
	}
	return name
}

func lastMissing(stderr string) string {
	if _, rest, found := strings.Cut(stderr, "Cannot save file into a non-existent directory: '"); found { // pandas names no file
		dir, _, _ := strings.Cut(rest, "'")
		return path.Join(dir, "FILE")
	}
	all := missingFile.FindAllStringSubmatch(stderr, -1)
	if all == nil {
		return ""
	}
	return path.Clean(strings.Join(all[len(all)-1][1:], ""))
}

// outsideAdvice is for a path that starts with "../".
func outsideAdvice(name string) string {
	name = terminal.Printable(name)
	return fmt.Sprintf("%s is outside the working directory, so tasks cannot reach it, even as an input; change the path to %s, and run sheaf from the directory that contains it",
		name, strings.ReplaceAll(name, "../", ""))
}

// MissingAdvice says how to give the job's tasks a file or a directory that one of them missed, according to its standard
// error. It returns "" if it has no advice. setup is that of the job's specification.
func (f *JobFile) MissingAdvice(stderr string, setup *task.Setup) string {
	name := MissingPath(stderr)
	if below, isAbove := strings.CutPrefix(lastMissing(stderr), "../"); isAbove {
		if !f.isNative() || task.CheckPath(below) != nil || f.provides(below) {
			return outsideAdvice("../" + below)
		}
		name = below
	}
	if name == "" || f.provides(name) {
		return ""
	}
	return strings.TrimSpace(f.inputAdvice(name) + "\n" + f.dirAdvice(name, setup))
}

// dirAdvice is for a program that may have tried to write into a directory that its task lacks.
func (f *JobFile) dirAdvice(name string, setup *task.Setup) string {
	dir := path.Dir(name)
	if fsutil.IsDir(f.local(name)) {
		dir = name
	}
	if dir == "." || slices.Contains(setup.OrZero().Dirs, dir) || f.provides(dir) {
		return ""
	}
	remedy := fmt.Sprintf("add this to %s: mkdir: [%s]", f.Path, yamlText(dir))
	if f.Path == commandLine {
		remedy = "add --mkdir " + terminal.ShellWord(dir)
	}
	return fmt.Sprintf("Tasks start without the directory %s. If the program writes there, %s", dir, remedy)
}

// provides reports whether a path is an input, or a directory with inputs.
func (f *JobFile) provides(name string) bool {
	return slices.ContainsFunc(f.Inputs, func(in InputFile) bool { return strings.HasPrefix(in.Path+"/", name+"/") })
}

// inputAdvice is for a file that exists in the job's directory or beside the program.
func (f *JobFile) inputAdvice(name string) string {
	remedy := f.inputRemedy(name)
	if remedy == "" {
		return ""
	}
	return fmt.Sprintf("%s exists on this machine, but tasks see only their inputs, which are public on a cluster.\nIf the program reads it, %s", name, remedy)
}

// inputRemedy says how to make a local file an input. It returns "" if there is no such file.
func (f *JobFile) inputRemedy(name string) string {
	dirs := []string{".", filepath.Dir(f.Program)}
	if f.isNative() {
		dirs = append(dirs, "..", filepath.Join(dirs[1], ".."))
	}
	i := slices.IndexFunc(dirs, func(dir string) bool { return fsutil.Exists(f.local(filepath.Join(dir, name))) })
	if i < 0 {
		return ""
	}
	flag, entry := name, yamlText(name)
	if i > 0 {
		top, _, _ := strings.Cut(name, "/") // an absolute --input is known to tasks by its last element
		flag = f.local(filepath.Join(dirs[i], top))
		entry = fmt.Sprintf("{path: %s, file: %s}", entry, yamlText(filepath.ToSlash(filepath.Join(dirs[i], name))))
	}
	switch f.Path {
	case "":
		return "add it as an input"
	case commandLine:
		return "add --input " + terminal.ShellWord(flag)
	}
	return fmt.Sprintf("add it to %s, as in inputs: [%s]", f.Path, entry)
}
