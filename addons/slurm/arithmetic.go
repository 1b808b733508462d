package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

var errExpression = errors.New("cannot translate this expression; simplify it, or move it into the Python program")

// integer parses a decimal number. It rejects leading zeros, which make a number octal in some contexts.
func integer(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || strconv.FormatInt(n, 10) != text {
		return 0, fmt.Errorf("expected a whole number without leading zeros, but found %q; do this calculation in the Python program", show(text))
	}
	return n, nil
}

func (s *shell) arithmetic(e syntax.ArithmExpr) (int64, error) {
	switch e := e.(type) {
	case *syntax.Word:
		text, err := s.text(e)
		values := []string{text}
		if err == nil && syntax.ValidName(text) {
			values, err = s.lookup(text, nil, false)
		}
		if err != nil {
			return 0, err
		}
		return integer(values[0])
	case *syntax.ParenArithm:
		return s.arithmetic(e.X)
	case *syntax.UnaryArithm:
		if e.Op == syntax.Minus {
			x, err := s.arithmetic(e.X)
			return -x, err
		}
	case *syntax.BinaryArithm:
		return s.operation(e.X, e.Op.String(), e.Y)
	}
	return 0, errExpression
}

func (s *shell) operation(left syntax.ArithmExpr, op string, right syntax.ArithmExpr) (int64, error) {
	x, err := s.arithmetic(left)
	if err != nil {
		return 0, err
	}
	y, err := s.arithmetic(right)
	if err != nil {
		return 0, err
	}
	return calculate(x, op, y)
}

// calculate applies an operator of Bash's arithmetic or of the test command. Like Bash, it wraps around at 64 bits.
func calculate(x int64, op string, y int64) (int64, error) {
	switch {
	case op == "+":
		return x + y, nil
	case op == "-":
		return x - y, nil
	case op == "*":
		return x * y, nil
	case (op == "/" || op == "%") && y == 0:
		return 0, errors.New("a task divides by zero here; correct the expression or --array")
	case op == "/":
		return x / y, nil
	case op == "%":
		return x % y, nil
	case op == "**" && y >= 0 && y < 64:
		power := int64(1)
		for range y {
			power *= x
		}
		return power, nil
	}
	holds, err := compare(x, op, y)
	if holds {
		return 1, nil
	}
	return 0, err
}

func compare(x int64, op string, y int64) (bool, error) {
	switch op {
	case "==", "-eq":
		return x == y, nil
	case "!=", "-ne":
		return x != y, nil
	case "<", "-lt":
		return x < y, nil
	case "<=", "-le":
		return x <= y, nil
	case ">", "-gt":
		return x > y, nil
	case ">=", "-ge":
		return x >= y, nil
	case "&&":
		return x != 0 && y != 0, nil
	case "||":
		return x != 0 || y != 0, nil
	}
	return false, errExpression
}

func isAssignment(op syntax.BinAritOperator) bool {
	return strings.HasSuffix(op.String(), "=") && op != syntax.Eql && op != syntax.Neq && op != syntax.Leq && op != syntax.Geq
}

// let follows the commands let and ((…)).
func (s *shell) let(exprs ...syntax.ArithmExpr) error {
	for _, e := range exprs {
		name := ""
		if b, ok := e.(*syntax.BinaryArithm); ok && b.Op == syntax.Assgn {
			if w, ok := b.X.(*syntax.Word); ok && syntax.ValidName(w.Lit()) && !s.vars[w.Lit()].array {
				name, e = w.Lit(), b.Y
			}
		}
		n, err := s.arithmetic(e)
		if name != "" {
			s.set(name, scalar(strconv.FormatInt(n, 10)), err)
		}
		if err != nil {
			return err
		}
		s.failed = n == 0
	}
	return s.setStatus(!s.failed, nil)
}

// test evaluates the arguments of the test command.
func (s *shell) test(args []string) (bool, error) {
	switch {
	case len(args) == 3 && slices.Contains([]string{"=", "==", "!="}, args[1]):
		return (args[0] == args[2]) == (args[1] != "!="), nil
	case len(args) > 2 && args[0] == "!":
		holds, err := s.test(args[1:])
		return !holds, err
	case len(args) == 2 && (args[0] == "-z" || args[0] == "-n"):
		return (args[1] == "") == (args[0] == "-z"), nil
	case len(args) == 2 && slices.Contains([]string{"-e", "-f", "-d"}, args[0]):
		return s.testFile(args[0], args[1])
	case len(args) == 3 && strings.HasPrefix(args[1], "-"):
		x, xErr := integer(args[0])
		y, yErr := integer(args[2])
		holds, err := compare(x, args[1], y)
		return holds, cmp.Or(err, xErr, yErr)
	}
	return false, errExpression
}

// condition evaluates the expression in [[ … ]].
func (s *shell) condition(e syntax.TestExpr) (bool, error) {
	switch e := e.(type) {
	case *syntax.ParenTest:
		return s.condition(e.X)
	case *syntax.UnaryTest:
		if w, ok := e.X.(*syntax.Word); ok {
			text, err := s.text(w)
			if err != nil {
				return false, err
			}
			return s.test([]string{e.Op.String(), text})
		}
		if e.Op == syntax.TsNot && connective(e.X) == 0 {
			holds, err := s.condition(e.X)
			return !holds, err
		}
	case *syntax.BinaryTest:
		if connective(e) == 0 {
			return s.comparison(e)
		}
		if next := connective(e.Y); next != 0 && next != e.Op { // the parser does not give && precedence over ||
			break
		}
		holds, err := s.condition(e.X)
		if err != nil || holds == (e.Op == syntax.OrTest) {
			return holds, err
		}
		return s.condition(e.Y)
	}
	return false, errExpression
}

// connective returns an expression's operator if that is && or ||, and otherwise 0.
func connective(e syntax.TestExpr) syntax.BinTestOperator {
	if b, ok := e.(*syntax.BinaryTest); ok && (b.Op == syntax.AndTest || b.Op == syntax.OrTest) {
		return b.Op
	}
	return 0
}

func (s *shell) comparison(e *syntax.BinaryTest) (bool, error) {
	x, xIsWord := e.X.(*syntax.Word)
	y, yIsWord := e.Y.(*syntax.Word)
	switch op := e.Op.String(); {
	case !xIsWord || !yIsWord:
	case op[0] == '-':
		n, err := s.operation(x, op, y)
		return n != 0, err
	case op == "=" || op == "==" || op == "!=":
		text, textErr := s.text(x)
		re, err := s.pattern(y)
		return err == nil && re.MatchString(text) == (op != "!="), cmp.Or(textErr, err)
	}
	return false, errExpression
}
