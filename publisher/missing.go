package publisher

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// missingFile matches the ways in which Python, numpy and C programs name a file that they cannot find.
var missingFile = lazyregexp.New(`(?m)No such file or directory: ['"](.+?)['"]|Error: (.+) not found\.$|([^\s:'"]+)['"]?: No such file or directory`)

// writing matches the signs in a Python traceback that a file was opened for writing.
var writing = lazyregexp.New(`(?i)writ|save|dump|handler|\bto_|\bmode\b|['"][wax][bt+]*['"]`)

// MissingPath returns the relative path that a failed task could not find according to its standard error, or "".
func MissingPath(stderr string) string { return relativePath(lastMissing(stderr)) }

// relativePath returns a path in a task as the job would name it, or "".
func relativePath(name string) string {
	for _, dir := range []string{"/in/", "/out/.work/", "/out/"} { // /out/.work is the working directory in an image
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

// mentionedFile returns a local file that the last line of an error names, but that tasks lack, or "".
func mentionedFile(job *software.Job, stderr string) string {
	stderr = strings.TrimSpace(stderr)
	line := stderr[strings.LastIndexByte(stderr, '\n')+1:]
	for word := range strings.FieldsFuncSeq(line, func(c rune) bool { return strings.ContainsRune(" \t'\"`:,;()[]", c) }) {
		name := relativePath(path.Clean(strings.TrimRight(word, ".")))
		isCode := software.Interpreter(name) != "" || name == filepath.Base(job.Main.Name)
		if name != "" && !isCode && !job.Provides(name) && isLocalFile(job, name) {
			return name
		}
	}
	return ""
}

// isLocalFile reports whether a file exists in the job's directory or beside its program.
func isLocalFile(job *software.Job, name string) bool {
	return slices.ContainsFunc([]string{job.Local(name), job.Local(filepath.Join(job.Main.Root(), name))}, func(file string) bool {
		return fsutil.Exists(file) && !fsutil.IsDir(file)
	})
}

// MissingAdvice says how to give the job's tasks a file or a directory that one of them missed, according to its standard
// error. It returns "" if it has no advice. setup is that of the job's specification.
func (f *JobFile) MissingAdvice(stderr string, setup *task.Setup) string {
	job, name := f.job(), MissingPath(stderr)
	if below, isAbove := strings.CutPrefix(lastMissing(stderr), "../"); isAbove {
		if !job.IsNative() || task.CheckPath(below) != nil || job.Provides(below) {
			return software.OutsideAdvice("../" + below)
		}
		name = below
	}
	var advice string
	wasRead := strings.Contains(stderr, `File "`) && !writing.MatchString(stderr) && isLocalFile(job, name)
	if name != "" && !wasRead {
		advice = dirAdvice(job, name, setup)
	}
	if name = cmp.Or(name, mentionedFile(job, stderr)); name == "" || job.Provides(name) {
		return ""
	}
	if remedy := job.InputRemedy(name); remedy != "" {
		advice = fmt.Sprintf("%s exists on this machine, but tasks see only their inputs, which volunteers can read.\nIf the program reads %s\n%s", name, remedy, advice)
	}
	return strings.TrimSpace(advice)
}

// InputAdvice is like MissingAdvice, for a job on a cluster whose job file is not at hand. It looks for files in dir.
func InputAdvice(spec *task.JobSpec, dir, stderr string) string {
	f := JobFile{Path: commandLine, Dir: dir, Requirements: software.Requirements{Native: spec.Lock() != nil}}
	for _, in := range spec.Inputs {
		f.Inputs = append(f.Inputs, InputFile{Path: in.Path})
	}
	if spec.Setup.OrZero().Archive != "" && lastMissing(stderr) == "" { // a file that is merely mentioned may be in the archive
		return ""
	}
	advice := f.MissingAdvice(stderr, spec.Setup)
	if name := MissingPath(stderr); name != "" && !f.job().Provides(name) && !fsutil.Exists(f.local(name)) {
		advice = fmt.Sprintf("Tasks see only their inputs. If the program reads %s, add it with --input.\n%s", name, advice)
	}
	if strings.Contains(advice, " --") {
		advice = strings.TrimSpace(advice) + "\nIn a job file, the keys for --input and --mkdir are inputs and mkdir."
	}
	return advice
}

// dirAdvice is for a program that may have tried to write into a directory that its task lacks.
func dirAdvice(job *software.Job, name string, setup *task.Setup) string {
	dir := path.Dir(name)
	if fsutil.IsDir(job.Local(name)) {
		dir = name
	}
	if dir == "." || slices.Contains(setup.OrZero().Dirs, dir) || job.Provides(dir) {
		return ""
	}
	remedy := fmt.Sprintf("add this to %s: mkdir: [%s]", job.Path, yamlfile.Quote(dir))
	if job.OnCommandLine() {
		remedy = "add --mkdir " + terminal.ShellWord(dir)
	}
	return fmt.Sprintf("Tasks start without the directory %s. If the program writes there, %s", dir, remedy)
}
