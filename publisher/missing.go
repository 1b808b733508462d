package publisher

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// missingFile matches the ways in which Python, numpy and C programs name a file that they cannot find.
var missingFile = regexp.MustCompile(`(?m)No such file or directory: ['"](.+?)['"]|Error: (.+) not found\.$|([^\s:'"]+)['"]?: No such file or directory`)

// MissingPath returns the relative path that a failed task could not find according to its standard error, or "".
func MissingPath(stderr string) string {
	all := missingFile.FindAllStringSubmatch(stderr, -1)
	if all == nil {
		return ""
	}
	name := path.Clean(strings.Join(all[len(all)-1][1:], ""))
	name = strings.TrimPrefix(strings.TrimPrefix(name, "/in/"), "/out/")
	if task.CheckPath(name) != nil {
		return ""
	}
	return name
}

// InputAdvice says how to give tasks a file that one of them missed, according to its standard error. It returns ""
// unless the file, or its directory, exists in the job's directory or beside the program.
func (f *JobFile) InputAdvice(stderr string) string {
	name := MissingPath(stderr)
	if name == "" || slices.ContainsFunc(f.Inputs, func(in InputFile) bool { return strings.HasPrefix(in.Path+"/", name+"/") }) {
		return ""
	}
	flag, entry := name, yamlText(name)
	switch beside := filepath.Join(filepath.Dir(f.Program), name); {
	case fsutil.Exists(f.local(name)):
	case fsutil.Exists(f.local(beside)):
		top, _, _ := strings.Cut(name, "/") // an absolute --input is known to tasks by its last element
		flag = f.local(filepath.Join(filepath.Dir(f.Program), top))
		entry = fmt.Sprintf("{path: %s, file: %s}", entry, yamlText(filepath.ToSlash(beside)))
	case path.Dir(name) != "." && fsutil.IsDir(f.local(path.Dir(name))):
		return fmt.Sprintf("If the program writes %s, it must first create the directory %s.", name, path.Dir(name))
	default:
		return ""
	}
	remedy := fmt.Sprintf("add it to %s, as in inputs: [%s]", f.Path, entry)
	if f.Path == commandLine {
		remedy = "add --input " + terminal.ShellWord(flag)
	}
	return fmt.Sprintf("%s exists on this machine, but tasks see only their inputs, which are public on a cluster.\nIf the program reads it, %s", name, remedy)
}
