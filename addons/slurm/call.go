package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/cpython"
)

// call is how one task runs the Python program.
type call struct {
	id      int
	line    uint
	dir     string // relative to Source.Dir, as are program and stdin
	program string
	stdin   string
	names   []string // of the environment variables, sorted
	values  []string // the values of those variables, followed by the arguments
}

func (c *call) size() (bytes int) {
	for _, v := range slices.Concat(c.names, c.values) {
		bytes += len(v) + 8
	}
	return bytes
}

var (
	machineVariable = lazyregexp.New(`^(PATH|HOME|TMPDIR|LANG|MODULEPATH|.*_THREADS|(LD|LC|OMP|KMP|MKL|CUDA|CONDA|SRUN|LMOD|XDG)_.*|PYTHON(PATH|HOME|UNBUFFERED|NOUSERSITE|DONTWRITEBYTECODE|FAULTHANDLER))$`)
	plainWord       = lazyregexp.New(`^[\w./=,:+@%-]+$`)
	copyOptions     = []string{"--ntasks", "--ntasks-per-node", "--tasks-per-node", "--nodes"}
)

// launch records the task's call of the Python program.
func (s *shell) launch(c *syntax.CallExpr, words []string, redirects []*syntax.Redirect) error {
	words, err := s.unwrap(words)
	if err != nil {
		return err
	}
	if s.call != nil {
		return fmt.Errorf("a task can run only one program, and task %d has already run one on line %d; make each run a task or a job of its own", s.id, s.call.line)
	}
	s.call = &call{id: s.id, line: s.line, dir: s.dir}
	s.call.program, err = s.resolve(words[0])
	if err != nil {
		return err
	}
	if err := s.redirect(redirects); err != nil {
		return err
	}
	s.environment(c.Assigns)
	for _, arg := range words[1:] {
		value, err := s.portable(arg)
		s.report(err)
		s.call.values = append(s.call.values, value)
	}
	return nil
}

// unwrap removes the words before the name of the Python file, such as "srun python -u".
func (s *shell) unwrap(words []string) (_ []string, err error) {
	for len(words) > 0 && err == nil {
		switch name := words[0]; {
		case name == "srun":
			words, err = s.srun(words[1:])
		case path.Base(name) == "time":
			words = skip(words[1:], "-v", "-p")
		case name == "exec":
			words, s.done = words[1:], true
		case name == "eval":
			words = splitAtAny(strings.Join(words[1:], " "), " \t")
			if !every(words, plainWord.MatchString) {
				err = errors.New("cannot translate eval with quotes or other shell syntax; run the command without eval")
			}
		case python.MatchString(name):
			words = skip(words[1:], "-u", "-B", "-s")
			if len(words) > 0 && (!cpython.IsScript(words[0]) || words[0][0] == '-') {
				err = fmt.Errorf("cannot translate python %s; use the form python FILE.py ARGUMENTS", show(words[0]))
			}
		case cpython.IsScript(name):
			return words, nil
		default:
			err = fmt.Errorf("cannot translate %s, because a task runs one Python 3 program and nothing else; run it before or after the job, or see docs/use/porting.md", show(name))
			if s.call == nil {
				err = fmt.Errorf("%w; delete this line if it only sets up software", err)
			}
		}
	}
	return nil, cmp.Or(err, errors.New("the command names no Python file; use the form python FILE.py ARGUMENTS"))
}

// skip removes the given flags from the start of words.
func skip(words []string, flags ...string) []string {
	for len(words) > 0 && slices.Contains(flags, words[0]) {
		words = words[1:]
	}
	return words
}

// srun returns the command that srun starts, provided that it starts a single copy.
func (s *shell) srun(words []string) ([]string, error) {
	given := map[string]string{}
	for len(words) > 0 && strings.HasPrefix(words[0], "-") {
		var name, value string
		name, value, words = cutOption(words)
		switch name {
		case "-u", "--unbuffered", "--exclusive", "--exact":
		case "--ntasks", "--nodes", "--cpus-per-task", "--cpu-bind", "--cpu_bind":
			if value == "" && len(words) > 0 {
				value, words = words[0], words[1:]
			}
			given[name] = value
		default:
			return nil, fmt.Errorf("cannot translate srun %s; remove the option", show(name))
		}
	}
	for _, name := range copyOptions {
		switch copies := cmp.Or(given[name], s.options[name].value); {
		case copies == "1" && name == "--ntasks":
			return words, nil
		case copies != "1" && copies != "":
			return nil, fmt.Errorf("with %s=%s, srun starts several copies of the program; if one is enough, remove srun", name, show(copies))
		}
	}
	return words, nil
}

func (s *shell) redirect(redirects []*syntax.Redirect) error {
	for _, r := range redirects {
		switch op := r.Op.String(); {
		case op == "<" && r.Word.Lit() == "/dev/null":
			s.call.stdin = ""
		case op == "<" && r.N == nil:
			name, err := s.text(r.Word)
			if err != nil {
				return err
			}
			s.call.stdin, _, err = s.regularFile(name)
			if err != nil {
				return err
			}
		case strings.Contains(op, "<") || r.N != nil && r.N.Value != "1" && r.N.Value != "2":
			return fmt.Errorf("cannot translate this use of %s; pass the data as an argument, or with < FILE", op)
		case writesFile(r):
			s.notes.addf(s.line, outputNote)
		}
	}
	return nil
}

// environment adds the exported variables to the call, along with those assigned in front of the command.
func (s *shell) environment(assigns []*syntax.Assign) {
	outer := s.vars
	defer func() { s.vars = outer }()
	s.vars = maps.Clone(outer)
	for _, a := range assigns {
		s.assign(a)
		v := s.vars[a.Name.Value]
		v.exported = true
		s.vars[a.Name.Value] = v
	}
	var omitted []string
	for _, name := range slices.Sorted(maps.Keys(s.vars)) {
		switch v := s.vars[name]; {
		case !v.exported || v.array:
		case machineVariable.MatchString(name):
			omitted = append(omitted, name)
		case v.unknown != nil:
			s.report(v.unknown)
		default:
			value, err := s.portable(v.values[0])
			s.report(err)
			s.call.names, s.call.values = append(s.call.names, name), append(s.call.values, value)
		}
	}
	if len(omitted) > 0 {
		s.notes.addf(s.line, "variables that configure the machine are left out: %s", strings.Join(omitted, ", "))
	}
}
