package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/pattern"
	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// The parser's own expand package is too lenient for an importer: it takes an unset variable or a missing array element
// for an empty string, and a malformed number for 0. Only its brace expansion is used.

const (
	blanks    = " \t\n"
	wildcards = "*?["
)

// piece is a part of an expanded word.
type piece struct {
	text   string
	quoted bool
	starts bool // it is an array element other than the first, so it starts a new field
}

var (
	quotedEscape = lazyregexp.New("\\\\([\\\\\"$`])")
	tilde        = lazyregexp.New(`(^|[=:])~`)
	// runtimeVariable matches variables that would be set on the cluster, so that a default would not apply.
	runtimeVariable = lazyregexp.New(`^(SLURMD?_.*|BASH.*|HOME|USER|HOSTNAME|S?RANDOM|SECONDS|[-0$!*])$`)
)

// fields expands words into the arguments of a command.
func (s *shell) fields(words ...*syntax.Word) (all []string, err error) {
	for _, word := range words {
		split := *word // SplitBraces changes its argument
		syntax.SplitBraces(&split)
		for w, err := range expand.BracesSeq(&expand.Config{}, &split) {
			if err != nil {
				return nil, unsupported(word)
			}
			pieces, err := s.pieces(w.Parts, false)
			if err != nil {
				return nil, err
			}
			for _, field := range splitFields(pieces) {
				values, err := s.field(field)
				if err := cmp.Or(err, s.spend(stepEffort*len(values))); err != nil {
					return nil, err
				}
				all = append(all, values...)
			}
		}
	}
	return all, nil
}

// splitFields splits a word at its unquoted blanks and between array elements.
func splitFields(pieces []piece) (fields [][]piece) {
	open := false
	for _, p := range pieces {
		texts := []string{p.text}
		if !p.quoted {
			texts = strings.Split(toSpaces.Replace(p.text), " ")
		}
		for i, text := range texts {
			open = open && i == 0 && !p.starts
			if text == "" && !p.quoted {
				continue
			}
			if !open {
				fields, open = append(fields, nil), true
			}
			fields[len(fields)-1] = append(fields[len(fields)-1], piece{text: text, quoted: p.quoted})
		}
	}
	return fields
}

var toSpaces = strings.NewReplacer("\t", " ", "\n", " ")

// field expands the wildcards in a field.
func (s *shell) field(pieces []piece) ([]string, error) {
	text, wild := join(pieces), false
	for _, p := range pieces {
		wild = wild || !p.quoted && strings.ContainsAny(p.text, wildcards)
	}
	switch {
	case !wild || !pattern.HasMeta(text, 0) || text == "[":
		return []string{text}, nil
	case patternText(pieces) != text:
		return nil, fmt.Errorf("%s has both quoted and unquoted wildcards; quote all of it", show(text))
	}
	return s.glob(text)
}

func join(pieces []piece) string {
	var b strings.Builder
	for _, p := range pieces {
		if p.starts {
			b.WriteByte(' ')
		}
		b.WriteString(p.text)
	}
	return b.String()
}

// text expands a word without splitting it, as in an assignment.
func (s *shell) text(w *syntax.Word) (string, error) {
	if w == nil {
		return "", nil
	}
	pieces, err := s.pieces(w.Parts, false)
	return join(pieces), err
}

func (s *shell) pieces(parts []syntax.WordPart, quoted bool) (all []piece, err error) {
	for i, part := range parts {
		if i > 0 && extendsName(parts[i-1], part) {
			return nil, unsupported(parts[i-1])
		}
		pieces, err := s.part(part, quoted)
		for _, p := range pieces {
			err = cmp.Or(err, s.spend(8*len(p.text)))
		}
		if err != nil {
			return nil, err
		}
		all = append(all, pieces...)
	}
	return all, nil
}

// extendsName reports whether brace expansion has lengthened a variable's name, as $a{1,2} becomes $a1 $a2.
func extendsName(first, second syntax.WordPart) bool {
	p, isParam := first.(*syntax.ParamExp)
	l, isLit := second.(*syntax.Lit)
	return isParam && isLit && p.Short && p.Param != nil && syntax.ValidName(p.Param.Value+l.Value[:min(1, len(l.Value))])
}

