package requirements

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

var pythonClause = lazyregexp.New(`^(==|[~!<>]=|[<>])v?(\d{1,3}(?:\.\d{1,3}){0,2})(\.\*)?(?:\.?(?:a|b|rc|dev)\d*)?$`)

// requirePython narrows the allowed versions of Python. People who write ==3.9 mean any 3.9.
func (s *Spec) requirePython(specifier string) error {
	s.NeedsPython = true
	for clause := range strings.FieldsFuncSeq(withoutSpaces(specifier), func(r rune) bool { return r == ',' }) {
		m := pythonClause.FindStringSubmatch(strings.Replace(clause, "===", "==", 1))
		if m == nil {
			return fmt.Errorf("%s is not a valid range of Python versions; write it like >=3.11,<3.14", quote(specifier))
		}
		clause = m[1] + m[2]
		if m[1] == "==" && strings.Count(m[2], ".") < 2 || m[1] == "!=" && m[3] != "" {
			clause += ".*"
		}
		s.Python = strings.TrimPrefix(s.Python+","+clause, ",")
	}
	return nil
}

// AllowsPython reports whether a full version, such as 3.12.4, satisfies s.Python.
func (s *Spec) AllowsPython(version string) bool { return Allows(s.Python, version) }

// Allows reports whether a version of three numbers satisfies a specifier. It returns false for a specifier with any
// of the rarer forms of PEP 440, such as an epoch or a post-release.
func Allows(specifier, version string) bool {
	for clause := range strings.FieldsFuncSeq(specifier, func(r rune) bool { return r == ',' }) {
		m := pythonClause.FindStringSubmatch(clause)
		if m == nil || !satisfies(version, m[1], m[2], m[3] != "") {
			return false
		}
	}
	return true
}

func satisfies(version, operator, bound string, wildcard bool) bool {
	have, want, given := numbers(version), numbers(bound), strings.Count(bound, ".")+1
	if wildcard {
		have, want = have[:given], want[:given]
	}
	switch order := slices.Compare(have, want); {
	case operator == "~=":
		return order >= 0 && slices.Equal(have[:given-1], want[:given-1])
	case operator == "!=":
		return order != 0
	case order < 0:
		return operator[0] == '<'
	case order > 0:
		return operator[0] == '>'
	}
	return strings.HasSuffix(operator, "=")
}

// numbers returns the first three numbers of a version.
func numbers(version string) []int {
	n := make([]int, 3)
	_, _ = fmt.Sscanf(version, "%d.%d.%d", &n[0], &n[1], &n[2]) // missing numbers stay zero
	return n
}

// pythonVersionFile returns the minor version in a directory's .python-version, or "". With pyenv, the file may name
// an environment instead.
func pythonVersionFile(ctx context.Context, dir string) string {
	text, _ := readText(ctx, filepath.Join(dir, ".python-version")) // most directories have none
	for line := range strings.Lines(text) {
		if n := numbers(strings.TrimLeft(line, " \tcpython-@")); n[1] > 0 && !strings.Contains(line, "pypy") {
			return fmt.Sprintf("%d.%d", n[0], n[1])
		}
	}
	return ""
}
