package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

var (
	setupCommand = lazyregexp.New(`^(module|ml|conda|mamba|micromamba|spack|activate|deactivate|workon|virtualenv|pyenv|ulimit|umask)$`)
	logCommand   = lazyregexp.New(`^(echo|printf|date|hostname|pwd|whoami|which|uname|nproc|lscpu|free|printenv|ls|cat|nvidia-smi|sacct|seff|sstat|sleep|wait|true|:)$`)
	setupFile    = lazyregexp.New(`/activate$|^activate$|deactivate$|conda\.sh$|\.bashrc$|[/._]profile$|/profile\.d/|/init/(ba)?sh$|modules\.sh$`)
	python       = lazyregexp.New(`(^|/)python(3(\.\d+)?)?$`)
	shellOption  = lazyregexp.New(`^([-+][euxvE]*o?|pipefail|errexit|nounset|xtrace)$`)
)

var errWritesFile = errors.New("the script itself writes a file here; remove the line if the file is a log, or write the file in the Python program")

// commandName returns the name of a simple command, without a leading bin directory, or "" if it is not a literal.
func commandName(c syntax.Command) string {
	call, ok := c.(*syntax.CallExpr)
	if !ok || len(call.Args) == 0 {
		return ""
	}
	word := call.Args[0]
	if last, ok := word.Parts[len(word.Parts)-1].(*syntax.Lit); ok && strings.HasSuffix(path.Dir(last.Value), "/bin") {
		return path.Base(last.Value)
	}
	return word.Lit()
}

// firstArgument returns a command's first argument, or "" if it is not a literal.
func firstArgument(c *syntax.CallExpr) string {
	if len(c.Args) < 2 {
		return ""
	}
	return c.Args[1].Lit()
}

func asksVersion(c *syntax.CallExpr) bool {
	return python.MatchString(commandName(c)) && (firstArgument(c) == "--version" || firstArgument(c) == "-V")
}

func writesFile(r *syntax.Redirect) bool {
	target := r.Word.Lit()
	return strings.Contains(r.Op.String(), ">") && target != "/dev/null" && (r.Op != syntax.DplOut || target != "1" && target != "2")
}

// isSetup reports whether a command only makes software available.
func isSetup(c *syntax.CallExpr) bool {
	switch name := commandName(c); {
	case name == "pip" || name == "pip3":
		return true
	case len(c.Args) < 2 || name != "source" && name != "." && name != "eval":
		return setupCommand.MatchString(name) && firstArgument(c) != "run" && firstArgument(c) != "exec"
	}
	last := c.Args[1].Parts[len(c.Args[1].Parts)-1]
	if q, ok := last.(*syntax.DblQuoted); ok && len(q.Parts) > 0 {
		last = q.Parts[len(q.Parts)-1]
	}
	switch last := last.(type) {
	case *syntax.Lit:
		return setupFile.MatchString(last.Value)
	case *syntax.CmdSubst: // eval "$(conda shell.bash hook)"
		return len(last.Stmts) == 1 && setupCommand.MatchString(commandName(last.Stmts[0].Cmd))
	}
	return false
}

// command follows a simple command.
func (s *shell) command(c *syntax.CallExpr, redirects []*syntax.Redirect) error {
	name := commandName(c)
	logs := logCommand.MatchString(name) && (name != "printf" || firstArgument(c) != "-v") || asksVersion(c) || name == "env" && len(c.Args) == 1
	switch {
	case (logs || len(c.Args) == 0) && slices.ContainsFunc(redirects, writesFile):
		return errWritesFile
	case len(c.Args) == 0:
		for _, a := range c.Assigns {
			s.assign(a)
		}
	case s.tested > 0 && len(c.Args) > 1 && (name == "ls" || name == "cat" || name == "printenv"):
		return fmt.Errorf("cannot tell whether %s succeeds; use a test such as [ -e FILE ], or move the condition into the Python program", name)
	case s.tested > 0 && (logs || isSetup(c)):
		s.notes.addf(s.line, "%s is left out, and is assumed to succeed", name)
	case logs:
		s.notes.addf(s.line, "commands that only print or wait are left out")
	case isSetup(c):
		s.setup(c)
	case name == "source" || name == ".":
		return errors.New("the sourced file may set variables or run programs; copy the lines that the program needs into this script, and remove this line")
	default:
		words, err := s.fields(c.Args...)
		s.failed = false
		if err != nil || len(words) == 0 {
			return err
		}
		return s.dispatch(c, words, redirects)
	}
	return s.setStatus(true, nil)
}

