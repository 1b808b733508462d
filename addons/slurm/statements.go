package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// The interpreter carries on where an importer must not: it takes an unset variable for an empty string, and a malformed
// number for 0. It also runs pipelines in goroutines, and differs from Bash in a few places. So the syntax tree is
// rewritten before it runs, with hooks that call back into the shell. This file rewrites statements, and words.go words.

// hook checks the words that the interpreter has expanded for it. Its error becomes the shell's doubt.
type hook func(s *shell, args []string) error

// role says how a statement is used.
type role int

const (
	tested     role = 1 << iota // its exit status is a condition
	captured                    // the script uses its output
	silenced                    // its output is redirected
	writesLog                   // it writes to a file that is named like a log
	writesData                  // it writes to any other file
	substitute                  // it stands directly in $(…)
	producer                    // it is the left side of a pipe
	consumer                    // it is the right side of a pipe
	loopBody                    // it stands directly in a loop
	simple                      // set -e applies to it
	changesDir                  // it is a cd command
	evaluates                   // it is followed by translator.evaluated

	outputRoles = silenced | writesLog | writesData
	inherited   = tested | captured | outputRoles
)

var (
	logNames        = strings.Fields(".log .out .err $log ${log log/ logs/")
	plainAttributes = strings.Fields("-[agrx] -[agrx][agrx]")
)

type rewriter struct {
	*translator
	line   uint
	nested bool // the text is not the batch script's own, so all of it counts as one line
	roles  map[*syntax.Stmt]role
}

// parse returns the rewritten statements of the batch script, or of text that the given line runs.
func (t *translator) parse(text string, line uint) ([]*syntax.Stmt, error) {
	script, err := parseBash(text)
	if wrong, ok := errors.AsType[syntax.ParseError](err); ok {
		return nil, lineError{errors.New("this is not valid Bash: " + wrong.Text), cmp.Or(line, wrong.Pos.Line())}
	} else if err != nil {
		return nil, lineError{fmt.Errorf("this is not valid Bash: %w", err), line}
	}
	r := rewriter{t, line, line > 0, map[*syntax.Stmt]role{}}
	syntax.Walk(script, r.visit)
	return script.Stmts, nil
}

// parseBash cuts off any comment at which the parser stops, as it does after let.
func parseBash(text string) (*syntax.File, error) {
	const maxCuts = 100
	for cuts := 0; ; cuts++ {
		script, err := syntax.NewParser().Parse(strings.NewReader(text), "")
		wrong, _ := errors.AsType[syntax.ParseError](err)
		at := int(wrong.Pos.Offset())
		if at == 0 || cuts == maxCuts || !oneOf(text[at-1:min(at+1, len(text))], []string{"[ \t]#"}) {
			return script, err
		}
		_, rest, _ := strings.Cut(text[at:], "\n")
		text = text[:at] + "\n" + rest
	}
}

// register returns the name by which the syntax tree calls a hook.
func (r *rewriter) register(h hook) *syntax.SglQuoted {
	r.hooks = append(r.hooks, h)
	return &syntax.SglQuoted{Value: hookMark + strconv.Itoa(len(r.hooks)-1) + " "}
}

// around returns a redirection of standard error that calls a hook. The interpreter opens it before the statement and
// closes it afterwards, and unlike an extra command, it leaves $? alone.
func (r *rewriter) around(h hook, argument ...syntax.WordPart) *syntax.Redirect {
	return &syntax.Redirect{Op: syntax.RdrOut, N: &syntax.Lit{Value: "2"}, Word: word(append([]syntax.WordPart{r.register(h)}, argument...)...)}
}

func (r *rewriter) reject(n syntax.Node) { r.obstacles.addf(r.line, "%v", unsupported(source(n))) }

func (r *rewriter) mark(as role, stmts ...*syntax.Stmt) {
	for _, st := range stmts {
		r.roles[st] |= as
	}
}

