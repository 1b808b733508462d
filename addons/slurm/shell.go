package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// shell follows the script for one task.
type shell struct {
	*translator
	id     int
	vars   map[string]variable
	dir    string // the working directory, relative to Dir
	line   uint
	spent  int64 // effort
	failed bool  // the last command's exit status is not 0
	done   bool  // the script has exited
	strict bool  // set -e is in effect
	tested int   // how many enclosing conditions use the exit status
	call   *call
}

// variable is a string or an array. An unknown value is an obstacle only if the program's call depends on it.
type variable struct {
	values   []string
	array    bool
	exported bool
	unknown  error
}

func scalar(value string) variable { return variable{values: []string{value}} }

// lineError is an error that arose on an earlier line than the one where it matters.
type lineError struct {
	error
	line uint
}

func newShell(t *translator, id int, vars map[string]variable) *shell {
	s := &shell{translator: t, id: id, vars: maps.Clone(vars), dir: "."}
	s.vars["SLURM_ARRAY_TASK_ID"] = variable{values: []string{strconv.Itoa(id)}, exported: true}
	if o, ok := t.options["--chdir"]; ok {
		s.line = o.line
		s.report(s.changeDir([]string{o.value}))
	}
	return s
}

// spend accounts for one step that processes the given number of bytes.
func (s *shell) spend(bytes int) error {
	s.spent += int64(bytes) + stepEffort
	s.effort -= int64(bytes) + stepEffort
	if s.effort < 0 || s.spent > maxTaskEffort {
		s.done = true
		s.report(errEffort)
		return errEffort
	}
	return nil
}

// locate attaches the current line to an error that has none.
func (s *shell) locate(err error) lineError {
	if earlier, ok := errors.AsType[lineError](err); ok {
		return earlier
	}
	return lineError{err, s.line}
}

// report records an error as an obstacle.
func (s *shell) report(err error) {
	if err != nil {
		s.obstacles.addf(s.locate(err).line, "%v", err)
	}
}

func (s *shell) block(stmts ...*syntax.Stmt) {
	for _, st := range stmts {
		if s.done || s.spend(0) != nil {
			return
		}
		s.line = st.Pos().Line()
		err := s.statement(st)
		s.report(err)
		s.failed = err == nil && s.failed != st.Negated
	}
}

// succeeds follows the statements, and reports whether their exit status is 0. After a new obstacle, ok is false.
func (s *shell) succeeds(stmts ...*syntax.Stmt) (success, ok bool) {
	obstacles, before := len(s.obstacles), s.call
	s.tested++
	s.block(stmts...)
	s.tested--
	if s.call != before {
		s.notes.addf(s.line, successNote)
	}
	return !s.failed, len(s.obstacles) == obstacles
}

const successNote = "commands for the case that the program fails are left out; Sheaf reports failed tasks itself"

func (s *shell) statement(st *syntax.Stmt) error {
	if c, ok := st.Cmd.(*syntax.CallExpr); ok && !st.Background {
		return s.command(c, st.Redirs)
	}
	if st.Background || len(st.Redirs) > 0 {
		return unsupported(st)
	}
	switch c := st.Cmd.(type) {
	case *syntax.Block:
		s.block(c.Stmts...)
	case *syntax.TimeClause:
		if c.Stmt != nil {
			s.block(c.Stmt)
		}
	case *syntax.IfClause:
		s.ifClause(c)
	case *syntax.BinaryCmd:
		return s.binary(c)
	case *syntax.DeclClause:
		return s.declare(c)
	case *syntax.ForClause:
		return s.forClause(c)
	case *syntax.CaseClause:
		return s.caseClause(c)
	case *syntax.TestClause:
		return s.setStatus(s.condition(c.X))
	case *syntax.ArithmCmd:
		return s.let(c.X)
	case *syntax.LetClause:
		return s.let(c.Exprs...)
	default:
		return unsupported(st)
	}
	return nil
}

func (s *shell) setStatus(success bool, err error) error {
	s.failed = !success
	if err == nil && s.failed && s.strict && s.tested == 0 {
		return s.exitError()
	}
	return err
}

func (s *shell) exitError() error {
	return fmt.Errorf("task %d exits with an error here; check the script's arguments and files", s.id)
}

func (s *shell) binary(c *syntax.BinaryCmd) error {
	switch {
	case c.Op == syntax.AndStmt || c.Op == syntax.OrStmt:
		success, ok := s.succeeds(c.X)
		if ok && success == (c.Op == syntax.AndStmt) {
			s.block(c.Y)
		}
	case commandName(c.Y.Cmd) == "tee" && commandName(c.X.Cmd) != "cd":
		first, ok := c.X.Cmd.(*syntax.CallExpr)
		if !ok {
			return unsupported(c)
		}
		vars := maps.Clone(s.vars) // a pipeline runs in a subshell
		defer func() { s.vars = vars }()
		s.notes.addf(s.line, outputNote)
		before := s.call
		if err := s.command(first, c.X.Redirs); err != nil || s.call != before {
			return err
		}
		return errWritesFile
	default:
		return unsupported(c)
	}
	return nil
}

func (s *shell) ifClause(c *syntax.IfClause) {
	for ; c != nil; c = c.Else {
		success, ok := s.succeeds(c.Cond...)
		if !ok {
			return
		}
		if success || len(c.Cond) == 0 {
			s.block(c.Then...)
			return
		}
	}
	s.failed = false
}