func (s *shell) dispatch(c *syntax.CallExpr, words []string, redirects []*syntax.Redirect) error {
	switch args := words[1:]; words[0] {
	case "cd":
		return s.changeDir(args)
	case "mkdir":
		return s.makeDirs(args)
	case "read":
		return s.read(c, args, redirects)
	case "test":
		return s.setStatus(s.test(args))
	case "[":
		if words[len(args)] != "]" {
			return unsupported(c)
		}
		return s.setStatus(s.test(args[:len(args)-1]))
	case "set":
		if !every(args, shellOption.MatchString) {
			return unsupported(c)
		}
		s.strict = s.strict || slices.ContainsFunc(args, func(a string) bool { return a == "errexit" || a[0] == '-' && strings.Contains(a, "e") })
	case "unset":
		if !every(args, syntax.ValidName) {
			return unsupported(c)
		}
		for _, name := range args {
			delete(s.vars, name)
		}
	case "exit":
		s.done = true
		if len(args) > 0 && args[0] != "0" {
			return s.exitError()
		}
	default:
		return s.launch(c, words, redirects)
	}
	return nil
}

func every(words []string, ok func(string) bool) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !ok(w) })
}

// read follows the read command, with a here-string, file or process substitution as its input.
func (s *shell) read(c *syntax.CallExpr, names []string, redirects []*syntax.Redirect) (err error) {
	flags, separator := "", ""
	for len(names) > 0 && strings.HasPrefix(names[0], "-") {
		flags, names = flags+names[0][1:], names[1:]
	}
	for _, a := range c.Assigns {
		separator, err = s.text(a.Value)
		if err != nil || a.Name.Value != "IFS" || len(separator) != 1 {
			return unsupported(c)
		}
	}
	if strings.Trim(flags, "ra") != "" || len(names) == 0 || !every(names, syntax.ValidName) {
		return unsupported(c)
	}
	lines, err := s.input(redirects, nil)
	if err == nil && (len(lines) == 0 || strings.Contains(lines[0], `\`) && !strings.Contains(flags, "r") || strings.Contains(lines[0], submitDir) && separator == "/") {
		err = unsupported(c)
	}
	var values []string
	if err == nil {
		values, err = splitForRead(lines[0], cmp.Or(separator, " \t")), s.spend(stepEffort*len(lines[0]))
	}
	if strings.Contains(flags, "a") {
		s.set(names[0], variable{values: values, array: true}, err)
		return err
	}
	if err == nil && len(values) != len(names) {
		err = fmt.Errorf("task %d reads %d values into %d variables; give each value its own variable", s.id, len(values), len(names))
	}
	values = append(values, make([]string, len(names))...)
	for i, name := range names {
		s.set(name, scalar(values[i]), err)
	}
	return err
}

func splitForRead(line, separators string) []string {
	if line == "" || strings.Trim(separators, blanks) == "" {
		return splitAtAny(line, separators)
	}
	return strings.Split(strings.TrimSuffix(line, separators), separators)
}

// splitAtAny returns the non-empty fields between the separators.
func splitAtAny(s, separators string) []string {
	return strings.FieldsFunc(s, func(c rune) bool { return strings.ContainsRune(separators, c) })
}