func (r *rewriter) visit(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Stmt:
		r.statement(n)
	case *syntax.Word: // in case or [[ … ]]
		parts := r.word(n)
		n.Parts = append(slices.Clip(parts), r.call(compared, quote(parts...)))
	case *syntax.CallExpr:
		r.assignments(n.Assigns)
		if len(n.Args) == 0 {
			r.assigned[n.Assigns[0].Name.Value] = true
		}
		r.fields(n.Args...)
	case *syntax.DeclClause:
		r.assignments(n.Args)
		for _, a := range n.Args {
			if a.Naked && a.Name != nil && n.Variant.Value == "local" { // the interpreter would keep the outer value
				unset := fmt.Errorf("the local variable %s has no value yet; give it one", a.Name.Value)
				a.Naked, a.Value = false, storingDoubt([]syntax.WordPart{r.call(fail(unset))})
			}
		}
	case *syntax.WordIter:
		r.declare(n.Name.Value)
		r.fields(n.Items...)
	case *syntax.ArithmCmd:
		n.X = r.arithmetic(n.X, true)
	case *syntax.LetClause:
		for i, e := range n.Exprs {
			n.Exprs[i] = r.arithmetic(e, true)
		}
	case *syntax.CStyleLoop:
		n.Init, n.Cond, n.Post = r.arithmetic(n.Init, true), r.arithmetic(n.Cond, true), r.arithmetic(n.Post, true)
	case *syntax.IfClause:
		r.mark(tested, n.Cond...)
		return true
	case *syntax.UnaryTest:
		// The parser negates too much, and -v would escape the check of its variable.
		if n.Op == syntax.TsNot && connective(n.X) != 0 || n.Op == syntax.TsVarSet {
			r.reject(n)
		}
		if w, ok := n.X.(*syntax.Word); ok {
			allowUnset(n.Op.String(), w)
		}
		return true
	case *syntax.BinaryTest:
		r.comparison(n)
		return true
	default:
		return true
	}
	return false
}

func (r *rewriter) statement(st *syntax.Stmt) {
	if !r.nested {
		r.line = cmp.Or(st.Pos().Line(), r.line)
	}
	line := r.line
	if st.Negated {
		r.mark(tested, st)
	}
	if st.Cmd == nil { // as in $(<FILE)
		st.Cmd = command(literal("cat")).Cmd
	}
	inputs, feeder := r.redirections(st)
	r.restructure(st)
	syntax.Walk(st.Cmd, r.visit)
	if r.roles[st]&evaluates != 0 {
		st.Cmd = block(&syntax.Stmt{Cmd: st.Cmd}, r.evaluated)
	}
	if st.Background {
		st.Cmd, st.Background = subshell(&syntax.Stmt{Cmd: st.Cmd}), false
	}
	cmd, as := st.Cmd, r.roles[st]
	enter := r.around(func(s *shell, _ []string) error {
		st.Cmd = cmd
		if s.jumping { // the interpreter would finish the enclosing if or case first
			st.Cmd = nil
		}
		s.enter(line, as)
		return nil
	})
	st.Redirs = slices.Insert(inputs, 0, enter)
	if feeder != nil {
		reader := *st
		*st = syntax.Stmt{Cmd: block(feeder, &reader)}
		st = &reader
	}
}

// redirections replaces a statement's redirections with roles and hooks. For < <(…), it also returns the producer.
func (r *rewriter) redirections(st *syntax.Stmt) (inputs []*syntax.Redirect, feeder *syntax.Stmt) {
	for _, to := range st.Redirs {
		fd, target := cmp.Or(to.N, &syntax.Lit{Value: "1"}).Value, source(to.Word)
		process, _ := to.Word.Parts[0].(*syntax.ProcSubst)
		switch op := to.Op.String(); {
		case op == "<" && to.N == nil && process != nil:
			feeder = &syntax.Stmt{Cmd: subshell(process.Stmts...)}
			r.mark(producer|captured, feeder)
			r.mark(consumer, st)
			r.statement(feeder)
		case op == "<" && to.N == nil:
			inputs = append(inputs, r.around((*shell).openInput, r.word(to.Word)...))
		case op == "<<<" && to.N == nil:
			inputs = append(inputs, r.around((*shell).hereString, r.word(to.Word)...))
		case strings.Contains(op, "<") || fd != "1" && fd != "2":
			inputs = append(inputs, r.around(fail(fmt.Errorf("cannot translate this use of %s; save a program or its data in a file, and pass values as arguments", op))))
		default:
			r.mark(outputRole(target), st)
			if fd == "1" && target != "1" {
				r.mark(silenced, st)
				inputs = slices.Insert(inputs, 0, r.around((*shell).openOutput, r.word(to.Word)...))
			}
		}
	}
	return inputs, feeder
}

// outputRole returns the role of a statement whose output goes to a target, as the script spells it.
func outputRole(target string) role {
	switch {
	case slices.Contains([]string{"1", "2", "/dev/null", "/dev/stderr"}, target):
		return 0
	case slices.ContainsFunc(logNames, func(part string) bool { return strings.Contains(strings.ToLower(target), part) }):
		return writesLog
	}
	return writesData
}

