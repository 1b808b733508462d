package yamlfile

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// syntax notes why something is no YAML. The library names where it gave up, in its own words; what people's programs
// did to the file is told instead, where that is seen.
func (r *Reader) syntax(err error, text []byte) {
	line, words := 0, strings.TrimPrefix(err.Error(), "yaml: ")
	if n, _ := fmt.Sscanf(words, "line %d:", &line); n == 1 {
		_, words, _ = strings.Cut(words, ": ")
	}
	for _, g := range gaveUp {
		if strings.Contains(words, g.words) {
			words = g.means
			if line > 0 {
				line += g.later
			}
			break
		}
	}
	found := near(causes(text), line)
	r.mistakes = append(r.mistakes, found...)
	if slices.ContainsFunc(found, func(m Mistake) bool {
		return line == 0 || m.Line >= line-1 && m.Line <= line+1 || !strings.Contains(m.Text, notQuote) // which is right within a text
	}) {
		return
	}
	r.FailAt(line, "invalid YAML: %s", words)
}

// gaveUp are the library's words, and what people most often did. Its parser counts lines from 0, its scanner from 1.
var gaveUp = []struct {
	words, means string
	later        int
}{
	{"mapping values are not allowed", "the line has a second colon, or is indented too far; put quotes around text that contains a colon", 0},
	{"did not find expected ','", "missing a comma between two values, or a closing bracket after the last value", 1},
	{"did not find expected '-'", "a list item is missing its leading dash (-), or is indented differently from the other items", 1},
	{"did not find expected key", "a line is indented differently from the lines around it", 1},
	{"could not find expected ':'", "expected a key and a value, such as seed: 1, with a space after the colon", 0},
	{"found unexpected end of stream", "missing a closing quotation mark", 0},
	{"escape character", "inside double quotes, a backslash starts an escape sequence; use single quotes instead", 0},
	{"hexdecimal", "inside double quotes, a backslash starts an escape sequence; use single quotes instead", 0},
	{"cannot start any token", "put quotes around text that begins with @, % or `", 0},
}

const (
	quotes   = "“”„‟‘’‚‛"
	notSpace = "a non-breaking space follows the colon; replace it with a regular space"
	noSpace  = "a space is missing after the colon; write "
	notQuote = " is not a valid quotation mark in YAML; use \""
)

var (
	// oddSpace is a space of another kind behind a key, where YAML wants an ordinary one.
	oddSpace = lazyregexp.New(`^(?:- +)?[\w.:-]+:[\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}]`)
	// oddQuote is a quotation mark of a word processor where a value begins.
	oddQuote = lazyregexp.New(`(?:^|: |- |[\[{,] *)([` + quotes + `])`)
	// curly is a value in the quotation marks of a word processor.
	curly = lazyregexp.New(`(?s)^[` + quotes + `].*[` + quotes + `]$`)
	// tightKey is a key without the space behind it, which is text in YAML.
	tightKey = lazyregexp.New(`^([a-z][a-z_]*):([^\s:/\\][^:]*)$`)
	// remark is a text in brackets that begins with #, and so is none; the bracket's end went with it.
	remark = lazyregexp.New(`[\[,] *(#[^\s\[{]*[\]}])\s*$`)
	// braces are those of a placeholder in a text in brackets.
	braces = lazyregexp.New(`[\[,] *([^\s"'\[\]{},:#][^"'\[\]{},:]*\{\w+\}[^"'\[\]{},]*)`)
	// title is a line that is no key, no value in a list, and no mark of YAML.
	title = lazyregexp.New(`^[^-{\["'%:?|>&*!][^:]*$`)
)

// causes finds what makes a text no YAML that looks like it to whoever wrote it.
func causes(text []byte) (found []Mistake) {
	first := true
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	for i, line := range lines {
		content := strings.TrimLeftFunc(line, unicode.IsSpace)
		indent := line[:len(line)-len(content)]
		if content == "" || content[0] == '#' {
			continue
		}
		say := ""
		quote, remark, braces, key := oddQuote.FindStringSubmatch(content), remark.FindStringSubmatch(content), braces.FindStringSubmatch(content), tightKey.FindStringSubmatch(content)
		switch {
		case strings.HasPrefix(content, "```"):
			say = "``` is a Markdown code fence, not YAML; remove the line"
		case strings.Contains(indent, "\t"):
			say = "the line begins with a tab; indent with spaces, not with tabs"
		case strings.Trim(indent, " ") != "":
			say = "the line is indented with non-breaking spaces; replace them with regular spaces"
		case oddSpace.MatchString(content):
			say = notSpace
		case quote != nil:
			say = quote[1] + notQuote
		case remark != nil:
			say = clip(remark[1]) + " is treated as a comment; put quotes around text that begins with #"
		case braces != nil:
			say = fmt.Sprintf("text with braces needs quotes; write %q", clip(quantity.Plain(braces[1])))
		case key != nil:
			say = noSpace + clip(key[1]+": "+key[2])
		case first && title.MatchString(content) && len(lines) > i+1:
			say = "expected a key and a value, such as seed: 1; fix or remove the line, or comment it out with #"
		}
		if first = false; say != "" {
			found = append(found, Mistake{i + 1, say})
		}
		if len(found) > MaxMistakes {
			break
		}
	}
	return found
}

// near leaves out keys without a space that are far from where the library gave up: there it may be text.
func near(found []Mistake, line int) []Mistake {
	for i := len(found) - 1; i >= 0; i-- {
		if !strings.HasPrefix(found[i].Text, noSpace) {
			continue
		}
		if at := found[i].Line; at < line-1 || at > line+1 {
			found = slices.Delete(found, i, i+1)
		} else {
			line = at
		}
	}
	return found
}

// Nearest finds the known word that was probably meant, or "" where none is close.
func Nearest(word string, known []string) string {
	best, bestDistance := "", 1+max(1, len(word)/3)
	for _, k := range known {
		d := distance(word, k)
		if len(word) >= 3 && (strings.HasPrefix(k, word) || strings.HasPrefix(word, k)) {
			d = min(d, 1)
		}
		if d < bestDistance {
			best, bestDistance = k, d
		}
	}
	return best
}

// distance is how many letters must be added, removed, changed or swapped with
// their neighbour to make a into b. Words beyond 40 bytes are far from all.
func distance(a, b string) int {
	if len(a) > 40 || len(b) > 40 {
		return len(a) + len(b)
	}
	var before, last []int
	row := make([]int, len(b)+1)
	for k := range row {
		row[k] = k
	}
	for i := 1; i <= len(a); i++ {
		before, last, row = last, row, make([]int, len(b)+1)
		row[0] = i
		for k := 1; k <= len(b); k++ {
			changed := last[k-1]
			if a[i-1] != b[k-1] {
				changed++
			}
			row[k] = min(changed, last[k]+1, row[k-1]+1)
			if i > 1 && k > 1 && a[i-1] == b[k-2] && a[i-2] == b[k-1] {
				row[k] = min(row[k], before[k-2]+1)
			}
		}
	}
	return row[len(b)]
}
