// Package scriptdirs finds the local directories that a Python script probably writes to, without running the script.
// Their names become public with the job, so it considers only directories that the script or its arguments mention.
package scriptdirs

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/task"
)

var (
	commentOrString = regexp.MustCompile(`(?s)#[^\n]*|"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?'''|"(?:\\.|[^\\"\n])*"|'(?:\\.|[^\\'\n])*'`)
	literal         = regexp.MustCompile(`"[^"]*"`)
	identifier      = regexp.MustCompile(`\w+`)
	assignment      = regexp.MustCompile(`^\s*(?:\w+\.)*(\w+) *(?::[^=]*)?=[^=]`)
	// joined matches what follows a directory to which a name is appended, and captures that name.
	joined = regexp.MustCompile(`^[\w.()\[\]]* *(?:\}/|[,/+(] *[fr]?"\.?/?)([^"/]+)`)

	// variablePart matches the parts of a name that are filled in at run time. A final _ or - suggests concatenation.
	variablePart = regexp.MustCompile(`\{[^{}]*\}|%[0-9.]*[sdifg]|[_-]$`)
	listing      = regexp.MustCompile(`\b(?:listdir|scandir|iterdir|[ir]?glob|os\.walk)\(`)
	writing      = regexp.MustCompile(`(?i)(?:\b|_)(?:out|result|log|fig|plot|checkpoint|save|write|dump)|"[wax]b?\+?"`)
	// creation matches calls that create a directory, and captures its literal or variable.
	creation = regexp.MustCompile(`(?:makedirs|mkdir)\((?:\w+\.)*("[^"]*"|\w+)[,)]|("[^"]*"|\w+)\)?\.mkdir\(`)
)

const (
	maxPatterns = 256
	minPrefix   = 3 // a name with a shorter fixed start matches only numbers in its variable parts
)

// names is a set of file names, some of which have variable parts.
type names struct {
	exact    map[string]bool
	patterns []*regexp.Regexp
}

// Script describes how a script and its arguments refer to paths.
type Script struct {
	mentioned names
	written   names // mentioned on a line that looks like output
	created   names // by the script itself
	anchored  names // the first parts of paths that are built from __file__
	lists     bool  // the script lists some directory
	moves     bool  // the script changes to its own directory
}

// Read analyzes the sources of a script and its modules. values are its arguments, variables and parameter values.
func Read(sources [][]byte, values []string) *Script {
	s := &Script{}
	var lines []string
	for _, source := range sources {
		lines = append(lines, strings.Split(simplify(source), "\n")...)
	}
	assigned, anchors := map[string]string{}, map[string]bool{"__file__": true}
	for _, line := range lines {
		literals, variable := literal.FindAllString(line, -1), assignedName(line)
		s.mentioned.add(literals...)
		if writing.MatchString(line) && !listing.MatchString(line) {
			s.written.add(literals...)
		}
		if variable != "" && len(literals) == 1 {
			assigned[variable] = literals[0]
		}
		s.lists = s.lists || listing.MatchString(line)
		s.readAnchor(line, variable, anchors)
	}
	for _, m := range creation.FindAllStringSubmatch(strings.Join(lines, "\n"), -1) {
		if text := cmp.Or(assigned[m[1]+m[2]], m[1]+m[2]); text[0] == '"' {
			s.created.add(text)
		}
	}
	s.mentioned.add(values...)
	for i, value := range values {
		if writing.MatchString(value) || i > 0 && strings.HasPrefix(values[i-1], "-") && writing.MatchString(values[i-1]) {
			s.written.add(value)
		}
	}
	return s
}

// readAnchor records a path that a line builds from the script's location. anchors are the variables with that location.
func (s *Script) readAnchor(line, variable string, anchors map[string]bool) {
	for _, at := range identifier.FindAllStringIndex(line, -1) {
		if !anchors[line[at[0]:at[1]]] {
			continue
		}
		switch m := joined.FindStringSubmatch(line[at[1]:]); {
		case m != nil:
			s.anchored.add(m[1])
		case strings.Contains(line, "chdir("):
			s.moves = true
		case variable != "":
			anchors[variable] = true
		}
	}
}

// BesideScript reports whether the script builds the path of an output from its own location, and not from the current
// directory.
func (s *Script) BesideScript(path string) bool {
	top, _, _ := strings.Cut(path, "/")
	return s.moves || s.anchored.has(top)
}

// simplify removes comments and docstrings, and puts all other strings in double quotes.
func simplify(source []byte) string {
	return commentOrString.ReplaceAllStringFunc(string(source), func(s string) string {
		if s[0] == '#' || strings.HasPrefix(s, `"""`) || strings.HasPrefix(s, "'''") {
			return ""
		}
		return `"` + strings.ReplaceAll(s[1:len(s)-1], `"`, "'") + `"`
	})
}

func assignedName(line string) string {
	if m := assignment.FindStringSubmatch(line); m != nil {
		return m[1]
	}
	return ""
}

// add adds every part of some paths, which may be quoted or follow NAME=.
func (n *names) add(paths ...string) {
	for _, path := range paths {
		path = strings.TrimPrefix(strings.TrimPrefix(strings.Trim(path, `"`)+"/", "/in/"), "/out/")
		for part := range strings.SplitSeq(path, "/") {
			n.addName(part)
			if _, value, ok := strings.Cut(part, "="); ok {
				n.addName(value)
			}
		}
	}
}

func (n *names) addName(name string) {
	if n.exact[name] || len(name) > task.MaxPathBytes {
		return
	}
	if n.exact == nil {
		n.exact = map[string]bool{}
	}
	n.exact[name] = true
	fixed := variablePart.Split(name, -1)
	if len(fixed) < 2 || len(n.patterns) == maxPatterns || !strings.ContainsFunc(strings.Join(fixed, ""), unicode.IsLetter) {
		return
	}
	wildcard := ".+"
	if len(fixed[0]) < minPrefix {
		wildcard = "[0-9._-]+"
	}
	for i := range fixed {
		fixed[i] = regexp.QuoteMeta(fixed[i])
	}
	if pattern, err := regexp.Compile("^" + strings.Join(fixed, wildcard) + "$"); err == nil { // the name may not be UTF-8
		n.patterns = append(n.patterns, pattern)
	}
}

func (n *names) has(name string) bool {
	return n.exact[name] || slices.ContainsFunc(n.patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
}
