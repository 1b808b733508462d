package cpython

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// wantedFile is where Sheaf's Python package lists the libraries that its pickled functions import.
const wantedFile = "_sheaf_wanted.py"

// plainPath returns the statements of a source that run without any condition, by the name whose call runs them. Those
// at the top level are under "". It goes by indentation, and leaves out whatever is in doubt.
func plainPath(source []byte, isMain bool) map[string][]string {
	type block struct {
		indent      int
		owner       string
		class       string
		conditional bool
	}
	definition := regexp.MustCompile(`^(def|class)\s+(\w+)`)
	condition := regexp.MustCompile(`\b(if|elif|else|try|except|while|case|lambda|and|or|suppress)\b`)
	mainGuard := regexp.MustCompile(`^if[\s(]+__name__\s*==[\s)]*:`)
	leaves := regexp.MustCompile(`\b(return|continue|break)\b|\b(exit|quit)\(0?\)`)

	statements, left := map[string][]string{}, map[string]bool{}
	open := []block{{indent: -1}}
	for _, line := range logicalLines(code(source)) {
		text := strings.TrimLeft(line, " \t")
		indent := len(line) - len(text)
		for open[len(open)-1].indent >= indent {
			open = open[:len(open)-1]
		}
		b := open[len(open)-1]
		b.indent = indent
		if isMain {
			text = mainGuard.ReplaceAllString(text, "")
		}
		defined := definition.FindStringSubmatch(text)
		switch {
		case defined == nil:
			b.conditional = b.conditional || condition.MatchString(text)
			if !b.conditional && !left[b.owner] {
				statements[b.owner] = append(statements[b.owner], text)
			}
			left[b.owner] = left[b.owner] || leaves.MatchString(text)
		case defined[1] == "class":
			b.class = defined[2]
		case defined[2] == "__init__":
			b.owner = b.class
		default:
			b.owner = defined[2]
		}
		open = append(open, b)
	}
	return statements
}

// logicalLines joins the lines between brackets, and drops empty ones.
func logicalLines(code string) (lines []string) {
	depth, start := 0, 0
	for i, c := range code + "\n" {
		switch {
		case strings.ContainsRune("([{", c):
			depth++
		case strings.ContainsRune(")]}", c):
			depth--
		case c == '\n' && depth <= 0:
			if strings.TrimSpace(code[start:i]) != "" {
				lines = append(lines, code[start:i])
			}
			start = i + 1
		}
	}
	return lines
}

// plainImports returns the top-level modules that the script imports without any condition, also in the functions that
// it calls. Functions are matched by name, except for those of a few well-known libraries.
func (s *Script) plainImports() map[string]bool {
	call := regexp.MustCompile(`(?:map\w*|submit|delayed|partial)\(\s*(?:\w+\.)*(\w+)|\b(?:np|numpy|os|json|pickle)\.[\w.]+|(\w+)\(`)
	modules, reached := map[string]bool{}, map[string]bool{"": true, "steps": true} // reached has files and functions
	type body struct{ file, owner, text string }
	var waiting []body
	load := func(file string) {
		if !reached[file] && s.Files[file] != nil {
			reached[file] = true
			for owner, statements := range plainPath(s.Files[file], file == s.Name) {
				waiting = append(waiting, body{file, owner, strings.Join(statements, "\n")})
			}
		}
	}
	load(s.Name)
	load(wantedFile)
	for {
		i := slices.IndexFunc(waiting, func(b body) bool { return reached[b.owner] })
		if i < 0 {
			return modules
		}
		b := waiting[i]
		waiting = slices.Delete(waiting, i, i+1)
		for _, m := range call.FindAllStringSubmatch(b.text, -1) {
			reached[m[1]+m[2]] = true
		}
		for _, module := range imports([]byte(b.text), path.Dir(b.file)) {
			modules[TopModule(module)] = true
			for ; module != "."; module = path.Dir(module) {
				load(module + ".py")
				load(module + "/__init__.py")
			}
		}
	}
}
