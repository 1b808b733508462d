package table

import (
	"iter"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

const (
	maxName      = 60 // bytes of a name in a header, or before "=" or ":"
	maxNameWords = 4  // more of them are a sentence
	maxTuple     = 32 // a longer list is one value, not columns
)

// rank says how much a line looks like a result. Only lines of the highest rank that a task printed count, so that
// messages before and after its result do no harm.
type rank uint8

const (
	prose rank = iota // Starting up
	mixed             // step 3 of 10; running with seed=3
	data              // 0.25; 1,2,3; final=0.25
)

// record is the values of a line, or of a literal of several lines.
type record struct {
	fields Fields
	rank   rank
	lines  int    // that it takes, with its header if it is the first below one
	pairs  bool   // it adds to the records before it, where others replace them
	object bool   // it replaces pairs, too
	label  string // the phrase before its number, if that has too many words to be a name
}

// records reads a text line by line.
func records(text string) iter.Seq[record] {
	return func(yield func(record) bool) {
		var header Fields // the first line below it, with its names
		var above string  // the line before, if it could be a header
		for text = strings.TrimLeft(text, " \n"); text != ""; text = strings.TrimLeft(text, " \n") {
			r, rest, ok := literalRecord(text)
			line := ""
			if !ok {
				line, rest, _ = strings.Cut(text, "\n")
				r = lineRecord(line)
			}
			if text = rest; !ok && strings.Trim(line, " \t") == "" {
				continue
			}
			if !ok && !r.pairs {
				header = r.under(header, above, line)
			}
			if above = ""; r.rank == prose {
				above = line
			}
			if !yield(r) {
				return
			}
		}
	}
}

// under names a line's columns by the line above it or by an earlier header, and returns the header that holds now.
func (r *record) under(header Fields, above, line string) Fields {
	if header == nil && above == "" {
		return nil
	}
	fields, separator := columns(line)
	if !slices.ContainsFunc(fields, Field.isData) && (separator == ' ' || strings.Contains(line, ", ") && !strings.Contains(line, `"`)) {
		return header
	}
	if names := headerOf(above, separator); len(names) == len(fields) && (header == nil || separator != ' ') {
		header = slices.Clone(fields)
		for i, name := range names {
			header[i].Name = name
		}
		r.lines += countLines(above)
	}
	// Words where the first line below the header has numbers are a message: "took 3".
	if !slices.EqualFunc(header, fields, func(h, f Field) bool { return separator != ' ' || r.rank == data || h.isData() == f.isData() }) {
		return header
	}
	for i := range fields {
		fields[i].Name = header[i].Name
	}
	r.fields, r.rank = fields, data
	return header
}

// headerOf reads a line as names of columns; nil where it is more like a message ("Starting simulation").
func headerOf(line string, separator byte) (names []string) {
	line = strings.TrimLeft(line, "# ")
	fields, own := columns(line)
	if len(fields) < 2 || own != separator || strings.TrimRight(line, ".:!…") != line || isLog(line) {
		return nil
	}
	for _, f := range fields {
		if f.isData() || len(f.Text) > maxName {
			return nil
		}
		names = append(names, f.Text)
	}
	if separator == ' ' && strings.HasSuffix(names[0], "ing") {
		return nil
	}
	return names
}

// literalRecord reads an object, a tuple or a list that fills its lines.
func literalRecord(text string) (r record, rest string, ok bool) {
	l, rest, ok := readLiteral(text, 0)
	if rest = strings.TrimLeft(rest, " \t"); !ok || l.items == nil || rest != "" && rest[0] != '\n' {
		return r, text, false
	}
	own := text[:len(text)-len(rest)]
	r = record{rank: data, lines: countLines(own), object: l.named}
	switch {
	case l.named:
		r.fields = l.flatten("", nil)
	case len(l.items) == 0 || len(l.items) > maxTuple:
		r.fields = Fields{l.field()}
	default:
		r.fields = l.fields()
	}
	return r, rest, true
}

// groupedInSentence matches a line whose only commas separate thousands: "The price of the fuel is $273,494."
// A linking word or currency before the number, or a word or full stop after it, distinguishes the sentence from a line of CSV.
var groupedInSentence = lazyregexp.New(`^([^, ]+ ){3,}(((is|are|was|were|about|approximately|equals|reached|of) -?|[^, ]+ \p{Sc})` + grouped + `[^,]*|[^, ]+ ` + grouped + `(\.| [^,]+))$`)

const grouped = `\d{1,3}(,\d{3})+(\.\d+)?\b`

func lineRecord(line string) record {
	r := record{lines: countLines(line), fields: Fields{cell(line)}}
	if isLog(line) {
		return r
	}
	if fields, rank := pairs(line); fields != nil {
		return record{fields: fields, rank: rank, lines: 1, pairs: true, label: longLabel(line, fields, rank)}
	}
	fields, separator := columns(line)
	if separator == ',' && groupedInSentence.MatchString(line) {
		r.rank = mixed // like the same sentence with a smaller number
		return r
	}
	numbers := 0
	for _, f := range fields {
		if f.isData() {
			numbers++
		}
	}
	switch {
	case len(fields) == 0:
	case 2*numbers > len(fields), numbers > 0 && separator != ' ':
		r.fields, r.rank = fields, data
	case 2*numbers == len(fields), fields[0].isData():
		r.fields, r.rank = fields, mixed
	case separator != ' ' && !strings.Contains(line, ", "):
		r.fields = fields
	case numbers == 1: // pi is about 3.14
		number := fields[slices.IndexFunc(fields, Field.isData)]
		number.Name = "value"
		r.fields, r.rank = Fields{number, {Name: "text", Text: r.fields[0].Text}}, mixed
	case numbers > 0:
		r.rank = mixed
	}
	return r
}

// longLabel returns the phrase in a line such as "Accuracy on the test data: 0.958", or "" for any other line.
func longLabel(line string, fields Fields, r rank) string {
	label := strings.TrimSpace(line[:strings.IndexAny(line, ":=")])
	if r != mixed || fields[0].Name != "value" || !fields[0].isData() || len(label) > maxName {
		return ""
	}
	if words := strings.Fields(label); len(words) <= maxNameWords || slices.ContainsFunc(words, isNumber) {
		return ""
	}
	return label
}

// labelled names the values of records after their long labels, and gives those records a rank.
func labelled(all iter.Seq[record], to rank) iter.Seq[record] {
	return func(yield func(record) bool) {
		for r := range all {
			for i, f := range r.fields {
				if r.label != "" && (f.Name == "value" || f.Name == "value_note") {
					r.fields[i].Name, r.rank = r.label+strings.TrimPrefix(f.Name, "value"), to
				}
			}
			if !yield(r) {
				return
			}
		}
	}
}

// isLog recognises comments, and the lines of logging libraries.
func isLog(line string) bool {
	line = strings.TrimLeft(line, "[0123456789-:,. ") // a time
	for _, level := range []string{"INFO", "DEBUG", "WARN", "WARNING", "Warning", "warning"} {
		if rest, ok := strings.CutPrefix(line, level); ok && strings.IndexAny(rest, ":] ") == 0 {
			return true
		}
	}
	return strings.HasPrefix(line, "# ")
}

// columns cuts a line at the first of tab, semicolon, comma and space that it has.
func columns(line string) (fields Fields, separator byte) {
	var parts []string
	for _, separator = range []byte("\t;, ") {
		if parts = cut(line, string(separator)); len(parts) > 1 {
			break
		}
	}
	for _, p := range parts {
		switch p = strings.TrimSpace(p); {
		case len(p) > 2 && p[0] == '"' && p[len(p)-1] == '"': // as CSV quotes
			fields = append(fields, word(strings.ReplaceAll(p[1:len(p)-1], `""`, `"`)))
		case separator != ' ':
			fields = append(fields, cell(p))
		case p != "" && p != "|" && p != "->":
			fields = append(fields, cell(strings.TrimSuffix(p, ":")))
		}
	}
	return fields, separator
}

// cut splits a line at any of some bytes, outside of brackets and double quotes.
func cut(line, separators string) (parts []string) {
	start, depth, quoted := 0, 0, false
	for i := range len(line) {
		switch c := line[i]; {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '(' || c == '[' || c == '{':
			depth++
		case c == ')' || c == ']' || c == '}':
			depth = max(0, depth-1)
		case depth == 0 && strings.IndexByte(separators, c) >= 0:
			parts, start = append(parts, line[start:i]), i+1
		}
	}
	return append(parts, line[start:])
}

// pairs reads "a=1 b=2", "a: 1, b: 2" or "final size = 3"; nil for any other line.
func pairs(line string) (fields Fields, r rank) {
	parts := cut(line, "=")
	if len(parts) == 1 {
		parts = cutAtColons(line)
	}
	if len(parts) == 1 {
		return nil, prose
	}
	name, r := strings.TrimSpace(parts[0]), data
	spaced := line[len(parts[0])] == ':' || strings.HasSuffix(parts[0], " ") // only then a name has several words
	if !isName(name) || !spaced && strings.Contains(name, " ") {
		var before string
		if before, name = cutName(name); !strings.HasSuffix(before, ":") { // "Result: a=1" is no sentence
			r = mixed
		}
		if spaced && r == mixed && !strings.ContainsAny(parts[0], ",;|\t") && isName(name) { // "pi after 1000 samples: 3.14"
			name = "value"
		}
	}
	for i, value := range parts[1:] {
		next := ""
		if i+2 < len(parts) {
			value, next = cutName(value)
		}
		if !isName(name) {
			return nil, prose
		}
		fields, name = append(fields, pair(name, strings.Trim(value, " \t,;|"))...), next
	}
	return fields, r
}

// pair keeps a number apart from a unit or a remark behind it, so that it can be plotted.
func pair(name, value string) Fields {
	fields := Fields{cell(value)}
	if end := strings.IndexAny(value, " %"); end > 0 && isNumber(value[:end]) {
		note := strings.TrimSpace(value[end:])
		if next, _, _ := strings.Cut(note, " "); !isNumber(next) {
			fields = Fields{word(value[:end]), {Name: name + "_note", Text: note}}
		}
	}
	fields[0].Name = name
	return fields
}

// given reads a record again, knowing its task's parameters. One that only repeats them is no result. In "mean 0.5 sd
// 0.1" the words are names, unless they are a parameter's value, or may come from the lines of an input.
func (r record) given(parameters Fields) record {
	isNew := func(f Field) bool {
		text, ok := parameters.find(f.Name, 0)
		return !ok || Canonical(text) != Canonical(f.Text)
	}
	if r.pairs && !slices.ContainsFunc(r.fields, isNew) {
		r.rank = min(r.rank, mixed)
	}
	if r.pairs || r.rank != mixed || len(r.fields)%2 == 1 || len(parameters) == 0 {
		return r
	}
	var named Fields
	for two := range slices.Chunk(r.fields, 2) {
		name, value := two[0], two[1]
		if name.isData() || !isName(name.Text) || !value.isData() || slices.ContainsFunc(parameters, func(p Field) bool { return p.Text == name.Text }) {
			return r
		}
		value.Name = name.Text
		named = append(named, value)
	}
	r.fields, r.pairs = named, true
	return r
}

// cutAtColons leaves those of times and addresses alone, and one that ends a heading.
func cutAtColons(line string) (parts []string) {
	line = strings.TrimRight(line, " \t")
	all := cut(line, ":")
	start, at := 0, len(all[0])
	for _, p := range all[1:] {
		if strings.IndexAny(p, " \t") == 0 || at > 0 && unicode.IsLetter(rune(line[at-1])) && strings.IndexAny(p, "-0123456789") == 0 {
			parts, start = append(parts, line[start:at]), at+1
		}
		at += 1 + len(p)
	}
	return append(parts, line[start:])
}

// cutName takes a name off the end of a text: what follows a comma or the like, or else its last word.
func cutName(s string) (before, name string) {
	s = strings.TrimSpace(s)
	parts := cut(s, ",;|\t")
	i := len(s) - len(parts[len(parts)-1]) - 1
	if i < 0 || !isName(strings.TrimSpace(s[i+1:])) {
		i = strings.LastIndexByte(s, ' ')
	}
	return s[:max(0, i)], strings.TrimSpace(s[i+1:])
}

// isName refuses "step 12", which would be another column in each line.
func isName(s string) bool {
	if len(s) > maxName || !strings.ContainsFunc(s, unicode.IsLetter) || strings.ContainsAny(s, ",;:\t\"") {
		return false
	}
	words := strings.Fields(s)
	return len(words) == 1 || len(words) <= maxNameWords && !slices.ContainsFunc(words, isNumber)
}

// countLines counts those that are neither empty nor comments.
func countLines(text string) (n int) {
	for line := range strings.Lines(text) {
		if strings.Trim(line, " \t\n") != "" && !strings.HasPrefix(line, "# ") {
			n++
		}
	}
	return n
}
