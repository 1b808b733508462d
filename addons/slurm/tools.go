package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"path"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// This file imitates the commands with which scripts pick a task's parameters, in their most common forms.

var (
	// textCommand matches commands that are used only for their output. Not all of them can be translated.
	textCommand = lazyregexp.New(`^(sed|awk|head|tail|cut|seq|expr|basename|dirname|bc|wc|tr|grep|sort|realpath|readlink|cd)$`)

	sedLine     = lazyregexp.New(`^(?:-n (?:-e )?(\d{1,9}) *(?:p|\{p; *q;?\})|(\d{1,9})(?:q; *d|!d))$`)
	lineCount   = lazyregexp.New(`^(?:-n ?(\+?)|-)(\d{1,9})$`)
	cutOptions  = lazyregexp.New(`^(?:-d ?(.) )?-f ?([1-9]\d{0,3})(?: -d ?(.))?$`)
	awkProgram  = lazyregexp.New(`^\s*(?:(F?NR|\$[1-9])\s*==\s*(\w+)\s*(?:\+\s*([1-9]))?)?\s*(?:\{\s*print\s*(?:\$(\d{1,4}))?\s*(;\s*exit)?;?\s*\})?\s*$`)
	printFormat = lazyregexp.New(`^([^-%\\][^%\\]*)?%(\d{0,2}d|s)([^%\\]*)(?:\\n)?$`)
	decimal     = lazyregexp.New(`^-?\d{1,9}(?:\.(\d{1,6}))?$`)

	errForm = errors.New("unsupported form of a command") // replaced with a message that quotes the command
)

// output returns the lines that a command substitution prints.
func (s *shell) output(stmts []*syntax.Stmt, in []string) ([]string, error) {
	if len(stmts) != 1 {
		return nil, errExpression
	}
	in, err := s.input(stmts[0].Redirs, in)
	if err != nil {
		return nil, err
	}
	switch c := stmts[0].Cmd.(type) {
	case *syntax.Subshell:
		return s.output(c.Stmts, in)
	case *syntax.BinaryCmd:
		if c.Op != syntax.Pipe {
			break
		}
		in, err := s.output([]*syntax.Stmt{c.X}, in)
		if err != nil {
			return nil, err
		}
		return s.output([]*syntax.Stmt{c.Y}, in)
	case *syntax.CallExpr:
		if commandName(c) == "" || len(c.Assigns) > 0 {
			break
		}
		args, err := s.fields(c.Args[1:]...)
		if err != nil {
			return nil, err
		}
		lines, err := s.tool(commandName(c), args, in)
		if !errors.Is(err, errForm) {
			return lines, err
		}
	}
	return nil, unsupported(stmts[0])
}

// input returns a command's standard input after its redirections.
func (s *shell) input(redirects []*syntax.Redirect, piped []string) ([]string, error) {
	if len(redirects) == 0 {
		return piped, nil
	}
	r := redirects[0]
	if len(redirects) > 1 || r.N != nil || r.Op != syntax.RdrIn && r.Op != syntax.WordHdoc {
		return nil, errExpression
	}
	if p, ok := r.Word.Parts[0].(*syntax.ProcSubst); ok && r.Op == syntax.RdrIn && p.Op == syntax.CmdIn {
		return s.output(p.Stmts, nil)
	}
	text, err := s.text(r.Word)
	if err != nil || r.Op == syntax.WordHdoc {
		return strings.Split(text, "\n"), err
	}
	return s.readLines(text)
}

