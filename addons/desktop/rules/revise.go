package rules

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

// revise changes what a file says to r, and nothing else in it. done is false where that cannot be.
func revise(old []byte, r *plan.Rules, m *plan.Machine) (b []byte, done bool) {
	was, err := Parse(old, m)
	if err != nil || len(old) == 0 {
		return nil, false
	}
	decoded, err := textfile.Decode(old)
	if err != nil {
		return nil, false
	}
	t := &text{s: string(decoded), end: "\n"}
	if strings.Contains(t.s, "\r\n") {
		t.end = "\r\n"
	}
	open := !strings.HasSuffix(t.s, "\n")
	if open {
		t.s += t.end // behind which something may be added
	}
	in := yamlfile.Reader{Most: maxFile}
	values := map[string]*yaml.Node{}
	if root := in.Document(old); root != nil {
		if root.Style&yaml.FlowStyle != 0 {
			return nil, false // there are no lines to add to
		}
		values = keys(&in, root)
		t.colons(root)
	}
	before := entries(&was)
	for i, e := range entries(r) {
		value, n := cmp.Or(e.value, e.none), values[e.name]
		if n != nil && value == "" && e.example != "" {
			t.remove(n, &e)
			continue
		}
		if e.value == before[i].value {
			continue
		}
		if older(n) {
			from := strings.Index(t.s, olderRemark)
			t.splice(from, from+len(olderRemark), "# "+e.about)
		}
		switch {
		case n == nil:
			t.add(&e)
		case len(e.items) == 0 || !t.change(n, before[i].items, e.items):
			t.replace(n, value)
		}
	}
	s := t.apply()
	if open {
		s = strings.TrimSuffix(s, t.end)
	}
	b = textfile.Like(old, []byte(s))
	again, err := Parse(b, m)
	return b, err == nil && bytes.Equal(Encode(again), Encode(*r))
}

type text struct {
	s     string
	end   string // of its lines
	edits []edit
	added string             // behind all keys
	colon map[*yaml.Node]int // behind which a key's value stands
}

// colons finds where the values of a mapping may begin.
func (t *text) colons(root *yaml.Node) {
	t.colon = map[*yaml.Node]int{}
	for i := 0; i+1 < len(root.Content); i += 2 {
		_, to := t.span(root.Content[i])
		t.colon[root.Content[i+1]] = to + strings.IndexByte(t.s[to:], ':') + 1
	}
}

type edit struct {
	from, to int
	text     string
}

// splice notes that a range of the text is to be replaced.
func (t *text) splice(from, to int, with string) { t.edits = append(t.edits, edit{from, to, with}) }

