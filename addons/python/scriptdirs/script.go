// Package scriptdirs finds the local directories that a Python script probably writes to, and the files that it probably
// reads, without running the script. The names of directories become public with the job, so it follows only the paths
// that the script or its arguments mention.
//
// Paths are held as templates, in which {x} or %s stands for a part that is known only at run time.
package scriptdirs

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

var (
	variablePart = regexp.MustCompile(`\{[^{}]*\}|%[0-9.]*[sdifg]|[*?]|\[[^\]]+\]`)
	unknownStart = lazyregexp.New(`^(?:\{[^{}]*\}|%s)`)
	outputWord   = lazyregexp.New(`(?i)(?:\b|_)(?:out|result|log|fig|plot|checkpoint|save|write|dump)|^-o\b`)
)

const (
	scriptDir = "\x00" // starts a template that is built from __file__
	minPrefix = 3      // a top-level name with a shorter fixed start and no extension matches only numbers in its variable parts
)

// Script describes how a script and its arguments refer to paths.
type Script struct {
	read     []string
	written  []string
	created  []string        // directories that the script makes itself
	searched []string        // directories that it adds to sys.path
	loose    map[string]bool // strings whose use is unknown; true if the words around one suggest output
	literals []string        // the loose strings that come from the code
	values   []string
	places   []place // the strongest evidence comes first
	moves    bool    // the script changes to its own directory
}

// place says where the paths with a certain first part belong.
type place struct {
	top    *regexp.Regexp
	beside bool
}

// Read analyzes the result of pysource.Code. values are the script's arguments, variables and parameter values.
func Read(code string, values []string) *Script {
	s := &Script{loose: map[string]bool{}}
	p := parser{Script: s, tokens: token.FindAllString(code, -1), variables: map[string]string{"__file__": scriptDir + "/" + unknown}}
	p.defined = p.definedFunctions()
	for len(p.tokens) > 0 {
		p.statement()
	}
	s.literals = slices.Sorted(maps.Keys(s.loose))
	for i, value := range values {
		output := outputWord.MatchString(value) || i > 0 && strings.HasPrefix(values[i-1], "-") && outputWord.MatchString(values[i-1])
		if name, after, ok := strings.Cut(value, "="); ok && !strings.Contains(name, "/") {
			value = after
		}
		s.mention(value, output)
		s.values = append(s.values, value)
	}
	s.findPlaces()
	return s
}

func (s *Script) mention(template string, output bool) {
	if len(template) <= task.MaxPathBytes && hasName(template) {
		s.loose[template] = s.loose[template] || output
	}
}

// ImportDirs returns the local directories that the script may add to sys.path, most likely first. home is the script's
// directory. An unknown start of a path stands for home or one of the two directories above it.
func (s *Script) ImportDirs(home, current string) (dirs []string) {
	for _, template := range s.searched {
		template = strings.ReplaceAll(template, "{pardir}", "..")
		starts := []string{home, current}
		if unknownStart.MatchString(template) {
			starts = []string{home, filepath.Join(home, ".."), filepath.Join(home, "../..")}
		}
		for _, start := range starts {
			dirs = append(dirs, filepath.Join(start, clean(unknownStart.ReplaceAllString(template, "."))))
		}
	}
	return dirs
}

// BesideScript reports whether the script builds the path of an output from its own location, and not from the current
// directory.
func (s *Script) BesideScript(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	if i := slices.IndexFunc(s.places, func(p place) bool { return p.top.MatchString(top) }); i >= 0 {
		return s.moves || s.places[i].beside
	}
	_, current := s.Destinations()
	return s.moves || !current && s.writesUnnamedBeside()
}

// MayMisplace reports whether BesideScript may miss files, because the script writes to both directories and some names
// are known only at run time.
func (s *Script) MayMisplace() bool {
	_, current := s.Destinations()
	return current && s.writesUnnamedBeside()
}

func (s *Script) writesUnnamedBeside() bool {
	return slices.ContainsFunc(s.written, func(template string) bool {
		top := firstPart(template)
		return strings.HasPrefix(template, scriptDir) && !hasName(top) && variablePart.MatchString(top)
	})
}

// Destinations reports whether the script writes files beside itself, and whether it writes to the current directory.
func (s *Script) Destinations() (beside, current bool) {
	for _, template := range s.written {
		if s.moves || strings.HasPrefix(template, scriptDir) {
			beside = true
		} else {
			current = true
		}
	}
	return beside, current
}

// findPlaces records the paths that are written, most specific first, and then the others that are built from __file__.
func (s *Script) findPlaces() {
	fixed := func(template string) int { return len(variablePart.ReplaceAllString(firstPart(template), "")) }
	written := unique(s.written)
	slices.SortStableFunc(written, func(a, b string) int { return fixed(b) - fixed(a) })
	for i, template := range slices.Concat(written, s.read, s.created, s.literals) {
		if top, beside := firstPart(template), strings.HasPrefix(template, scriptDir); (beside || i < len(written)) && hasName(top) {
			s.places = append(s.places, place{compile(top, true), beside})
		}
	}
}

func firstPart(template string) string {
	top, _, _ := strings.Cut(clean(template), "/")
	return top
}

// hasName reports whether a template has a letter or a digit outside its variable parts.
func hasName(template string) bool {
	return strings.ContainsFunc(variablePart.ReplaceAllString(template, ""), func(c rune) bool { return unicode.IsLetter(c) || unicode.IsDigit(c) })
}

// clean makes a template relative to the task's working directory.
func clean(template string) string {
	template = strings.ReplaceAll(template, scriptDir, ".") + "/."
	return path.Clean(strings.TrimPrefix(strings.TrimPrefix(template, "/in/"), "/out/"))
}

// compile returns the pattern for one part of a template. top says that it is the first part.
func compile(part string, top bool) *regexp.Regexp {
	fixed, wildcard := variablePart.Split(strings.ToValidUTF8(part, "?"), -1), ".*"
	if top && len(fixed[0]) < minPrefix && !strings.Contains(fixed[len(fixed)-1], ".") {
		wildcard = "[0-9._-]+"
	}
	for i := range fixed {
		fixed[i] = regexp.QuoteMeta(fixed[i])
	}
	return regexp.MustCompile("^" + strings.Join(fixed, wildcard) + "$")
}
