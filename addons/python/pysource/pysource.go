// Package pysource prepares Python source code for searching with regular expressions.
package pysource

import (
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

var (
	commentOrString = lazyregexp.New(`(?s)#[^\n]*|"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?'''|"(?:\\.|[^\\"\n])*"|'(?:\\.|[^\\'\n])*'|\\\n`)
	mainBlock       = lazyregexp.New(`(?m)^if __name__ *== *"__main__" *:.*(?:\n(?:[ \t].*)?)*`)
)

// Literal matches a string in the result of Code.
var Literal = lazyregexp.New(`"[^"]*"`)

// Code joins a script's modules, without their main blocks, and the script. It removes comments and line continuations,
// empties triple-quoted strings, and puts all strings in double quotes.
func Code(script []byte, modules [][]byte) string {
	var parts []string
	for _, module := range modules {
		parts = append(parts, mainBlock.ReplaceAllString(simplify(module), ""))
	}
	return strings.Join(append(parts, simplify(script)), "\n")
}

func simplify(source []byte) string {
	return commentOrString.ReplaceAllStringFunc(strings.ReplaceAll(string(source), "\r\n", "\n"), func(s string) string {
		switch {
		case s[0] == '#' || s[0] == '\\':
			return " "
		case strings.HasPrefix(s, `"""`) || strings.HasPrefix(s, "'''"):
			return `""`
		}
		return `"` + strings.ReplaceAll(s[1:len(s)-1], `"`, "'") + `"`
	})
}