// restructure gives a command's parts their roles, and replaces what the interpreter would run differently from Bash.
func (r *rewriter) restructure(st *syntax.Stmt) {
	switch c := st.Cmd.(type) {
	case *syntax.CallExpr:
		r.mark(simple, st)
		for i := 1; i < len(c.Args) && oneOf(c.Args[0].Lit(), testCommands); i++ {
			allowUnset(c.Args[i-1].Lit(), c.Args[i])
		}
		switch name := commandName(c); {
		case name != "eval" && name != "source" && name != ".":
		case len(c.Assigns) > 0: // they must last until the text has run
			exports := &syntax.DeclClause{Variant: &syntax.Lit{Value: "export"}, Args: c.Assigns}
			st.Cmd = subshell(&syntax.Stmt{Cmd: exports}, &syntax.Stmt{Cmd: &syntax.CallExpr{Args: c.Args}})
		default:
			r.mark(evaluates, st)
		}
	case *syntax.TestClause:
		r.mark(simple, st)
		if e, _ := c.X.(*syntax.BinaryTest); connective(c.X) != 0 && cmp.Or(connective(e.Y), e.Op) == e.Op { // the interpreter would expand both sides
			op := map[syntax.BinTestOperator]syntax.BinCmdOperator{syntax.AndTest: syntax.AndStmt, syntax.OrTest: syntax.OrStmt}[e.Op]
			st.Cmd = &syntax.BinaryCmd{Op: op, X: &syntax.Stmt{Cmd: &syntax.TestClause{X: e.X}}, Y: &syntax.Stmt{Cmd: &syntax.TestClause{X: e.Y}}}
			r.restructure(st)
		}
	case *syntax.LetClause:
		r.mark(simple, st)
		if call := evalLet(c); call != nil {
			st.Cmd = call
			r.restructure(st)
		}
	case *syntax.ArithmCmd, *syntax.Subshell:
		r.mark(simple, st)
	case *syntax.DeclClause:
		st.Cmd = r.declaration(c)
	case *syntax.TimeClause:
		st.Cmd = block(cmp.Or(c.Stmt, command(literal(":"))))
	case *syntax.FuncDecl:
		r.functions[c.Name.Value] = true
		if interp.IsBuiltin(c.Name.Value) {
			r.reject(c)
		}
	case *syntax.WhileClause:
		r.mark(tested, c.Cond...)
		r.mark(loopBody, c.Do...)
	case *syntax.ForClause:
		c.Do = append(c.Do, command(literal(":"))) // or a failed test would end for ((…))
		r.mark(loopBody, c.Do...)
	case *syntax.BinaryCmd:
		left := &syntax.Stmt{Cmd: subshell(c.X)}
		switch {
		case c.Op == syntax.AndStmt || c.Op == syntax.OrStmt:
			r.mark(tested, c.X)
		case commandName(c.Y.Cmd) == "tee":
			r.mark(outputRole(source(c.Y)), left)
			st.Cmd = block(left)
		default: // the two sides run in turn
			right := &syntax.Stmt{Cmd: subshell(c.Y)}
			r.mark(producer|captured, left)
			r.mark(consumer, right)
			st.Cmd = block(left, right)
		}
	}
}

// evalLet turns let with quotes, which the interpreter would not look into, into eval ((…)). Otherwise it returns nil.
func evalLet(c *syntax.LetClause) *syntax.CallExpr {
	text := strings.TrimPrefix(source(c), "let")
	if !strings.ContainsAny(text, `"'`) {
		return nil
	}
	call := &syntax.CallExpr{Args: []*syntax.Word{word(&syntax.Lit{Value: "eval"}), word(literal("((0"))}}
	for w, err := range syntax.NewParser().WordsSeq(strings.NewReader(text)) {
		if err != nil {
			return nil
		}
		call.Args = append(call.Args, word(literal(",")), w)
	}
	call.Args = append(call.Args, word(literal("))")))
	return call
}

// declaration makes export and its relatives expand all values before they assign any, as they do in Bash.
func (r *rewriter) declaration(c *syntax.DeclClause) syntax.Command {
	first := &syntax.CallExpr{}
	for i, a := range c.Args {
		switch {
		case a.Name == nil && oneOf(a.Value.Lit(), plainAttributes):
		case a.Name == nil || a.Index != nil || c.Variant.Value == "nameref": // these would escape the checks of variables
			r.reject(c)
		case a.Naked && c.Variant.Value == "export" && !r.arrays[a.Name.Value]: // the value may come from the environment
			a.Naked, a.Append, a.Value = false, true, word(&syntax.ParamExp{Param: a.Name, Slice: &syntax.Slice{Length: word(&syntax.Lit{Value: "0"})}})
		case a.Value != nil && !a.Append && len(c.Args) > 1 && !strings.HasPrefix(source(a.Value), "$"+heldPrefix):
			held := &syntax.Lit{Value: heldPrefix + strconv.Itoa(i)}
			first.Assigns = append(first.Assigns, &syntax.Assign{Name: held, Value: a.Value})
			a.Value = word(&syntax.ParamExp{Short: true, Param: held})
		}
	}
	if len(first.Assigns) == 0 {
		return c
	}
	return block(&syntax.Stmt{Cmd: first}, &syntax.Stmt{Cmd: c})
}