func (s *shell) part(part syntax.WordPart, quoted bool) ([]piece, error) {
	switch p := part.(type) {
	case *syntax.Lit:
		return literal(p.Value, quoted)
	case *syntax.SglQuoted:
		if p.Dollar && p.Value == `\t` {
			return []piece{{text: "\t", quoted: true}}, nil
		}
		if !p.Dollar && !quoted {
			return []piece{{text: p.Value, quoted: true}}, nil
		}
	case *syntax.DblQuoted:
		if len(p.Parts) == 0 {
			return []piece{{quoted: true}}, nil
		}
		return s.pieces(p.Parts, true)
	case *syntax.ArithmExp:
		n, err := s.arithmetic(p.X)
		return []piece{{text: strconv.FormatInt(n, 10)}}, err
	case *syntax.CmdSubst:
		lines, err := s.output(p.Stmts, nil)
		return []piece{{text: strings.TrimRight(strings.Join(lines, "\n"), "\n"), quoted: quoted}}, err
	case *syntax.ParamExp:
		return s.parameter(p, quoted)
	}
	return nil, unsupported(part)
}

// literal removes the backslashes from literal text.
func literal(text string, quoted bool) (pieces []piece, err error) {
	if quoted {
		return []piece{{text: quotedEscape.ReplaceAllString(text, "$1"), quoted: true}}, nil
	}
	if tilde.MatchString(text) {
		return nil, errors.New("~ is your home directory, which tasks cannot access; use a relative path")
	}
	for {
		before, after, _ := strings.Cut(text, `\`)
		if after == "" {
			return append(pieces, piece{text: text}), nil
		}
		pieces, text = append(pieces, piece{text: before}, piece{text: after[:1], quoted: true}), after[1:]
	}
}

func unsetError(name string) error {
	switch {
	case runtimeVariable.MatchString(name):
		return fmt.Errorf("$%s has no equivalent in Sheaf; use a fixed value, a relative path or $SLURM_ARRAY_TASK_ID", name)
	case !syntax.ValidName(name):
		return fmt.Errorf("$%s is not set; give the script's arguments after its name, as you do with sbatch", name)
	}
	return fmt.Errorf("$%s is not set, and your environment is never imported; set it in the script", show(name))
}

func (s *shell) parameter(p *syntax.ParamExp, quoted bool) (pieces []piece, err error) {
	if p.Param == nil || p.Excl || p.Slice != nil {
		return nil, unsupported(p)
	}
	name := p.Param.Value
	index, _ := p.Index.(*syntax.Word)
	star := index != nil && index.Lit() == "*"
	whole := name == "@" || star || index != nil && index.Lit() == "@"
	hasDefault := !whole && p.Exp != nil && (p.Exp.Op == syntax.DefaultUnset || p.Exp.Op == syntax.DefaultUnsetOrNull)
	if _, set := s.vars[name]; !set && hasDefault && (!runtimeVariable.MatchString(name) || name == "SLURM_CPUS_PER_TASK") {
		s.notes[topic{s.line, name}] = "$" + show(name) + " is not set, so its default is used"
		return s.fallback(p.Exp.Word, quoted)
	}
	values, err := s.lookup(name, p.Index, whole)
	switch {
	case err != nil:
		return nil, err
	case p.Length && whole:
		return []piece{{text: strconv.Itoa(len(values))}}, nil
	case p.Length || whole && (p.Exp != nil || p.Repl != nil):
		return nil, unsupported(p)
	case hasDefault && values[0] == "" && p.Exp.Op == syntax.DefaultUnsetOrNull:
		return s.fallback(p.Exp.Word, quoted)
	case !hasDefault && (p.Exp != nil || p.Repl != nil):
		text, err := s.edit(p, values[0])
		return []piece{{text: text, quoted: quoted}}, err
	case star:
		values = []string{strings.Join(values, " ")}
	}
	for i, v := range values {
		pieces = append(pieces, piece{text: v, quoted: quoted, starts: i > 0})
	}
	return pieces, nil
}

// fallback expands the default in ${NAME:-default}.
func (s *shell) fallback(w *syntax.Word, quoted bool) ([]piece, error) {
	if w == nil {
		return []piece{{quoted: quoted}}, nil
	}
	return s.pieces(w.Parts, quoted)
}

// lookup returns all the values of a variable, or else exactly one.
func (s *shell) lookup(name string, index syntax.ArithmExpr, whole bool) (_ []string, err error) {
	v, set := s.vars[name]
	switch {
	case name == "?" && s.call != nil && !s.failed:
		s.notes.addf(s.line, successNote)
		return []string{"0"}, nil
	case name == "?":
		return nil, errors.New("cannot translate $? here; remove the check")
	case !set:
		return nil, unsetError(name)
	case whole || v.unknown != nil:
		return v.values, v.unknown
	}
	var i int64
	if index != nil {
		i, err = s.arithmetic(index)
	}
	if err != nil || i < 0 || i >= int64(len(v.values)) {
		return nil, cmp.Or(err, fmt.Errorf("task %d uses %s[%d], but that array starts at 0 and has length %d; correct the index or --array", s.id, show(name), i, len(v.values)))
	}
	return v.values[i : i+1], nil
}

// edit evaluates ${NAME#pattern}, ${NAME%pattern}, ${NAME/text/text}, their doubled forms, and ${NAME:?}.
func (s *shell) edit(p *syntax.ParamExp, value string) (string, error) {
	switch {
	case p.Exp != nil && (p.Exp.Op == syntax.ErrorUnset || p.Exp.Op == syntax.ErrorUnsetOrNull && value != ""):
		return value, nil
	case strings.Contains(value, submitDir) || len(value) > task.MaxRowBytes:
		return "", unsupported(p)
	case p.Repl != nil:
		return s.replace(p, value)
	}
	op := p.Exp.Op.String()
	if strings.Trim(op, "#%") != "" || p.Exp.Word == nil {
		return "", unsupported(p)
	}
	re, err := s.pattern(p.Exp.Word)
	if err != nil {
		return "", err
	}
	for i := range len(value) + 1 {
		if op == "##" || op == "%" {
			i = len(value) - i
		}
		switch err := s.spend(len(value) + len(re.String())); {
		case err != nil:
			return "", err
		case op[0] == '#' && re.MatchString(value[:i]):
			return value[i:], nil
		case op[0] == '%' && re.MatchString(value[i:]):
			return value[:i], nil
		}
	}
	return value, nil
}

func (s *shell) replace(p *syntax.ParamExp, value string) (string, error) {
	old, oldErr := s.text(p.Repl.Orig)
	with, err := s.text(p.Repl.With)
	switch {
	case oldErr != nil || err != nil:
		return "", cmp.Or(oldErr, err)
	case old == "" || strings.ContainsAny(old, wildcards+`#%\`) || strings.ContainsAny(with, `&\`) || len(with) > task.MaxPathBytes:
		return "", unsupported(p)
	case p.Repl.All:
		return strings.ReplaceAll(value, old, with), nil
	}
	return strings.Replace(value, old, with, 1), nil
}

// pattern returns an expression that matches the same strings as a shell pattern.
func (s *shell) pattern(w *syntax.Word) (*regexp.Regexp, error) {
	pieces, err := s.pieces(w.Parts, false)
	text := patternText(pieces)
	if err := cmp.Or(err, s.spend(stepEffort*len(text))); err != nil {
		return nil, err
	}
	return compilePattern(text)
}

// patternText joins pieces, with quoted wildcards escaped.
func patternText(pieces []piece) string {
	pieces = slices.Clone(pieces)
	for i, p := range pieces {
		if p.quoted {
			pieces[i].text = pattern.QuoteMeta(p.text, 0)
		}
	}
	return join(pieces)
}

func compilePattern(text string) (*regexp.Regexp, error) {
	expr, err := pattern.Regexp(text, pattern.EntireString)
	if err != nil || len(text) > task.MaxPathBytes {
		return nil, fmt.Errorf("cannot translate the pattern %s; simplify or quote it", show(text))
	}
	return regexp.Compile(expr)
}