func (s *shell) tool(name string, args, in []string) ([]string, error) {
	switch {
	case name == "echo" && (len(args) == 0 || !strings.HasPrefix(args[0], "-") || strings.Trim(args[0], "-neE") != ""):
		return strings.Split(strings.Join(args, " "), "\n"), nil
	case name == "pwd" && len(args) == 0:
		return s.lookup("PWD", nil, false)
	case name == "cat" && len(args) == 1:
		return s.readLines(args[0])
	case name == "ls":
		return s.ls(skip(args, "-1"))
	case name == "basename" && (len(args) == 1 || len(args) == 2) && args[0] != "" && args[0][0] != '-':
		base := path.Base(args[0])
		return splitLines(cmp.Or(strings.TrimSuffix(base, strings.Join(args[1:], "")), base)), nil
	case name == "expr" && len(args) == 3:
		x, xErr := integer(args[0])
		y, yErr := integer(args[2])
		n, err := calculate(x, args[1], y)
		return []string{strconv.FormatInt(n, 10)}, cmp.Or(xErr, yErr, err)
	case name == "printf" && len(args) == 2:
		return formatValue(args[0], args[1])
	case name == "seq":
		return s.seq(args)
	case name == "sed":
		return s.sed(args, in)
	case name == "head" || name == "tail":
		return s.headOrTail(name, args, in)
	case name == "cut":
		return s.cut(args, in)
	case name == "awk":
		return s.awk(args, in)
	}
	return nil, errForm
}

// filter matches a command's options, and returns its input, which comes from a file if one follows the options.
func (s *shell) filter(options *lazyregexp.Regexp, args, in []string) (match, lines []string, err error) {
	if match = options.FindStringSubmatch(strings.Join(args, " ")); match != nil {
		return match, in, nil
	}
	if len(args) > 1 {
		match = options.FindStringSubmatch(strings.Join(args[:len(args)-1], " "))
	}
	if match == nil {
		return nil, nil, errForm
	}
	lines, err = s.readLines(args[len(args)-1])
	return match, lines, err
}

// lineAt selects one line, counting from 1.
func (s *shell) lineAt(lines []string, n int64) ([]string, error) {
	if n < 1 || n > int64(len(lines)) {
		return nil, fmt.Errorf("task %d asks for line %d, but the lines are numbered from 1 to %d; correct the file or --array", s.id, n, len(lines))
	}
	return lines[n-1 : n], nil
}

func (s *shell) sed(args, in []string) ([]string, error) {
	m, lines, err := s.filter(sedLine, args, in)
	if err != nil {
		return nil, err
	}
	return s.lineAt(lines, int64(number(m[1]+m[2])))
}

func (s *shell) headOrTail(name string, args, in []string) ([]string, error) {
	m, lines, err := s.filter(lineCount, args, in)
	if err != nil {
		return nil, err
	}
	n := number(m[2])
	switch _, err := s.lineAt(lines, int64(n)); {
	case err != nil:
		return nil, err
	case name == "head":
		return lines[:n], nil
	case m[1] == "+":
		return lines[n-1:], nil
	}
	return lines[len(lines)-n:], nil
}

func (s *shell) cut(args, in []string) (out []string, err error) {
	m, lines, err := s.filter(cutOptions, args, in)
	if err != nil {
		return nil, err
	}
	for _, line := range lines {
		if separator := cmp.Or(m[3], m[1], "\t"); strings.Contains(line, separator) {
			line, err = s.column(line, separator, number(m[2]))
		}
		if err := cmp.Or(err, s.spend(len(line))); err != nil {
			return nil, err
		}
		out = append(out, line)
	}
	return out, nil
}

// column returns a line's nth field, or the whole line for 0. An empty separator stands for runs of blanks.
func (s *shell) column(line, separator string, n int) (string, error) {
	if err := s.spend(len(line)); err != nil || n == 0 {
		return line, err
	}
	if strings.Contains(line, submitDir) {
		return "", errForm
	}
	fields := strings.SplitSeq(line, separator)
	if separator == "" {
		fields = strings.FieldsFuncSeq(line, func(c rune) bool { return c == ' ' || c == '\t' })
	}
	for field := range fields {
		n--
		if n == 0 {
			return field, nil
		}
	}
	return "", nil
}

// awkOptions reads -F and -v.
func awkOptions(args []string) (separator string, vars map[string]string, rest []string) {
	vars = map[string]string{}
	for len(args) > 1 && (strings.HasPrefix(args[0], "-F") || strings.HasPrefix(args[0], "-v")) {
		flag, value := args[0][:2], args[0][2:]
		args = args[1:]
		if value == "" {
			value, args = args[0], args[1:]
		}
		name, assigned, _ := strings.Cut(value, "=")
		switch {
		case flag == "-F" && (len(value) == 1 || value == `\t`):
			separator = strings.Trim(strings.ReplaceAll(value, `\t`, "\t"), " ")
		case flag == "-v" && !slices.Contains([]string{"FS", "RS", "ORS", "NR", "FNR", "NF"}, name):
			vars[name] = assigned
		default:
			return "", nil, nil
		}
	}
	return separator, vars, args
}