func (t *text) apply() string {
	last := len(t.s) // where the document ends
	for at := 0; at < len(t.s); {
		_, next := t.line(at, at)
		if strings.TrimSpace(t.s[at:next]) == "..." && t.s[at] == '.' {
			last = at
			break
		}
		at = next
	}
	t.splice(last, last, t.added)
	slices.SortStableFunc(t.edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	s := t.s
	for _, e := range slices.Backward(t.edits) {
		if e.from > e.to || e.to > len(s) {
			return "" // it is not understood
		}
		rest := s[e.to:]
		if !strings.Contains(s[e.from:e.to]+e.text, "\n") {
			rest = align(rest, len(e.text)-(e.to-e.from))
		}
		s = s[:e.from] + e.text + rest
	}
	return s
}

// align has the remark behind a value stay where it was, if there is room, though the value grew.
func align(rest string, grew int) string {
	line, _, _ := strings.Cut(rest, "\n")
	remark := strings.Index(line, " #")
	if remark < 2 || line[remark-2:remark] != "  " {
		return rest // it follows the value, and stands in no column
	}
	spaces := remark - len(strings.TrimRight(line[:remark], " "))
	from := remark - min(max(grew, 0), spaces)
	return rest[:from] + strings.Repeat(" ", max(-grew, 0)) + rest[remark:]
}

// add writes a key that the file has not, in place of its example, where that is still there.
func (t *text) add(e *entry) {
	if from := strings.Index(t.s, "# "+e.example); e.example != "" && from >= 0 {
		t.splice(from, from+len("# "+e.example), e.name+": "+e.value)
		return
	}
	t.added += strings.ReplaceAll(e.line(), "\n", t.end)
}

// remove puts a key's example, as a comment, in place of the key and its value.
func (t *text) remove(n *yaml.Node, e *entry) {
	from, _ := t.line(t.colon[n], t.colon[n])
	_, to := t.span(n)
	t.splice(from, max(to, t.colon[n]), "# "+e.example)
}

// replace changes a value as a whole. Remarks between its lines stay below it.
func (t *text) replace(n *yaml.Node, value string) {
	from, to := t.span(n)
	if n.Kind != yaml.ScalarNode && n.Style&yaml.FlowStyle == 0 || from == to {
		from, value = t.colon[n], " "+value
	}
	if strings.Contains(t.s[from:to], "\n") {
		_, end := t.line(to, to)
		end = to + len(strings.TrimRight(t.s[to:end], "\r\n"))
		if remarks := t.remarks(n, from, end); len(remarks) > 0 && remarks[0].from < to {
			to = end
			for i, r := range remarks {
				if between := "\n  "; i > 0 || strings.Contains(t.s[from:r.from], "\n") {
					value += between
				} else {
					value += " "
				}
				value += r.text
			}
		}
	}
	t.splice(from, to, strings.ReplaceAll(value, "\n", t.end))
}

func (t *text) remarks(n *yaml.Node, from, to int) (found []edit) {
	for from < to {
		at := strings.IndexByte(t.s[from:to], '#')
		if at < 0 {
			break
		}
		at += from
		if end := t.within(n, at); end > at {
			from = end
			continue
		}
		_, end := t.line(at, at)
		end = min(end, to)
		found = append(found, edit{at, end, strings.TrimRight(t.s[at:end], "\r\n")})
		from = end
	}
	return found
}

// within is the end of the text or number in a value that has a place; 0: none has.
func (t *text) within(n *yaml.Node, at int) (end int) {
	if n.Kind == yaml.ScalarNode {
		if from, to := t.span(n); from <= at && at < to {
			return to
		}
	}
	for _, c := range n.Content {
		end = max(end, t.within(c, at))
	}
	return end
}

func (t *text) change(n *yaml.Node, before, after []item) (done bool) {
	parts := t.parts(n)
	if len(parts) == 0 || len(parts) != len(before) {
		return false
	}
	if n.Kind == yaml.MappingNode { // in its owner's order
		slices.SortFunc(before, func(a, b item) int { return place(n, a.name) - place(n, b.name) })
	}
	flow := n.Style&yaml.FlowStyle != 0
	lines := flow && strings.Contains(t.s[parts[0].from:parts[len(parts)-1].to], "\n")
	var kept []string
	edits, gone, lastGone := len(t.edits), false, false
	for i, p := range parts {
		at := slices.IndexFunc(after, func(a item) bool { return a.name == before[i].name })
		gone, lastGone = gone || at < 0, at < 0
		switch {
		case at < 0 && !flow:
			p.from, p.to = t.line(p.from, p.to)
			t.splice(p.from, p.to, "")
		case at < 0 && lines:
			t.edits = append(t.edits, t.without(p))
		case at >= 0 && after[at].text != before[i].text:
			p.text = after[at].text
			t.edits = append(t.edits, p)
		}
		if at >= 0 {
			kept = append(kept, p.text)
		}
	}
	first, last := parts[0], parts[len(parts)-1]
	var more []string
	for _, a := range after {
		if !slices.ContainsFunc(before, func(b item) bool { return b.name == a.name }) {
			more = append(more, a.text)
		}
	}
	kept = append(kept, more...)
	begin, end := t.line(last.from, last.to)
	switch {
	case len(more) == 0:
	case !flow:
		mark := t.s[begin:last.from] // the dash, and what is before it
		t.splice(end, end, mark+strings.Join(more, t.end+mark)+t.end)
	case lines && lastGone: // in its place
		t.edits[len(t.edits)-1] = edit{last.from, last.to, strings.Join(more, ", ")}
	default:
		t.splice(last.to, last.to, ", "+strings.Join(more, ", "))
	}
	if flow && gone && !lines {
		t.edits = append(t.edits[:edits], edit{first.from, last.to, strings.Join(kept, ", ")})
	}
	return true
}

// without takes an element out of brackets over several lines, with its comma, and with its line if it is alone there.
func (t *text) without(p edit) edit {
	begin, end := t.line(p.from, p.to)
	behind := strings.TrimPrefix(strings.TrimLeft(t.s[p.to:end], " "), ",")
	rest := strings.TrimLeft(behind, " ")
	remark := strings.HasPrefix(rest, "#")
	switch {
	case strings.TrimSpace(t.s[begin:p.from]) == "" && (strings.TrimSpace(rest) == "" || remark):
		return edit{begin, end, ""}
	case remark: // it needs the space before it
		rest = behind
	}
	return edit{p.from, end - len(rest), ""}
}

func place(n *yaml.Node, key string) int {
	return slices.IndexFunc(n.Content, func(c *yaml.Node) bool { return c.Value == key })
}

func (t *text) parts(n *yaml.Node) (parts []edit) {
	step := 1
	if n.Kind == yaml.MappingNode {
		step = 2
	}
	for i := 0; i+step <= len(n.Content); i += step {
		from, _ := t.span(n.Content[i])
		_, to := t.span(n.Content[i+step-1])
		parts = append(parts, edit{from, to, t.s[from:max(from, to)]})
	}
	return parts
}

func (t *text) line(from, to int) (begin, end int) {
	begin = strings.LastIndexByte(t.s[:from], '\n') + 1
	if end = strings.IndexByte(t.s[to:], '\n'); end < 0 {
		return begin, len(t.s)
	}
	return begin, to + end + 1
}

func (t *text) span(n *yaml.Node) (from, to int) {
	for line := 1; line < n.Line; line++ {
		from += strings.IndexByte(t.s[from:], '\n') + 1
	}
	for column := 1; column < n.Column && from < len(t.s); column++ {
		_, size := utf8.DecodeRuneInString(t.s[from:])
		from += size
	}
	to = from
	if len(n.Content) > 0 {
		_, to = t.span(n.Content[len(n.Content)-1])
	}
	switch {
	case n.Kind != yaml.ScalarNode && n.Style&yaml.FlowStyle != 0:
		return from, to + strings.IndexAny(t.s[to:], "]}") + 1
	case n.Kind != yaml.ScalarNode:
		return from, to
	case n.Style&yaml.DoubleQuotedStyle != 0:
		for to++; to < len(t.s) && t.s[to] != '"'; to++ {
			if t.s[to] == '\\' {
				to++
			}
		}
		return from, min(to+1, len(t.s))
	case n.Style&yaml.SingleQuotedStyle != 0:
		for to++; to < len(t.s) && (t.s[to] != '\'' || strings.HasPrefix(t.s[to:], "''")); to++ {
			if t.s[to] == '\'' {
				to++
			}
		}
		return from, min(to+1, len(t.s))
	}
	if n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		_, to = t.line(from, from)
	}
	for _, r := range n.Value { // it may go over lines, and then has other spaces than the text
		if !unicode.IsSpace(r) {
			to += max(0, strings.IndexRune(t.s[to:], r)) + utf8.RuneLen(r)
		}
	}
	return from, min(to, len(t.s))
}