// assignments rewrites assignments so that a doubt about a value is stored with that value.
func (r *rewriter) assignments(assigns []*syntax.Assign) {
	for _, a := range assigns {
		if a.Name == nil {
			continue
		}
		name := a.Name.Value
		r.declare(name)
		r.arrays[name] = r.arrays[name] || a.Array != nil || a.Index != nil
		if a.Append && (a.Index != nil || r.arrays[name] && a.Array == nil) { // the interpreter gets these wrong
			r.reject(a)
		}
		a.Index = r.index(a.Index)
		if a.Value != nil {
			a.Value = storingDoubt(r.word(a.Value))
		}
		if a.Array == nil {
			continue
		}
		for _, e := range a.Array.Elems {
			if e.Index == nil {
				r.fields(e.Value)
			} else if e.Value != nil {
				e.Index, e.Value = r.index(e.Index), word(r.word(e.Value)...)
			}
		}
		first := word(variable(holdName))
		if a.Append { // a doubt about the array must stay in its last element
			first.Parts = append(first.Parts, r.call(func(s *shell, _ []string) error {
				list := s.handler.Env.Get(name).List
				s.spend(len(list))
				return s.storedDoubt(strings.Join(list[max(len(list)-1, 0):], ""))
			}))
		}
		a.Array.Elems = slices.Concat([]*syntax.ArrayElem{{Value: first}}, a.Array.Elems, []*syntax.ArrayElem{{Value: word(variable(storeName))}})
	}
}

// declare rejects a variable that the interpreter would confuse with another, as it ignores case on Windows.
func (r *rewriter) declare(name string) {
	key := strings.ToUpper(name)
	r.spellings[key] = cmp.Or(r.spellings[key], name)
	if runtime.GOOS == "windows" && r.spellings[key] != name {
		r.obstacles.addf(r.line, "on Windows, the importer cannot tell %s from %s; rename one of them", name, r.spellings[key])
	}
}

// comparison rewrites a binary operation in [[ … ]].
func (r *rewriter) comparison(e *syntax.BinaryTest) {
	switch {
	case e.Op == syntax.TsReMatch: // the interpreter has another kind of regular expressions
		r.obstacles.addf(r.line, "%v", unsupported("=~"))
	case cmp.Or(connective(e.Y), e.Op) != e.Op: // the parser does not give && precedence over ||
		r.reject(e)
	case oneOf(e.Op.String(), numericTests):
		x, _ := e.X.(*syntax.Word)
		y, _ := e.Y.(*syntax.Word)
		e.X, e.Y = word(&syntax.ArithmExp{X: x}), word(&syntax.ArithmExp{X: y})
	}
}

// compared doubts a stand-in for the user's name or the date, unless it is part of a path.
func compared(_ *shell, args []string) error {
	if text := strings.Join(args, " "); strings.Contains(text, wordMark) && !strings.Contains(text, "/") {
		return unsupported("a comparison with " + text)
	}
	return nil
}

// connective returns an expression's operator if that is && or ||, and otherwise 0.
func connective(e syntax.TestExpr) syntax.BinTestOperator {
	if b, ok := e.(*syntax.BinaryTest); ok && (b.Op == syntax.AndTest || b.Op == syntax.OrTest) {
		return b.Op
	}
	return 0
}

// commandName returns the name of a simple command, or "" if it is not a literal.
func commandName(c syntax.Command) string {
	if call, ok := c.(*syntax.CallExpr); ok && len(call.Args) > 0 {
		return call.Args[0].Lit()
	}
	return ""
}

// command returns a statement that runs a command, with one word for each part.
func command(parts ...syntax.WordPart) *syntax.Stmt {
	call := &syntax.CallExpr{}
	for _, part := range parts {
		call.Args = append(call.Args, word(part))
	}
	return &syntax.Stmt{Cmd: call}
}

func block(stmts ...*syntax.Stmt) syntax.Command { return &syntax.Block{Stmts: stmts} }

func subshell(stmts ...*syntax.Stmt) syntax.Command { return &syntax.Subshell{Stmts: stmts} }