func (s *shell) awk(args, in []string) (out []string, err error) {
	separator, vars, args := awkOptions(args)
	if len(args) == 0 || strings.TrimSpace(args[0]) == "" || !awkProgram.MatchString(args[0]) {
		return nil, errForm
	}
	m, lines, err := s.filter(awkProgram, args, in)
	if err != nil {
		return nil, err
	}
	key, wanted, offset, printed, exits := m[1], cmp.Or(vars[m[2]], m[2]), number(m[3]), number(m[4]), m[5] != ""
	if key != "" {
		n, err := integer(wanted)
		if err != nil {
			return nil, errForm
		}
		lines, err = s.awkSelect(lines, separator, key, n+int64(offset))
		if err != nil {
			return nil, err
		}
	}
	for _, line := range lines {
		field, err := s.column(line, separator, printed)
		out = append(out, field)
		if err != nil || exits {
			return out, err
		}
	}
	return out, nil
}

// awkSelect returns the lines for which key, such as NR or $1, equals n.
func (s *shell) awkSelect(lines []string, separator, key string, n int64) (out []string, err error) {
	if key[0] != '$' {
		return s.lineAt(lines, n)
	}
	for _, line := range lines {
		field, err := s.column(line, separator, number(key[1:]))
		if err != nil {
			return nil, err
		}
		if x, err := strconv.ParseFloat(strings.Trim(field, blanks), 64); err == nil && x == float64(n) && !strings.ContainsAny(field, "_xX") {
			out = append(out, line)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("task %d finds no line with %d in column %s; correct the file or --array", s.id, n, key[1:])
	}
	return out, nil
}

// ls lists one directory, or the given files.
func (s *shell) ls(args []string) (names []string, err error) {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return nil, errForm
	}
	if dir, err := s.resolve(args[0]); err == nil && len(args) == 1 && fsutil.IsDir(s.local(dir)) {
		found, err := s.glob(args[0] + "/*")
		for _, name := range found {
			names = append(names, path.Base(name))
		}
		return names, cmp.Or(err, s.spend(stepEffort*len(names)))
	}
	for _, name := range args {
		if _, _, err := s.regularFile(name); err != nil {
			return nil, err
		}
	}
	return slices.Sorted(slices.Values(args)), s.spend(8 * stepEffort * len(args))
}

// formatValue imitates printf with a single %d or %s.
func formatValue(format, value string) ([]string, error) {
	m := printFormat.FindStringSubmatch(format)
	if m == nil {
		return nil, errForm
	}
	if m[2] != "s" {
		n, err := integer(value)
		if err != nil {
			return nil, err
		}
		value = fmt.Sprintf("%"+m[2], n)
	}
	return splitLines(m[1] + value + m[3]), nil
}

// seq counts in exact decimals. It rejects fractions that reach 0 from elsewhere, for which GNU seq may print -0.0.
func (s *shell) seq(args []string) (out []string, err error) {
	if len(args) < 1 || len(args) > 3 || !every(args, decimal.MatchString) {
		return nil, errForm
	}
	texts, digits := []string{"1", "1", args[len(args)-1]}, 0
	copy(texts, args[:len(args)-1])
	var x, step, last big.Rat
	for i, r := range []*big.Rat{&x, &step, &last} {
		r.SetString(texts[i])
		if r != &last {
			digits = max(digits, len(decimal.FindStringSubmatch(texts[i])[1]))
		}
	}
	for ; x.Cmp(&last)*step.Sign() <= 0; x.Add(&x, &step) {
		if step.Sign() == 0 || x.Sign() == 0 && digits > 0 && len(out) > 0 {
			return nil, errForm
		}
		if err := s.spend(4 * stepEffort); err != nil {
			return nil, err
		}
		out = append(out, x.FloatString(digits))
	}
	return out, nil
}