func (s *shell) forClause(c *syntax.ForClause) error {
	loop, ok := c.Loop.(*syntax.WordIter)
	if !ok || c.Select || !loop.InPos.IsValid() {
		return unsupported(c)
	}
	items, err := s.fields(loop.Items...)
	s.failed = false
	for _, item := range items {
		s.set(loop.Name.Value, scalar(item), nil)
		s.block(c.Do...)
	}
	return err
}

func (s *shell) caseClause(c *syntax.CaseClause) error {
	value, err := s.text(c.Word)
	if err != nil {
		return err
	}
	s.failed = false
	for _, item := range c.Items {
		for _, p := range item.Patterns {
			switch re, err := s.pattern(p); {
			case err != nil:
				return err
			case item.Op != syntax.Break:
				return unsupported(c)
			case re.MatchString(value):
				s.block(item.Stmts...)
				return nil
			}
		}
	}
	return nil
}

func (s *shell) declare(c *syntax.DeclClause) error {
	export, before, after := c.Variant.Value == "export", s.vars, maps.Clone(s.vars)
	defer func() { s.vars = after }()
	for _, a := range c.Args {
		switch {
		case a.Name == nil && a.Value.Lit() == "-a":
			continue
		case a.Name == nil:
			return unsupported(c)
		}
		name := a.Name.Value
		s.vars = maps.Clone(before) // Bash expands all the values before it assigns any
		v, known := after[name]
		switch {
		case !a.Naked:
			s.assign(a)
			v = s.vars[name]
		case !known && export:
			v.unknown = s.locate(unsetError(name))
		case !known:
			continue
		}
		v.exported = v.exported || export
		after[name] = v
		if err := s.spend(stepEffort * len(before)); err != nil {
			return err
		}
	}
	return s.setStatus(true, nil)
}

func (s *shell) assign(a *syntax.Assign) {
	v, err := s.assigned(a)
	s.set(a.Name.Value, v, err)
}

// assigned returns the value that an assignment gives its variable.
func (s *shell) assigned(a *syntax.Assign) (variable, error) {
	old := s.vars[a.Name.Value]
	if a.Array != nil {
		if !a.Append {
			old = variable{}
		}
		old.array = true
		for _, e := range a.Array.Elems {
			if e.Index != nil {
				return old, unsupported(a)
			}
			values, err := s.fields(e.Value)
			if err != nil {
				return old, err
			}
			old.values = append(old.values, values...)
		}
		return old, old.unknown
	}
	if a.Index != nil || old.array {
		return s.withElement(old, a)
	}
	value, err := s.text(a.Value)
	if a.Append {
		value = strings.Join(old.values, "") + value
		err = cmp.Or(err, old.unknown, s.spend(len(value)))
	}
	return scalar(value), err
}

// withElement returns an array in which one element is replaced, or added at the end. Arrays with gaps are rejected.
func (s *shell) withElement(v variable, a *syntax.Assign) (_ variable, err error) {
	v.array = true
	var i int64
	if a.Index != nil {
		i, err = s.arithmetic(a.Index)
	}
	if err != nil || a.Append || i < 0 || i > int64(len(v.values)) {
		return v, cmp.Or(v.unknown, err, unsupported(a))
	}
	value, err := s.text(a.Value)
	v.values = slices.Concat(v.values[:i], []string{value}, v.values[min(int(i)+1, len(v.values)):])
	return v, cmp.Or(v.unknown, err, s.spend(16*len(v.values)))
}

// set changes a variable, whose value is unknown if err is not nil.
func (s *shell) set(name string, v variable, err error) {
	switch name {
	case "IFS", "CDPATH", "GLOBIGNORE":
		s.report(fmt.Errorf("cannot translate a change of %s for the whole script; remove it, or set it for one read command only", name))
	case "RANDOM", "SECONDS":
		err = unsetError(name)
	}
	if err != nil {
		v.unknown = s.locate(err)
	}
	v.exported = s.vars[name].exported
	s.vars[name] = v
}

// checkSideEffects rejects expansions that change something. All others can be skipped when their value is not needed.
func (t *translator) checkSideEffects(script *syntax.File) {
	var end uint // of the word that is being visited
	syntax.Walk(script, func(n syntax.Node) bool {
		if n == nil {
			return true
		}
		if w, ok := n.(*syntax.Word); ok {
			end = max(end, w.End().Offset())
		} else if n.Pos().Offset() < end && hasSideEffect(n) {
			t.obstacles.addf(n.Pos().Line(), "%v", unsupported(n))
			return false
		}
		return true
	})
}

func hasSideEffect(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.ParamExp:
		return n.Exp != nil && (n.Exp.Op == syntax.AssignUnset || n.Exp.Op == syntax.AssignUnsetOrNull)
	case *syntax.UnaryArithm:
		return n.Op == syntax.Inc || n.Op == syntax.Dec
	case *syntax.BinaryArithm:
		return isAssignment(n.Op)
	case *syntax.Redirect:
		return writesFile(n)
	case *syntax.CallExpr:
		name := commandName(n)
		return !textCommand.MatchString(name) && !logCommand.MatchString(name) && !setupCommand.MatchString(name) && !asksVersion(n)
	}
	return false
}
