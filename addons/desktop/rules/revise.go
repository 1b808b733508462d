package rules

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

// revise rewrites the keys of a file whose values differ from r. It keeps all other lines, every comment, and the
// file's encoding. ok is false if the result would not mean r, as when several keys share a line.
func revise(old []byte, r *plan.Rules, m *plan.Machine) (b []byte, ok bool) {
	was, err := Parse(old, m)
	if err != nil || len(old) == 0 {
		return nil, false
	}
	decoded, _ := textfile.Decode(old) // Parse has checked the encoding
	lines := slices.Collect(strings.Lines(strings.ReplaceAll(string(decoded), "\r\n", "\n")))
	in := yamlfile.Reader{Most: maxFile}
	fields := in.Fields("", in.Document(old), "")
	start := func(i int) int {
		if i == len(fields) {
			return len(lines)
		}
		return min(fields[i].Key.Line-1, len(lines))
	}

	added := ""
	before := entries(&was)
	for i, e := range entries(r) {
		at := slices.IndexFunc(fields, func(f yamlfile.Field) bool { return f.Name == e.name })
		switch {
		case e.value == before[i].value:
		case at < 0:
			added += e.line()
		default:
			e.overwrite(lines[start(at):start(at+1)])
		}
	}
	text := strings.Join(lines, "")
	if added != "" {
		text = strings.TrimSuffix(text, "\n") + "\n" + added
	}
	if bytes.Contains(decoded, []byte("\r\n")) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	b = textfile.Like(old, []byte(text))
	again, err := Parse(b, m)
	return b, err == nil && bytes.Equal(Encode(again), Encode(*r))
}

// commentPattern matches a line's comment, with the space before it.
var commentPattern = lazyregexp.New(`(^|\s)#.*`)

// overwrite puts the entry in place of the lines that run from its key to the next key, and keeps their comments.
func (e entry) overwrite(lines []string) {
	for i, line := range lines {
		content := strings.TrimSuffix(line, "\n")
		comment := commentPattern.FindString(content)
		content = strings.TrimSuffix(content, comment)
		switch {
		case i == 0:
			lines[i] = e.text(len(content), strings.Replace(comment, olderRemark, "# "+e.about, 1))
		case strings.TrimSpace(content) == "":
		case comment != "":
			lines[i] = " " + comment + "\n"
		default:
			lines[i] = ""
		}
	}
}

// text formats the entry. The comment goes on the first line, which is padded to width in front of it.
func (e entry) text(width int, comment string) string {
	first, rest, _ := strings.Cut(e.value+"\n", "\n")
	return strings.TrimSpace(fmt.Sprintf("%-*s%s", width, e.name+": "+first, comment)) + "\n" + rest
}

// line formats the entry with its explanation.
func (e entry) line() string { return e.text(40, " # "+e.about) }
